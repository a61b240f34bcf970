#include "flow/execution.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "api/limits.h"
#include "base/hash.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "config/values.h"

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

seconds retry_delay_of(const broker::Attributes& queue, const client::Message& message) {
    return backoff_after(message.receives, seconds{queue.retry_delay},
                         seconds{queue.max_retry_delay});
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

std::size_t WorkerHealth::rank() const {
    const std::lock_guard lock(mutex_);
    if (!has_succeeded_ && !jobs_.empty()) return 2;
    return is_suspect() ? 1 : 0;
}

void WorkerHealth::note_success() {
    const std::lock_guard lock(mutex_);
    jobs_.clear();
    pause_ = {};
    backs_off_until = Steady::min();
    has_succeeded_ = true;
}

bool WorkerHealth::note_failure(const std::string& job, Steady now) {
    constexpr std::chrono::milliseconds shortest{250}, longest{30'000};
    const std::lock_guard lock(mutex_);
    failed_at_ = now;
    const bool was_suspect = is_suspect();
    if (!was_suspect) jobs_.insert(job);
    if (!is_suspect()) return false;
    // Parallel jobs that fail together double the pause only once.
    if (now >= backs_off_until.load()) pause_ = std::clamp(2 * pause_, shortest, longest);
    backs_off_until = now + pause_;
    return !was_suspect;
}

/// Retries come first in a queue, so the first two jobs could be lost before a third has failed.
bool WorkerHealth::avoids_retry(std::uint64_t attempt, std::uint64_t attempts_max,
                                Steady now) const {
    const std::lock_guard lock(mutex_);
    if (attempt < 2 || jobs_.empty()) return false;
    if (!is_suspect() && (has_succeeded_ || attempt != attempts_max)) return false;
    return now < failed_at_ + seconds{is_suspect() && !has_succeeded_ ? 300 : 30};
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

void ExecutionAccount::note_failure(const std::string& id) {
    const std::lock_guard lock(mutex_);
    failed_ids_.insert(id);
}

bool ExecutionAccount::forget_failure(const std::string& id) {
    const std::lock_guard lock(mutex_);
    return failed_ids_.erase(id) > 0;
}

Status Execution::take(const std::vector<client::Message>& received, const LastDelete& last) {
    CMQ_CHECK(received.size() <= most());
    auto messages = account_.running.begin(received, leases_);
    if (messages.size() < received.size())
        environment_.progress.say(
            "a job was redelivered because its lease expired; it is still running, and is not "
            "started twice");
    if (messages.empty() || leave_to_others(messages)) return {};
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
        count_run(messages[at]);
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

/// Consumers stay listed after their end, and one that is between two jobs looks the same, so those
/// seen shortly before `time` count as active. Without a time, our own receive has just happened.
bool Execution::has_healthier_peer(std::optional<Stamp> time) const {
    const auto list = client_.admin().consumers(queue());
    if (!list) return may_pass(list.error());
    if (list->unattributed > 0) return true;  // as after a change of leader
    Stamp latest{};
    for (const auto& one : list->consumers) latest = std::max(latest, one.last_seen);
    // A worker is listed once for each mark that it has had. Its worst active entry counts.
    std::map<std::string, std::optional<std::size_t>> ranks;
    for (const auto& one : list->consumers) {
        const auto& program = one.label.program;
        auto& rank = ranks[one.address.substr(0, one.address.rfind(':')) + ' ' +
                           program.substr(0, program.find(' ')) + ' ' + one.label.name];
        // An idle peer must not delay the end of --until-empty.
        if (time && options_.until == Until::empty && one.held == 0 && one.waiting > 0) continue;
        if (one.held == 0 && one.last_seen + seconds{2} < time.value_or(latest)) continue;
        for (std::size_t at = rank.value_or(0); at < WorkerHealth::marks.size(); ++at)
            if (program.ends_with(WorkerHealth::marks[at])) rank = at;
    }
    const auto ours = account_.health.rank();
    return ranks.size() > 1 && std::ranges::any_of(ranks, [ours](const auto& one) {
               return one.second.value_or(ours) < ours;
           });
}

bool Execution::backs_off() {
    auto& health = account_.health;
    if (!retries() || now() >= health.backs_off_until.load()) return false;
    if (now() < health.others_work_until.load()) return true;
    if (!has_healthier_peer(client_.broker_time())) return false;
    health.others_work_until = now() + std::chrono::milliseconds{250};
    return true;
}

/// Returns whether it has released `messages` without a run.
bool Execution::leave_to_others(const std::vector<client::Message>& messages) {
    auto& health = account_.health;
    const auto is_avoided = [&](const client::Message& message) {
        return health.avoids_retry(message.receives, attempts_max(message), now());
    };
    if (!retries() || std::ranges::none_of(messages, is_avoided) || !has_healthier_peer({}))
        return false;
    release_unrun(messages);
    health.others_work_until = now() + std::chrono::milliseconds{250};
    health.backs_off_until = std::max<Steady>(health.backs_off_until, now() + seconds{1});
    return true;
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

void Execution::count_run(const client::Message& message) {
    spent_.erase(identity_of(message));
    if (account_.forget_failure(identity_of(message))) {
        --account_.failed;
    } else {
        ++account_.taken;
    }
}

/// A handle is also invalid if the program has used it, or an earlier attempt whose answer was
/// lost; the client reports the latter as a success. So unless the lease is known to have held,
/// this looks whether the message is still there.
void Execution::remove(const client::Message& message, const JobRun& run, const LastDelete& last) {
    const std::span handles{&message.handle, 1};
    const auto report = report_for(message, run);
    bool receives = last != nullptr;
    const auto deleted = while_leased(message.handle, "delete a message", [&]() -> Status {
        const auto failed = CMQ_TRY(std::exchange(receives, false)
                                        ? last(handles, report)
                                        : client_.delete_messages(queue(), handles, {}, report));
        if (failed.empty()) return {};
        return tl::unexpected(failed.front().error);
    });
    const auto lease = leases_.state_of(message.handle);
    leases_.let_go(message.handle);
    if (deleted && lease == Leases::State::held) return;
    std::string outcome = "not deleted, so it will be delivered again: ";
    if (deleted || deleted.error().code == Code::not_found) {
        const auto found = find(message);
        const bool was_in_time = lease != Leases::State::lapsed;
        const bool is_dead = !found && is_dead_by_timeout(message);
        if (!found && !is_dead && (was_in_time || deleted)) {
            if (!deleted && message.output_bytes_max > 0) print_unstored(message, run);
            return;
        }
        if (found && was_in_time && !was_taken_back(message, *found)) {
            // The program may have done that itself, so it is no failure.
            if (found->phase != "delayed")
                environment_.progress.say(
                    "message " + message.id +
                    " was released during its run, so it will be delivered again (job " +
                    job_name(message) + ')');
            return;
        }
        if (!found) outcome = "too late, so it may have been delivered again: ";
        if (is_dead) ++account_.dead;
        if (is_dead)
            outcome = "too late, so it is a dead letter in " +
                      in_quotes(options_.attributes.dead_letters) + ": ";
        outcome += "its lease was lost";
    } else {
        if (is_silence(deleted.error().code))
            outcome = "may not have been deleted, so it may be delivered again: ";
        outcome += deleted.error().message;
    }
    ++account_.undeleted;
    environment_.progress.say("message " + message.id + " was processed but " + outcome + " (job " +
                              job_name(message) + ')');
}

/// The output cannot reach its sender, so it goes where that of other messages goes.
void Execution::print_unstored(const client::Message& message, const JobRun& run) const {
    auto text = "warning: the output of job " + job_name(message) +
                " was not stored: during its run the job was deleted or cancelled, or its last "
                "lease expired";
    const auto& rules = options_.job.rules;
    if (!run.report.output.empty() && rules.output_to.empty() && !rules.lambda)
        environment_.progress.print_above([&] {
            const auto printed = options_.job.write(STDOUT_FILENO, run.report.output);
            text += printed ? "; it is printed here instead"
                            : "; it cannot be printed either: " + printed.error().message;
        });
    environment_.progress.say(text);
}

/// For a message that has left its queue. A worker's key need not have a right on the dead-letter
/// queue.
bool Execution::is_dead_by_timeout(const client::Message& message) const {
    const auto& target = options_.attributes.dead_letters;
    if (!is_spent(message) || target.empty()) return false;
    const auto page = client_.find_messages(target, {&message.id, 1}, 0);
    if (page)
        for (const auto& letter : page->messages)
            if (letter.id == message.id && letter.origin && letter.origin->queue == queue())
                return letter.origin->reason == "timeout";
    if (!page || page->next)
        environment_.progress.say(
            "warning: unless job " + job_name(message) +
            " deleted its own message, its last lease expired and it is a dead letter in " +
            in_quotes(target));
    return false;
}

/// Whether the broker ended the lease in a way that no program does: without counting the receive,
/// or by a jump of its clock, which makes the message older. Times have whole seconds.
bool Execution::was_taken_back(const client::Message& message,
                               const client::PeekedMessage& found) const {
    if (found.receives + (found.phase == "inflight" ? 0 : 1) <= message.receives) return true;
    const auto jump = message.enqueued - found.enqueued;
    return jump > seconds{1} && client_.broker_time() + jump + seconds{1} >= message.next_visible;
}

/// The first messages of the queue, where those are that were received and not deleted.
std::vector<client::PeekedMessage> Execution::head() const {
    auto page = client_.peek(queue(), {100, "undeleted", 0});
    return page ? std::move(page->messages) : std::vector<client::PeekedMessage>();
}

/// Looks near its id and at the head: a search of the whole backlog would take too long.
std::optional<client::PeekedMessage> Execution::find(const client::Message& message) const {
    const auto among = [&](const std::vector<client::PeekedMessage>& all) {
        const auto found = std::ranges::find(all, identity_of(message), identity_of);
        return found == all.end() ? std::nullopt : std::optional(*found);
    };
    const auto page = client_.find_messages(queue(), {&message.id, 1}, 0);
    if (!page) return among(head());
    const auto found = among(page->messages);
    return found || !page->next ? found : among(head());
}

std::string Execution::after_failure(const client::Message& message, const JobRun& run,
                                     const JobFailure& failure) {
    ++account_.failed;
    if (options_.until == Until::empty) account_.note_failure(identity_of(message));
    if (failure.kind == JobFailure::Kind::uncounted) {
        // The broker ignores a handle that is no longer valid.
        const bool is_held = leases_.state_of(message.handle) == Leases::State::held;
        const auto released = client_.unreceive(queue(), message.handle);
        leases_.let_go(message.handle);
        if (!released) return "not released: " + released.error().message;
        return is_held ? "released, and the attempt does not count" : "its lease had already ended";
    }
    if (now() >= attributes_read_ + seconds{10}) {
        if (const auto details = client_.queue(queue())) options_.attributes = details->attributes;
        attributes_read_ = now();
    }
    client::Failure told{failure.reason, failure.kind == JobFailure::Kind::final,
                         report_for(message, run)};
    const bool is_last = told.dead_letter || is_spent(message);
    // With Until::interrupted the ids would pile up for ever.
    if (is_last && options_.until != Until::interrupted) spent_.insert(identity_of(message));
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
    return attempt + (is_last ? ", a dead letter" : ", ready again") + " after this command";
}

std::string Execution::release_now(const client::Message& message, client::Failure failure,
                                   std::optional<seconds> delay) {
    const auto& attributes = options_.attributes;
    const bool is_last = failure.dead_letter || is_spent(message);
    const bool ends = is_last && message.attempts_max > 0;
    if (ends) delay.reset();
    auto pause = delay.value_or(retry_delay_of(attributes, message));
    if (!delay && attributes.retry_delay == 0 && message.receives > 1 && !ends)
        delay = pause = backoff_after(message.receives - 1, seconds{1}, options_.pause_max);
    std::optional<std::string> obstacle;
    auto released = release(message.handle, delay, failure);
    if (!released && failure.dead_letter && !is_silence(released.error().code)) {
        obstacle = "it could not be moved to the dead-letter queue: " + released.error().message;
        failure.dead_letter = false;
        released = release(message.handle, delay, failure);
    }
    leases_.let_go(message.handle);
    if (!released && released.error().code == Code::not_found) return "its lease had already ended";
    if (!released) return "not released before its lease ends: " + released.error().message;
    if (ends) return "failed permanently";
    const auto there = in_quotes(attributes.dead_letters);
    if (is_last && !obstacle) {
        const auto found = find(message);
        if (!found) return "moved to " + there;
        if (attributes.sqs_redrive && !failure.dead_letter)
            return "moves to " + there + " at the next receive";
        obstacle = dead_letter_obstacle();
        if (found->sequence >= broker::outbox_sequences)
            return "on its way to " + there + (obstacle ? "; " + *obstacle : "");
    }
    return (pause == seconds{0} ? "retry at once" : "retry in " + config::format_duration(pause)) +
           (obstacle ? "; " + *obstacle : "");
}

Status Execution::release(const std::string& handle, std::optional<seconds> delay,
                          const client::Failure& failure) {
    return while_leased(handle, "release a message",
                        [&] { return client_.release(queue(), handle, delay, failure); });
}

/// Returns 0 if there is no limit.
std::uint64_t Execution::attempts_max(const client::Message& message) const {
    if (message.attempts_max > 0) return message.attempts_max;
    return static_cast<std::uint64_t>(options_.attributes.max_receives);
}

bool Execution::is_spent(const client::Message& message) const {
    return attempts_max(message) > 0 && message.receives >= attempts_max(message);
}

/// Says why a message without an attempt left is still in its queue. A worker's key need not have a
/// right on the dead-letter queue.
std::optional<std::string> Execution::dead_letter_obstacle() const {
    const auto& name = options_.attributes.dead_letters;
    if (name.empty()) return {};
    const auto target = client_.queue(name);
    if (target && std::cmp_less(target->undeleted(), target->attributes.max_messages)) return {};
    return "the dead-letter queue " + in_quotes(name) + (target ? " is full" : " may be full");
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
        } else {
            handles.push_back(handle);
            reasons.push_back(failure.reason);
        }
    }
    (void)give_back(client_, queue(), handles, Returned::failed, &leases_, reasons);
    count_dead();
    const std::uint64_t bad = account_.failed + account_.undeleted;
    if (bad == 0) return {};
    return fail(
        account_.failed == account_.taken ? Code::internal : Code::partial,
        std::to_string(bad) + " of " + counted(account_.taken, "message") + " failed; " + future());
}

/// After a rewind the broker allows a message all its receives again, but its count includes the
/// earlier ones. So only messages that are no longer in the queue count as dead letters.
void Execution::count_dead() {
    const auto before = spent_.size();
    if (before == 0) return;
    for (const auto& message : head()) spent_.erase(identity_of(message));
    if (spent_.size() < before)
        if (const auto obstacle = dead_letter_obstacle()) environment_.progress.say_news(*obstacle);
    account_.dead += std::exchange(spent_, {}).size();
}

/// Says what happens to messages that were not deleted.
std::string Execution::future() const {
    const bool is_emptied = options_.until == Until::empty;
    const std::string fate =
        is_emptied ? "expired or went to other consumers" : "will be delivered again";
    auto again = "messages that were not deleted " + fate;
    const auto& target = options_.attributes.dead_letters;
    const auto ended = target.empty() ? " failed permanently" : " moved to " + in_quotes(target);
    const std::uint64_t dead = account_.dead;
    if (dead >= account_.failed + account_.undeleted) return "all of them" + ended;
    // With --max-age or --follow nobody knows which failed messages became dead letters.
    const bool is_known = options_.attributes.max_age == 0 && options_.until != Until::interrupted;
    if (!target.empty() && !is_known) return again + ", or were" + ended;
    if (dead == 0) return again;
    return std::to_string(dead) + ended + ", the others " + fate;
}

}  // namespace cmq::cmd
