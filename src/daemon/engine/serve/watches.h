// engine/serve/watches.h: lets clients observe every message of a queue without consuming it.
//
// A watcher pages through the queue by sequence number (broker::Watch). A message that is removed
// before a watcher has read it is copied into a buffer. Each page merges the queue and the buffer.
//
// Watches and buffers exist only in the leader's memory, and can be dropped at any time: when the
// leader changes, a buffer is full, or a watcher is silent. That is safe because sequence numbers
// are replicated and have no holes. The client's next request then starts a new watch. It is
// refused with Reason::watch_gap at the first message that is neither stored nor buffered.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "engine/serve/commands.h"

namespace cmq::engine {

inline constexpr std::chrono::seconds watch_timeout{60};  // a watch that is not polled expires
/// The most watches (clients observing a queue) on a leader; the least recently used is dropped.
inline constexpr std::size_t watches_max = 10'000;
inline constexpr std::size_t watch_buffer_bytes_max = std::size_t{64} << 20;    // per queue
inline constexpr std::size_t watch_buffers_bytes_max = std::size_t{256} << 20;  // for all queues

class Watches {
public:
    Watches(GroupContext& group, Consensus& consensus, Commands& commands, Bodies& bodies)
        : group_(group), consensus_(consensus), commands_(commands), bodies_(bodies) {}

    /// Passes a queue's next messages to `done` without consuming them, after verifying leadership.
    void submit(Look look, Continuation done);
    /// Saves the messages that a log entry removed from watched queues. Call it after each entry.
    void applied();
    void expire();
    std::optional<Steady> next_deadline() const;
    void drop_all();

private:
    using Number = std::uint64_t;  // identifies a watch; ascending, and never 0

    struct Watcher {
        broker::QueueId queue;
        std::uint64_t from = 0;  // the client has read all sequence numbers below this one
        std::uint64_t epoch = 0;
        std::optional<std::uint64_t> rewound_to;  // a queue rewind that the client has yet to see
        std::string_view gap_cause;  // the reason to give if the client misses a message
        Steady deadline;
        std::list<Number>::iterator place;  // this watcher's position in `by_deadline_`
    };
    struct Buffered {
        broker::Peeked::Item item;
        Number newest_watch = 0;  // the id of the newest observer at the time of the removal
        std::optional<broker::Body> body;  // unset while the body is being read from disk
        std::size_t bytes = 0;
    };
    /// The messages that have left one queue, buffered until every watching client has read them.
    struct Buffer {
        std::set<std::pair<std::uint64_t, Number>> watchers;  // (next sequence to read, watch id)
        std::map<std::uint64_t, Buffered> messages;           // by sequence number
        std::size_t bytes = 0;
    };

    void serve(const broker::Query& query, Continuation done);
    Watcher* find(const broker::Query& query);
    Number start(const broker::WatchCursor& cursor, std::string_view gap_cause);
    void move(Number number, std::uint64_t from);
    void drop(Number number);
    void trim(broker::QueueId queue);
    void merge(broker::Watched& watched) const;
    void answer(broker::Watched watched, Continuation done);
    void rewind(broker::QueueId queue, std::uint64_t to, std::uint64_t epoch);
    void keep(broker::QueueId queue, broker::Peeked::Item item);
    void keep_body(broker::QueueId queue, std::uint64_t sequence, const broker::Body& body);
    void resize(Buffer& buffer, Buffered& message, std::size_t bytes);
    void enforce_limits(broker::QueueId queue);

    GroupContext& group_;
    Consensus& consensus_;
    Commands& commands_;
    Bodies& bodies_;
    std::map<Number, Watcher> watchers_;
    std::list<Number> by_deadline_;
    std::map<broker::QueueId, Buffer> buffers_;
    std::size_t bytes_ = 0;  // the total size of all buffers
    Number newest_ = 0;
};

}  // namespace cmq::engine
