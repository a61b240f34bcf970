// flow/jobs/job.h: one run of a worker's program: what it gets, where its output goes, and whether
// it has failed. The broker is not involved; flow/receive/machine.h acts on the outcome.
//
// A program that runs for too long gets SIGTERM, and SIGKILL after a grace period; so do its
// descendants. With LambdaRules a program gets a batch, and its output may name the messages that
// failed (flow/serverless/lambda_event.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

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

/// The user's options for running a worker's program.
struct JobRules {
    static constexpr auto grace_period = Child::grace_default;  // between SIGTERM and SIGKILL

    std::optional<std::chrono::milliseconds> timeout{};  // of one run
    std::optional<int> dead_letter_exit{};               // the exit status that means "no retry"
    std::optional<LambdaRules> lambda{};  // nothing: a program gets the body of one message
    bool body_as_argument = false;
    Together together = Together::none;
    std::string output_to{};       // the queue that gets each job's output; empty: none
    std::filesystem::path log{};   // the file that gets a JSON line for each job; empty: none
    Placeholders placeholders{};   // how the body fills the arguments, with `body_as_argument`
    bool is_output_exact = false;  // text for `output_to` keeps its final line end
    /// Waits for the reader of standard output, even one that may read only after cmq exits.
    bool awaits_reader = false;
};

struct JobOptions {
    std::string queue{};
    std::vector<std::string> words{};  // the program and its arguments
    Coding coding = Coding::none;
    JobRules rules{};
    StartChild start = start_child;
    WriteOutput write = write_fully;
    std::uint64_t slot = 1;  // distinguishes the programs that run at once
};

struct JobFailure {
    enum class Kind : std::uint8_t {
        counted,
        final,     // The message is dead-lettered without a retry.
        uncounted  // the worker is stopping or cannot go on, which is not the job's fault
    };
    std::string reason{};  // the failure as it is reported to the broker
    std::string text{};    // the failure as it is shown to the user
    Kind kind = Kind::counted;
};

struct JobRun {
    client::RunReport report{};  // has the output if a sender or JobRules::output_to wants it
    std::vector<std::optional<JobFailure>> failures{};  // one for each message
    Status printed{};               // an error if some of the job's output could not be printed
    bool may_have_printed = false;  // The job may have written to cmq's standard output.
};

inline tl::unexpected<Error> stream_closed(const std::string& name) {
    return fail(Code::io, "standard " + name + " is closed; nothing more is received");
}

/// Runs the program once for `messages`, of which there are several only with LambdaRules. With a
/// serverless Runtime, `function` runs the job; otherwise it is null.
/// errors  io, internal: the program cannot be started.
Result<JobRun> run_job(const JobOptions& options, const Environment& environment,
                       std::span<const client::Message> messages, WarmFunction* function);

/// Returns a job's name for output: the start of its body in quotes, safe for a terminal.
std::string job_name(const client::Message& message);

/// Returns what JobRules::log gets for a run that began at `started`: a JSON line for each message.
std::string job_log_lines(const std::string& queue, std::span<const client::Message> messages,
                          const JobRun& run, Stamp started);

}  // namespace cmq::cmd
