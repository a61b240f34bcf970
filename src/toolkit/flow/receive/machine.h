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
// that prints or forwards also prefetches batches, if the queue's settings allow it. One that
// prints takes one long batch at a time instead, where a window could not hold more.
//
// These invariants hold after each step, and tests/unit/flow/machine_invariants.h asserts them:
// - A slot's counts and its list of waiting messages agree with the table.
// - Admitted and requested messages together do not exceed the consumer's limit. A drain may lift
//   that limit, and has the same number again for messages that came after its start.
// - No more messages are started than were admitted, so a returned message takes no place.
// - Each lease that is due for renewal has its turn in the table, no later than that time.
// - Only a drain remembers started messages, and only a drain holds returned ones.
// - Only a consumer that prints or forwards prefetches.
// - A delete is held back only while another one is pending, whose answer sends it.
// - A run of a plain batch has several messages only if all may share it, and none waits behind it.
// - A job that must run alone starts only when no other message is requested, waiting or running.
// - Only a running job with one message is watched for a cancel, and it is asked about in time.
// - Once the consumer stops, no message waits. Once it releases, it only deletes and releases.
// - The table is empty at the exit.
#pragma once

#include <array>
#include <bitset>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "api/limits.h"
#include "flow/receive/end.h"
#include "flow/receive/events.h"
#include "flow/receive/table.h"
#include "flow/receive/tally.h"

namespace cmq::cmd::receiving {

inline constexpr auto batch_max = static_cast<std::uint32_t>(broker::batch.most);
inline constexpr auto long_batch_max = static_cast<std::uint32_t>(broker::long_batch.most);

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
    /// Set for the batches of a plain program: returns why a message may not share a run.
    std::function<std::string_view(const client::Message&)> obstacle_to_sharing{};
    std::size_t run_bytes_max = SIZE_MAX;  // of all bodies in such a run
};

/// Returns whether `message` may have killed a worker, and has no attempt to spare.
inline bool must_run_alone(const client::Message& message) {
    return message.attempt.is_last && message.attempt.follows_timeout;
}

/// Returns whether prefetching pays: receiving from `queue` before earlier messages are deleted.
inline bool may_run_ahead(const client::QueueDetails& queue) {
    const auto& attributes = queue.attributes;
    return !attributes.fifo && attributes.max_in_flight == 0 && attributes.rate == 0;
}

std::uint64_t expired_or_purged(const client::QueueDetails& queue);

/// The progress of the consumer's shutdown.
enum class Stage : std::uint8_t { running, stopping, finishing, releasing };

