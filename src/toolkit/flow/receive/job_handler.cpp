#include "flow/receive/job_handler.h"

#include <unistd.h>

#include <algorithm>

#include "api/outcomes.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "flow/jobs/job_log.h"
#include "flow/receive/stage_output.h"

namespace cmq::cmd::receiving {

Answered::Answer JobHandler::start(Start task) {
    std::vector<client::Message> messages;
    for (const auto& message : task.messages) messages.push_back(*message);
    auto* own = options_.own_timeouts;
    if (own != nullptr)
        for (const auto& message : messages) own->watch(message);
    options_.job.is_cancelled = [this, key = task.keys.front(), is_alone = task.keys.size() == 1] {
        return is_alone && shell_.is_job_cancelled(key);
    };
    const auto started = environment_.scheduler.wall();
    JobEnded answer{std::move(task),
                    run_job(options_.job, environment_, messages, warm_function())};
    if (auto& run = answer.run) {
        await_reader(*run);
        const auto stored = store_output(answer.task.keys.front(), messages.front(), *run);
        const auto logged = write_job_log(options_.log, options_.job, messages, *run, started);
        answer.status = !run->printed ? run->printed : !stored ? stored : logged;
        if (run->is_cancelled)
            keep_cancelled_output(messages.front(), *run);
        else
            examine_failures(messages, answer);
    }
    if (own != nullptr)
        for (const auto& message : messages) own->forget(message.handle);
    answer.deadline = options_.deadline->at();
    return answer;
}

/// Returns null if each job starts a program.
WarmFunction* JobHandler::warm_function() {
    const auto& rules = options_.job.rules;
    if (!function_ && rules.lambda && rules.lambda->runtime != Runtime::none)
        function_ = std::make_unique<WarmFunction>(
            FunctionSettings{options_.job.queue, *rules.lambda, rules.timeout},
            environment_.progress);
    return function_.get();
}

/// Waits until the job's output was read from the pipe, and fails the run if it never is.
void JobHandler::await_reader(JobRun& run) {
    if (!options_.output || !run.may_have_printed || run.failures.front()) return;
    if (!reader_)
        reader_.emplace(*options_.output, environment_.scheduler, environment_.progress, "job",
                        ReaderWait::Mode::always, *options_.deadline);
    if (shell_.counts().taken > 0) reader_->assume_begun();
    if (reader_->until_read()) return;
    std::ranges::fill(run.failures, JobFailure{"output not read", "its output was not read",
                                               JobFailure::Kind::uncounted});
    run.printed =
        reader_->is_late() ? fail(Code::timed_out, reader_too_slow) : stream_closed("output");
}

/// Sends the parts in order. Nothing is sent if a line is refused.
Status JobHandler::send_output(Key key, const client::Message& job, const client::RunReport& run) {
    const auto& rules = options_.job.rules;
    const auto& target = rules.output_to;
    if (run.is_cut)
        return fail(Code::invalid,
                    rules.sends_lines ? "it is larger than 16 MiB" : "it is larger than 1 MiB");
    const auto activity = "send to " + in_quotes(target);
    StageOutput output(options_.job.queue, job, run.output, rules);
    broker::Attributes limits;
    limits.max_messages = 1;
    if (rules.sends_lines && output.has_more()) {
        const auto read_limits = [&]() -> Status {
            limits = CMQ_TRY(client_.queue(target)).attributes;
            return {};
        };
        CMQ_TRY(shell_.while_leased(key, activity, read_limits));
        CMQ_TRY(output.check_lines(limits.max_message_bytes));
    }
    while (output.has_more()) {
        const auto part = output.take_part(limits.max_messages);
        const auto call = CMQ_TRY(client::sending(target, part.bodies, part.options));
        const auto send = [&]() -> Status {
            CMQ_TRY(client_.put(call, client::Calls::settling));
            return {};
        };
        CMQ_TRY(shell_.while_leased(key, activity, send));
    }
    return {};
}

/// Fails the run if its output is not stored. errors  the queue would refuse any other output, too.
Status JobHandler::store_output(Key key, const client::Message& message, JobRun& run) {
    const auto& target = options_.job.rules.output_to;
    auto& failure = run.failures.front();
    if (target.empty() || failure) return {};
    const auto begun = now();
    const auto stored = send_output(key, message, run.report);
    if (stored) return {};
    const auto& error = stored.error();
    const bool is_refused = error.code == Code::invalid;
    failure = JobFailure{is_refused ? "output refused" : "output not stored",
                         "its output was not stored in " + in_quotes(target) + ": " + error.message,
                         is_refused ? JobFailure::Kind::counted : JobFailure::Kind::uncounted};
    const bool has_given_up = options_.retry_for && now() - begun >= *options_.retry_for;
    if (is_refused || (client::may_pass(error) && !has_given_up)) return {};
    return explained(client_, "send to", target, error, Advice::create);
}

/// A named ticket still has the result of a cancelled job. Otherwise the output is printed here.
void JobHandler::keep_cancelled_output(const client::Message& message, const JobRun& run) {
    if (message.output_bytes_max == 0) return;
    const auto& job = options_.job;
    const auto told =
        client_.release(job.queue, message.handle, {},
                        {.report = report_for(message, run), .cancelled_id = message.id});
    if (told && told->outcome == broker::outcomes::cancelled) return;
    const bool prints = job.rules.output_to.empty() && !job.rules.lambda && !run.may_have_printed;
    if (prints && !run.report.output.empty())
        print_unstored({run.report.output, "warning: the output of the cancelled job " +
                                               job_name(message) + " was not stored"});
}

/// Asks the broker for what decides the retry of a failed job: the queue's attributes, which may
/// have changed, and a timeout that the job has set.
void JobHandler::examine_failures(const std::vector<client::Message>& messages, JobEnded& answer) {
    constexpr std::chrono::seconds attributes_last{10};
    answer.own_timeouts.resize(messages.size());
    for (std::size_t at = 0; at < messages.size(); ++at) {
        const auto& failure = answer.run->failures[at];
        if (!failure || failure->kind == JobFailure::Kind::uncounted) continue;
        if (now() >= attributes_read_ + attributes_last) {
            if (auto queue = client_.queue(options_.job.queue)) answer.queue = *std::move(queue);
            attributes_read_ = now();
        }
        if (auto* own = options_.own_timeouts)
            answer.own_timeouts[at] = own->left(client_, messages[at].handle);
    }
}

void JobHandler::print_unstored(const PrintUnstored& task) {
    auto text = task.warning;
    if (!task.output.empty())
        environment_.progress.print_above([&] {
            const auto printed = options_.job.write(STDOUT_FILENO, task.output);
            text += printed ? "; it is printed here instead"
                            : "; it cannot be printed either: " + printed.error().message;
        });
    environment_.progress.say(text);
}

Finished JobHandler::finish() {
    function_.reset();
    return {};
}

}  // namespace cmq::cmd::receiving
