// flow/receive/events.h: the tasks that the consumer's state machine gives its I/O shell, and the
// events that the shell reports back.
//
// Each task comes back inside its answer.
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

/// Identifies a message that the consumer holds. Keys rise in the order of arrival.
using Key = std::uint64_t;

struct Now {
    Steady steady{};
    Stamp wall{};  // needed because the steady clock stops while the computer sleeps
};

/// The thread and connection that run a task: those of a slot (one of the --parallel workers), or
/// the shared ones for receives, for deletes and releases, and for lease renewals. Each lane runs
/// its tasks in order; all but `slot` may pipeline them.
enum class Lane : std::uint8_t { slot, receives, settles, renewals };

struct Receive {
    std::uint32_t count = 1;
    std::optional<Duration> wait{};  // nothing: the queue's setting
    Now asked{};
};
struct Extend {
    Key key = 0;
    std::string handle{};
    std::chrono::seconds length{};
    Now asked{};
};
struct Delete {
    std::vector<Key> keys{};  // 1 to 16 messages to delete
    std::vector<std::string> handles{};
    std::optional<client::RunReport> report{};
    std::uint32_t next = 0;  // messages to receive in the same request
};
struct Release {
    Key key = 0;
    std::string handle{};
    /// Why processing failed. If empty, the message is ready at once and loses no attempt.
    std::optional<client::Failure> failure{};
    std::optional<std::chrono::seconds> delay{};  // nothing: the queue's retry delay
};
/// A task that fetches the queue's settings and message counts.
struct Look {
    enum class For : std::uint8_t { attributes, emptiness, rate, shortfall };
    For purpose = For::attributes;
    std::uint64_t held = 0;      // in-flight messages that this consumer holds; they count as gone
    std::uint64_t activity = 0;  // State::activity when the task was issued; detects a stale answer
};
struct ListWorkers {};
/// A task that prints or forwards messages, or runs a job for them.
struct Start {
    std::vector<Key> keys{};
    std::vector<std::shared_ptr<const client::Message>> messages{};
};
/// A task that prints a job's output and a warning, because the job's sender will not get it.
struct PrintUnstored {
    std::string output{}, warning{};
};
/// Tells a slot that no more messages will come.
struct Finish {};

using Work =
    std::variant<Receive, Extend, Delete, Release, Look, ListWorkers, Start, PrintUnstored, Finish>;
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
    /// What is left of a visibility timeout that the job set itself; the lease is then not renewed.
    std::optional<std::chrono::seconds> own_timeout{};
};
struct Deleted {
    Delete task{};
    Result<std::vector<client::NotDeleted>> refused{};
    bool is_assumed = false;  // The delete is assumed to have worked, since an answer was lost.
    /// The messages that were received in the delete's request; nothing if the answer was lost.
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
/// A message that could not be printed or forwarded, so it is released and loses an attempt.
struct Rejected {
    Key key = 0;
    std::string reason{};
};
/// The answer to a Start that prints or forwards: the first `count` messages were passed on.
struct Passed {
    Start task{};
    std::size_t count = 0;
    std::vector<Key> confirmed{};  // messages that the reader has read, or the target has stored
    std::vector<Rejected> rejected{};
    Status status{};  // An error ends the consumer.
};
struct JobEnded {
    Start task{};
    Result<JobRun> run{};  // an error: the program did not start
    Status status{};       // An error ends the consumer.
    std::vector<std::optional<std::chrono::seconds>> own_timeouts{};  // none, or one per message
    std::optional<client::QueueDetails> queue{};  // the queue's details, if fetched again
    Steady deadline = Steady::max();  // the --timeout deadline, which may have been postponed
};
/// The answer to Finish: the slot's last confirmed and rejected messages.
struct Finished {
    std::vector<Key> confirmed{};
    std::vector<Rejected> rejected{};
    bool is_late = false;  // The deadline passed before all messages were confirmed.
};

/// An event that carries the result of a task. PrintUnstored yields std::monostate.
struct Answered {
    using Answer = std::variant<std::monostate, Received, Extended, Deleted, Released, Looked,
                                WorkersListed, Passed, JobEnded, Finished>;
    Lane lane = Lane::slot;
    std::uint32_t slot = 0;
    Answer answer{};
};
/// An event: the reader of the output has read these messages, or the target queue has stored them.
struct Confirmed {
    std::vector<Key> keys{};
};
/// The state of the process that reads our standard output.
enum class ReaderIs : std::uint8_t {
    reading,
    absent,         // The reader has read nothing yet, after a long wait.
    awaiting_exit,  // The reader may read only after this process exits.
    late,           // The reader has paused after the deadline.
    gone
};
struct Signalled {};
struct TimePassed {};

using Event = std::variant<TimePassed, Answered, Confirmed, ReaderIs, Signalled>;

/// A line for standard error. The kinds waiting, resumed and gave_up go to client::RetryNotices.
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
    Steady wake_at = Steady::max();
    std::optional<Status> exit{};
};

}  // namespace cmq::cmd::receiving
