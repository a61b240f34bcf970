#include "expect/step.h"

#include <algorithm>
#include <utility>

#include "expect/stepping.h"

namespace cmq::cmd::testing {
namespace {

using broker::ActivityKind;
using Verdict = expect::Judge::Verdict;

constexpr Time quiet_period_default{1'000};
constexpr Time busy_limit_min{20'000};  // outlasts a push without an answer
constexpr Step look_again{Step::Kind::wait, Time{1}}, short_wait{Step::Kind::wait, Time{10}};
constexpr Step long_wait{Step::Kind::wait, Time{50}}, end_of_turn{};

/// A job is waited for under a limit of its own, from the start of its lease.
enum class Load : std::uint8_t { idle, job, busy };

Load load_of(Record& record) {
    const auto& activity = record.last.activity;
    if (!record.settings.is_strict) return activity.is_idle() ? Load::idle : Load::busy;
    const auto is_work = [](const broker::ActivityItem& item) {
        return item.is_work() && (item.kind != ActivityKind::in_flight || !item.due_in);
    };
    auto load =
        !activity.is_held || std::ranges::any_of(activity.items, is_work) ? Load::busy : Load::idle;
    const auto& turn = record.turn;
    const auto since = [&](Time time) { return record.last.asked - std::max(time, turn.began); };
    for (const auto& [key, lease] : record.leases) {
        if (!lease.is_running) {
            if (since(lease.touched) < record.lease_grace()) load = Load::busy;
        } else if (since(lease.began) < turn.busy_limit) {
            load = std::max(load, Load::job);
        } else {
            record.warn("running", key.first,
                        "cmq receive has not finished a job after " +
                            rounded_duration(turn.busy_limit) +
                            ", and the test goes on without it; if the job is slow, raise within");
        }
    }
    return load;
}

/// Without strict mode only an entry's last message counts: it may come from work that began after
/// the broker was seen idle.
std::uint64_t progress_of(const Record& record) {
    const auto& turn = record.turn;
    if (!turn.entry) return record.last.activity.progress + record.arrivals;
    return turn.advance.count() > 0 && record.entries[*turn.entry].judge.needs_more();
}

bool is_due(const Record& record, const broker::ActivityItem& item) {
    return item.due_in && *item.due_in <= record.turn.advance - record.turn.advanced;
}

Step advance_clock(Record& record) {
    auto& turn = record.turn;
    const auto& seen = record.last;
    // A step that passes no lease keeps them all, for a receive that came after the observation.
    Step next{Step::Kind::advance, next_step(seen.activity, turn.advance - turn.advanced),
              !record.leases.empty()};
    for (const auto& item : seen.activity.items)
        if (item.messages > 0 && !seen.only_scheduled.contains(item.name))
            record.unscheduled.insert(item.name);
    const auto ends = [&next](const auto& one) { return one.second.due_in <= next.time; };
    // The last millisecond is a step of its own. The round before it sees the leases that began
    // after the observation, and no lease is so short that this millisecond could end a later one.
    if (next.time > Time{1} && std::ranges::any_of(record.leases, ends)) --next.time;
    for (const auto& one : record.leases)
        if (ends(one) && !one.second.is_running) record.past_grace.insert(one.first.first);
    std::erase_if(record.leases, ends);
    record.fired.clear();
    for (const auto& item : seen.activity.items)
        if (item.kind == ActivityKind::schedule && item.due_in == next.time)
            record.fired.insert(item.name);
    record.ever_fired.insert(record.fired.begin(), record.fired.end());
    turn.advanced += next.time;
    record.advanced += next.time;
    turn.has_stepped = true;
    return next;
}

Step end_with(Turn& turn, Verdict verdict) {
    turn.verdict = verdict;
    return end_of_turn;
}

/// With `advance`, the broker is idle already.
Step judge_entry(Record& record) {
    auto& turn = record.turn;
    auto& entry = record.entries[*turn.entry];
    const auto verdict = entry.judge.verdict(record.last.asked - turn.began);
    if (verdict == Verdict::open) return long_wait;
    const bool awaits_idle = record.awaits_idle && entry.expectation.awaits_idle();
    if (verdict == Verdict::failed || !awaits_idle) return end_with(turn, verdict);
    turn.met = record.last.asked;
    return look_again;
}

/// The broker presumes a consumer for two seconds after a receive, which may outlast `within`. If
/// no message was received during the whole wait, that consumer has gone.
Step await_idle_broker(Record& record) {
    auto& turn = record.turn;
    const auto& activity = record.last.activity;
    if (!turn.progress_when_met) turn.progress_when_met = activity.progress;
    const bool is_over = record.last.asked - *turn.met >= turn.within;
    const bool has_consumer_gone = is_over && turn.progress_when_met == activity.progress;
    turn.work = activity;
    std::erase_if(turn.work.items, [&](const broker::ActivityItem& item) {
        return !item.is_work() || record.is_ignored(item.name) ||
               (item.kind == ActivityKind::receiving && has_consumer_gone);
    });
    if (turn.work.items.empty()) return end_with(turn, Verdict::met);
    turn.was_too_busy = is_over;
    return is_over ? end_with(turn, Verdict::failed) : short_wait;
}

/// A maximum age alone is no reason to move, as a consumer may be about to start.
Step when_idle_in_turn(Record& record) {
    record.turn.rested = record.last.answered;
    const auto is_reason = [&record](const broker::ActivityItem& item) {
        return item.kind != ActivityKind::expiry && is_due(record, item);
    };
    if (std::ranges::none_of(record.last.activity.items, is_reason)) return judge_entry(record);
    record.warn_of_unreceived();
    return advance_clock(record);
}

Step when_idle_strictly(Record& record) {
    auto& turn = record.turn;
    const auto now = record.last.asked;
    const auto may_wait = [&] {
        turn.has_waited_out |= now - turn.rested >= turn.within;
        return !turn.has_waited_out;
    };
    if (!record.unreceived().items.empty() && may_wait()) return short_wait;
    const bool is_quiet = now - turn.active >= turn.quiet_period;
    bool is_schedule_due = false, is_other_due = false;
    for (const auto& item : record.last.activity.items)
        if (is_due(record, item))
            (item.kind == ActivityKind::schedule ? is_schedule_due : is_other_due) = true;
    if (is_schedule_due || is_other_due) {
        // Schedules would use up `advance` at once, while a program may be about to send.
        turn.runs_schedules_only = !is_other_due && (turn.runs_schedules_only || is_quiet);
        if (!is_other_due && !turn.runs_schedules_only) return short_wait;
        // Once the test has failed, further steps only add detail, and each may cost a grace.
        if (now - turn.sound > turn.within + turn.quiet_period) return end_of_turn;
        return advance_clock(record);
    }
    if (now - turn.began < turn.shortest && turn.sound == now) return short_wait;
    const auto needs_more = [](const Entry& one) { return one.health && one.judge.needs_more(); };
    const auto is_lease = [](const auto& item) { return item.kind == ActivityKind::in_flight; };
    const bool expects_more = std::ranges::any_of(record.entries, needs_more) ||
                              !record.undecided().empty() ||
                              std::ranges::any_of(record.unfinished().items, is_lease);
    return (expects_more && may_wait()) || !is_quiet ? short_wait : end_of_turn;
}

}  // namespace

void begin_turn(Record& record, std::size_t index, Time now) {
    const bool is_strict = record.settings.is_strict;
    auto& turn = record.turn = {.began = now, .sound = now};
    turn.quiet_period = record.settings.quiet_period.value_or(quiet_period_default);
    for (const auto& entry : record.entries) {
        if (!is_strict && &entry != &record.entries[index]) continue;
        const auto& one = entry.expectation;
        turn.quiet_period = std::max(turn.quiet_period, one.settle);
        turn.within = std::max(turn.within, one.within);
        turn.advance = std::max(turn.advance, one.advance);
        if (one.is_none && one.has_within) turn.shortest = std::max(turn.shortest, one.within);
    }
    turn.busy_limit = std::max(turn.within, busy_limit_min);
    if (is_strict) {
        turn.busy_limit += record.lease_grace() + turn.quiet_period;
    } else {
        turn.entry = index;
        record.entries[index].began = now;
    }
    turn.progress = progress_of(record);
}

Step step(Record& record, Observation observation) {
    auto& turn = record.turn;
    bool has_changed = record.add_observation(std::move(observation));
    const auto progress = progress_of(record);
    has_changed |= std::exchange(turn.progress, progress) != progress;
    const auto now = record.last.asked;
    if (std::exchange(turn.has_stepped, false)) turn.rested = turn.active = now;
    const auto has_failed = [](const Entry& one) { return !one.health || one.has_failed(); };
    if (record.faults().empty() && std::ranges::none_of(record.entries, has_failed))
        turn.sound = now;
    if (turn.entry && record.entries[*turn.entry].has_failed())
        return end_with(turn, Verdict::failed);
    if (turn.met) return await_idle_broker(record);
    // The report is clearer once the broker has acted on the last step.
    turn.has_ended_at_warning = record.has_abandoned && record.settings.is_warning_fatal() &&
                                std::ranges::count(record.last.activity.items, ActivityKind::firing,
                                                   &broker::ActivityItem::kind) == 0;
    const auto load = load_of(record);
    if (load == Load::busy || has_changed) turn.active = record.last.answered;
    turn.was_too_busy = turn.active - turn.rested > turn.busy_limit;
    if (turn.was_too_busy || turn.has_ended_at_warning) return end_of_turn;
    if (has_changed) return look_again;
    if (load != Load::idle) return short_wait;
    return turn.entry ? when_idle_in_turn(record) : when_idle_strictly(record);
}

bool decide_entry(Record& record) {
    auto& turn = record.turn;
    auto& entry = record.entries[*turn.entry];
    const auto certain = entry.judge.verdict_so_far();
    if (turn.verdict == Verdict::open && turn.advance.count() == 0) turn.verdict = certain;
    entry.is_decided = true;
    entry.listens_to_end = turn.verdict == Verdict::met && certain == Verdict::open;
    return turn.verdict != Verdict::open;
}

}  // namespace cmq::cmd::testing
