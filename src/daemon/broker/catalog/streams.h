// broker/catalog/streams.h: how far each queue has taken the messages that other clusters push to
// it.
//
// A source numbers its messages, and repeats them until it hears that they were taken. So the last
// number is all that must be remembered for each to take effect once, however long it was away.
#pragma once

#include <chrono>
#include <map>
#include <string_view>

#include "broker/rows/flush.h"

namespace cmq::broker {

/// A source that is silent for longer may be forgotten.
inline constexpr std::chrono::days stream_memory{15};

class StreamPosition final : public Record {
public:
    explicit StreamPosition(Key key_) : Record(Table::stream, key_) {}

    std::string encoded() const override;
    bool decode(std::string_view bytes);

    std::uint64_t last = 0;
    Stamp used;
};

class Streams {
public:
    explicit Streams(Flush& flush) : flush_(flush) {}

    /// The number of the last message taken; 0: none.
    std::uint64_t last(QueueId queue, std::string_view source) const;
    /// Whether `queue` can take messages from `source`. To make room for a new source, forgets
    /// those last heard of before `silent`.
    bool make_room(QueueId queue, std::string_view source, Stamp silent);
    void advance(QueueId queue, std::string_view source, std::uint64_t to, Stamp now);
    void forget(QueueId queue);

    Status load(Rows& rows);
    std::uint64_t hash(std::uint64_t seed) const;

private:
    using Positions = std::map<Key, StreamPosition>;
    Positions::iterator remove(Positions::iterator at);

    Flush& flush_;
    Positions positions_;
};

}  // namespace cmq::broker
