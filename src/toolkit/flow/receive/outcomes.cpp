#include <algorithm>
#include <functional>
#include <utility>

#include "api/outcomes.h"
#include "cli/errors.h"
#include "cli/outcome_text.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/retry.h"
#include "flow/receive/machine.h"

namespace cmq::cmd::receiving {
namespace {

using std::chrono::seconds;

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

}  // namespace

std::uint64_t expired_or_purged(const client::QueueDetails& queue) {
    auto count = queue.purged.value_or(0);
    for (const auto& [reason, dropped] : queue.drops.value_or(broker::DropCounts{}))
        if (reason == "retention") count += dropped;
    return count;
}

void Machine::on(std::uint32_t slot, JobEnded&& answer) {
    const auto& keys = answer.task.keys;
    rules_.deadline = answer.deadline;
    if (answer.queue) queue_ = std::move(answer.queue);
    if (!answer.run) {
        stop(tl::unexpected(answer.run.error()));
        return release_unseen(keys);
    }
    if (!answer.status) stop(std::move(answer.status));
    const auto run = std::make_shared<const JobRun>(*std::move(answer.run));
    const auto& first = *answer.task.messages.front();
    note_health(first, *run);
    // Deletes come first: a release could bring the rest of a FIFO group to another consumer.
    const bool has_failures =
        std::ranges::any_of(run->failures, &std::optional<JobFailure>::has_value);
    for (std::size_t at = 0; at < keys.size(); ++at) {
        auto& held = held_.at(keys[at]);
        const auto& message = *held.message;
        held.run = run;
        tally_.note_run(message, run->failures[at].has_value(), now_.steady);
        if (run->failures[at]) continue;
        set_phase(held, Phase::settling);
        const bool is_last = !has_failures && at + 1 == keys.size();
        give(Lane::slot, slot,
             Delete{{keys[at]},
                    {message.handle},
                    report_for(message, *run),
                    is_last ? claim_with_delete(slot, keys.size()) : 0});
    }
    answer.own_timeouts.resize(keys.size());
    for (std::size_t at = 0; at < keys.size(); ++at)
        if (const auto& failure = run->failures[at])
            fail_job(keys[at], *failure, answer.own_timeouts[at]);
    const bool blocks_group = has_failures && queue_ && queue_->attributes.fifo;
    release_waiting(slot, [&](const Held& held) {
        return now_.steady >= rules_.deadline ||
               (blocks_group && held.message->group == first.group);
    });
}

/// Releases the message of a failed job, now or at the end. `delay` is one that the job has set.
void Machine::fail_job(Key key, const JobFailure& failure, std::optional<seconds> delay) {
    auto& held = held_.at(key);
    const auto& message = *held.message;
    held.line = "message " + message.id + ": " + failure.text + " (job " + job_name(message) + "; ";
    if (failure.kind == JobFailure::Kind::uncounted) return release(Lane::slot, {key});
    held.line += "attempt " + std::to_string(message.receives);
    if (message.receives <= attempts_max(message))
        held.line += " of " + std::to_string(attempts_max(message));
    client::Failure told{failure.reason, failure.kind == JobFailure::Kind::final,
                         report_for(message, *held.run)};
    const bool is_last = told.dead_letter || is_spent(message);
    const auto lease = usual_lease().value_or(seconds{1});
    if (const auto& lambda = rules_.lambda; !delay && lambda && lambda->has_timing) {
        const auto left = std::chrono::ceil<seconds>(lease - held.run->report.duration);
        delay = lambda->is_sns ? backoff_after(message.receives, seconds{60}, seconds{120})
                               : std::max(left, seconds{1});
    }
    const bool is_awaited = is_last && message.output_bytes_max > 0;
    if (!rules_.end.allows_retries() && !told.dead_letter && !is_awaited && !delay) {
        // It stays hidden until the end, or we would receive it again. Only a last run needs its
        // output.
        if (told.report) told.report->is_cut = !std::exchange(told.report->output, {}).empty();
        say(std::exchange(held.line, {}) + (is_last ? ", released" : ", ready again") +
            " after this command)");
        set_phase(held, Phase::failed);
        deferred_.push_back({.key = key, .failure = std::move(told)});
        return;
    }
    if (!delay && queue_ && queue_->attributes.retry_delay == 0 && message.receives > 1)
        delay = backoff_after(message.receives - 1, seconds{1}, lease);
    if (message.attempts_max > 0 && is_last) delay.reset();
    held.line += ", ";
    release(Lane::slot, {.key = key, .failure = std::move(told), .delay = delay});
}

/// Says what became of a failed job. Returns false if it must be released once more.
bool Machine::report_release(Held& held, const Released& answer) {
    constexpr seconds withheld_briefly{2};
    const auto& [task, outcome] = answer;
    const bool is_invalid = !outcome && outcome.error().code == Code::not_found;
    const bool wants_dead_letter = task.failure && task.failure->dead_letter;
    if (wants_dead_letter && !outcome && !is_invalid && !is_silence(outcome.error().code)) {
        held.line_end =
            "; it could not be moved to the dead-letter queue: " + outcome.error().message;
        auto again = task;
        again.failure->dead_letter = false;
        release(Lane::slot, std::move(again));
        return false;
    }
    const auto lease = outcome.value_or(client::LeaseOutcome{});
    const seconds usual_delay{task.failure && queue_ ? queue_->attributes.retry_delay : 0};
    const auto ready_again =
        now_.steady + (is_known(lease) ? seconds{lease.delay} : task.delay.value_or(usual_delay));
    tally_.note_left(*held.message, lease,
                     wants_dead_letter || (task.failure && is_spent(*held.message)), ready_again);
    if (rules_.worker_id != 0) slots_[held.slot].retry_overdue = ready_again + withheld_briefly;
    if (held.line.empty()) return true;
    auto text = outcome_text(lease);
    if (is_invalid) text = "its lease had already ended";
    if (!outcome && !is_invalid)
        text = "not released before its lease ends: " + outcome.error().message;
    if (!task.failure && lease.outcome == broker::outcomes::retry)
        text = "released, and the attempt does not count";
    say(held.line + text + held.line_end + ')');
    return true;
}

void Machine::report_delete(const Held& held, const Deleted& answer) {
    const auto& refused = answer.refused;
    const bool has_lapsed = !held.lease.has_ended_early && !held.lease.is_in_time(now_);
    if (refused && refused->empty()) {
        if (answer.is_assumed && has_lapsed) return report_invalid_handle(held, {});
        return tally_.note_deleted(*held.message);
    }
    const auto& error = refused ? refused->front().error : refused.error();
    if (error.code == Code::not_found)
        return report_invalid_handle(held,
                                     refused ? refused->front().lease : client::LeaseOutcome{});
    report_undeleted(
        held, {},
        (is_silence(error.code) ? "may not have been deleted, so it may be delivered again: "
                                : "not deleted, so it will be delivered again: ") +
            error.message);
}

/// A program may delete or release its own message, so only a lost lease is a failure.
void Machine::report_invalid_handle(const Held& held, const client::LeaseOutcome& lease) {
    namespace outcomes = broker::outcomes;
    const auto& message = *held.message;
    const bool has_lapsed = !held.lease.has_ended_early && !held.lease.is_in_time(now_);
    const bool comes_again =
        lease.outcome == outcomes::retry || lease.outcome == outcomes::waiting_for_room;
    if (message.output_bytes_max > 0 && (is_known(lease) ? !comes_again : !has_lapsed)) {
        // The output cannot reach its sender, so it goes where that of other messages goes.
        const bool prints = rules_.prints_output && !held.run->may_have_printed;
        give(Lane::slot, held.slot,
             PrintUnstored{prints ? held.run->report.output : "",
                           "warning: the output of job " + job_name(message) +
                               " was not stored: during its run the job was deleted, released or "
                               "cancelled, or its last lease expired"});
    }
    if (lease.outcome == outcomes::gone || lease.outcome == outcomes::cancelled)
        return tally_.note_deleted(message);
    auto next = comes_again ? "so it will be delivered again" : "and " + outcome_text(lease);
    if (lease.outcome == outcomes::dead_lettered)
        next = "so it is a dead letter in " + in_quotes(lease.dead_letters);
    if (!is_known(lease))
        next = is_spent(message) ? "so it may have failed permanently"
                                 : "so it may be delivered again";
    const bool was_released = lease.ended_by == broker::lease_ends::release;
    if (!was_released && (!lease.ended_by.empty() || has_lapsed))
        return report_undeleted(
            held, lease,
            (comes_again ? "not deleted, " : "too late, ") + next + ": its lease was lost");
    tally_.note_deleted(message);
    if (was_released && lease.delay > 0) return;
    say("message " + message.id +
        (was_released ? " was released during its run, "
                      : " was deleted, was released or lost its lease during its run, ") +
        next + " (job " + job_name(message) + ')');
}

void Machine::report_undeleted(const Held& held, const client::LeaseOutcome& lease,
                               const std::string& text) {
    const auto& message = *held.message;
    tally_.note_left(message, lease, is_spent(message), held.arrived);
    if (rules_.end.are_ready) left_behind_.insert(identity_of(message));
    say("message " + message.id + " was processed but " + text + " (job " + job_name(message) +
        ')');
}

/// Returns 0 if there is no limit.
std::uint64_t Machine::attempts_max(const client::Message& message) const {
    if (message.attempts_max > 0 || !queue_) return message.attempts_max;
    return static_cast<std::uint64_t>(queue_->attributes.max_receives);
}

bool Machine::is_spent(const client::Message& message) const {
    return attempts_max(message) > 0 && message.receives >= attempts_max(message);
}

/// Begins or ends the back-off. A batch counts as one job.
void Machine::note_health(const client::Message& first, const JobRun& run) {
    constexpr std::size_t streak = 3;
    constexpr Duration shortest{250}, longest{30'000};
    const auto& failure = run.failures.front();
    if (!failure || !std::ranges::all_of(run.failures, &std::optional<JobFailure>::has_value)) {
        back_off_ = {};
        return;
    }
    if (failure->kind != JobFailure::Kind::counted) return;
    const bool was_suspect = back_off_.failed.size() == streak;
    if (!was_suspect) back_off_.failed.insert(identity_of(first));
    if (back_off_.failed.size() < streak) return;
    // Parallel jobs that fail together double the pause only once.
    if (now_.steady >= back_off_.until)
        back_off_.pause = std::clamp(2 * back_off_.pause, shortest, longest);
    back_off_.until = now_.steady + back_off_.pause;
    back_off_.is_alone = false;
    if (was_suspect) return;
    say_news(
        std::string(
            "warning: three different jobs have failed in a row, so this worker may be broken") +
        (rules_.end.allows_retries() ? "; it backs off while healthier consumers are active" : ""));
}

/// Returns whether a free slot must leave the next jobs to healthier workers, or find out if there
/// are any.
bool Machine::backs_off(std::uint32_t slot) {
    if (!rules_.end.allows_retries() || now_.steady >= back_off_.until || back_off_.is_alone)
        return false;
    if (now_.steady >= back_off_.others_work_until) {
        back_off_.others_work_until = Steady::max();
        give(Lane::slot, slot, ListWorkers{});
    }
    wake_at(std::min({back_off_.until, back_off_.others_work_until, rules_.deadline}));
    return true;
}

/// An older broker tells only whether others hold messages, and not how they fare.
bool Machine::has_healthier_peer(const broker::ConsumerList& list) const {
    auto held = list.unattributed;
    for (const auto& one : list.consumers) held += one.held;
    if (!list.tracks_workers) return held > held_.size();
    // An idle worker must not delay the end of --until-empty.
    return std::ranges::any_of(list.healthy_workers, [this](const auto& one) {
        return one.id != rules_.worker_id && (one.is_busy || !rules_.end.empty_for);
    });
}

void Machine::on(WorkersListed&& answer) {
    constexpr Duration between_listings{250};
    auto& list = answer.list;
    back_off_.is_alone = list ? !has_healthier_peer(*list) : !client::may_pass(list.error());
    back_off_.others_work_until = back_off_.is_alone ? Steady{} : now_.steady + between_listings;
    if (!list) return;
    for (const auto& one : list->withholdings)
        if (one.worker == rules_.worker_id) say_news("waiting: " + withholding_text(one));
    for (const auto& one : list->healthy_workers)
        if (one.id != rules_.worker_id) others_seen_ = now_.steady;
    // This worker has just asked, so the second-latest request tells when another one did.
    auto& consumers = list->consumers;
    std::ranges::sort(consumers, std::greater{}, &broker::ConsumerView::last_seen);
    if (consumers.size() > 1)
        others_seen_ =
            std::max(others_seen_, now_.steady - (consumers[0].last_seen - consumers[1].last_seen));
}

/// The queue is empty, so each job that failed here was taken by another worker, expired or was
/// purged. The broker counts the last two, but does not say which messages they were.
void Machine::forgive_taken_jobs() {
    if (!queue_) return;
    const seconds max_age{queue_->attributes.max_age};
    const bool counts_purges = queue_->purged.has_value();
    const auto was_taken = [&](const Tally::Run& run) {
        // Without that count, a job that left before its retry was due is taken for purged.
        const auto offered = counts_purges ? std::min(run.ended, run.ready_again) : run.ready_again;
        return others_seen_ >= offered &&
               (max_age == seconds{0} || now_.steady < run.ready_again + max_age);
    };
    const auto lost = expired_or_purged(*queue_);
    tally_.forgive(was_taken, lost - std::min(lost, lost_before_));
}

Status Machine::verdict_on_jobs() const {
    const auto bad = tally_.failed() + tally_.undeleted();
    if (bad == 0 || !queue_) return {};
    std::string others =
        rules_.end.empty_for ? "expired or went to other consumers" : "will be delivered again";
    const auto& its = queue_->attributes;
    // With --max-age a message may have become a dead letter since its release.
    if ((tally_.has_unknown_outcome() || its.max_age > 0) && !its.dead_letters.empty()) {
        others += ", or were moved to " + in_quotes(its.dead_letters);
    } else if (tally_.has_unknown_outcome() && its.results) {
        others += ", or failed permanently";
    }
    return fail(tally_.failed() == tally_.taken() ? Code::internal : Code::partial,
                std::to_string(bad) + " of " + counted(tally_.taken(), "message") + " failed; " +
                    tally_.summary(others));
}

}  // namespace cmq::cmd::receiving
