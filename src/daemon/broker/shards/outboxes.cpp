#include "broker/shards/outboxes.h"

#include "base/hash.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {

void binary_fields(auto& visit, MaybeConst<OutboxPosition> auto& v) {
    visit(v.space, v.target, v.last, v.used, v.has_ended);
}

std::string OutboxPosition::encoded() const { return encode_row(shard_format, *this); }

bool OutboxPosition::decode(std::string_view bytes) {
    return decode_row(bytes, shard_format, *this);
}

void Outboxes::add(Namespace space, const std::string& name, QueueId id) {
    index_.emplace(std::pair(space, name), id);
    ++revision_;
}

void Outboxes::remove(Namespace space, const std::string& name) {
    index_.erase({space, name});
    ++revision_;
}

std::uint64_t Outboxes::last_taken(std::uint64_t outbox) const {
    const auto found = positions_.find(outbox);
    return found == positions_.end() ? 0 : found->second.last;
}

void Outboxes::advance(std::uint64_t outbox, Namespace space, std::string_view target,
                       std::uint64_t to, Stamp now) {
    const auto [at, is_new] = positions_.try_emplace(outbox, Key{outbox, 0});
    auto& position = at->second;
    is_new ? flush_.add(position) : flush_.touch(position);
    position.space = space;
    position.target = target;
    position.last = to;
    position.used = now;
    position.has_ended = false;
}

void Outboxes::mark_ended(std::uint64_t outbox, Stamp now) {
    const auto found = positions_.find(outbox);
    if (found == positions_.end()) return;
    flush_.touch(found->second);
    found->second.used = now;
    found->second.has_ended = true;
}

void Outboxes::forget(std::uint64_t outbox) {
    flush_.forget(positions_.at(outbox));
    positions_.erase(outbox);
}

Status Outboxes::load(Rows& rows) {
    for (const auto& row : rows.scan(Table::outbox)) {
        auto& position = positions_.try_emplace(row.key.major, row.key).first->second;
        if (!row.value || !position.decode(*row.value))
            return fail(Code::corrupt, "the row of outbox " + std::to_string(row.key.major) +
                                           " is not what was written");
        flush_.loaded(position);
    }
    return {};
}

std::uint64_t Outboxes::hash(std::uint64_t seed) const {
    for (const auto& [outbox, position] : positions_)
        seed = xxh3(position.encoded(), seed + outbox);
    return seed;
}

}  // namespace cmq::broker
