#include "flow/send/results.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "api/errors.h"
#include "api/limits.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/connection.h"
#include "config/values.h"
#include "flow/inspect/emptiness.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::milliseconds result_pause_min{20}, result_pause_max{500};
constexpr int result_tries = 3;  // The client has waited for a broker before each of them fails.

std::string remark_on(const broker::RemainingDeadLetter& letter) {
    static const std::map<std::string_view, std::string> reasons{
        {"edited", "it was edited"},
        {"leased", "it is in flight"},
        {"moved", "it was moved on from there"},
        {"otherShard", "it went to another shard"},
        {"olderRelease", "it is from an older release"},
        {"forbidden", "this key may not receive from that queue"}};
    const auto known = reasons.find(letter.reason);
    return "warning: the dead letter of job " + std::to_string(letter.job) +
           " was not removed (message " + std::to_string(letter.id) + " in " +
           in_quotes(letter.queue) +
           "): " + (known == reasons.end() ? printable(letter.reason) : known->second) +
           "; a redrive would run the job again";
}

Steady reader_deadline(const Context& context, const Clock& clock) {
    const auto timeout = context.timeout().value_or(std::nullopt);  // The command has checked it.
    return timeout ? clock.steady() + *timeout : Steady::max();
}

/// Returns the error of a collector whose time has passed while `left` of `jobs` were unfinished.
Error out_of_time(const Context& context, std::uint64_t left, std::uint64_t jobs) {
    const auto timeout = context.timeout().value_or(std::nullopt);
    return {Code::timed_out, "--timeout " +
                                 (timeout ? config::format_duration(*timeout) + ' ' : "") +
                                 "passed with " + std::to_string(left) + " of " +
                                 counted(jobs, "job") + " unfinished"};
}

/// Whether jobs that end make the room that is lacking.
bool awaits_jobs(const Error& error) {
    return api::is(error, broker::Reason::queue_full) || error.cause == Error::Cause::other_quota ||
           error.cause == Error::Cause::delayed_quota;
}

/// Returns the options of a request for `jobs`, which the ticket numbers after job `before`.
client::SendOptions options_of(std::span<const OutgoingMessage> jobs, std::uint64_t before) {
    auto options = jobs.front().options;
    options.first_job = before + 1;
    for (const auto& job : jobs)
        if (job.line > 0) options.lines.push_back(job.line);
    return options;
}

}  // namespace

Words connection_words(const Context& context) {
    Words words;
    if (const auto space = context.given_namespace(); !space.empty())
        words = {"--namespace", space};
    const auto settings = context.settings();
    if (!settings) return words;  // The command reports that when it connects.
    for (std::string name : {"context", "endpoint", "ca_file", "secret_id", "secret_key_file"}) {
        if (!context.has_given(name)) continue;
        const auto value = settings->value(name);
        std::ranges::replace(name, '_', '-');
        words.insert(words.end(), {"--" + name, value});
    }
    return words;
}

std::string results_command(const Context& context, const std::string& queue,
                            const std::string& ticket) {
    auto text = "cmq results " + queue + ' ' + ticket;
    for (const auto& word : connection_words(context)) text += ' ' + shell_word(word);
    return text;
}

Error with_quota_advice(const Context& context, client::Client& client, const std::string& queue,
                        Error error) {
    if (error.cause != Error::Cause::other_quota) return error;
    if (const auto tickets = client::Ticket::list(client, queue); tickets && !tickets->empty())
        error.message += ". Kept results count towards the quota; delete them with: " +
                         results_command(context, queue, "TICKET --delete");
    return error;
}

