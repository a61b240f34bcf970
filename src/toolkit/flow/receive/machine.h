// flow/receive/machine.h: decides all that a consumer does. It reads no clock, socket or pipe:
// events and the time go in, and tasks, notices and the exit status come out (events.h).
//
// A received message is in one phase, and its lease is renewed until it leaves the table:
//
//     hiding --> waiting --> working --> passed --confirmed--> settling --> (deleted or released)
//                   |           |                                 ^
//                   |           +--the job ends--+--> failed -----+   at the end, if it must not
//                   |                            +----------------+   come back to us
//                   +--we stop, or the reader is slow-------------+
//
// A slot deals with one batch at a time, and asks for the next when that has left. Where the queue
// allows it, a slot that prints or forwards widens its window, and has many batches under way.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "api/limits.h"
#include "flow/receive/end.h"
#include "flow/receive/events.h"
#include "flow/receive/tally.h"

namespace cmq::cmd::receiving {

inline constexpr auto batch_max = static_cast<std::uint32_t>(broker::batch.most);

/// What a consumer was asked to do.
struct Rules {
    enum class Use : std::uint8_t { print, forward, run };

    std::string queue{};
    End end{};
    Use use = Use::print;
    std::uint32_t slots = 1, batch = batch_max;
    bool keeps = false;     // A printed message is not deleted.
    bool is_paced = false;  // The output is a pipe, whose reader may stop after any message.
    std::optional<std::chrono::seconds> hides_for{};  // in place of the visibility timeout
    std::chrono::seconds renewal_min{0};              // the shortest length of a renewed lease
    std::optional<Duration> timeout{}, retry_for{};
    Steady deadline = Steady::max();  // of `timeout`
    // For programs:
    std::uint64_t worker_id = 0;  // 0: the broker does not know it as a worker
    std::optional<LambdaRules> lambda{};
    bool prints_output = false;  // of a job that has no sender
};

/// Returns whether it pays to ask `queue` for more messages before earlier ones are deleted.
inline bool may_run_ahead(const client::QueueDetails& queue) {
    const auto& attributes = queue.attributes;
    return !attributes.fifo && attributes.max_in_flight == 0 && attributes.rate == 0;
}

/// Returns how many messages of the queue have expired or were purged, as far as the broker tells.
std::uint64_t expired_or_purged(const client::QueueDetails& queue);

enum class Phase : std::uint8_t { hiding, waiting, working, passed, failed, settling };
enum class Stage : std::uint8_t { running, stopping, finishing, releasing };

struct Lease {
    std::chrono::seconds length{};
    Now renewed{};
    Steady due{};                  // of the next renewal; max: none
    bool has_ended_early = false;  // Somebody else has deleted or released the message.
    bool is_in_time(Now now) const {
        return now.steady - renewed.steady < length && now.wall - renewed.wall < length;
    }
};
struct Held {
    Phase phase = Phase::waiting;
    std::uint32_t slot = 0;
    std::shared_ptr<client::Message> message{};  // its latest delivery
    Lease lease{};
    Steady arrived{};
    bool is_ahead = false;                // It was asked for before its turn.
    std::shared_ptr<const JobRun> run{};  // once its job has ended
    std::string line{}, line_end{};       // of a failure, before and after the outcome
};
struct Slot {
    std::deque<Key> waiting{};              // the messages that are hiding or waiting
    std::array<std::uint32_t, 6> counts{};  // of its messages, by phase
    std::uint32_t asked = 0;                // messages in its receives under way
    std::uint32_t tasks = 0;                // on its own lane
    std::uint32_t plain_deletes = 0;        // until a delete receives again
    bool is_idle = false;                   // Its last receive got nothing.
    bool rests = false;                     // Its wait is over.
    Steady retry_overdue = Steady::max();   // of the job that failed last
    std::uint32_t& count(Phase phase) { return counts.at(static_cast<std::size_t>(phase)); }
    std::uint32_t count(Phase phase) const { return counts.at(static_cast<std::size_t>(phase)); }
};
/// A worker that fails each job at once is always free, so it would use up the attempts of jobs
/// that others could do.
struct BackOff {
    std::set<std::string> failed{};  // the first jobs since the last success
    Duration pause{0};
    Steady until{};
    Steady others_work_until{};  // saves requests
    bool is_alone = false;       // No healthier worker was found since the last failure.
};

/// It begins with the first three members. Programs, drains and the wait for an empty queue need
/// `queue` from the start.
struct State {
    Rules rules;
    std::optional<client::QueueDetails> queue{};  // as last seen
    Now now;
    Steady begun = now.steady;
    Actions actions{};
    Stage stage = Stage::running;
    Status status{};
    bool is_signalled = false, has_receive_failed = false;

    // The table.
    std::map<Key, Held> table{};
    std::unordered_multimap<std::size_t, Key> by_id{};  // by a hash of the id
    Key next_key = 1;
    Steady next_turn = Steady::max();  // No held message needs attention before then.
    std::vector<Slot> slots = std::vector<Slot>(rules.slots);
    std::vector<Release> deferred{};                // of the messages in Phase::failed
    std::unordered_set<std::string> left_behind{};  // A drain has dealt with them, but not deleted.

    // The window.
    std::uint64_t wanted = rules.end.count;  // messages that are not asked for yet
    std::uint32_t window = 1;                // batches
    bool keeps_up = !rules.is_paced;         // The latest message did not wait long.
    bool has_gap = false;  // The answers under way would overtake messages that have gone back.
    ReaderIs reader = ReaderIs::reading;
    Steady next_attributes = queue ? begun + std::chrono::seconds{10} : Steady{};

    // The end.
    std::uint64_t activity = 0;  // rises when messages arrive or leave
    Steady active_at = begun;
    Steady next_look{};
    std::optional<std::pair<Steady, std::uint64_t>> empty_since{};  // with the count of sends
    bool has_found_empty = false;
    std::uint64_t lost = 0;  // messages at most, in answers that did not come
    Steady hidden_until{};   // A drain waits for those.

    // Outages.
    bool was_reached = queue.has_value();
    bool is_answering = false;
    std::optional<Steady> gone_since{};
    Steady answered_at = begun, paused_until{};

    // Printed and forwarded messages.
    std::uint64_t passed = 0, undeleted = 0, unread = 0;
    bool is_delete_unanswered = false, is_release_unanswered = false;

    // Jobs.
    Tally tally{rules.end.is_never()};
    BackOff back_off{};
    Steady next_listing{};
    Steady others_seen = Steady::min();  // when another consumer was last at work
    std::uint64_t lost_before = queue ? expired_or_purged(*queue) : 0;  // at the start
};

/// Takes what has happened since the last step; at the start, nothing. No step follows the exit.
Actions step(State& state, std::vector<Event> events, Now now);

inline std::uint64_t taken(const State& state) { return state.passed + state.tally.taken(); }
/// Returns whether the lease of a held message is still ours, as far as is known.
bool is_leased(const State& state, Key key, Now now);

}  // namespace cmq::cmd::receiving
