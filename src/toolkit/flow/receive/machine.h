// flow/receive/machine.h: the state machine that makes all decisions of a consumer. It does no I/O:
// events and the time go in; I/O requests, lines for stderr and the exit status come out.
//
// A received message waits, is processed (printed, forwarded, or given to a program), and is then
// deleted or released. Its lease is renewed throughout. A printed or forwarded message is deleted
// only once it was read from stdout or stored by the target queue. Waiting messages are released if
// the consumer stops or stdout is read slowly. A failed message that this consumer must not receive
// again is released only at exit.
//
// Each parallel worker ("slot") handles one batch at a time, and then receives the next. A worker
// that prints or forwards also prefetches batches, if the queue's settings allow it.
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

struct Rules {
    enum class Use : std::uint8_t { print, forward, run };

    std::string queue{};
    End end{};
    Use use = Use::print;
    std::uint32_t slots = 1, batch = batch_max;
    bool keeps = false;     // A printed message is not deleted.
    bool is_paced = false;  // The output is a pipe, whose reader may stop after any message.
    std::optional<std::chrono::seconds> hides_for{};  // overrides the queue's visibility timeout
    std::chrono::seconds renewal_min{0};              // the shortest length of a renewed lease
    std::optional<Duration> timeout{}, retry_for{};
    Steady deadline = Steady::max();  // when --timeout expires
    // The following fields apply only when a program is run for the messages.
    std::uint64_t worker_id = 0;  // identifies this worker to the broker; 0: it is anonymous
    std::optional<LambdaRules> lambda{};
    /// Print each job's output, unless the message's sender asked to get it back as a result.
    bool prints_output = false;
};

/// Returns whether prefetching pays: receiving from `queue` before earlier messages are deleted.
inline bool may_run_ahead(const client::QueueDetails& queue) {
    const auto& attributes = queue.attributes;
    return !attributes.fifo && attributes.max_in_flight == 0 && attributes.rate == 0;
}

std::uint64_t expired_or_purged(const client::QueueDetails& queue);

/// The state of a received message. `hiding`: its visibility timeout is being set. `passed`: it was
/// printed or forwarded. `settling`: it is being deleted or released.
enum class Phase : std::uint8_t { hiding, waiting, working, passed, failed, settling };
/// The progress of the consumer's shutdown.
enum class Stage : std::uint8_t { running, stopping, finishing, releasing };

struct Lease {
    std::chrono::seconds length{};
    Now renewed{};
    Steady due{};                  // when the next renewal is due; Steady::max() if none is
    bool has_ended_early = false;  // Somebody else has deleted or released the message.
    bool is_in_time(Now now) const {
        return now.steady - renewed.steady < length && now.wall - renewed.wall < length;
    }
};
/// A message that the consumer has received, and has not yet deleted or released.
struct Held {
    Phase phase = Phase::waiting;
    std::uint32_t slot = 0;
    std::shared_ptr<client::Message> message{};  // the message as last delivered
    Lease lease{};
    Steady arrived{};
    bool is_ahead = false;                // The message was prefetched.
    std::shared_ptr<const JobRun> run{};  // the job's result; null until the job has ended
    std::string line{}, line_end{};  // the start and the end of the error line for a failed job
};
/// One of the consumer's parallel workers, which handles one batch at a time.
struct Slot {
    std::deque<Key> waiting{};              // received messages whose processing has not started
    std::array<std::uint32_t, 6> counts{};  // this worker's message counts, indexed by Phase
    std::uint32_t asked = 0;                // messages requested by pending receives
    std::uint32_t tasks = 0;                // operations queued or running on this worker's thread
    /// How many more deletes to send alone before again combining a delete with the next receive.
    std::uint32_t plain_deletes = 0;
    bool is_idle = false;  // This worker's last receive returned no message.
    bool rests = false;  // This worker has stopped receiving: no message came in the allowed time.
    /// When the last failed message should have been redelivered: its retry time plus two seconds.
    Steady retry_overdue = Steady::max();
    std::uint32_t& count(Phase phase) { return counts.at(static_cast<std::size_t>(phase)); }
    std::uint32_t count(Phase phase) const { return counts.at(static_cast<std::size_t>(phase)); }
};
/// The state of the pause that a worker takes after repeated failures. Without a pause, a broken
/// worker would fail quickly through the queue, using up retries of jobs that others could do.
struct BackOff {
    std::set<std::string> failed{};  // up to three messages that failed since the last success
    Duration pause{0};
    Steady until{};
    Steady others_work_until{};  // when to recheck if healthier consumers justify the pause
    bool is_alone = false;       // The last check found no healthier consumer to leave the jobs to.
};