void ResultOptions::describe(Arguments& arguments) {
    constexpr broker::Range failures{1, broker::halt_failures.most, 1};
    arguments.option(
        "--halt", halt,
        "cancel the remaining jobs once this many have failed their last attempt (for a "
        "single attempt, use send --attempts 1; with a dead-letter queue, use queue set "
        "--max-receives 1)",
        count_within(failures));
    arguments.flag("--unordered", is_unordered, "print each result as soon as its job has ended");
    arguments.flag(
        "--await-reader", awaits_reader,
        "wait until all results were read from the pipe (the default for an unnamed ticket)");
    arguments.flag(
        "--no-await-reader", ignores_reader,
        "delete a result of an unnamed ticket once it is written, even if it is never read");
}

Status ResultOptions::check(const Form& form, const std::string& ticket) const {
    if (awaits_reader && ignores_reader)
        return fail(Code::invalid, "give only one of --await-reader and --no-await-reader");
    if (is_detached && (is_unordered || awaits_reader || ignores_reader))
        return fail(
            Code::invalid,
            "--detach does not wait for results; give --await-reader and --unordered to the "
            "command that collects the results");
    if (is_detached && only_failed)
        return fail(Code::invalid, "--detach prints no results, so leave out --failed");
    CMQ_TRY(check_template_keys(form.pattern, result_keys(), "is not a key of a result"));
    if (!broker::is_ticket(ticket)) return {};
    return check_template_keys(form.pattern, unnamed_result_keys(),
                               "needs a named ticket: cmq send --ticket NAME");
}

ResultCollector::ResultCollector(Context& context, Form form, client::Client& client,
                                 const StopSignal& stop, const std::string& queue,
                                 const std::string& ticket, ResultOptions options,
                                 const Clock& clock, std::unique_ptr<OutputMonitor> output)
    : context_(context),
      client_(client),
      stop_(stop),
      clock_(clock),
      options_(options),
      ticket_(client, queue, ticket),
      is_named_(!broker::is_ticket(ticket)),
      queue_(queue),
      resume_command_(results_command(context, queue, ticket)),
      progress_(context.err, context.progress(), "done"),
      printer_(context, std::move(form), progress_, ResultPrinter::Jobs::of_workers),
      output_(std::move(output)),
      deadline_(reader_deadline(context, clock), options.reader_time),
      reader_(*output_, clock, progress_, "result",
              options.awaits_reader || (!is_named_ && !options.ignores_reader)
                  ? ReaderWait::Mode::always
                  : ReaderWait::Mode::never,
              deadline_) {
    if (is_named_) reader_.explain("of --await-reader");
    output_->while_write_waits([this] { return reader_.keeps_writing(); });
    if (const auto settings = context.settings(); settings && context.has_given("output"))
        resume_command_ += " -o " + shell_word(settings->value("output"));
    if (options.halt) resume_command_ += " --halt " + std::to_string(*options.halt);
    if (options.is_unordered) resume_command_ += " --unordered";
    if (options.only_failed) resume_command_ += " --failed";
    if (options.awaits_reader) resume_command_ += " --await-reader";
    if (options.ignores_reader) resume_command_ += " --no-await-reader";
}

/// Ids rise, so one that does not was deduplicated, and has no result of its own.
void ResultCollector::note_sent(std::span<const std::string> ids) {
    for (const auto& text : ids)
        if (const auto id = parse_digits(text).value_or(0); id > last_id_) {
            last_id_ = id;
            ++sent_;
            is_waiting_ = true;
        }
}

Status ResultCollector::collect(const std::function<bool()>& has_other_work) {
    if (!options_.is_detached) poll([&] { return refuses_input() || has_other_work(); });
    if (failure_) return tl::unexpected(*failure_);
    if (refuses_input()) return fail(Code::partial, "no more input is read, because of --halt");
    return {};
}

