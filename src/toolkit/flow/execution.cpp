#include "flow/execution.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "api/outcomes.h"
#include "base/hash.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/outcome_text.h"
#include "cli/print.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

using std::chrono::seconds;

/// Copies of one published message share their id, and can meet in a dead-letter queue.
std::string identity_of(const client::KnownMessage& message) {
    return message.id + '/' + std::to_string(message.copy);
}

/// Returns `first` after one failure, doubled for each further one.
seconds backoff_after(std::uint64_t failures, seconds first, seconds most) {
    if (failures == 0) return seconds{0};
    return std::min(seconds{first.count() << std::min<std::uint64_t>(failures - 1, 20)}, most);
}

std::optional<client::RunReport> report_for(const client::Message& message, const JobRun& run) {
    if (!message.wants_report) return {};
    auto report = run.report;
    const auto most = message.output_bytes_max;
    report.is_cut = most > 0 && (report.is_cut || report.output.size() > most);
    report.is_open = most > 0 && report.is_open;
    if (report.output.size() > most) report.output.resize(most);
    return report;
}

/// Text loses its final line end, as in `cmq send`.
std::string body_of_output(std::string output) {
    if (output.ends_with('\n') && is_utf8(output) && output.find('\0') == std::string::npos)
        output.resize(output.size() - (output.ends_with("\r\n") ? 2 : 1));
    return output;
}

}  // namespace

void WorkerHealth::note_success() {
    const std::lock_guard lock(mutex_);
    jobs_.clear();
    pause_ = {};
    backs_off_until = Steady::min();
}

