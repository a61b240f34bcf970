// flow/send/results.h: waits for a batch of jobs (a "ticket"), and prints their results.
//
// The broker keeps results in send order, so the client can fetch them a few at a time. Results of
// a named batch stay on the broker. Others are deleted once a process reads them from our stdout.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "api/results.h"
#include "base/result.h"
#include "cli/cli.h"
#include "cli/interrupt.h"
#include "cli/progress.h"
#include "client/client.h"
#include "flow/environment.h"
#include "flow/output_monitor.h"
#include "flow/send/job_matcher.h"
#include "flow/send/outgoing.h"
#include "flow/send/result_cursor.h"
#include "flow/send/result_printer.h"

namespace cmq::cmd {

/// Returns the options of this command line that choose the broker, the key and the namespace.
Words connection_words(const Context& context);
/// Returns `cmq results QUEUE TICKET`, with the options that reach the same broker and namespace.
std::string results_command(const Context& context, const std::string& queue,
                            const std::string& ticket);
/// If `error` is a quota error and job results stored for `queue` use that quota, adds advice.
Error with_quota_advice(const Context& context, client::Client& client, const std::string& queue,
                        Error error);

struct ResultOptions {
    std::optional<std::int64_t> halt{};  // the number of failures that cancels the other jobs
    bool is_unordered = false, is_detached = false;
    bool awaits_reader = false, ignores_reader = false;  // --await-reader, --no-await-reader
    bool only_failed = false;  // The results of successful jobs are counted, but not printed.
    TimeLimit::ReaderTime reader_time = TimeLimit::ReaderTime::counted;

    void describe(Arguments& arguments);  // declares the command-line options
    Status check(const Form& form, const std::string& ticket) const;
};

class ResultCollector {
public:
    /// `context`, `client`, `stop` and `clock` must outlive the collector.
    ResultCollector(Context& context, Form form, client::Client& client, const StopSignal& stop,
                    const std::string& queue, const std::string& ticket, ResultOptions options,
                    const Clock& clock = system_scheduler(),
                    std::unique_ptr<OutputMonitor> output = monitor_standard_output());

    /// Limits the results to the lines that `matcher` has seen, and gives them that order. Call it
    /// before any job is sent.
    void follow(const JobMatcher& matcher);
    void note_sent(std::span<const std::string> ids);  // counts sent jobs, by their message ids
    /// Allows the results of the first `lines` of a named batch to be printed.
    void note_stored(std::uint64_t lines);
    std::uint64_t sent() const { return cursor_.sent(); }
    /// Repeats `request` while the queue is full, and prints results meanwhile.
    Status when_room(const std::function<Status()>& request);
    /// Returns whether to stop reading jobs from the input because --halt cancelled the batch. Jobs
    /// that the broker already has are still read, because only then are their results printed.
    bool refuses_input() const {
        return is_halted_ &&
               (matcher_ ? matcher_->count_unmatched() == 0 : cursor_.may_print_all());
    }
    /// Prints results until all are in, a signal comes, or `has_other_work` returns true. After any
    /// error the caller must stop sending jobs. Code::partial means --halt cancelled the batch.
    Status collect(const std::function<bool()>& has_other_work);
    /// Prints the remaining results. With --detach or after a signal, instead shows how to fetch
    /// them later. Fails only if a request or the output has failed, never because of a job.
    Result<BatchVerdict> finish();
    /// Takes the place of `finish` when `error` has stopped the sending of a named batch.
    Result<BatchVerdict> abandon(const Error& error);
    /// Requeues the unsuccessful jobs, waits while the queue is full, and prints the results.
    Result<BatchVerdict> retry();
    void say_how_to_resume();
    bool has_failed() const { return failure_.has_value(); }  // `finish` then says why.

private:
    ResultCursor::Rules cursor_rules() const;
    void poll(const std::function<bool()>& has_other_work);
    Result<client::ResultPage> read_page(const ResultCursor::Request& request);
    Result<bool> take_page();
    Status await_reader();
    void follow_deadline();
    Status acknowledge();
    void explain_stall();
    Status requeue();
    Status print_result(client::JobResult result);
    void end_output();
    BatchVerdict verdict();

    Context& context_;
    client::Client& client_;
    const StopSignal& stop_;
    const Clock& clock_;
    ResultOptions options_;
    client::Ticket ticket_;
    bool is_named_;
    std::string queue_, resume_command_;
    Progress progress_;
    ResultPrinter printer_;
    std::unique_ptr<OutputMonitor> output_;
    TimeLimit deadline_;
    ReaderWait reader_;
    const JobMatcher* matcher_ = nullptr;  // If it is set, the cursor counts its positions.
    ResultCursor cursor_{cursor_rules()};
    bool is_halted_ = false;
    Steady next_look_{};  // when to poll for results even if more jobs are waiting to be sent
    Steady stalled_since_ = clock_.steady();
    std::string told_stall_{};        // the identity of the latest cause that was printed
    std::optional<Error> failure_{};  // the error that ended the collection of results
};

}  // namespace cmq::cmd