void ResultCollector::poll(const std::function<bool()>& has_other_work) {
    auto pause = result_pause_min;
    for (int failures = 0; is_waiting_ && !failure_ && !stop_.happened();) {
        if (clock_.steady() < next_look_ && has_other_work()) break;
        const auto before = printed_ + counts_.finished;
        const auto asked = clock_.steady();
        const auto has_more = take_page();
        failures = has_more ? 0 : failures + 1;
        if (!has_more && (ends_watching(has_more.error()) || failures == result_tries))
            failure_ = has_more.error();
        if (failure_ && failure_->code == Code::timed_out && collected_earlier_ &&
            failure_->message != reader_too_slow) {
            const auto jobs = std::max(counts_.jobs, sent_ - closed_jobs_);
            failure_ = out_of_time(context_, jobs - std::max(counts_.finished, through_), jobs);
            // The deadline also cuts off a request that a sound broker had no time to answer.
            if (clock_.steady() >= asked + client::late_answer_time)
                failure_->message += ": " + has_more.error().message;
        }
        const bool has_advanced = printed_ + counts_.finished != before;
        if (has_advanced) stalled_since_ = clock_.steady();
        if (has_more.value_or(false)) continue;
        next_look_ = clock_.steady() + result_pause_max;
        if (!is_waiting_ || failure_ || has_other_work()) break;
        if (has_more) explain_stall();
        pause = has_advanced ? result_pause_min : std::min(pause * 5 / 4, result_pause_max);
        stop_.wait_for(pause);
    }
}

void ResultCollector::explain_stall() {
    if (clock_.steady() < stalled_since_ + stall_time) return;
    stalled_since_ = clock_.steady();
    const auto cause = cause_of_stall(client_, queue_);
    if (!cause.text.empty() && std::exchange(told_stall_, cause.identity) != cause.identity)
        progress_.say("waiting: " + cause.text);
}

Result<client::ResultPage> ResultCollector::read_page() {
    if (window_.empty() && matcher_) return read_matched_page();
    if (window_.empty())
        return is_named_ || !unread_.empty() ? ticket_.results_after(through_) : ticket_.results();
    std::vector<std::uint64_t> jobs;
    for (page_end_ = page_after_; jobs.size() < broker::result_page_max;) {
        if (page_end_ == window_end_) window_.insert(++window_end_);
        jobs.push_back(page_end_ = *window_.upper_bound(page_end_));
    }
    return matcher_ ? matcher_->read(ticket_, jobs, sent_) : ticket_.results_of(jobs);
}

/// Returns the next results in the order of the input. While the first is missing, it asks only for
/// that one, since later results could fill every answer.
Result<client::ResultPage> ResultCollector::read_matched_page() {
    std::vector<std::uint64_t> positions(was_page_empty_ ? 1 : broker::result_page_max);
    std::iota(positions.begin(), positions.end(), through_ + 1);
    auto page = CMQ_TRY(matcher_->read(ticket_, positions, sent_));
    auto& results = page.results;
    const auto gap = std::ranges::mismatch(results, positions, {}, &client::JobResult::job).in1;
    results.erase(gap, results.end());
    was_page_empty_ = results.empty();
    return page;
}

/// Moves through the window while the counts show finished jobs that are not printed. Those that
/// finish meanwhile may be in an earlier part, so they wait for the next round.
bool ResultCollector::look_further(bool has_printed) {
    if (page_after_ == 0) finished_before_ = counts_.finished;
    const bool goes_on = finished_before_ > window_end_ - window_.size() &&
                         page_end_ < std::min(counts_.jobs, printable_);
    if (!goes_on || !has_printed) page_after_ = goes_on ? page_end_ : 0;
    return goes_on;
}