/// The state of a consumer's state machine. The caller initializes `rules`, `queue` and `now`.
/// `queue` may be unset unless the consumer runs programs, or has --drain or --until-empty.
struct State {
    Rules rules;
    std::optional<client::QueueDetails> queue{};  // the queue's details as last fetched
    Now now;
    Steady begun = now.steady;
    Actions actions{};
    Stage stage = Stage::running;
    Status status{};
    bool is_signalled = false, has_receive_failed = false;

    // The messages that the consumer has received, and not yet deleted or released.
    std::map<Key, Held> table{};
    std::unordered_multimap<std::size_t, Key> by_id{};  // received messages, by hash of message id
    Key next_key = 1;
    Steady next_turn = Steady::max();  // the earliest time to renew a lease or release a message
    std::vector<Slot> slots = std::vector<Slot>(rules.slots);
    std::vector<Release> deferred{};  // releases of failed messages, postponed until shutdown
    /// For --drain: messages that were processed but not deleted, and so may be received again.
    std::unordered_set<std::string> left_behind{};

    std::uint64_t wanted = rules.end.count;  // how many more messages to request from the broker
    std::uint32_t window = 1;                // the prefetch window, in batches of messages
    bool keeps_up = !rules.is_paced;  // The latest message was printed or forwarded promptly.
    /// Prefetching would reorder messages: some were released, or did not fit a broker response.
    bool has_gap = false;
    ReaderIs reader = ReaderIs::reading;
    Steady next_attributes = queue ? begun + std::chrono::seconds{10} : Steady{};

    // The following fields decide when the consumer ends.
    std::uint64_t activity = 0;  // a counter that rises when messages are received or disposed of
    Steady active_at = begun;
    Steady next_look{};
    /// Since when the queue has been empty, and the queue's count of sent messages at that time.
    std::optional<std::pair<Steady, std::uint64_t>> empty_since{};
    bool has_found_empty = false;
    std::uint64_t lost = 0;  // an upper bound on the messages leased to us in lost responses
    /// When messages whose receive response was lost become visible again; `--drain` awaits them.
    Steady hidden_until{};

    // The following fields track whether the broker is reachable.
    bool was_reached = queue.has_value();
    bool is_answering = false;
    std::optional<Steady> gone_since{};
    Steady answered_at = begun, paused_until{};

    // Message counts: printed or forwarded; failed to delete; printed but left unread in the pipe.
    std::uint64_t passed = 0, undeleted = 0, unread = 0;
    bool is_delete_unanswered = false, is_release_unanswered = false;

    // The following fields apply only when a program is run for the messages.
    Tally tally{rules.end.is_never()};
    BackOff back_off{};
    Steady next_listing{};
    Steady others_seen = Steady::min();  // when another consumer of the queue was last active
    /// How many messages of the queue had expired or been purged when the consumer started.
    std::uint64_t lost_before = queue ? expired_or_purged(*queue) : 0;
};

/// Advances the state machine by the `events` since the last step (none at the start), and returns
/// the I/O that the caller must perform. Do not call it again after Actions::exit is set.
Actions step(State& state, std::vector<Event> events, Now now);

inline std::uint64_t taken(const State& state) { return state.passed + state.tally.taken(); }
/// Returns whether the lease of the received message `key` is still ours, as far as is known.
bool is_leased(const State& state, Key key, Now now);

}  // namespace cmq::cmd::receiving
