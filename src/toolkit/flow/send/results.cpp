#include "flow/send/results.h"

#include <algorithm>
#include <map>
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
    arguments
        .flag("--no-await-reader", ignores_reader,
              "delete a result of an unnamed ticket once it is written, even if it is never read")
        .excludes({"--await-reader"});
}

Status ResultOptions::check(const Form& form, const std::string& ticket) const {
    if (is_detached && (is_unordered || awaits_reader || ignores_reader))
        return fail(
            Code::invalid,
            "--detach does not wait for results; give --await-reader and --unordered to the "
            "command that collects the results");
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

ResultCursor::Rules ResultCollector::cursor_rules() const {
    return {.is_named = is_named_,
            .is_unordered = options_.is_unordered,
            .is_resumed = matcher_ != nullptr,
            .awaits_reader = options_.awaits_reader};
}

void ResultCollector::follow(const JobMatcher& matcher) {
    matcher_ = &matcher;
    cursor_ = ResultCursor(cursor_rules());
}

void ResultCollector::note_sent(std::span<const std::string> ids) {
    for (const auto& text : ids) cursor_.note_sent(parse_digits(text).value_or(0));
}

void ResultCollector::note_stored(std::uint64_t lines) {
    cursor_.note_stored(lines);
    stalled_since_ = clock_.steady();
}

Status ResultCollector::collect(const std::function<bool()>& has_other_work) {
    if (!options_.is_detached) poll([&] { return refuses_input() || has_other_work(); });
    if (failure_) return tl::unexpected(*failure_);
    if (refuses_input()) return fail(Code::partial, "no more input is read, because of --halt");
    return {};
}

void ResultCollector::poll(const std::function<bool()>& has_other_work) {
    auto pause = result_pause_min;
    for (int failures = 0; cursor_.is_waiting() && !failure_ && !stop_.happened();) {
        if (clock_.steady() < next_look_ && has_other_work()) break;
        const auto before = cursor_.printed() + cursor_.counts().finished;
        const auto asked = clock_.steady();
        const auto has_more = take_page();
        failures = has_more ? 0 : failures + 1;
        if (!has_more && (ends_watching(has_more.error()) || failures == result_tries))
            failure_ = has_more.error();
        if (failure_ && failure_->code == Code::timed_out && cursor_.collected_earlier() &&
            failure_->message != reader_too_slow) {
            failure_ = out_of_time(context_, cursor_.jobs() - cursor_.finished(), cursor_.jobs());
            // The deadline also cuts off a request that a sound broker had no time to answer.
            if (clock_.steady() >= asked + client::late_answer_time)
                failure_->message += ": " + has_more.error().message;
        }
        const bool has_advanced = cursor_.printed() + cursor_.counts().finished != before;
        if (has_advanced) stalled_since_ = clock_.steady();
        if (has_more.value_or(false)) continue;
        next_look_ = clock_.steady() + result_pause_max;
        if (!cursor_.is_waiting() || failure_ || has_other_work()) break;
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

Result<client::ResultPage> ResultCollector::read_page(const ResultCursor::Request& request) {
    using Kind = ResultCursor::Request::Kind;
    if (request.kind == Kind::oldest) return ticket_.results();
    if (request.kind == Kind::behind) return ticket_.results_after(request.after);
    return matcher_ ? matcher_->read(ticket_, request.jobs, cursor_.sent())
                    : ticket_.results_of(request.jobs);
}

/// Returns whether more results may be there already.
Result<bool> ResultCollector::take_page() {
    if (cursor_.acknowledges_first()) CMQ_TRY(acknowledge());
    auto page = CMQ_TRY(read_page(cursor_.ask()));
    auto results = cursor_.accept(std::move(page));
    if (!results) return true;
    const auto& counts = cursor_.counts();
    if (counts.is_halted && !std::exchange(is_halted_, true)) {
        progress_.say("halted after " + counted(counts.failed, "failure"));
        printer_.note_halt();
    }
    for (auto& result : *results) {
        const auto job = result.job;
        CMQ_TRY(print_result(std::move(result)));
        cursor_.note_printed(job, output_->written_bytes());
    }
    if (const auto lost = cursor_.end_page(); lost > 0)
        progress_.say("a repair of the broker has lost " + counted(lost, "result"));
    CMQ_TRY(acknowledge());
    const auto done = cursor_.finished();
    progress_.show(done, share_of(done, counts.jobs),
                   std::to_string(counts.jobs - done) + " to go, " +
                       std::to_string(done - counts.succeeded) + " failed");
    return cursor_.look_ahead();
}

Status ResultCollector::await_reader() {
    reader_.until([this] {
        cursor_.note_read(reader_.taken_bytes());
        return cursor_.unread() == 0;
    });
    follow_deadline();
    if (cursor_.unread() == 0) return {};
    if (reader_.is_late()) return fail(Code::timed_out, reader_too_slow);
    return fail(Code::io, "standard output is closed, with " + counted(cursor_.unread(), "result") +
                              " unread");
}

/// Gives the client the time that a wait for the reader has added.
void ResultCollector::follow_deadline() {
    if (const auto at = deadline_.at(); at != Steady::max()) client_.set_deadline(at);
}

Status ResultCollector::acknowledge() {
    cursor_.note_read(reader_.taken_bytes());
    if (const auto through = cursor_.deletable(); through > 0)
        CMQ_TRY(ticket_.delete_results(through));
    cursor_.note_acknowledged();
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
    printer_.count(result);
    return {};
}

void ResultCollector::end_output() {
    if (!options_.is_detached) printer_.end();
}

Result<BatchVerdict> ResultCollector::finish() {
    if (options_.is_detached) {
        say_how_to_resume();
        return BatchVerdict{};
    }
    cursor_.note_end_of_input();
    poll([] { return false; });
    auto collected = failure_ ? Status(tl::unexpected(*failure_)) : Status();
    progress_.clear();
    const bool is_gone = !collected && collected.error().code == Code::not_found;
    const bool is_refused = !collected && is_named_ && collected.error().code == Code::forbidden;
    if (!collected && (collected.error().code != Code::timed_out || !cursor_.collected_earlier()))
        collected.error().message = "could not collect results from " + in_quotes(queue_) + ": " +
                                    collected.error().message;
    if ((is_gone || is_refused) && cursor_.sent() + cursor_.counts().jobs == 0)
        return tl::unexpected(collected.error());
    end_output();
    if (is_gone) {
        progress_.say(collected.error().message);
        return verdict();
    }
    if (auto read = await_reader(); collected) collected = std::move(read);
    if (!cursor_.is_waiting() && cursor_.unread() == 0) {
        if (!is_named_ && acknowledge()) (void)ticket_.close();  // An empty ticket also expires.
        return verdict();
    }
    const bool is_ahead = !is_named_ && (cursor_.has_printed_ahead() ||
                                         (cursor_.unread() > 0 && !output_->is_reader_gone()));
    if (!acknowledge() || is_ahead) progress_.say("the last results may be printed again");
    say_how_to_resume();
    if (stop_.happened()) return BatchVerdict{exit_code::interrupted};
    CMQ_TRY(collected);
    return BatchVerdict{};
}

Result<BatchVerdict> ResultCollector::abandon(const Error& error) {
    end_output();
    if (cursor_.sent() > 0 && error.code != Code::exists)
        progress_.say("stopped after " + counted(cursor_.sent(), "job") +
                      "; repeat the command to send the rest and print all results");
    if (stop_.happened()) return BatchVerdict{exit_code::interrupted};
    return explained(client_, "send to", queue_,
                     with_quota_advice(context_, client_, queue_, error));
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

Result<BatchVerdict> ResultCollector::retry() {
    const auto queued = requeue();
    if (queued) return finish();
    if (!stop_.happened())
        return explained(client_, "retry all jobs in", queue_,
                         with_quota_advice(context_, client_, queue_, queued.error()));
    return BatchVerdict{exit_code::interrupted};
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
        std::string(cursor_.is_waiting() || cursor_.unread() == 0 ? "the jobs keep running; "
                                                                  : "") +
        (is_named_ ? "print all results with: " : "collect the remaining results with: ") +
        resume_command_);
}

/// The ticket also counts what an earlier command has printed, but not results that were lost.
BatchVerdict ResultCollector::verdict() {
    const auto& printed = printer_.counts();
    const auto bad = printed.bad + cursor_.lost();
    const auto all = std::max({cursor_.sent(), cursor_.counts().jobs, printed.good + bad});
    const auto good = cursor_.is_waiting()
                          ? printed.good
                          : std::clamp(cursor_.counts().succeeded, printed.good, all - bad);
    // A reader that has taken the last result of an unnamed ticket also deletes the ticket.
    if (const auto seen = cursor_.collected_earlier().value_or(0) + printed.good + bad;
        !is_named_ && seen < all &&
        (!failure_ || client_.queue(queue_).value_or(client::QueueDetails{}).attributes.results))
        return {exit_code::partial, "the output is incomplete: another reader took " +
                                        std::string(failure_ ? "or deleted " : "") +
                                        std::to_string(all - seen) + " of " +
                                        counted(all, "result")};
    Words problems;
    if (printed.unreported > 0)
        problems.emplace_back(
            "--retry skips unreported jobs, so send them again (to a named ticket, with --rerun)");
    const auto cancelled = printed.cancelled_by_halt;
    if (cancelled > 0) problems.push_back("cancelled " + counted(cancelled, "job"));
    if (cancelled > 0 && is_named_) {
        // A retry without --halt would clear the stored limit.
        const auto limit =
            options_.halt ? "" : " --halt " + std::to_string(cursor_.counts().halt_after);
        progress_.say("to run the rest: " + resume_command_ + limit + " --retry" +
                      (cursor_.counts().is_complete ? "" : "; then repeat the send"));
    }
    if (is_named_ && !cursor_.counts().is_complete)
        problems.emplace_back(
            "the ticket is incomplete, as no sender has reached the end of its input");
    return batch_verdict(good, all, std::move(problems));
}

}  // namespace cmq::cmd