/// Returns whether more results may be there already. The first page is always read in order, as
/// it tells where an earlier command has stopped.
Result<bool> ResultCollector::take_page() {
    // After a send, only the page shows whether it is still the same ticket.
    if (unacknowledged_ > 0 || closed_jobs_ + counts_.jobs >= sent_) CMQ_TRY(acknowledge());
    auto page = CMQ_TRY(read_page());
    const bool is_from_start = !is_named_ && window_.empty() && unread_.empty();
    counts_ = page.counts;
    if (follows_new_ticket()) return true;
    if (!collected_earlier_) collected_earlier_ = sent_ > 0 ? 0 : counts_.collected;
    if (counts_.is_halted && !std::exchange(is_halted_, true)) {
        progress_.say("halted after " + counted(counts_.failed, "failure"));
        printer_.note_halt();
    }
    while (!window_.empty() && *window_.begin() <= counts_.collected) {  // by another reader
        window_.erase(window_.begin());
        window_.insert(++window_end_);
        skip_through(*window_.begin() - 1);
    }
    const auto before = printed_;
    for (auto& result : page.results) {
        const auto job = result.job;
        if (job > printable_) break;
        CMQ_TRY(print_result(std::move(result)));
        if (window_.erase(job) > 0) window_.insert(++window_end_);
        through_ = window_.empty() ? job : *window_.begin() - 1;
        if (!is_named_ || options_.awaits_reader)
            unread_.push_back({output_->written_bytes(), through_});
    }
    if (is_from_start) {
        if (const auto lost = page.through - counts_.collected - page.results.size(); lost > 0) {
            progress_.say("a repair of the broker has lost " + counted(lost, "result"));
            lost_ += lost;
            skip_through(page.through);
        }
        through_ = page.through;
    }
    if (options_.is_unordered && window_.empty()) window_.insert(window_end_ = through_ + 1);
    CMQ_TRY(acknowledge());
    is_waiting_ = std::max(through_, counts_.collected) < std::min(counts_.jobs, printable_);
    const auto done = std::max(counts_.finished, through_);
    progress_.show(done, share_of(done, counts_.jobs),
                   std::to_string(counts_.jobs - done) + " to go, " +
                       std::to_string(done - counts_.succeeded) + " failed");
    return (options_.is_unordered && look_further(printed_ > before)) ||
           printed_ - before == broker::result_page_max;
}

/// A reader that finds all results collected closes an unnamed ticket. If its sender has more
/// input, the next job makes a new ticket, whose jobs count from 1 again.
bool ResultCollector::follows_new_ticket() {
    if (is_named_ || closed_jobs_ + counts_.jobs >= sent_) return false;
    closed_jobs_ = sent_ - counts_.jobs;
    through_ = unacknowledged_ = page_after_ = window_end_ = 0;
    window_.clear();
    for (auto& one : unread_) one.through = 0;
    return true;
}

void ResultCollector::skip_through(std::uint64_t job) {
    (unread_.empty() ? unacknowledged_ : unread_.back().through) = through_ = job;
}

void ResultCollector::note_read(std::uint64_t bytes) {
    for (; !unread_.empty() && unread_.front().end <= bytes; unread_.pop_front())
        unacknowledged_ = unread_.front().through;
}

Status ResultCollector::await_reader() {
    reader_.until([this] {
        note_read(reader_.taken_bytes());
        return unread_.empty();
    });
    follow_deadline();
    if (unread_.empty()) return {};
    if (reader_.is_late()) return fail(Code::timed_out, reader_too_slow);
    return fail(Code::io,
                "standard output is closed, with " + counted(unread_.size(), "result") + " unread");
}

/// Gives the client the time that a wait for the reader has added.
void ResultCollector::follow_deadline() {
    if (const auto at = deadline_.at(); at != Steady::max()) client_.set_deadline(at);
}

Status ResultCollector::acknowledge() {
    note_read(reader_.taken_bytes());
    if (unacknowledged_ > 0 && !is_named_) CMQ_TRY(ticket_.delete_results(unacknowledged_));
    unacknowledged_ = 0;
    return {};
}

Status ResultCollector::print_result(client::JobResult result) {
    if (matcher_) matcher_->restore(result);
    if (!options_.only_failed || !ResultPrinter::is_good(result)) {
        printer_.write(result);
        if (auto flushed = context_.flush(); !flushed)
            return reader_.is_late() ? fail(Code::timed_out, reader_too_slow) : flushed;
        follow_deadline();
    }
    ++printed_;
    printer_.count(result);
    return {};
}