/// One of the consumer's parallel workers, which handles one batch at a time.
struct Slot {
    std::uint32_t tasks = 0;  // operations queued or running on this worker's thread
    // holding.cpp changes these fields.
    std::deque<Key> waiting{};  // received messages whose processing has not started
    std::array<std::uint32_t, phase_count> counts{};  // this worker's messages, indexed by Phase
    // asking.cpp changes these fields.
    std::uint32_t asked = 0;  // messages requested by pending receives
    /// How many more deletes to send alone before again combining a delete with the next receive.
    std::uint32_t plain_deletes = 0;
    bool is_idle = false;  // This worker's last receive returned no message.
    bool rests = false;  // This worker has stopped receiving: no message came in the allowed time.
    /// When the last failed message should have been redelivered: its retry time plus two seconds.
    Steady retry_overdue = Steady::max();
    bool may_get_more = false;  // This worker's last answer was full, by count or by bytes.
    // runs.cpp changes this field.
    bool asks_for_one = false;  // The last message could not share a run, so the next may not.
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

/// How many messages the consumer asks for. asking.cpp changes it.
struct Prefetch {
    bool keeps_up = false;     // The latest message was printed or forwarded promptly.
    Steady next_attributes{};  // when to fetch the queue's settings, which limit the window
    std::uint64_t asked = 0;   // messages requested by the pending receives of all slots
    std::uint32_t window = 1;  // in batches of Rules::batch, even if a receive asks for more
    /// Prefetching would reorder messages: some were released, or did not fit a broker response.
    bool has_gap = false;
    /// The last answer had a batch of small messages, and one long receive takes the place of a
    /// window: a FIFO group delivers nothing while its messages are in flight, the queue limits
    /// attempts, or little is left to ask for.
    bool is_flowing = false;
};

/// Whether the broker serves the consumer. All requests except renewals share one time limit, which
/// starts anew only after the broker has served one. outage.cpp changes it.
struct Outage {
    bool was_reached = false;
    Steady answered_at{};
    bool is_answering = false;
    std::optional<Steady> failed_at{};  // the first failure of the present outage, if there is one
    Steady began{};                     // when the broker ceased to serve, as far as is known
    Steady paused_until{};
    std::optional<Error> expired{};   // The limit has passed, so nothing new is started.
    bool is_cause_of_stop = false;    // Ending::status is an error of the broker.
    std::uint64_t requests = 0;       // pending, apart from renewals and the slots' receives
    Steady silent_since{};            // since when none of these requests was answered
    Steady urged_at = Steady::max();  // when a signal or the deadline was noticed
    bool is_abandoned = false;        // All requests fail at once.
};

/// When and how the consumer ends. ending.cpp changes it.
struct Ending {
    Steady deadline{};   // Rules::deadline, which waits for the reader may have postponed
    Steady active_at{};  // when a message last left the table
    Stage stage = Stage::running;
    Status status{};
    /// The deadline stopped the consumer. `status` then has only the broker's fault, if any: the
    /// count of messages is not known before the exit.
    bool is_out_of_time = false;
    bool is_signalled = false;
    ReaderIs reader = ReaderIs::reading;
    std::uint64_t admitted = 0;  // the waiting and started messages, which count towards End::count
    std::uint64_t newer = 0;     // those that are counted apart, as they came after a drain's start
    std::uint64_t activity = 0;  // a counter that rises when messages are received or disposed of
    Steady next_look{};
    /// Since when the queue has been empty, and the queue's count of sent messages at that time.
    std::optional<std::pair<Steady, std::uint64_t>> empty_since{};
    bool has_found_empty = false;
    std::uint64_t lost = 0;  // an upper bound on the messages that lost responses have left hidden
    /// When messages whose receive response was lost become visible again; `--drain` awaits them.
    Steady hidden_until{};
};

/// Whether a drain has had all messages that are older than its start. draining.cpp changes it.
struct Drain {
    static constexpr std::uint64_t page = 512;
    bool may_miss_some = false;  // Another message may have taken the place of one that was ready.
    bool is_held_up = false;     // A newer message was sent back, so nothing more is asked for.
    /// The sequence from which to look for older messages; nothing: none is ready.
    std::optional<std::uint64_t> look_from = 0;
    /// Ending::admitted when a look last found one. From the first time on, End::count is no limit.
    std::optional<std::uint64_t> admitted_at_look{};
    std::map<std::uint64_t, std::bitset<page>> started{};  // a bit for each sequence, by page
};

/// A message that a drain has started, and that has left the table without a confirmed delete.
struct Started {
    bool is_done = false;     // If it returns, it is deleted; otherwise it is held until the exit.
    bool is_counted = false;  // in Holding::undeleted
    std::shared_ptr<const JobRun> run{};  // for the report that goes with the delete
};
/// What became of the messages that the consumer held. holding.cpp changes it.
struct Holding {
    std::unordered_map<std::string, Started> started{};  // by fingerprint_of(message)
    // Message counts: printed or forwarded; failed to delete; printed but left unread in the pipe.
    std::uint64_t passed = 0, undeleted = 0, unread = 0;
    std::uint64_t skipped = 0;  // uncommitted transactions, which are held instead of forwarded
    bool is_release_unanswered = false;
    std::vector<Key> due{};     // printed or forwarded messages whose delete is not yet sent
    std::uint32_t deletes = 0;  // pending requests that delete such messages
};

/// The results of the programs that are run for the messages. outcomes.cpp changes it.
struct Jobs {
    Tally tally;
    /// How many messages of the queue had expired or been purged when the consumer started.
    std::uint64_t lost_before = 0;
    std::set<Key> reporting{};        // jobs whose delete, or whose release as failed, is pending
    std::vector<Release> deferred{};  // releases of failed messages, postponed until shutdown
    BackOff back_off{};
    bool has_explained_lone_run = false;
    Steady next_listing{};
    Steady others_seen = Steady::min();  // when another consumer of the queue was last active
};

/// The running jobs that a cancel would end. cancels.cpp changes it.
struct Cancels {
    std::map<Key, Steady> watched{};  // with the start of each run
    std::set<Key> confirmed{};        // The broker has said that these were cancelled.
    Steady next_check{};              // Steady::max() while a check is under way
};

/// The state of a consumer's state machine. The caller initializes `rules`, `queue` and `now`.
/// `queue` may be unset unless the consumer runs programs, or has --drain or --until-empty.
struct State {
    const Rules rules;
    std::optional<client::QueueDetails> queue{};  // the queue's details as last fetched
    Now now;
    const Steady begun = now.steady;
    Actions actions{};

    Table table{};
    std::vector<Slot> slots = std::vector<Slot>(rules.slots);
    Holding holding{};
    Prefetch prefetch{.keeps_up = !rules.is_paced,
                      .next_attributes = queue ? begun + std::chrono::seconds{10} : Steady{}};
    Outage outage{.was_reached = queue.has_value(), .answered_at = begun};
    Ending ending{.deadline = rules.deadline, .active_at = begun};
    Drain drain{.may_miss_some = rules.end.newer_from && queue->ready > 0 &&
                                 (queue->undeleted() > queue->ready || queue->is_restoring)};
    Jobs jobs{Tally(rules.end.is_never()), queue ? expired_or_purged(*queue) : 0};
    Cancels cancels{};
    /// A job must run alone, so the slots receive one at a time, and only when all are idle.
    /// runs.cpp changes it.
    bool is_serial = false;
};

/// Advances the state machine by the `events` since the last step (none at the start), and returns
/// the I/O that the caller must perform. Do not call it again after Actions::exit is set.
Actions step(State& state, std::vector<Event> events, Now now);

/// Returns whether the consumer's requests may have `long_batch_max` messages.
inline bool has_long_batches(const State& state) {
    return state.rules.use == Rules::Use::print && state.queue;
}
inline std::uint64_t taken(const State& state) {
    return state.holding.passed + state.jobs.tally.taken();
}
/// Returns how many more messages the consumer may request from the broker.
std::uint64_t wanted(const State& state);
/// Returns when the lease of the held message `key` ends; Steady::min() if it is known to be over.
Steady lease_end(const State& state, Key key, Now now);
/// Returns whether `error` means that the broker is away, rather than that it refuses a request.
bool is_outage(const Error& error);

}  // namespace cmq::cmd::receiving
