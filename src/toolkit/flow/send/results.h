// flow/send/results.h: waits for the jobs of a ticket, and prints their results.
//
// The broker keeps the results in the order of the sends, so this holds one page of them at most.
// The result of an unnamed ticket is deleted there after it was read from the output. A named
// ticket keeps its results.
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

std::vector<std::string> result_keys();  // for templates
/// errors  invalid: `pattern` has a key that is not in `keys`; the message ends with `reason`.
Status check_template_keys(const Template& pattern, const Words& keys, const std::string& reason);
/// errors  invalid: the broker is too old for `features`, a plural; those of the broker.
Result<std::vector<broker::TicketCounts>> list_tickets(client::Client& client,
                                                       const std::string& queue,
                                                       std::string_view attempt,
                                                       const std::string& features);
/// errors  invalid: the broker cannot halt or restart a ticket, which `feature` needs.
Status check_broker_halts(client::Client& client, const std::string& queue,
                          const std::string& feature);
/// Returns `cmq results QUEUE TICKET`, with the options that reach the same broker and namespace.
std::string results_command(const Context& context, const std::string& queue,
                            const std::string& ticket);
/// Adds what to do if `error` is a quota, and the queue has tickets that count towards it.
Error with_quota_advice(const Context& context, client::Client& client, const std::string& queue,
                        Error error);

struct ResultOptions {
    std::optional<std::int64_t> halt{};  // the number of failures that cancels the other jobs
    bool is_unordered = false, is_detached = false, awaits_reader = false;
    TimeLimit::ReaderTime reader_time = TimeLimit::ReaderTime::counted;

    /// Declares the options of a collector, which need the option `partner`, if there is one.
    void describe(Arguments& arguments, const std::string& partner = {});
    Status check(const Form& form, const std::string& ticket) const;
};

class ResultCollector {
public:
    /// `context`, `client`, `stop` and `clock` outlive this.
    ResultCollector(Context& context, Form form, client::Client& client, const StopSignal& stop,
                    const std::string& queue, const std::string& ticket, ResultOptions options,
                    const Clock& clock = system_scheduler(),
                    std::unique_ptr<OutputMonitor> output = monitor_standard_output());

    void note_sent(std::span<const std::string> ids);  // of an unnamed ticket
    /// Prints results until all are in, a signal comes, or `has_other_work`.
    /// errors  partial: the batch was halted, so send no more; those of the broker.
    Status collect(const std::function<bool()>& has_other_work);
    /// Prints the remaining results. If it cannot, it says how to go on.
    /// errors  partial: some jobs did not succeed, or another reader took results; internal: no job
    ///         succeeded; those of the broker.
    Status finish();
    /// Queues the jobs again that did not succeed, waiting while the queue is full, and finishes.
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
    /// A repeated input is still compared with the jobs that the ticket has, so that all are
    /// printed.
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
        std::uint64_t end, through;  // `written_bytes` and `through_` after a result
    };
    std::deque<Unread> unread_{};
    broker::TicketCounts counts_{};  // of the latest page
    std::uint64_t sent_ = 0, last_id_ = 0;
    std::uint64_t closed_jobs_ = 0;  // of `sent_`: in tickets that another reader has closed
    std::uint64_t printed_ = 0, good_ = 0, bad_ = 0, cancelled_ = 0, without_program_ = 0;
    std::optional<std::uint64_t> collected_earlier_{};  // before this command began
    std::string first_without_program_;
    std::uint64_t through_ = 0;             // All jobs up to this one are printed.
    std::uint64_t printable_ = UINT64_MAX;  // Later jobs are not yet compared with the input.
    std::set<std::uint64_t> window_{};      // --unordered: the first jobs that are not printed
    std::uint64_t window_end_ = 0;          // the last job that entered it
    std::uint64_t page_after_ = 0, page_end_ = 0;  // the part of it that a page asks for
    std::uint64_t finished_before_ = 0;            // counts_.finished at its first page
    std::uint64_t unacknowledged_ = 0;  // the last job that was read; 0: the broker knows
    bool is_waiting_ = false;           // for any result
    bool is_halted_ = false, is_sender_ = false;
    bool is_broker_older_ = false;  // than format 18, so it has not stored the limit of --halt
    Steady next_look_{};            // while there is other work
    Steady stalled_since_ = clock_.steady();
    std::optional<Error> failure_{};  // that ended the collecting
};

/// Sends the jobs of a named ticket by their position; the broker stores only those that it lacks.
/// A job that is refused ends the sending, so that the corrected input begins with the stored one.
class BatchSender {
public:
    using Restart = std::optional<client::Ticket::PrintedBy>;

    /// restarts  replace a ticket that was printed, but not before the input has proved readable.
    explicit BatchSender(ResultCollector& results, Restart restarts = {})
        : results_(results), restarts_(restarts) {
        results.is_sender_ = true;
    }

    Status add(OutgoingMessage job);
    /// Sends the jobs that were added, and waits while the queue is full.
    Status flush();
    /// Ends the input, unless `read` is an error, and prints the remaining results.
    Status finish(const Status& read);
    std::uint64_t sent() const { return results_.sent_; }  // including the jobs that were there

private:
    Status send(std::span<const OutgoingMessage> jobs);
    Status restart_once();

    ResultCollector& results_;
    Restart restarts_;
    std::vector<OutgoingMessage> waiting_{};
    std::size_t waiting_bytes_ = 0;
};

}  // namespace cmq::cmd
