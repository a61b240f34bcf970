// flow/jobs/job.h: runs a worker's program once: supplies its input, routes its output, and decides
// whether it failed. The broker is not involved; flow/receive/machine.h acts on the outcome.
//
// If the program runs too long or its job is cancelled, it and its descendants get SIGTERM, then
// SIGKILL after a grace period. A plain batch succeeds or fails as a whole. In AWS Lambda mode the
// output may name the messages that failed (flow/serverless/lambda_event.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/limits.h"
#include "base/result.h"
#include "cli/replace/placeholders.h"
#include "client/messages.h"
#include "flow/environment.h"
#include "flow/jobs/job_output.h"
#include "flow/process/child.h"
#include "flow/serverless/lambda_event.h"

namespace cmq::cmd {

class WarmFunction;

/// How message bodies are encoded; with --base64 a body can carry any bytes.
enum class Coding { none, base64 };
/// The reason that a dead letter shows if its body could not be decoded.
inline constexpr std::string_view not_base64 = "the body is not base64";

inline constexpr broker::Range programs_at_once{1, 256, 1};

struct JobRules {
    static constexpr auto grace_period = Child::grace_default;  // between SIGTERM and SIGKILL

    std::optional<std::chrono::milliseconds> timeout{};  // the time limit for one run
    std::optional<int> dead_letter_exit{};               // the exit status that means "no retry"
    std::optional<LambdaRules> lambda{};                 // AWS Lambda-style batches
    bool body_as_argument = false;
    Together together = Together::none;
    std::string output_to{};      // the queue that gets each job's output; empty: none
    std::filesystem::path log{};  // the file that gets a JSON line for each job; empty: none
    Placeholders placeholders{};  // how the message body fills {} and the like in arguments
    /// Text gets no newline as input, and a single line keeps its own as output for `output_to`.
    bool is_exact = false;
    /// A message is deleted only after its output was read from cmq's stdout, which is a pipe or a
    /// socket. The program then prints through a pipe of cmq's, which notices a failed write.
    bool awaits_reader = false;
    bool has_one_output = false;  // cmq's standard output and standard error are the same file.
    /// The most bodies that a plain program gets, as lines or arguments; unset: one, as it is.
    std::optional<std::uint32_t> batch_size{};
    bool has_terminal = false;  // A person reads cmq's standard error.
    bool sends_lines = false;   // Each line of the output becomes a message of `output_to`.

    /// Returns the most output that is kept for `output_to`; a single body may have a line end.
    std::size_t output_bytes_max() const {
        return sends_lines ? 16U << 20U
                           : static_cast<std::size_t>(broker::max_message_bytes.most) + 2;
    }
    /// Returns whether the program gets its messages as a plain batch or as an event.
    bool has_batches() const { return batch_size || lambda; }
};

struct JobOptions {
    std::string queue{};
    std::vector<std::string> words{};  // the program and its arguments
    Coding coding = Coding::none;
    JobRules rules{};
    StartChild start = start_child;
    WriteOutput write = write_fully;
    std::uint64_t slot = 1;  // the number of this job's slot among those that run in parallel
    std::function<bool()> is_cancelled = [] { return false; };  // is polled during the run
    OutputReader on_output{};  // If it is set, it gets all of the job's standard output.
    /// Lets only one of all slots say that the program does not read its input.
    std::shared_ptr<std::once_flag> unread_hint = std::make_shared<std::once_flag>();
};

struct JobFailure {
    enum class Kind : std::uint8_t {
        counted,
        final,     // The message is dead-lettered without a retry.
        uncounted  // The worker is stopping or broken, so the job is not blamed.
    };
    std::string reason{};  // the failure as it is reported to the broker
    std::string text{};    // the failure as it is shown to the user
    Kind kind = Kind::counted;
};

struct JobRun {
    client::RunReport report{};  // includes the job's output if it is to be sent anywhere
    std::vector<std::optional<JobFailure>> failures{};  // per message; unset on success
    Status printed{};               // an error if some of the job's output could not be printed
    bool may_have_printed = false;  // The job may have written to cmq's standard output.
    bool is_cancelled = false;      // The program was stopped, and its only message has a failure.
};

/// Returns the failed run of `messages` for which no program can be started.
JobRun not_run(const std::string& reason, std::size_t messages = 1);

inline tl::unexpected<Error> stream_closed(const std::string& name) {
    return fail(Code::io, "standard " + name + " is closed; nothing more is received");
}

/// Returns why `message` cannot be one of several in a plain batch; empty: it can.
std::string_view obstacle_to_sharing(const JobRules& rules, const std::vector<std::string>& words,
                                     Coding coding, const client::Message& message);

/// Runs the worker's program once for `messages`, of which only a batch has several. `function` is
/// the serverless function process that runs the job, or null if no serverless runtime is emulated.
/// Fails with Code::io or Code::internal if the program cannot be started, and with Code::invalid
/// if it exits with 0 and has read nothing of a batch.
Result<JobRun> run_job(const JobOptions& options, const Environment& environment,
                       std::span<const client::Message> messages, WarmFunction* function);

/// Returns whether `word` names a variable that describes a single message, and that a batch lacks.
bool names_message_variable(std::string word);

/// Returns what the broker stores of `run`; nothing if the queue of `message` has no results.
std::optional<client::RunReport> report_for(const client::Message& message, const JobRun& run);

/// Returns a job's name for output: the start of its body in quotes, safe for a terminal.
std::string job_name(const client::KnownMessage& message);

/// Raises the limit on open files for `parallel` slots, and warns if it stays too low.
void reserve_open_files(std::uint32_t parallel, const JobRules& rules, std::ostream& err);

}  // namespace cmq::cmd
