// Changes State::jobs: what follows from a job's result, and the back-off of a failing worker.
#include <algorithm>
#include <functional>
#include <span>
#include <utility>

#include "api/liveness.h"
#include "api/outcomes.h"
#include "cli/errors.h"
#include "cli/outcome_text.h"
#include "cli/print.h"
#include "cli/text.h"
#include "client/retry.h"
#include "flow/receive/transitions.h"

namespace cmq::cmd::receiving {
namespace {

using std::chrono::seconds;

/// Returns `first` after one failure, doubled for each further one.
seconds backoff_after(std::uint64_t failures, seconds first, seconds most) {
    if (failures == 0) return seconds{0};
    return std::min(seconds{first.count() << std::min<std::uint64_t>(failures - 1, 20)}, most);
}

/// Returns 0 if there is no limit.
std::uint64_t attempts_max(const State& state, const client::Message& message) {
    if (message.attempts_max > 0 || !state.queue) return message.attempts_max;
    return static_cast<std::uint64_t>(state.queue->attributes.max_receives);
}

bool is_spent(const State& state, const client::Message& message) {
    return attempts_max(state, message) > 0 && message.receives >= attempts_max(state, message);
}

/// Keeps the message of a failed job hidden until the exit.
void defer(State& state, Release task) {
    set_phase(state, state.table.at(task.key), Phase::failed);
    state.jobs.deferred.push_back(std::move(task));
}

/// Deletes the messages of one successful run, and receives `next` new ones in the same request.
/// Only a request for a single message has room for a report.
void delete_jobs(State& state, std::span<const Key> keys, std::uint32_t next) {
    Delete task{.keys = {keys.begin(), keys.end()}, .next = next};
    for (const auto key : keys) {
        auto& held = state.table.at(key);
        set_phase(state, held, Phase::settling);
        state.jobs.reporting.insert(key);
        task.handles.push_back(held.message->handle);
        if (keys.size() == 1) task.report = report_for(*held.message, *held.run);
    }
    give(state, Lane::slot, state.table.at(keys.front()).slot, std::move(task));
}

/// The cancel has removed the message, so nothing is left to delete or release.
void end_cancelled_job(State& state, Key key, const JobFailure& failure) {
    const auto& message = *state.table.at(key).message;
    state.jobs.tally.note_run(message, true, state.now.steady);
    state.jobs.tally.note_left(message, {broker::outcomes::gone}, true, state.now.steady);
    say(state, "message " + message.id + ": " + failure.text + " (job " + job_name(message) + ')');
    forget(state, key);
}

/// In a queue with results and without dead letters, only a job with a result can fail for good.
bool can_fail_for_good(const State& state, const client::Message& message) {
    return message.output_bytes_max > 0 || !state.queue || !state.queue->attributes.results ||
           !state.queue->attributes.dead_letters.empty();
}

/// Releases the message of a failed job, now or at the end. `delay` is one that the job has set.
void fail_job(State& state, Key key, const JobFailure& failure, std::optional<seconds> delay) {
    auto& held = state.table.at(key);
    const auto& message = *held.message;
    held.line = "message " + message.id + ": " + failure.text + " (job " + job_name(message) + "; ";
    if (failure.kind == JobFailure::Kind::uncounted) {
        // It would come again as a first receive, which a drain cannot tell from a new message.
        if (is_drain(state) && is_running(state)) return defer(state, {key});
        return release(state, Lane::slot, {key});
    }
    held.line += "attempt " + std::to_string(message.receives);
    if (message.receives <= attempts_max(state, message))
        held.line += " of " + std::to_string(attempts_max(state, message));
    client::Failure told{
        failure.reason,
        failure.kind == JobFailure::Kind::final && can_fail_for_good(state, message),
        report_for(message, *held.run)};
    const bool is_last = told.dead_letter || is_spent(state, message);
    const auto lease = usual_lease(state).value_or(seconds{1});
    if (const auto& lambda = state.rules.lambda; !delay && lambda && lambda->has_timing) {
        const auto left = std::chrono::ceil<seconds>(lease - held.run->report.duration);
        delay = lambda->is_sns ? backoff_after(message.receives, seconds{60}, seconds{120})
                               : std::max(left, seconds{1});
    }
    const bool is_awaited = is_last && message.output_bytes_max > 0;
    if (!state.rules.end.allows_retries() && !told.dead_letter && !is_awaited && !delay) {
        // It stays hidden until the end, or we would receive it again. Only a last run needs its
        // output.
        if (told.report) told.report->is_cut = !std::exchange(told.report->output, {}).empty();
        const bool is_ready = !is_last && state.queue && state.queue->attributes.retry_delay == 0;
        say(state, std::exchange(held.line, {}) + (is_ready ? ", ready again" : ", released") +
                       " after this command)");
        return defer(state, {.key = key, .failure = std::move(told)});
    }
    if (!delay && state.queue && state.queue->attributes.retry_delay == 0 && message.receives > 1)
        delay = backoff_after(message.receives - 1, seconds{1}, lease);
    if (message.attempts_max > 0 && is_last) delay.reset();
    held.line += ", ";
    state.jobs.reporting.insert(key);
    release(state, Lane::slot, {.key = key, .failure = std::move(told), .delay = delay});
}

void report_undeleted(State& state, const Held& held, const client::LeaseOutcome& lease,
                      const std::string& text) {
    const auto& message = *held.message;
    state.jobs.tally.note_left(message, lease, is_spent(state, message), held.arrived);
    say(state, "message " + message.id + " was processed but " + text + " (job " +
                   job_name(message) + ')');
}

/// A program may delete or release its own message, so only a lost lease is a failure.
void report_invalid_handle(State& state, const Held& held, const client::LeaseOutcome& lease) {
    namespace outcomes = broker::outcomes;
    const auto& message = *held.message;
    const bool has_lapsed = held.lease.has_lapsed(state.now);
    const bool comes_again =
        lease.outcome == outcomes::retry || lease.outcome == outcomes::waiting_for_room;
    if (message.output_bytes_max > 0 && (is_known(lease) ? !comes_again : !has_lapsed)) {
        // The output cannot reach its sender, so it goes where that of other messages goes.
        const bool prints = state.rules.prints_output && !held.run->may_have_printed;
        give(state, Lane::slot, held.slot,
             PrintUnstored{prints ? held.run->report.output : "",
                           "warning: the output of job " + job_name(message) +
                               " was not stored: during its run the job was deleted, released or "
                               "cancelled, or its last lease expired"});
    }
    if (lease.outcome == outcomes::gone || lease.outcome == outcomes::cancelled)
        return state.jobs.tally.note_deleted(message);
    auto next = comes_again ? "so it will be delivered again" : "and " + outcome_text(lease);
    if (lease.outcome == outcomes::dead_lettered)
        next = "so it is a dead letter in " + in_quotes(lease.dead_letters);
    if (!is_known(lease))
        next = is_spent(state, message) ? "so it may have failed permanently"
                                        : "so it may be delivered again";
    const bool was_released = lease.ended_by == broker::lease_ends::release;
    if (!was_released && (!lease.ended_by.empty() || has_lapsed))
        return report_undeleted(
            state, held, lease,
            (comes_again ? "not deleted, " : "too late, ") + next + ": its lease was lost");
    state.jobs.tally.note_deleted(message);
    if (was_released && lease.delay > 0) return;
    say(state,
        "message " + message.id +
            (was_released ? " was released during its run, "
                          : " was deleted, was released or lost its lease during its run, ") +
            next + " (job " + job_name(message) + ')');
}

/// Begins or ends the back-off. A batch counts as one job.
void note_health(State& state, const client::Message& first, const JobRun& run) {
    constexpr std::size_t streak = 3;
    constexpr Duration shortest{250}, longest{broker::worker_back_off_max};
    const auto& failure = run.failures.front();
    if (!failure || !std::ranges::all_of(run.failures, &std::optional<JobFailure>::has_value)) {
        state.jobs.back_off = {};
        return;
    }
    if (failure->kind != JobFailure::Kind::counted) return;
    const bool was_suspect = state.jobs.back_off.failed.size() == streak;
    if (!was_suspect) state.jobs.back_off.failed.insert(identity_of(first));
    if (state.jobs.back_off.failed.size() < streak) return;
    // Parallel jobs that fail together double the pause only once.
    if (state.now.steady >= state.jobs.back_off.until)
        state.jobs.back_off.pause = std::clamp(2 * state.jobs.back_off.pause, shortest, longest);
    state.jobs.back_off.until = state.now.steady + state.jobs.back_off.pause;
    state.jobs.back_off.is_alone = false;
    if (was_suspect) return;
    say_news(
        state,
        std::string(
            "warning: three different jobs have failed in a row, so this worker may be broken") +
            (state.rules.end.allows_retries()
                 ? "; it backs off while healthier consumers are active"
                 : ""));
}

bool has_healthier_peer(const State& state, const broker::ConsumerList& list) {
    // An idle worker must not delay the end of --until-empty.
    return std::ranges::any_of(list.healthy_workers, [&state](const auto& one) {
        return one.id != state.rules.worker_id && (one.is_busy || !state.rules.end.empty_for);
    });
}

}  // namespace

std::uint64_t expired_or_purged(const client::QueueDetails& queue) {
    auto count = queue.purged.value_or(0);
    for (const auto& [reason, dropped] : queue.drops.value_or(broker::DropCounts{}))
        if (reason == "retention") count += dropped;
    return count;
}

void on(State& state, std::uint32_t slot, JobEnded&& answer) {
    const auto& keys = answer.task.keys;
    unwatch_run(state, keys.front());
    set_deadline(state, answer.deadline);
    if (answer.queue) state.queue = std::move(answer.queue);
    if (!answer.run) {
        stop(state, tl::unexpected(answer.run.error()));
        return release_unseen(state, keys);
    }
    if (!answer.status) stop(state, std::move(answer.status));
    const auto run = std::make_shared<const JobRun>(*std::move(answer.run));
    if (run->is_cancelled) return end_cancelled_job(state, keys.front(), *run->failures.front());
    const auto& first = *answer.task.messages.front();
    note_health(state, first, *run);
    // Deletes come first: a release could bring the rest of a FIFO group to another consumer.
    const bool has_failures =
        std::ranges::any_of(run->failures, &std::optional<JobFailure>::has_value);
    std::vector<Key> done;
    for (std::size_t at = 0; at < keys.size(); ++at) {
        auto& held = state.table.at(keys[at]);
        const auto& message = *held.message;
        held.run = run;
        state.jobs.tally.note_run(message, run->failures[at].has_value(), state.now.steady);
        if (!run->failures[at]) done.push_back(keys[at]);
    }
    const std::size_t each = state.rules.obstacle_to_sharing ? batch_max : 1;
    for (std::span<const Key> rest = done; !rest.empty();) {
        const auto part = rest.first(std::min(each, rest.size()));
        rest = rest.subspan(part.size());
        const bool is_last = !has_failures && rest.empty();
        delete_jobs(state, part, is_last ? claim_with_delete(state, slot, keys.size()) : 0);
    }
    answer.own_timeouts.resize(keys.size());
    for (std::size_t at = 0; at < keys.size(); ++at)
        if (const auto& failure = run->failures[at])
            fail_job(state, keys[at], *failure, answer.own_timeouts[at]);
    const bool blocks_group = has_failures && state.queue && state.queue->attributes.fifo;
    release_waiting(state, slot, [&](const Held& held) {
        return blocks_group && held.message->group == first.group;
    });
}

void delete_returned_job(State& state, Key key) {
    const auto& message = *state.table.at(key).message;
    state.jobs.tally.note_returned(message);
    say(state, "message " + message.id + " came again, and is deleted without another run (job " +
                   job_name(message) + ')');
    delete_jobs(state, {&key, 1}, 0);
}

void release_deferred(State& state) {
    const bool are_several = state.jobs.deferred.size() > 1;
    for (auto& task : std::exchange(state.jobs.deferred, {})) {
        const bool has_report = task.failure && task.failure->report;
        release(state, are_several && !has_report ? Lane::settles : Lane::slot, std::move(task));
    }
}

Steady jobs_need_broker_until(const State& state) {
    const auto is_working = [](const Slot& slot) { return slot.count(Phase::working) > 0; };
    if (state.rules.use == Rules::Use::run && std::ranges::any_of(state.slots, is_working))
        return Steady::max();
    auto until = Steady::min();
    for (const auto key : state.jobs.reporting)
        until = std::max(until, lease_end(state, key, state.now));
    return until;
}

bool report_release(State& state, Held& held, const Released& answer) {
    constexpr seconds withheld_briefly{2};
    const auto& [task, outcome] = answer;
    const bool is_invalid = !outcome && outcome.error().code == Code::not_found;
    const bool wants_dead_letter = task.failure && task.failure->dead_letter;
    if (wants_dead_letter && !outcome && !is_invalid && !is_silence(outcome.error().code)) {
        held.line_end =
            "; it could not be moved to the dead-letter queue: " + outcome.error().message;
        auto again = task;
        again.failure->dead_letter = false;
        release(state, Lane::slot, std::move(again));
        return false;
    }
    state.jobs.reporting.erase(task.key);
    const auto lease = outcome.value_or(client::LeaseOutcome{});
    const seconds usual_delay{task.failure && state.queue ? state.queue->attributes.retry_delay
                                                          : 0};
    const auto ready_again =
        state.now.steady +
        (is_known(lease) ? seconds{lease.delay} : task.delay.value_or(usual_delay));
    state.jobs.tally.note_left(
        *held.message, lease, wants_dead_letter || (task.failure && is_spent(state, *held.message)),
        ready_again);
    if (state.rules.worker_id != 0) expect_retry(state, held.slot, ready_again + withheld_briefly);
    if (held.line.empty()) return true;
    auto text = outcome_text(lease);
    if (is_invalid) text = "its lease had already ended";
    if (!outcome && !is_invalid)
        text = "not released before its lease ends: " + outcome.error().message;
    if (!task.failure && lease.outcome == broker::outcomes::retry)
        text = "released, and the attempt does not count";
    say(state, held.line + text + held.line_end + ')');
    return true;
}

void report_delete(State& state, Key key, const Deleted& answer) {
    const auto& held = state.table.at(key);
    state.jobs.reporting.erase(key);
    const auto refused =
        answer.refused
            ? *answer.refused
            : std::vector{client::NotDeleted{held.message->handle, answer.refused.error()}};
    const auto own = std::ranges::find(refused, held.message->handle, &client::NotDeleted::handle);
    if (own == refused.end()) {
        if (answer.is_assumed && held.lease.has_lapsed(state.now))
            return report_invalid_handle(state, held, {});
        return state.jobs.tally.note_deleted(*held.message);
    }
    const auto& error = own->error;
    if (error.code == Code::not_found) return report_invalid_handle(state, held, own->lease);
    report_undeleted(
        state, held, {},
        (is_silence(error.code) ? "may not have been deleted, so it may be delivered again: "
                                : "not deleted, so it will be delivered again: ") +
            error.message);
}

bool backs_off(State& state, std::uint32_t slot) {
    if (!state.rules.end.allows_retries() || state.now.steady >= state.jobs.back_off.until ||
        state.jobs.back_off.is_alone)
        return false;
    if (state.now.steady >= state.jobs.back_off.others_work_until) {
        state.jobs.back_off.others_work_until = Steady::max();
        give(state, Lane::slot, slot, ListWorkers{});
    }
    wake_at(state, std::min({state.jobs.back_off.until, state.jobs.back_off.others_work_until,
                             state.ending.deadline}));
    return true;
}

void list_workers(State& state, std::uint32_t slot, bool is_overdue) {
    if (state.rules.worker_id == 0 || (!is_overdue && state.now.steady < state.jobs.next_listing))
        return;
    state.jobs.next_listing = state.now.steady + 2 * short_poll;
    give(state, Lane::slot, slot, ListWorkers{});
}

void on(State& state, WorkersListed&& answer) {
    constexpr Duration between_listings{250};
    auto& list = answer.list;
    state.jobs.back_off.is_alone =
        list ? !has_healthier_peer(state, *list) : !client::may_pass(list.error());
    state.jobs.back_off.others_work_until =
        state.jobs.back_off.is_alone ? Steady{} : state.now.steady + between_listings;
    if (!list) return;
    for (const auto& one : list->withholdings)
        if (one.worker == state.rules.worker_id)
            say_news(state, "waiting: " + withholding_text(one));
    for (const auto& one : list->healthy_workers)
        if (one.id != state.rules.worker_id) state.jobs.others_seen = state.now.steady;
    // This worker has just asked, so the second-latest request tells when another one did.
    auto& consumers = list->consumers;
    std::ranges::sort(consumers, std::greater{}, &broker::ConsumerView::last_seen);
    if (consumers.size() > 1)
        state.jobs.others_seen =
            std::max(state.jobs.others_seen,
                     state.now.steady - (consumers[0].last_seen - consumers[1].last_seen));
}

void forgive_taken_jobs(State& state) {
    if (!state.queue) return;
    const seconds max_age{state.queue->attributes.max_age};
    const auto was_taken = [&](const Tally::Run& run) {
        return state.jobs.others_seen >= std::min(run.ended, run.ready_again) &&
               (max_age == seconds{0} || state.now.steady < run.ready_again + max_age);
    };
    const auto lost = expired_or_purged(*state.queue);
    state.jobs.tally.forgive(was_taken, lost - std::min(lost, state.jobs.lost_before));
}

Status verdict_on_jobs(const State& state) {
    const auto bad = state.jobs.tally.failed() + state.jobs.tally.undeleted();
    if (bad == 0 || !state.queue) return {};
    std::string others = state.rules.end.empty_for ? "expired or went to other consumers"
                                                   : "will be delivered again";
    const auto& its = state.queue->attributes;
    // With --max-age a message may have become a dead letter since its release.
    if ((state.jobs.tally.has_unknown_outcome() || its.max_age > 0) && !its.dead_letters.empty()) {
        others += ", or were moved to " + in_quotes(its.dead_letters);
    } else if (state.jobs.tally.has_unknown_outcome() && its.results) {
        others += ", or failed permanently";
    }
    return fail(
        state.jobs.tally.failed() == state.jobs.tally.taken() ? Code::internal : Code::partial,
        std::to_string(bad) + " of " + counted(state.jobs.tally.taken(), "message") + " failed; " +
            state.jobs.tally.summary(others));
}

}  // namespace cmq::cmd::receiving
