// flow/send/results.h: waits for the jobs of a ticket (a batch), and prints their results.
//
// The broker keeps the results in the order of the sends, so the client holds at most one page. A
// result of an unnamed ticket is deleted from the broker once the output's reader has read it. A
// named ticket keeps its results.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/results.h"
#include "base/result.h"
#include "cli/cli.h"
#include "cli/interrupt.h"
#include "cli/progress.h"
#include "client/client.h"
#include "flow/environment.h"
#include "flow/output_monitor.h"
#include "flow/send/outgoing.h"

namespace cmq::cmd {

std::vector<std::string> result_keys();  // Returns the result fields that templates may use.
/// Fails with `invalid` if `pattern` uses a key not in `keys`. `reason` ends the error text.
Status check_template_keys(const Template& pattern, const Words& keys, const std::string& reason);
/// Returns the tickets (batches of jobs) of `queue`. For error texts, `attempt` names the action,
/// and `features` (a plural noun) what needs tickets. Fails with `invalid` if the broker is too
/// old for tickets, or with the broker's error.
Result<std::vector<broker::TicketCounts>> list_tickets(client::Client& client,
                                                       const std::string& queue,
                                                       std::string_view attempt,
                                                       const std::string& features);
/// Fails with `invalid` if the broker is too old to halt or restart a batch of jobs (ticket).
Status check_broker_halts(client::Client& client, const std::string& queue,
                          const std::string& feature);
/// Returns `cmq results QUEUE TICKET`, with the options that reach the same broker and namespace.
std::string results_command(const Context& context, const std::string& queue,
                            const std::string& ticket);
/// Adds advice to `error` if a quota caused it, and stored job results of `queue` count towards it.
Error with_quota_advice(const Context& context, client::Client& client, const std::string& queue,
                        Error error);

struct ResultOptions {
    std::optional<std::int64_t> halt{};  // the number of failures that cancels the other jobs
    bool is_unordered = false, is_detached = false, awaits_reader = false;
    TimeLimit::ReaderTime reader_time = TimeLimit::ReaderTime::counted;

    /// Declares the command-line options for these fields. Each needs the option `partner`, if any.
    void describe(Arguments& arguments, const std::string& partner = {});
    Status check(const Form& form, const std::string& ticket) const;
};

/// Fetches the results of a batch of jobs (a ticket) from the broker, and prints them.
class ResultCollector {
public:
    /// `context`, `client`, `stop` and `clock` must outlive the collector.
    ResultCollector(Context& context, Form form, client::Client& client, const StopSignal& stop,
                    const std::string& queue, const std::string& ticket, ResultOptions options,
                    const Clock& clock = system_scheduler(),
                    std::unique_ptr<OutputMonitor> output = monitor_standard_output());

    void note_sent(std::span<const std::string> ids);  // counts sent jobs, by their message ids
    /// Prints results until all are in, a signal comes, or `has_other_work` returns true.
    /// errors  partial: --halt cancelled the batch, so send no more jobs; those of the broker.
    Status collect(const std::function<bool()>& has_other_work);
    /// Prints the remaining results, or else the command that resumes collecting them.
    /// errors  partial: some jobs did not succeed, or another client took results; internal: no job
    ///         succeeded; those of the broker.
    Status finish();
    /// Requeues the jobs that did not succeed, waiting while the queue is full, and calls `finish`.
    Status retry();
    void say_how_to_resume();

private:
    friend class BatchSender;

    void poll(const std::function<bool()>& has_other_work);
    Result<client::ResultPage> read_page();
    Result<bool> take_page();
    bool look_further(bool has_printed);
    Status when_room(const std::function<Status()>& request);
    void note_read(std::uint64_t bytes);
    Status await_reader();
    void follow_deadline();
    Status acknowledge();
    bool follows_new_ticket();
    void skip_through(std::uint64_t job);
    Status note_halt();
    /// Returns whether to stop reading input because --halt cancelled the batch. A repeated send
    /// first reads the input of all jobs already stored, so that all their results are printed.
    bool refuses_input() const { return is_halted_ && printable_ >= counts_.jobs; }
    void explain_stall();
    Status print_result(const client::JobResult& result);
    void end_output();
    void close_ticket();
    Status verdict();

    Context& context_;
    Form form_;
    client::Client& client_;
    const StopSignal& stop_;
    const Clock& clock_;
    ResultOptions options_;
    client::Ticket ticket_;
    bool is_named_;
    std::string queue_, resume_command_;
    Progress progress_;
    std::unique_ptr<OutputMonitor> output_;
    TimeLimit deadline_;
    ReaderWait reader_;
    struct Unread {
        /// `end` is the output offset after a printed result. At that point, the results of all
        /// jobs up to number `through` had been printed.
        std::uint64_t end, through;
    };
    std::deque<Unread> unread_{};
    broker::TicketCounts counts_{};  // the batch's job counts, from the latest page of results
    std::uint64_t sent_ = 0, last_id_ = 0;
    std::uint64_t closed_jobs_ = 0;  // sent jobs whose batch another client collected and closed
    std::uint64_t printed_ = 0, good_ = 0, bad_ = 0, cancelled_ = 0, without_program_ = 0;
    std::optional<std::uint64_t> collected_earlier_{};  // results that earlier commands collected
    std::string first_without_program_;
    std::uint64_t through_ = 0;  // The results of all jobs up to this number are printed.
    std::uint64_t printable_ = UINT64_MAX;  // the last job to print: input was read this far
    std::set<std::uint64_t> window_{};  // for --unordered: the lowest job numbers not yet printed
    std::uint64_t window_end_ = 0;      // for --unordered: the highest job number to ask for yet
    std::uint64_t page_after_ = 0, page_end_ = 0;  // the job numbers that an --unordered page spans
    std::uint64_t finished_before_ = 0;  // finished jobs when the current --unordered scan began
    /// The last job whose result was read from our stdout but not acknowledged to the broker, or 0.
    std::uint64_t unacknowledged_ = 0;
    bool is_waiting_ = false;  // Some results are still outstanding.
    bool is_halted_ = false, is_sender_ = false;
    bool is_broker_older_ = false;  // The broker predates format version 18, so cannot do --halt.
    Steady next_look_{};  // the earliest next poll for results while the caller has other work
    Steady stalled_since_ = clock_.steady();
    std::optional<Error> failure_{};  // the error that ended the collection of results
};

/// Sends a named batch of jobs (ticket), numbered by input position; the broker stores only those
/// it lacks. Sending stops at a refused job, so the stored jobs are a prefix of corrected input.
class BatchSender {
public:
    using Restart = std::optional<client::Ticket::PrintedBy>;

    /// With `restarts`, the first send replaces a batch of this name whose results were printed.
    explicit BatchSender(ResultCollector& results, Restart restarts = {})
        : results_(results), restarts_(restarts) {
        results.is_sender_ = true;
    }

    Status add(OutgoingMessage job);
    /// Sends the jobs that were added, and waits while the queue is full.
    Status flush();
    /// Marks the batch complete, unless `read` is an input error, and prints the remaining results.
    Status finish(const Status& read);
    std::uint64_t sent() const { return results_.sent_; }  // includes jobs the broker already had

private:
    Status send(std::span<const OutgoingMessage> jobs);
    Status restart_once();

    ResultCollector& results_;
    Restart restarts_;
    std::vector<OutgoingMessage> waiting_{};
    std::size_t waiting_bytes_ = 0;
};

}  // namespace cmq::cmd
