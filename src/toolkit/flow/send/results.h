// flow/send/results.h: waits for a batch of jobs (a "ticket"), and prints their results.
//
// The broker keeps results in send order, so the client can fetch them a few at a time. Results of
// a named batch stay on the broker. Others are deleted once a process reads them from our stdout.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "api/results.h"
#include "base/result.h"
#include "cli/cli.h"
#include "cli/interrupt.h"
#include "cli/progress.h"
#include "client/client.h"
#include "client/send_pipeline.h"
#include "flow/environment.h"
#include "flow/output_monitor.h"
#include "flow/send/job_matcher.h"
#include "flow/send/outgoing.h"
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

    /// Limits the results to the lines that `matcher` has seen, and gives them that order.
    void follow(const JobMatcher& matcher) { matcher_ = &matcher; }
    void note_sent(std::span<const std::string> ids);  // counts sent jobs, by their message ids
    /// Prints results until all are in, a signal comes, or `has_other_work` returns true. After any
    /// error the caller must stop sending jobs. Code::partial means --halt cancelled the batch.
    Status collect(const std::function<bool()>& has_other_work);
    /// Prints the remaining results. With --detach or after a signal, instead shows how to fetch
    /// them later. Fails with Code::partial if some jobs failed or another client took results,
    /// with Code::internal if no job succeeded, or with the error of a failed request.
    Status finish();
    /// Requeues the unsuccessful jobs, waits while the queue is full, and prints the results.
    Status retry();
    void say_how_to_resume();
    bool has_failed() const { return failure_.has_value(); }  // `finish` then says why.

private:
    friend class BatchSender;

    void poll(const std::function<bool()>& has_other_work);
    Result<client::ResultPage> read_page();
    Result<client::ResultPage> read_matched_page();
    Result<bool> take_page();
    bool look_further(bool has_printed);
    Status when_room(const std::function<Status()>& request);
    void note_read(std::uint64_t bytes);
    Status await_reader();
    void follow_deadline();
    Status acknowledge();
    bool follows_new_ticket();
    void skip_through(std::uint64_t job);
    /// Returns whether to stop reading jobs from the input because --halt cancelled the batch. Jobs
    /// that the broker already has are still read, because only then are their results printed.
    bool refuses_input() const {
        return is_halted_ &&
               (matcher_ ? matcher_->count_unmatched() == 0 : printable_ >= counts_.jobs);
    }
    void explain_stall();
    Status requeue();
    Status print_result(client::JobResult result);
    void end_output();
    Status verdict();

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
    struct Unread {
        /// `end` is the output offset after a printed result. At that point, the results of all
        /// jobs up to number `through` had been printed.
        std::uint64_t end, through;
    };
    std::deque<Unread> unread_{};
    broker::TicketCounts counts_{};  // the batch's job counts, from the latest page of results
    std::uint64_t sent_ = 0, last_id_ = 0;
    std::uint64_t closed_jobs_ = 0;  // sent jobs whose results another client took and deleted
    std::uint64_t printed_ = 0;
    std::uint64_t lost_ = 0;  // results that a repair of the broker has lost
    std::optional<std::uint64_t> collected_earlier_{};  // number of results taken by earlier runs
    std::uint64_t through_ = 0;  // The results of all jobs up to this number are printed.
    std::uint64_t printable_ = UINT64_MAX;  // the last job number whose result may be printed
    std::set<std::uint64_t> window_{};  // for --unordered: the lowest job numbers not yet printed
    std::uint64_t window_end_ = 0;      // for --unordered: the highest job number awaited so far
    /// For --unordered: the latest request for results covered job numbers in (after, end].
    std::uint64_t page_after_ = 0, page_end_ = 0;
    std::uint64_t finished_before_ = 0;  // finished jobs as of the start of this round of polling
    /// The last job number whose result has left the stdout pipe but is unacknowledged; 0 if none.
    std::uint64_t unacknowledged_ = 0;
    bool is_waiting_ = false;  // Some results are still outstanding.
    bool is_halted_ = false;
    const JobMatcher* matcher_ = nullptr;  // If it is set, job numbers here are its positions.
    bool was_page_empty_ = false;
    Steady next_look_{};  // when to poll for results even if more jobs are waiting to be sent
    Steady stalled_since_ = clock_.steady();
    std::string told_stall_{};        // the identity of the latest cause that was printed
    std::optional<Error> failure_{};  // the error that ended the collection of results
};

/// Sends a named batch of jobs, numbered by input position; the broker skips numbers it already
/// has. Sending stops at the first refused job, so the user can fix the input and send it again.
class BatchSender {
public:
    /// `afresh` first deletes an earlier batch of the same name, if it has ended.
    enum class Start : std::uint8_t { resume, afresh };

    /// If `results` follow a matcher, new jobs are numbered behind those of the ticket.
    /// `earlier` is the number of jobs that the ticket has already.
    explicit BatchSender(ResultCollector& results, Start start = Start::resume,
                         std::uint64_t earlier = 0)
        : results_(results),
          start_(start),
          earlier_(earlier),
          jobs_(results.matcher_ ? results.matcher_->stored_jobs() : 0) {}

    Status add(OutgoingMessage job);
    /// Takes the place of `add` for a line that the matcher has found in the ticket.
    void skip();
    /// Sends the jobs that were added, and waits while the queue is full.
    Status flush();
    /// Marks the batch complete and prints its remaining results. `read` is the status of reading
    /// the jobs from the input; after an error there, the batch stays incomplete.
    Status finish(const Status& read);
    std::uint64_t sent() const { return results_.sent_; }  // includes jobs the broker already had

private:
    bool send_mixed(std::span<const OutgoingMessage> jobs);
    Status send_alike(std::span<const OutgoingMessage> jobs);
    Status send(std::span<const OutgoingMessage> jobs);
    Status restart_once();
    void note_stored(std::uint64_t lines);

    ResultCollector& results_;
    Start start_;
    std::uint64_t earlier_;
    std::uint64_t jobs_;       // that the ticket has before the waiting ones
    std::uint64_t lines_ = 0;  // that were added or skipped
    std::vector<OutgoingMessage> waiting_{};
    std::size_t waiting_bytes_ = 0;
    std::optional<client::SendPipeline> pipeline_{};
};

}  // namespace cmq::cmd