void ResultCollector::end_output() {
    if (!options_.is_detached) printer_.end();
}

Status ResultCollector::finish() {
    if (options_.is_detached) {
        say_how_to_resume();
        return {};
    }
    is_waiting_ = is_waiting_ || is_named_ || sent_ == 0;  // The latest page may be outdated.
    poll([] { return false; });
    auto collected = failure_ ? Status(tl::unexpected(*failure_)) : Status();
    progress_.clear();
    const bool is_gone = !collected && collected.error().code == Code::not_found;
    const bool is_refused = !collected && is_named_ && collected.error().code == Code::forbidden;
    if (!collected && (collected.error().code != Code::timed_out || !collected_earlier_))
        collected.error().message = "could not collect results from " + in_quotes(queue_) + ": " +
                                    collected.error().message;
    if ((is_gone || is_refused) && sent_ + counts_.jobs == 0) return collected;
    end_output();
    if (is_gone) {
        progress_.say(collected.error().message);
        return verdict();
    }
    if (auto read = await_reader(); collected) collected = std::move(read);
    if (!is_waiting_ && unread_.empty()) {
        if (!is_named_ && acknowledge()) (void)ticket_.close();  // An empty ticket also expires.
        return verdict();
    }
    const bool is_ahead = !is_named_ && (window_end_ > through_ + window_.size() ||
                                         (!unread_.empty() && !output_->is_reader_gone()));
    if (!acknowledge() || is_ahead) progress_.say("the last results may be printed again");
    say_how_to_resume();
    if (!stop_.happened()) return collected;
    context_.status = exit_code::interrupted;
    return {};
}

Status ResultCollector::requeue() {
    std::uint64_t count = 0, removed = 0;
    Status queued;
    for (std::optional<std::uint64_t> next = 0; next && queued;)
        queued = when_room([&, after = *next]() -> Status {
            const auto step = CMQ_TRY(ticket_.retry(after, options_.halt.value_or(0)));
            for (const auto& letter : step.remaining) progress_.say(remark_on(letter));
            removed += step.removed_dead_letters;
            count += step.count;
            next = step.next;
            stalled_since_ = clock_.steady();
            return {};
        });
    if (queued || count > 0 || stop_.happened())
        progress_.say("retrying " + counted(count, "job") +
                      (removed > 0 ? "; removed " + counted(removed, "dead letter") : "") +
                      (queued ? "" : "; repeat the command to retry the rest"));
    return queued;
}

Status ResultCollector::retry() {
    const auto queued = requeue();
    if (queued) return finish();
    if (!stop_.happened())
        return explained(client_, "retry all jobs in", queue_,
                         with_quota_advice(context_, client_, queue_, queued.error()));
    context_.status = exit_code::interrupted;
    return {};
}

/// Without --retry-for, gives up when an empty queue refuses the request: then no job that ends can
/// make room.
Status ResultCollector::when_room(const std::function<Status()>& request) {
    const auto since = clock_.steady();
    const client::Options limit{.retry_for = context_.retry_for(), .notices = context_.notices()};
    bool was_empty = false;
    for (auto pause = result_pause_min;; pause = std::min(pause * 2, result_pause_max)) {
        auto done = request();
        if (done || !client::lacks_room(done.error())) return done;
        const bool is_hopeless =
            !awaits_jobs(done.error()) || (was_empty && done.error().cause != Error::Cause::none);
        if ((is_hopeless || limit.retry_for) && !await_retry(limit, done.error(), since))
            return done;
        was_empty = CMQ_TRY(client_.queue(queue_)).undeleted() == 0;
        if (!was_empty) limit.notices->waiting(done.error());
        if (was_empty) next_look_ = {};
        CMQ_TRY(collect([] { return true; }));
        explain_stall();
        if (stop_.wait_for(pause)) return done;
    }
}

