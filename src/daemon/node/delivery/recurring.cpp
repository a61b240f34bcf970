#include "node/delivery/recurring.h"

#include <algorithm>
#include <future>

#include "api/errors.h"
#include "base/log.h"
#include "base/text.h"
#include "schedule/next_run.h"

namespace cmq::node {
namespace {

constexpr std::chrono::seconds patience{1};  // for the list of schedules
/// A run is missed when the next one is due, but not before it is so late.
constexpr std::chrono::seconds late{5};
/// Of one schedule; the others follow at the next look.
constexpr unsigned runs_at_once = 1'000;
/// Between looks while a test steps the clock from one run to the next.
constexpr std::chrono::milliseconds stepping_interval{5};

/// Takes and returns wall times. The state itself shifts the first run by what was advanced.
Result<Stamp> run_after(const broker::ScheduleView& view, Stamp time) {
    const schedule::Plan plan{std::chrono::seconds{view.every}, view.cron, view.time_zone};
    const auto ahead = view.next == Stamp{} ? std::chrono::milliseconds{0} : view.advanced;
    const auto next = CMQ_TRY(schedule::next_run(plan, time + ahead));
    return next - ahead;
}

}  // namespace

Recurring::Recurring(engine::Engine& engine, const Clock& clock, const cluster::Keyring& keyring,
                     cluster::RateLimit& rates, std::chrono::milliseconds interval)
    : engine_(engine),
      clock_(clock),
      keyring_(keyring),
      rates_(rates),
      interval_(interval),
      thread_([this](const std::stop_token& stop) { watch(stop); }) {}

void Recurring::watch(const std::stop_token& stop) {
    name_thread("recurring");
    std::unique_lock lock(mutex_);
    const auto pause = [this] {
        return clock_.steady() < steps_until_ ? stepping_interval : interval_;
    };
    while (!ends_.wait_for(lock, stop, pause(), [&stop] { return stop.stop_requested(); })) {
        if (*unanswered_ > 0 && engine_.leads()) continue;  // A look would repeat those runs.
        const auto time = engine_.leads() ? now() : Stamp::max();
        const auto last = std::exchange(seen_, time);
        const bool looks_on = time != Stamp::max() && last != Stamp::max() && time - last < late;
        // Moving or freezing the clock loses the time that its commit took.
        const bool is_back = last != Stamp::max() && time < last - engine::clock_step_min;
        const auto course = is_back ? Course::set_back : looks_on ? Course::usual : Course::unknown;
        if (time == Stamp::max()) {
            has_checked_plans_ = false;
            continue;
        }
        const auto next = engine_.figures().group.state.next_run;
        const bool checks_plans =
            next != Stamp::max() && (!has_checked_plans_ || !failures_.empty());
        if (course == Course::set_back || checks_plans || next <= time) look(course);
    }
}

Stamp Recurring::now() const {
    const auto steady = clock_.steady().time_since_epoch();
    const auto group = engine_.figures().group;
    return group.frozen_at.value_or(
        Stamp{std::chrono::floor<std::chrono::milliseconds>(steady) + group.wall_ahead});
}

void Recurring::look(Course course) {
    const auto heard = std::make_shared<std::promise<broker::Answer>>();
    auto answer = heard->get_future();
    (void)engine_.submit(engine::Look{broker::Query{{}, broker::ListSchedules{}}, {}},
                         [heard](broker::Answer found) { heard->set_value(std::move(found)); });
    if (answer.wait_for(patience) != std::future_status::ready) return;
    const auto found = answer.get();
    if (!found.outcome) return;
    const auto logged = std::exchange(failures_, {});
    const auto behind = std::exchange(behind_, {});
    const bool checks_all = !std::exchange(has_checked_plans_, true);
    for (const auto& schedule : std::get<broker::ScheduleList>(*found.outcome).schedules) {
        const auto time = now();
        const bool is_due = schedule.next <= time;
        const bool has_failed =
            logged.contains(schedule.id) || api::is_plan_failure(schedule.failure);
        if (!is_due && !checks_all && !has_failed && course != Course::set_back) continue;
        const auto next = run_after(schedule, time);
        report(schedule, next);
        if (!next) {
            failures_.insert(schedule.id);
            if (!logged.contains(schedule.id)) fail(schedule, next.error());
        } else if (is_due) {
            const bool had_break = has_failed || behind.contains(schedule.id);
            run(schedule, time, had_break ? Course::unknown : course);
        } else if (course == Course::set_back && *next < schedule.next) {
            tell({schedule.id, schedule.next, *next});  // it was computed while clocks were ahead
        }
    }
}

/// Records in the state whether the next run can be computed, if that has changed.
void Recurring::report(const broker::ScheduleView& schedule, const Result<Stamp>& next) {
    const auto failure = next ? "" : std::string(api::plan_failure) + next.error().message;
    const bool has_changed =
        next ? api::is_plan_failure(schedule.failure) : schedule.failure != failure;
    if (has_changed) tell({schedule.id, schedule.next, schedule.next, {}, failure});
}

/// Charges a run to its namespace, or returns why it must wait.
std::string_view Recurring::charge(broker::Namespace space) {
    const auto quotas = keyring_.table()->quotas_of(space);
    if (quotas.is_suspended()) return "the namespace is suspended";
    if (rates_.take_run(space, clock_.steady(), quotas)) return {};
    return "the namespace has reached its quota of messages per second";
}

/// Sends all runs that are due, one after another. Skips missed runs of a fixed interval in one
/// step.
void Recurring::run(const broker::ScheduleView& schedule, Stamp now, Course course) {
    const std::chrono::seconds every{schedule.every};
    const bool is_new = schedule.next == Stamp{};
    auto due = is_new ? now : schedule.next;
    std::int64_t missed = 0;
    unsigned runs = 0;
    for (; due <= now && runs < runs_at_once; ++runs) {
        auto next = run_after(schedule, due);
        if (!next) return fail(schedule, next.error());
        if (is_new) return tell({schedule.id, {}, *next});
        broker::RunSchedule run{schedule.id, due, *next};
        const auto grace = std::max<Stamp::duration>(*next - due, late);
        const bool is_wanted = course == Course::usual || now < due + grace;
        if (is_wanted && schedule.lacks_room && now < *next) break;
        const auto obstacle = is_wanted ? charge(schedule.space) : std::string_view();
        if (!obstacle.empty() && now >= due + late && (runs > 0 || schedule.failure != obstacle))
            tell({schedule.id, due, due, {}, obstacle});
        if (!obstacle.empty() && now < due + grace) break;
        if (is_wanted && obstacle.empty()) {
            run.bodies = {schedule.body};
        } else {
            const auto more = every.count() > 0 ? (now - grace - due) / every : 0;
            run.next += more * every;
            if (obstacle.empty()) missed += 1 + more;
        }
        tell(run);
        due = run.next;
    }
    const bool is_step = runs == 1 && schedule.advanced.count() > 0;
    steps_until_ = is_step ? clock_.steady() + interval_ : Steady{};
    if (due <= now && course != Course::usual) behind_.insert(schedule.id);
    if (missed > 0)
        log::warn(
            "schedule_missed",
            {{"schedule", schedule.name}, {"runs", missed}, {"first", to_rfc3339(schedule.next)}});
}

void Recurring::fail(const broker::ScheduleView& schedule, const Error& error) {
    log::error("schedule_fails", {{"schedule", schedule.name}, {"detail", error.message}});
}

void Recurring::tell(const broker::RunSchedule& command) {
    ++*unanswered_;
    (void)engine_.submit(engine::request_of({{}, command}, {}),
                         [count = unanswered_](const broker::Answer&) { --*count; });
}

}  // namespace cmq::node
