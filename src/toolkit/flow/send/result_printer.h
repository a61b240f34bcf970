// flow/send/result_printer.h: prints and counts the results of jobs, wherever the jobs have run.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "cli/cli.h"
#include "cli/errors.h"
#include "cli/progress.h"
#include "client/messages.h"

namespace cmq::cmd {

std::vector<std::string> result_keys();  // Returns the result fields that templates may use.
std::vector<std::string> unnamed_result_keys();  // Returns those that an unnamed ticket has, too.
/// Fails with `invalid` and the text "{name} <reason>" if a placeholder is not one of `keys`.
Status check_template_keys(const Template& pattern, const Words& keys, const std::string& reason);

/// Returns a result that has only the number and the input of its job.
client::JobResult result_for(std::uint64_t job, std::string input);
/// Returns a job's number and the start of its input, safe for a terminal: "job 2 (b.txt)".
std::string job_label(const client::JobResult& result);

/// Returns the error that refuses to pass off the results of an earlier batch as new ones.
tl::unexpected<Error> nothing_ran(const std::string& ticket, const std::string& why,
                                  std::chrono::seconds age);

/// How a batch of jobs has ended. Failed jobs are no error of the command that waited for them.
struct BatchVerdict {
    int status = exit_code::done;
    std::string complaint{};  // empty: there is nothing to say

    bool is_good() const { return status == exit_code::done; }
};

/// Returns how a batch of `all` jobs has ended. If not all are `good`, or there are other
/// `problems`, the status is `partial`, or `failed` if no job is good.
BatchVerdict batch_verdict(std::uint64_t good, std::uint64_t all, Words problems);
/// Prints the complaint, and makes the verdict the command's exit status. Passes an error on.
Status announce_verdict(Context& context, const Result<BatchVerdict>& verdict);

/// Writes to standard output without flushing it, except on a terminal.
class ResultPrinter {
public:
    /// Jobs that this process runs have shown their standard error already.
    enum class Jobs : std::uint8_t { of_workers, own };
    struct Counts {
        std::uint64_t good = 0, bad = 0;
        std::uint64_t cancelled_by_halt = 0, unreported = 0;  // These are among the bad ones.
    };

    /// `context` and `progress` must outlive the printer.
    ResultPrinter(Context& context, Form form, Progress& progress, Jobs jobs)
        : context_(context), form_(std::move(form)), progress_(progress), jobs_(jobs) {}

    /// Returns whether only the outputs are printed, so that they can be written in pieces.
    bool is_plain() const { return form_.format == Format::plain; }
    static bool is_good(const client::JobResult& result) {
        return result.outcome == "succeeded" && !result.run.is_cut;
    }

    /// Writes a piece of a job's output, in the plain format. A terminal gets whole, escaped lines.
    void write_output(std::string_view bytes);
    /// Ends the output of a job that was stopped, so that the next one begins a line of its own.
    void end_open_line();
    /// Writes `result`. In the plain format, that is the rest of its output; of an output that was
    /// cut, only the whole lines.
    void write(const client::JobResult& result);
    /// Counts `result`, and says what went wrong with its job.
    void count(const client::JobResult& result);
    /// From now on, cancelled jobs are counted without a line for each.
    void note_halt() { is_halted_ = true; }
    /// Ends the list of results in JSON.
    void end();

    const Counts& counts() const { return counts_; }

private:
    void write_above_progress(const std::function<void()>& write);

    Context& context_;
    Form form_;
    Progress& progress_;
    Jobs jobs_;
    Counts counts_;
    std::string held_;           // the start of a line that a terminal has not got yet
    bool is_line_open_ = false;  // The current job's output so far does not end with a newline.
    bool has_written_ = false, is_halted_ = false;
};

}  // namespace cmq::cmd
