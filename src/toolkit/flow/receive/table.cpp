#include "flow/receive/table.h"

#include <algorithm>
#include <functional>

#include "flow/receive/tally.h"

namespace cmq::cmd::receiving {
namespace {

std::size_t hash_of(const std::string& text) { return std::hash<std::string>{}(text); }

}  // namespace

/// Copies of a published message that were stored before format 13 have no number, but dead letters
/// also differ in their origins.
std::string fingerprint_of(const client::Message& message) {
    return identity_of(message) + '/' + std::to_string(hash_of(message.body)) + '/' +
           (message.origin ? message.origin->queue : "");
}

Key Table::add(Held held) {
    const auto key = next_key_++;
    by_id_.emplace(hash_of(held.message->id), key);
    body_bytes_ += held.message->body.size();
    held_.emplace_hint(held_.end(), key, std::move(held));
    return key;
}

/// Messages usually leave in the order of their arrival, which needs no search.
void Table::erase(Key key) {
    const auto entry = held_.extract(held_.begin()->first == key ? held_.begin() : held_.find(key));
    const auto& held = entry.mapped();
    const std::pair turn{held.turn, key};
    if (!turns_.empty() && *turns_.begin() == turn) {
        turns_.erase(turns_.begin());
    } else {
        turns_.erase(turn);
    }
    body_bytes_ -= held.message->body.size();
    const auto [first, last] = by_id_.equal_range(hash_of(held.message->id));
    by_id_.erase(std::find_if(first, last, [key](const auto& one) { return one.second == key; }));
}

const Held& Table::at(Key key) const {
    ++visits_;
    return held_.at(key);
}

const std::map<Key, Held>& Table::all() const {
    visits_ += held_.size();
    return held_;
}

std::vector<Key> Table::deliveries_of(const client::Message& message) const {
    std::vector<Key> keys;
    const auto [first, last] = by_id_.equal_range(hash_of(message.id));
    for (auto entry = first; entry != last; ++entry)
        if (fingerprint_of(*at(entry->second).message) == fingerprint_of(message))
            keys.push_back(entry->second);
    return keys;
}

void Table::set_turn(Key key, Steady turn) {
    const auto before = std::exchange(at(key).turn, turn);
    if (before != Steady::max()) turns_.erase({before, key});
    if (turn != Steady::max()) turns_.emplace_hint(turns_.end(), turn, key);  // usually the latest
}

std::optional<Key> Table::take_due(Steady now) {
    if (now < next_turn()) return {};
    const auto key = turns_.begin()->second;
    set_turn(key, Steady::max());
    return key;
}

}  // namespace cmq::cmd::receiving