void ResultCollector::say_how_to_resume() {
    progress_.say(
        std::string(is_waiting_ || unread_.empty() ? "the jobs keep running; " : "") +
        (is_named_ ? "print all results with: " : "collect the remaining results with: ") +
        resume_command_);
}

/// The ticket also counts what an earlier command has printed, but not results that were lost.
Status ResultCollector::verdict() {
    const auto& printed = printer_.counts();
    const auto bad = printed.bad + lost_;
    const auto all = std::max({sent_, counts_.jobs, printed.good + bad});
    const auto good =
        is_waiting_ ? printed.good : std::clamp(counts_.succeeded, printed.good, all - bad);
    // A reader that has taken the last result of an unnamed ticket also deletes the ticket.
    if (const auto seen = collected_earlier_.value_or(0) + printed.good + bad;
        !is_named_ && seen < all &&
        (!failure_ || client_.queue(queue_).value_or(client::QueueDetails{}).attributes.results))
        return fail(Code::partial, "the output is incomplete: another reader took " +
                                       std::string(failure_ ? "or deleted " : "") +
                                       std::to_string(all - seen) + " of " +
                                       counted(all, "result"));
    Words problems;
    if (printed.unreported > 0)
        problems.emplace_back(
            "--retry skips unreported jobs, so send them again (to a named ticket, with --rerun)");
    const auto cancelled = printed.cancelled_by_halt;
    if (cancelled > 0) problems.push_back("cancelled " + counted(cancelled, "job"));
    if (cancelled > 0 && is_named_) {
        // A retry without --halt would clear the stored limit.
        const auto limit = options_.halt ? "" : " --halt " + std::to_string(counts_.halt_after);
        progress_.say("to run the rest: " + resume_command_ + limit + " --retry" +
                      (counts_.is_complete ? "" : "; then repeat the send"));
    }
    if (is_named_ && !counts_.is_complete)
        problems.emplace_back(
            "the ticket is incomplete, as no sender has reached the end of its input");
    return batch_verdict(good, all, std::move(problems));
}

Status BatchSender::add(OutgoingMessage job) {
    if (std::ssize(waiting_) == broker::batch.most ||
        std::cmp_greater(waiting_bytes_ + job.body.size(), broker::batch_bytes_max))
        CMQ_TRY(flush());
    waiting_bytes_ += job.body.size();
    waiting_.push_back(std::move(job));
    ++lines_;
    return {};
}

void BatchSender::skip() {
    ++lines_;
    if (waiting_.empty()) note_stored(lines_);
}

/// Lets the collector print the results of the first `lines`.
void BatchSender::note_stored(std::uint64_t lines) {
    results_.printable_ = results_.sent_ = lines;
    results_.is_waiting_ = true;
    results_.stalled_since_ = results_.clock_.steady();
}

Status BatchSender::flush() {
    const auto jobs = std::exchange(waiting_, {});
    waiting_bytes_ = 0;
    // The same signal may have ended the program that writes the input, in the middle of a line.
    if (results_.stop_.wait_for({})) return fail(Code::io, "interrupted");
    if (!jobs.empty()) CMQ_TRY(restart_once());
    const auto differ = [](const auto& a, const auto& b) { return a.options != b.options; };
    const bool is_sent = std::ranges::adjacent_find(jobs, differ) != jobs.end() && send_mixed(jobs);
    for (auto first = jobs.begin(); !is_sent && first != jobs.end();) {
        const auto end =
            std::find_if(first, jobs.end(), [&](const auto& job) { return differ(*first, job); });
        CMQ_TRY(send_alike({first, end}));
        first = end;
    }
    if (!jobs.empty()) note_stored(lines_);
    return {};
}

