#include "broker/catalog/streams.h"

#include "api/limits.h"
#include "base/hash.h"
#include "broker/rows/row_fields.h"

namespace cmq::broker {
namespace {

Key key_of(QueueId queue, std::string_view source) { return {queue.value, xxh3(source)}; }

}  // namespace

void binary_fields(auto& visit, MaybeConst<StreamPosition> auto& v) { visit(v.last, v.used); }

std::string StreamPosition::encoded() const { return encode_row(topic_format, *this); }

bool StreamPosition::decode(std::string_view bytes) {
    return decode_row(bytes, topic_format, *this);
}

std::uint64_t Streams::last(QueueId queue, std::string_view source) const {
    const auto found = positions_.find(key_of(queue, source));
    return found == positions_.end() ? 0 : found->second.last;
}

Streams::Positions::iterator Streams::remove(Positions::iterator at) {
    flush_.forget(at->second);
    return positions_.erase(at);
}

bool Streams::make_room(QueueId queue, std::string_view source, Stamp silent) {
    if (positions_.contains(key_of(queue, source))) return true;
    std::size_t others = 0;
    for (auto at = positions_.lower_bound({queue.value, 0});
         at != positions_.end() && at->first.major == queue.value;) {
        const bool is_silent = at->second.used < silent;
        others += is_silent ? 0 : 1;
        at = is_silent ? remove(at) : std::next(at);
    }
    return others < streams_max;
}

void Streams::advance(QueueId queue, std::string_view source, std::uint64_t to, Stamp now) {
    const auto key = key_of(queue, source);
    const auto [at, is_new] = positions_.try_emplace(key, key);
    is_new ? flush_.add(at->second) : flush_.touch(at->second);
    at->second.last = to;
    at->second.used = now;
}

void Streams::forget(QueueId queue) {
    for (auto at = positions_.lower_bound({queue.value, 0});
         at != positions_.end() && at->first.major == queue.value;)
        at = remove(at);
}

Status Streams::load(Rows& rows) {
    for (const auto& row : rows.scan(Table::stream)) {
        auto& position = positions_.try_emplace(row.key, row.key).first->second;
        if (!position.decode(*row.value))
            return fail(Code::corrupt, "stream row of queue " + std::to_string(row.key.major) +
                                           " is not what was written");
        flush_.loaded(position);
    }
    return {};
}

std::uint64_t Streams::hash(std::uint64_t seed) const {
    for (const auto& [key, position] : positions_)
        seed = xxh3(position.encoded(), seed + key.major + key.minor);
    return seed;
}

}  // namespace cmq::broker
