// flow/receive/events.h: what the consumer's machine asks of its shell, and what the shell reports.
//
// The machine gives out tasks, and each task comes back inside its answer.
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

/// Names a held message. Keys rise in the order of arrival.
using Key = std::uint64_t;

struct Now {
    Steady steady{};
    Stamp wall{};  // The steady clock stands still while the computer sleeps.
};

/// Where a task runs. Each lane does its tasks in order; all but `slot` may pipeline them.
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
    std::vector<Key> keys{};  // 1 to 16
    std::vector<std::string> handles{};
    std::optional<client::RunReport> report{};
    std::uint32_t next = 0;  // messages to receive in the same request
};
struct Release {
    Key key = 0;
    std::string handle{};
    /// Nothing: nobody has seen the message, so it is ready at once and loses no attempt.
    std::optional<client::Failure> failure{};
    std::optional<std::chrono::seconds> delay{};  // nothing: the queue's retry delay
};
/// Asks about the queue.
struct Look {
    enum class For : std::uint8_t { attributes, emptiness, rate, shortfall };
    For purpose = For::attributes;
    std::uint64_t held = 0;      // as for queue_status
    std::uint64_t activity = 0;  // State::activity, to notice that the answer is out of date
};
struct ListWorkers {};
/// Prints or forwards the messages, or runs a job for them.
struct Start {
    std::vector<Key> keys{};
    std::vector<std::shared_ptr<const client::Message>> messages{};
};
/// Prints the output of a job that its sender will not get, and then the warning.
struct PrintUnstored {
    std::string output{}, warning{};
};
/// Tells a slot that no more messages will come.
struct Finish {};

using Work =
    std::variant<Receive, Extend, Delete, Release, Look, ListWorkers, Start, PrintUnstored, Finish>;
struct Task {
    Lane lane = Lane::slot;
    std::uint32_t slot = 0;  // whose messages it concerns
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
    /// What is left of a timeout that the job has set itself; then nothing was extended.
    std::optional<std::chrono::seconds> own_timeout{};
};
struct Deleted {
    Delete task{};
    Result<std::vector<client::NotDeleted>> refused{};
    bool is_assumed = false;                             // as for Client::delete_messages
    std::optional<std::vector<client::Message>> next{};  // nothing: that answer was lost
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
/// A message was looked at but not dealt with, so it goes back and loses an attempt.
struct Rejected {
    Key key = 0;
    std::string reason{};
};
/// The first `count` messages were printed or forwarded.
struct Passed {
    Start task{};
    std::size_t count = 0;
    std::vector<Key> confirmed{};  // as in Confirmed
    std::vector<Rejected> rejected{};
    Status status{};  // An error ends the consumer.
};
struct JobEnded {
    Start task{};
    Result<JobRun> run{};  // an error: the program did not start
    Status status{};       // An error ends the consumer.
    std::vector<std::optional<std::chrono::seconds>> own_timeouts{};  // none, or one per message
    std::optional<client::QueueDetails> queue{};                      // if it was read again
    Steady deadline = Steady::max();                                  // which may have moved
};
struct Finished {
    std::vector<Key> confirmed{};
    std::vector<Rejected> rejected{};
    bool is_late = false;  // The deadline has ended the wait for the others.
};

/// The answer to a task. Only PrintUnstored has none but the empty one.
struct Answered {
    using Answer = std::variant<std::monostate, Received, Extended, Deleted, Released, Looked,
                                WorkersListed, Passed, JobEnded, Finished>;
    Lane lane = Lane::slot;
    std::uint32_t slot = 0;
    Answer answer{};
};
/// The reader has read the bytes of these messages, or the target has stored them.
struct Confirmed {
    std::vector<Key> keys{};
};
enum class ReaderIs : std::uint8_t {
    reading,
    absent,         // It has not begun for some time.
    awaiting_exit,  // It may read only after our exit.
    late,           // It has paused after the deadline.
    gone
};
struct Signalled {};
struct TimePassed {};

using Event = std::variant<TimePassed, Answered, Confirmed, ReaderIs, Signalled>;

/// A line for standard error. The last three are for client::RetryNotices.
struct Notice {
    enum class Kind : std::uint8_t { line, news, waiting, resumed, gave_up };
    Kind kind = Kind::line;
    std::string text{};
    Error error{};
};

/// What the shell must do after a step.
struct Actions {
    std::vector<Task> tasks{};
    std::vector<Notice> notices{};
    bool cancels_receives = false;
    Steady wake_at = Steady::max();
    std::optional<Status> exit{};
};

}  // namespace cmq::cmd::receiving