bool WorkerHealth::note_failure(const std::string& job, Steady now) {
    constexpr std::chrono::milliseconds shortest{250}, longest{30'000};
    const std::lock_guard lock(mutex_);
    const bool was_suspect = is_suspect();
    if (!was_suspect) jobs_.insert(job);
    if (!is_suspect()) return false;
    // Parallel jobs that fail together double the pause only once.
    if (now >= backs_off_until.load()) pause_ = std::clamp(2 * pause_, shortest, longest);
    backs_off_until = now + pause_;
    return !was_suspect;
}

/// A job that has released its own message wants another run. A jump of the broker's clock makes a
/// message older.
std::vector<client::Message> RunningJobs::begin(const std::vector<client::Message>& messages,
                                                Leases& leases) {
    const std::lock_guard lock(mutex_);
    std::vector<client::Message> fresh;
    for (const auto& message : messages) {
        leases.hold(message);
        const auto expired = std::ranges::find_if(latest_, [&](const auto& entry) {
            const auto& old = entry.second;
            return old.id == message.id && old.copy == message.copy &&
                   old.receives < message.receives &&
                   (leases.state_of(old.handle) == Leases::State::lapsed ||
                    old.enqueued - message.enqueued > seconds{1});
        });
        if (expired == latest_.end()) {
            latest_[message.handle] = fresh.emplace_back(message);
        } else {
            leases.let_go(std::exchange(expired->second, message).handle);
        }
    }
    return fresh;
}

client::Message RunningJobs::end(const client::Message& message) {
    const std::lock_guard lock(mutex_);
    auto entry = latest_.extract(message.handle);
    if (!entry) return message;
    return std::move(entry.mapped());
}

void ExecutionAccount::note_run(const client::Message& message, bool may_repeat) {
    const std::lock_guard lock(mutex_);
    if (const auto earlier = last_failures_.extract(identity_of(message))) {
        --failed;
        if (const auto& text = earlier.mapped().text; !text.empty()) --counts_[text];
    } else {
        ++taken;
    }
    if (may_repeat) last_failures_[identity_of(message)] = {message.handle, {}};
}

void ExecutionAccount::note_outcome(const client::LeaseOutcome& lease,
                                    const client::Message* repeatable) {
    const std::lock_guard lock(mutex_);
    if (!is_known(lease)) has_unknown_outcome = true;
    const auto text = final_outcome_text(lease);
    if (repeatable != nullptr) {
        // Another slot may have run it again before this answer came.
        const auto last = last_failures_.find(identity_of(*repeatable));
        if (last == last_failures_.end() || last->second.handle != repeatable->handle) return;
        last->second.text = text;
    }
    if (!text.empty()) ++counts_[text];
}

std::string ExecutionAccount::summary(const std::string& others) {
    const std::lock_guard lock(mutex_);
    std::string all;
    auto rest = failed + undeleted;
    for (const auto& [text, count] : counts_) {
        if (count == 0) continue;
        rest -= count;
        if (count == failed + undeleted) return "all of them " + text;
        all += (all.empty() ? "" : ", ") + std::to_string(count) + ' ' + text;
    }
    if (all.empty()) return "messages that were not deleted " + others;
    return rest == 0 ? all : all + ", the others " + others;
}

Status Execution::take(const std::vector<client::Message>& received, const LastDelete& last) {
    CMQ_CHECK(received.size() <= most());
    auto messages = account_.running.begin(received, leases_);
    if (messages.size() < received.size())
        environment_.progress.say(
            "a job was redelivered because its lease expired; it is still running, and is not "
            "started twice");
    if (messages.empty()) return {};
    const auto is_awaited = [](const auto& message) { return message.output_bytes_max > 0; };
    if (messages.size() > 1 && std::ranges::any_of(messages, is_awaited))
        return run_singly(messages, last);
    CMQ_TRY(run_together(std::move(messages), last));
    return {};
}

/// A sender reads the response and standard error of its job, so no other message shares that run.
Status Execution::run_singly(const std::vector<client::Message>& messages, const LastDelete& last) {
    std::set<std::string> blocked_groups;
    std::vector<client::Message> unrun;
    Result<bool> succeeded = true;
    for (const auto& message : messages) {
        if (!succeeded || blocked_groups.contains(message.group) ||
            environment_.interrupt.happened() || now() >= options_.deadline) {
            unrun.push_back(message);
            continue;
        }
        const bool is_last = unrun.empty() && &message == &messages.back();
        succeeded = run_together({message}, is_last ? last : LastDelete{});
        if (options_.attributes.fifo && !succeeded.value_or(false))
            blocked_groups.insert(message.group);
    }
    release_unrun(unrun);
    CMQ_TRY(succeeded);
    return {};
}

/// Returns whether all have succeeded.
Result<bool> Execution::run_together(std::vector<client::Message> messages,
                                     const LastDelete& last) {
    const auto started = environment_.scheduler.wall();
    auto run = run_job(options_.job, environment_, messages, warm_function());
    if (run) await_reader(*run);
    for (auto& message : messages) message = account_.running.end(message);
    if (!run) {
        (void)give_back(client_, queue(), handles_of(messages), Returned::unseen, &leases_);
        return tl::unexpected(run.error());
    }
    const auto stored = store_output(messages.front(), *run);
    const auto logged = log(messages, *run, started);
    const auto& failures = run->failures;
    const bool has_failures =
        std::ranges::any_of(failures, [](const auto& failure) { return failure.has_value(); });
    // Deletes come first: a release could bring the rest of a FIFO group to another consumer.
    for (std::size_t at = 0; at < messages.size(); ++at) {
        // With Until::interrupted the ids would pile up for ever.
        account_.note_run(messages[at], failures[at] && options_.until == Until::empty);
        const bool is_last = !has_failures && at + 1 == messages.size();
        if (!failures[at]) remove(messages[at], *run, is_last ? last : LastDelete{});
    }
    for (std::size_t at = 0; at < messages.size(); ++at)
        if (const auto& failure = failures[at])
            environment_.progress.say("message " + messages[at].id + ": " + failure->text +
                                      " (job " + job_name(messages[at]) + "; " +
                                      after_failure(messages[at], *run, *failure) + ')');
    note_health(messages.front(), *run);
    CMQ_TRY(run->printed);
    CMQ_TRY(stored);
    CMQ_TRY(logged);
    return !has_failures;
}

/// A batch counts as one job.
void Execution::note_health(const client::Message& first, const JobRun& run) {
    for (const auto& failure : run.failures)
        if (!failure) return account_.health.note_success();
    if (run.failures.front()->kind != JobFailure::Kind::counted) return;
    if (account_.health.note_failure(identity_of(first), now()))
        environment_.progress.say_news(
            std::string("warning: three different jobs have failed in a row, so this worker may be "
                        "broken") +
            (retries() ? "; it backs off while healthier consumers are active" : ""));
}

/// An older broker tells only whether others hold messages, and not how they fare.
bool Execution::has_healthier_peer() const {
    const auto ours = leases_.count();
    const auto list = client_.admin().consumers(queue());
    if (!list) return may_pass(list.error());
    auto held = list->unattributed;
    for (const auto& one : list->consumers) held += one.held;
    if (!list->tracks_workers) return held > std::max(ours, leases_.count());
    // An idle peer must not delay the end of --until-empty.
    return std::ranges::any_of(list->healthy_workers, [this](const auto& one) {
        return one.id != options_.worker_id && (one.is_busy || options_.until != Until::empty);
    });
}

bool Execution::backs_off() {
    auto& health = account_.health;
    if (!retries() || now() >= health.backs_off_until.load()) return false;
    if (now() < health.others_work_until.load()) return true;
    if (!has_healthier_peer()) return false;
    health.others_work_until = now() + std::chrono::milliseconds{250};
    return true;
}

/// Says why ready jobs do not come to this worker.
void Execution::note_idle() {
    if (now() >= retry_overdue_) retry_overdue_ = Steady::max();
    if (!retries()) return;
    const auto list = client_.admin().consumers(queue());
    if (!list) return;  // The next receive reports an outage.
    for (const auto& one : list->withholdings)
        if (one.worker == options_.worker_id)
            environment_.progress.say_news("waiting: " + withholding_text(one));
}

void Execution::release_unrun(const std::vector<client::Message>& messages) {
    std::vector<std::string> handles;
    handles.reserve(messages.size());
    for (const auto& message : messages) handles.push_back(account_.running.end(message).handle);
    (void)give_back(client_, queue(), handles, Returned::unseen, &leases_);
}

/// Returns null if each job starts a program.
WarmFunction* Execution::warm_function() {
    const auto& rules = options_.job.rules;
    if (!function_ && rules.lambda && rules.lambda->runtime != Runtime::none)
        function_ = std::make_unique<WarmFunction>(
            FunctionSettings{queue(), *rules.lambda, rules.timeout}, environment_.progress);
    return function_.get();
}

/// Repeats `request` while its error may pass, the lease holds, and the worker is not to stop.
Status Execution::while_leased(const std::string& handle, const std::string& what,
                               const std::function<Status()>& request) {
    constexpr std::chrono::milliseconds first_pause{100}, longest_pause{1'000};
    const auto begun = now();
    std::string reason;
    for (auto pause = first_pause;; pause = std::min(2 * pause, longest_pause)) {
        auto done = request();
        if (done || !may_pass(done.error()) || now() >= options_.deadline ||
            environment_.interrupt.happened() || leases_.state_of(handle) != Leases::State::held)
            return done;
        if (options_.retry_for && now() - begun >= *options_.retry_for) {
            if (options_.notices) options_.notices->give_up();
            return done;
        }
        if (std::exchange(reason, done.error().message) != done.error().message)
            environment_.progress.say_news("cannot " + what +
                                           " yet; trying again: " + done.error().message);
        environment_.interrupt.wait_for(pause);
    }
}

/// Fails the run if its output is lost in a pipeline. For a caller that holds the pipe itself, the
/// output may be a log that it never reads.
void Execution::await_reader(JobRun& run) {
    using enum ReaderWait::Exception;
    if (!options_.output || !run.may_have_printed || run.failures.front()) return;
    const bool insists = options_.job.rules.awaits_reader;
    if (!insists && options_.output->unread_bytes() == foreign_bytes_) return;
    foreign_bytes_ = 0;
    if (!reader_)
        reader_.emplace(*options_.output, environment_.scheduler, environment_.progress, "job",
                        insists ? never : always, options_.deadline);
    if (account_.taken > 0) reader_->assume_begun();
    if (reader_->awaits_exit() || reader_->until_read(while_waiting) || reader_->awaits_exit())
        return;
    run.failures.front() =
        JobFailure{"output not read", "its output was not read", JobFailure::Kind::uncounted};
    run.printed =
        reader_->is_late() ? fail(Code::timed_out, reader_too_slow) : stream_closed("output");
}

/// Fails the run if its output is not stored. errors  the queue would refuse any other output, too.
Status Execution::store_output(const client::Message& message, JobRun& run) {
    const auto& target = options_.job.rules.output_to;
    auto& failure = run.failures.front();
    if (target.empty() || failure) return {};
    const std::vector bodies{
        options_.job.rules.is_output_exact ? run.report.output : body_of_output(run.report.output)};
    if (bodies[0].empty()) return {};
    // A run that is repeated after a crash has the same id, unless its output differs.
    const auto dedup_id = hex_sha256(queue() + ' ' + identity_of(message) + ' ' +
                                     to_rfc3339(message.first_received) + ' ' + bodies[0]);
    const client::SendOptions with{
        .dedup_id = dedup_id, .group = message.group, .priority = message.priority};
    const auto begun = now();
    const auto stored =
        while_leased(message.handle, "send to " + in_quotes(target), [&]() -> Status {
            if (run.report.is_cut) return fail(Code::invalid, "it is larger than 1 MiB");
            const auto call = CMQ_TRY(client::sending(target, bodies, with));
            CMQ_TRY(client_.put(call, client::Calls::settling));
            return {};
        });
    if (stored) return {};
    const auto& error = stored.error();
    const bool is_refused = error.code == Code::invalid;
    failure = JobFailure{is_refused ? "output refused" : "output not stored",
                         "its output was not stored in " + in_quotes(target) + ": " + error.message,
                         is_refused ? JobFailure::Kind::counted : JobFailure::Kind::uncounted};
    const bool has_given_up = options_.retry_for && now() - begun >= *options_.retry_for;
    if (is_refused || (may_pass(error) && !has_given_up)) return {};
    return explained(client_, "send to", target, error, Advice::create);
}

/// One write appends the lines, so that several workers can share the file.
Status Execution::log(const std::vector<client::Message>& messages, const JobRun& run,
                      Stamp started) const {
    if (options_.log < 0) return {};
    const auto written = write_fully(options_.log, job_log_lines(queue(), messages, run, started));
    if (written) return {};
    return fail(Code::io, "cannot write to " + options_.job.rules.log.string() + ": " +
                              written.error().message);
}

void Execution::remove(const client::Message& message, const JobRun& run, const LastDelete& last) {
    const std::span handles{&message.handle, 1};
    const auto report = report_for(message, run);
    bool receives = last != nullptr;
    bool is_assumed = false;
    const auto assume = [&is_assumed] { is_assumed = true; };
    client::LeaseOutcome lease;
    const auto deleted = while_leased(message.handle, "delete a message", [&]() -> Status {
        const auto failed =
            CMQ_TRY(std::exchange(receives, false)
                        ? last(handles, report, assume)
                        : client_.delete_messages(queue(), handles, {}, report, assume));
        if (failed.empty()) return {};
        lease = failed.front().lease;
        return tl::unexpected(failed.front().error);
    });
    const auto state = leases_.state_of(message.handle);
    leases_.let_go(message.handle);
    if (deleted && (state != Leases::State::lapsed || !is_assumed)) return;
    if (deleted || deleted.error().code == Code::not_found)
        return report_invalid_handle(message, run, lease, state);
    const auto* text = is_silence(deleted.error().code)
                           ? "may not have been deleted, so it may be delivered again: "
                           : "not deleted, so it will be delivered again: ";
    report_undeleted(message, {}, text + deleted.error().message);
}

/// A program may delete or release its own message, so only a lost lease is a failure.
void Execution::report_invalid_handle(const client::Message& message, const JobRun& run,
                                      const client::LeaseOutcome& lease, Leases::State state) {
    namespace outcomes = broker::outcomes;
    const bool comes_again =
        lease.outcome == outcomes::retry || lease.outcome == outcomes::waiting_for_room;
    const bool is_unstored = is_known(lease) ? !comes_again : state != Leases::State::lapsed;
    if (is_unstored && message.output_bytes_max > 0) print_unstored(message, run);
    if (lease.outcome == outcomes::gone || lease.outcome == outcomes::cancelled) return;
    auto next = comes_again ? "so it will be delivered again" : "and " + outcome_text(lease);
    if (lease.outcome == outcomes::dead_lettered)
        next = "so it is a dead letter in " + in_quotes(lease.dead_letters);
    if (!is_known(lease))
        next = is_spent(message) ? "so it may have failed permanently"
                                 : "so it may be delivered again";
    const auto warn = [&](const char* what) {
        environment_.progress.say("message " + message.id + what + next + " (job " +
                                  job_name(message) + ')');
    };
    if (lease.ended_by == broker::lease_ends::release) {
        if (lease.delay == 0) warn(" was released during its run, ");
    } else if (lease.ended_by.empty() && state != Leases::State::lapsed) {
        warn(" was deleted, was released or lost its lease during its run, ");
    } else {
        report_undeleted(
            message, lease,
            (comes_again ? "not deleted, " : "too late, ") + next + ": its lease was lost");
    }
}

void Execution::report_undeleted(const client::Message& message, const client::LeaseOutcome& lease,
                                 const std::string& text) {
    ++account_.undeleted;
    account_.note_outcome(lease);
    environment_.progress.say("message " + message.id + " was processed but " + text + " (job " +
                              job_name(message) + ')');
}

/// The output cannot reach its sender, so it goes where that of other messages goes.
void Execution::print_unstored(const client::Message& message, const JobRun& run) const {
    auto text = "warning: the output of job " + job_name(message) +
                " was not stored: during its run the job was deleted, released or cancelled, or "
                "its last lease expired";
    const auto& rules = options_.job.rules;
    if (!run.report.output.empty() && rules.output_to.empty() && !rules.lambda &&
        !run.may_have_printed)
        environment_.progress.print_above([&] {
            const auto printed = options_.job.write(STDOUT_FILENO, run.report.output);
            text += printed ? "; it is printed here instead"
                            : "; it cannot be printed either: " + printed.error().message;
        });
    environment_.progress.say(text);
}

std::string Execution::after_failure(const client::Message& message, const JobRun& run,
                                     const JobFailure& failure) {
    ++account_.failed;
    if (failure.kind == JobFailure::Kind::uncounted) {
        const auto released = client_.unreceive(queue(), message.handle);
        auto text = note_release(message, released);
        if (!released || released->outcome != broker::outcomes::retry) return text;
        return "released, and the attempt does not count";
    }
    if (now() >= attributes_read_ + seconds{10}) {
        if (const auto details = client_.queue(queue())) options_.attributes = details->attributes;
        attributes_read_ = now();
    }
    client::Failure told{failure.reason, failure.kind == JobFailure::Kind::final,
                         report_for(message, run)};
    const bool is_last = told.dead_letter || is_spent(message);
    auto attempt = "attempt " + std::to_string(message.receives);
    if (message.receives <= attempts_max(message))
        attempt += " of " + std::to_string(attempts_max(message));
    const bool is_awaited = is_last && message.output_bytes_max > 0;
    auto delay = leases_.own_timeout(client_, message.handle);
    if (const auto& lambda = options_.job.rules.lambda; !delay && lambda && lambda->has_timing) {
        const auto left = std::chrono::ceil<seconds>(options_.pause_max - run.report.duration);
        delay = lambda->is_sns ? backoff_after(message.receives, seconds{60}, seconds{120})
                               : std::max(left, seconds{1});
    }
    if (retries() || told.dead_letter || is_awaited || delay)
        return attempt + ", " + release_now(message, std::move(told), delay);
    // It stays hidden until the end, or we would receive it again. Only a last run needs its
    // output.
    if (told.report) told.report->is_cut = !std::exchange(told.report->output, {}).empty();
    to_release_.emplace_back(message.handle, std::move(told));
    return attempt + (is_last ? ", released" : ", ready again") + " after this command";
}

std::string Execution::release_now(const client::Message& message, client::Failure failure,
                                   std::optional<seconds> delay) {
    if (!delay && options_.attributes.retry_delay == 0 && message.receives > 1)
        delay = backoff_after(message.receives - 1, seconds{1}, options_.pause_max);
    if (message.attempts_max > 0 && (failure.dead_letter || is_spent(message))) delay.reset();
    const auto released = release(message.handle, delay, failure);
    if (released || !failure.dead_letter || is_silence(released.error().code) ||
        released.error().code == Code::not_found)
        return note_release(message, released);
    failure.dead_letter = false;
    return note_release(message, release(message.handle, delay, failure)) +
           "; it could not be moved to the dead-letter queue: " + released.error().message;
}

std::string Execution::note_release(const client::Message& message,
                                    const Result<client::LeaseOutcome>& released) {
    leases_.let_go(message.handle);
    account_.note_outcome(released.value_or(client::LeaseOutcome{}),
                          options_.until == Until::empty ? &message : nullptr);
    if (released && retries()) retry_overdue_ = now() + seconds{released->delay + 2};
    if (released) return outcome_text(*released);
    if (released.error().code == Code::not_found) return "its lease had already ended";
    return "not released before its lease ends: " + released.error().message;
}

Result<client::LeaseOutcome> Execution::release(const std::string& handle,
                                                std::optional<seconds> delay,
                                                const client::Failure& failure) {
    client::LeaseOutcome lease;
    const auto request = [&]() -> Status {
        lease = CMQ_TRY(client_.release(queue(), handle, delay, failure));
        return {};
    };
    CMQ_TRY(while_leased(handle, "release a message", request));
    return lease;
}

/// Returns 0 if there is no limit.
std::uint64_t Execution::attempts_max(const client::Message& message) const {
    if (message.attempts_max > 0) return message.attempts_max;
    return static_cast<std::uint64_t>(options_.attributes.max_receives);
}

bool Execution::is_spent(const client::Message& message) const {
    return attempts_max(message) > 0 && message.receives >= attempts_max(message);
}

Status Execution::finish() {
    if (reader_ && reader_->awaits_exit() && options_.output->unread_bytes() > 0)
        environment_.progress.say_news(
            "warning: up to " + counted(account_.taken - account_.failed, "job") +
            " deleted with unread output; to wait for the caller, use --await-reader");
    std::vector<std::string> handles, reasons;
    bool answers = true;
    for (const auto& [handle, failure] : std::exchange(to_release_, {})) {
        if (failure.report && answers) {
            const auto released = release(handle, {}, failure);  // else its lease ends
            answers = released || !is_silence(released.error().code);
            leases_.let_go(handle);
            account_.note_outcome(released.value_or(client::LeaseOutcome{}));
        } else {
            handles.push_back(handle);
            reasons.push_back(failure.reason);
        }
    }
    (void)give_back(client_, queue(), handles, Returned::failed, &leases_, reasons,
                    [this](const auto& lease) { account_.note_outcome(lease); });
    const std::uint64_t bad = account_.failed + account_.undeleted;
    if (bad == 0) return {};
    return fail(
        account_.failed == account_.taken ? Code::internal : Code::partial,
        std::to_string(bad) + " of " + counted(account_.taken, "message") + " failed; " + future());
}

/// Says what happens to messages that were not deleted.
std::string Execution::future() const {
    std::string others = options_.until == Until::empty ? "expired or went to other consumers"
                                                        : "will be delivered again";
    const auto& its = options_.attributes;
    // With --max-age or --follow a message may have become a dead letter since its release.
    const bool is_open =
        account_.has_unknown_outcome || its.max_age > 0 || options_.until == Until::interrupted;
    if (is_open && !its.dead_letters.empty()) {
        others += ", or were moved to " + in_quotes(its.dead_letters);
    } else if (account_.has_unknown_outcome && its.results) {
        others += ", or failed permanently";
    }
    return account_.summary(others);
}

}  // namespace cmq::cmd
