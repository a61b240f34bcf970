// flow/receive/events.h: the tasks that the consumer's state machine gives its I/O shell, and the
// events that the shell reports back.
//
// An event that reports a task's result carries the task with it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/client.h"
#include "flow/inspect/emptiness.h"
#include "flow/jobs/job.h"
#include "flow/receive/end.h"

namespace cmq::cmd::receiving {

/// Identifies a received message within the consumer. Keys rise in the order of arrival.
using Key = std::uint64_t;

struct Now {
    Steady steady{};
    Stamp wall{};  // needed because the steady clock stops while the computer sleeps
};

/// Selects the thread and connection that run a task. `slot` is a parallel worker's own thread. The
/// other three are shared: `receives` prefetches, `settles` deletes and releases, and `renewals`
/// renews leases and asks for cancels. Each starts its tasks in order; shared threads may pipeline.
enum class Lane : std::uint8_t { slot, receives, settles, renewals };

struct Receive {
    std::uint32_t count = 1;
    std::optional<Duration> wait{};  // the long-poll time; if unset, the queue's setting
    Now asked{};
};
struct Extend {
    Key key = 0;
    std::string handle{};
    std::chrono::seconds length{};
    Now asked{};
};
struct Delete {
    std::vector<Key> keys{};  // the messages to delete; they fit into one request
    std::vector<std::string> handles{};
    std::optional<client::RunReport> report{};
    std::uint32_t next = 0;  // how many new messages to receive in the same request
};
struct Release {
    Key key = 0;
    std::string handle{};
    /// Why processing failed. If empty, the message is ready at once and no attempt is counted.
    std::optional<client::Failure> failure{};
    std::optional<std::chrono::seconds> delay{};  // until redelivery; unset: the queue's setting
};
/// A task that fetches the queue's settings and message counts.
struct Look {
    enum class For : std::uint8_t { attributes, emptiness, rate, shortfall };
    For purpose = For::attributes;
    std::uint64_t held = 0;  // messages this consumer holds; the emptiness test ignores them
    /// The consumer's count of receives and removals. If it changes meanwhile, the result is stale.
    std::uint64_t activity = 0;
};
struct ListWorkers {};
/// A task that fetches a page of the ready messages, without their bodies.
struct ListReady {
    std::uint64_t from = 0;  // a sequence
};
/// A task that asks which of the running jobs `cmq cancel --running` has removed.
struct CheckCancelled {
    std::vector<client::Receipt> receipts{};
    Steady asked{};
};
/// A task that prints or forwards messages, or runs a job for them.
struct Start {
    std::vector<Key> keys{};
    std::vector<std::shared_ptr<const client::Message>> messages{};
};
/// A task that prints a job's output, with a warning, when the broker could not store that output.
struct PrintUnstored {
    std::string output{}, warning{};
};
/// Tells a parallel worker that no more messages will come.
struct Finish {};

using Work = std::variant<Receive, Extend, Delete, Release, Look, ListWorkers, ListReady,
                          CheckCancelled, Start, PrintUnstored, Finish>;
struct Task {
    Lane lane = Lane::slot;
    std::uint32_t slot = 0;  // the slot (parallel worker) whose messages the task concerns
    Work work{};
};

struct Received {
    Receive task{};
    Result<std::vector<client::Message>> messages{};
    bool has_lost_answer = false;  // An earlier attempt at this request may have leased messages.
};
struct Extended {
    Extend task{};
    Result<Stamp> until{};
    /// If the job set its own visibility timeout, the time remaining; the lease was not renewed.
    std::optional<std::chrono::seconds> own_timeout{};
};
struct Deleted {
    Delete task{};
    Result<std::vector<client::NotDeleted>> refused{};
    bool is_assumed = false;  // An answer was lost, and the delete is assumed to have worked.
    /// The result of the receive that was combined with the delete; unset if the response was lost.
    std::optional<std::vector<client::Message>> next{};
};
struct Released {
    Release task{};
    Result<client::LeaseOutcome> outcome{};
};
struct Looked {
    Look task{};
    Result<QueueStatus> status{};
};
struct WorkersListed {
    Result<broker::ConsumerList> list{};
};
struct ReadyListed {
    Result<client::Peeked> page{};
};
struct CancelsChecked {
    CheckCancelled task{};
    Result<std::vector<std::string>> handles{};
};
/// A message that could not be printed or forwarded, so it is released as a failed attempt.
struct Rejected {
    Key key = 0;
    std::string reason{};
};
/// The result of printing or forwarding a batch, of which the first `count` messages went out.
struct Passed {
    Start task{};
    std::size_t count = 0;
    /// Messages safe to delete: a process read them from our stdout, or they reached another queue.
    std::vector<Key> confirmed{};
    std::vector<Rejected> rejected{};
    Status status{};  // an error in printing or forwarding, which ends the consumer
};
struct JobEnded {
    Start task{};
    Result<JobRun> run{};  // an error: the program did not start
    Status status{};       // An error ends the consumer.
    std::vector<std::optional<std::chrono::seconds>> own_timeouts{};  // timeouts that the job set
    std::optional<client::QueueDetails> queue{};  // the queue's details, if fetched again
    Steady deadline = Steady::max();  // the --timeout deadline, which may have been postponed
};
/// A parallel worker's report at shutdown: which of its pending messages to delete or release.
struct Finished {
    std::vector<Key> confirmed{};
    std::vector<Rejected> rejected{};
    bool is_late = false;  // --timeout expired before all printed messages were read from stdout.
};

/// An event: an I/O operation that the consumer's state machine requested has finished.
struct Answered {
    using Answer =
        std::variant<std::monostate, Received, Extended, Deleted, Released, Looked, WorkersListed,
                     ReadyListed, CancelsChecked, Passed, JobEnded, Finished>;
    Lane lane = Lane::slot;
    std::uint32_t slot = 0;
    Answer answer{};
};
/// An event: our stdout's reader or another queue now has these messages, so they may be deleted.
struct Confirmed {
    std::vector<Key> keys{};
};
/// The state of the process that reads our standard output.
enum class ReaderIs : std::uint8_t {
    reading,
    absent,   // Nothing has been read from standard output, despite a long wait.
    stalled,  // With --no-ack: the reader has been silent for so long that it is not awaited.
    late,     // --timeout has expired, and standard output is no longer being read.
    gone
};
/// An event: an attempt at a request has failed, and the request may be repeated.
struct Retrying {
    Error error{};
};
struct Signalled {};
struct TimePassed {};

using Event = std::variant<TimePassed, Answered, Confirmed, ReaderIs, Retrying, Signalled>;

/// A line for standard error. Kinds `waiting`, `resumed` and `gave_up` describe a broker outage.
struct Notice {
    enum class Kind : std::uint8_t { line, news, waiting, resumed, gave_up };
    Kind kind = Kind::line;
    std::string text{};
    Error error{};
};

/// The output of one step of the consumer's state machine: what its I/O shell must do.
struct Actions {
    std::vector<Task> tasks{};
    std::vector<Notice> notices{};
    bool cancels_receives = false;
    bool abandons_requests = false;  // All pending and later requests must fail at once.
    Steady wake_at = Steady::max();
    std::optional<Status> exit{};
};

}  // namespace cmq::cmd::receiving