/// Sends jobs with different options as the entries of one request, and returns whether the ticket
/// has them all. Each follows the previous one, so none is stored behind a refused one. After a
/// failure the caller sends them again, which finds the cause and stores no job twice.
bool BatchSender::send_mixed(std::span<const OutgoingMessage> jobs) {
    auto& client = results_.client_;
    if (!pipeline_) {
        auto opened = client.pipeline();
        if (!opened) return false;
        pipeline_.emplace(*std::move(opened));
    }
    // The broker only compares the jobs that it has, and remembers no link for them.
    const bool has_new = jobs_ + jobs.size() > earlier_;
    const auto chain = hex_encode(random_bytes(16));
    std::size_t asked = 0;
    for (; asked < jobs.size(); ++asked) {
        auto call = client::sending(results_.queue_, {&jobs[asked].body, 1},
                                    options_of(jobs.subspan(asked, 1), jobs_ + asked));
        if (!call) break;
        auto& parameters = call->parameters;
        if (has_new && asked > 0) {
            parameters.emplace_back("follows", chain + std::to_string(asked - 1));
            parameters.emplace_back("followsGroup", jobs[asked - 1].options.group);
        }
        if (has_new && asked + 1 < jobs.size())
            parameters.emplace_back("linkId", chain + std::to_string(asked));
        pipeline_->gather(*call, 1);
    }
    std::size_t stored = 0;
    for (; asked > 0 && pipeline_; --asked) {
        const auto outcome = pipeline_->next([this] { return results_.stop_.happened(); });
        if (outcome)
            ++stored;
        else if (outcome.error().number == 0 || client::may_pass(outcome.error()))
            pipeline_.reset();  // The next one goes to the broker that the client finds meanwhile.
    }
    if (stored == jobs.size()) jobs_ += stored;
    return stored == jobs.size();
}

/// Sends jobs with equal options: as a batch, or one by one if some of them may be accepted.
Status BatchSender::send_alike(std::span<const OutgoingMessage> jobs) {
    if (jobs.size() > 1) {
        auto sent = send(jobs);
        if (sent) note_stored(results_.sent_ + jobs.size());
        if (sent || (sent.error().code != Code::invalid && !client::lacks_room(sent.error())))
            return sent;
    }
    for (const auto& job : jobs) {
        const auto sent = results_.when_room([&] { return send({&job, 1}); });
        if (!sent && sent.error().code == Code::invalid && job.line > 0)
            return fail_in("line " + std::to_string(job.line), sent.error());
        CMQ_TRY(sent);
        note_stored(results_.sent_ + 1);
    }
    return {};
}

/// Carries out `--rerun`. That waits for the first new job, so that bad input costs no results.
Status BatchSender::restart_once() {
    if (std::exchange(start_, Start::resume) == Start::resume) return {};
    return results_.ticket_.rerun();
}

Status BatchSender::send(std::span<const OutgoingMessage> jobs) {
    std::vector<std::string> bodies;
    for (const auto& job : jobs) bodies.push_back(job.body);
    if (const auto sent = results_.ticket_.send(bodies, options_of(jobs, jobs_)); !sent)
        return tl::unexpected(with_size_advice(
            api::about(sent.error(), Error::Subject::queue, results_.queue_), jobs.front()));
    jobs_ += jobs.size();
    return {};
}

Status BatchSender::finish(const Status& read) {
    if (results_.refuses_input() && !read) return results_.finish();
    auto sent = flush();
    if (sent) sent = read;
    if (sent) sent = restart_once();
    if (sent) sent = results_.ticket_.end_input(jobs_);
    if (sent || results_.refuses_input()) return results_.finish();
    results_.end_output();
    if (results_.sent_ > 0 && sent.error().code != Code::exists)
        results_.progress_.say("stopped after " + counted(results_.sent_, "job") +
                               "; repeat the command to send the rest and print all results");
    if (results_.stop_.happened()) {
        results_.context_.status = exit_code::interrupted;
        return {};
    }
    return explained(
        results_.client_, "send to", results_.queue_,
        with_quota_advice(results_.context_, results_.client_, results_.queue_, sent.error()));
}

}  // namespace cmq::cmd
