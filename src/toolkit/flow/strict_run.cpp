#include "flow/strict_run.h"

#include <algorithm>

#include "base/text.h"
#include "cli/arguments.h"
#include "cli/print.h"
#include "flow/stepping.h"

namespace cmq::cmd {
namespace {

using broker::ActivityItem, broker::ActivityKind;

constexpr std::chrono::seconds clock_hold_time{10}, clock_hold_renewal{2};
constexpr std::chrono::seconds quiet_period_default{1}, lease_grace_default{3};

bool is_lease_item(const ActivityItem& item) { return item.kind == ActivityKind::in_flight; }

std::string incident_key(const broker::Incident& incident) {
    return incident.kind + ' ' + incident.name + ' ' + incident.reason;
}

std::string incident_text(const broker::Incident& incident, std::uint64_t count) {
    if (incident.kind == "late")
        return "too late: " + incident.name + ": a consumer deleted or extended " +
               counted(count, "message") +
               " after a step had passed the lease; raise --lease-grace";
    return incident.kind + ": " + (incident.name.empty() ? "" : incident.name + ": ") +
           counted(count, incident.kind == "refused" ? "send" : "message") + " (" +
           incident.reason + ')';
}

}  // namespace

Backlog::Backlog(client::Client& client, const std::vector<expect::Expectation>& expectations,
                 const std::vector<std::string>& ignored)
    : client_(client), ignored_(ignored.begin(), ignored.end()) {
    for (const auto& one : expectations)
        (one.ends_empty ? ending_empty_ : named_).insert(one.queue);
}

bool Backlog::is_ignored(const std::string& name) const {
    return ignored_.contains(name) || name.find('/') != std::string::npos;
}

Result<bool> Backlog::has_schedule(const std::string& queue) {
    if (!knows_schedules_) {
        const auto schedules = CMQ_TRY(client_.schedules());
        for (const auto& one : schedules) scheduled_[one.queue].bodies.insert(one.body);
        knows_schedules_ = true;
    }
    return scheduled_.contains(queue);
}

Result<bool> Backlog::is_unfinished(const ActivityItem& item) {
    if (item.messages == 0 || item.kind == ActivityKind::expiry) return false;
    if (ending_empty_.contains(item.name)) return true;
    if (is_ignored(item.name) || (named_.contains(item.name) && !is_lease_item(item))) return false;
    return has_unscheduled(item.name);
}

Result<bool> Backlog::has_unscheduled(const std::string& queue) {
    if (!CMQ_TRY(has_schedule(queue))) return true;
    for (auto& known = scheduled_[queue];;) {
        const auto page =
            CMQ_TRY(client_.peek(queue, {.phase = "undeleted", .from = known.checked}));
        for (const auto& message : page.messages) {
            if (!known.bodies.contains(message.body)) return true;
            known.checked = message.sequence + 1;
        }
        if (!page.next) return false;
        known.checked = *page.next;
    }
}

Result<broker::Activity> Backlog::unfinished(const broker::Activity& activity) {
    broker::Activity found;
    for (const auto& item : activity.items)
        if (CMQ_TRY(is_unfinished(item))) found.items.push_back(item);
    return found;
}

Result<broker::Activity> Backlog::unreceived(broker::Activity activity) {
    std::erase_if(activity.items,
                  [](const auto& item) { return item.kind != ActivityKind::ready; });
    return unfinished(activity);
}

StrictRun::StrictRun(client::Client& client, Backlog& backlog,
                     const std::vector<expect::Expectation>& expectations,
                     const Strictness& strictness)
    : client_(client),
      backlog_(backlog),
      quiet_period_(strictness.quiet_period.value_or(quiet_period_default)),
      lease_grace_(strictness.lease_grace.value_or(lease_grace_default)) {
    for (const auto& one : expectations) {
        quiet_period_ = std::max(quiet_period_, one.settle);
        within_ = std::max(within_, one.within);
        if (one.is_none && one.has_within) shortest_run_ = std::max(shortest_run_, one.within);
        advance_ = std::max(advance_, one.advance);
    }
}

Status StrictRun::start() {
    CMQ_TRY(client_.admin().hold_clock({}));  // The broker forgets the leases of a run that died.
    CMQ_TRY(client_.admin().hold_clock(clock_hold_time));
    renewed_ = Clock::now();
    const auto activity = CMQ_TRY(client_.admin().activity());
    if (!activity.is_held)
        return fail(Code::invalid, "this broker is too old for --strict; upgrade it");
    for (const auto& one : activity.incidents) incidents_before_[incident_key(one)] = one.count;
    return {};
}

/// After a failure the next call tries again, and a lasting error also fails the next round.
void StrictRun::renew() {
    if (!renewed_ || Clock::now() - *renewed_ < clock_hold_renewal) return;
    if (!client_.admin().hold_clock(clock_hold_time)) return;
    renewed_ = Clock::now();
    if (stepped_ != Clock::time_point{}) return;
    // Before the first round, the program may stop the node or delete the queue that has a count.
    if (const auto activity = client_.admin().activity()) (void)note_incidents(*activity);
}

Status StrictRun::release() {
    if (!std::exchange(renewed_, std::nullopt)) return {};
    const auto ended = client_.admin().hold_clock({});
    if (ended) return {};
    return fail_in("the clock resumes by itself in ten seconds", ended.error());
}

Status StrictRun::note_incidents(const broker::Activity& activity) {
    if (std::max(activity.items.size(), activity.incidents.size()) >= broker::activity_items_max)
        return fail(Code::invalid,
                    "--strict cannot follow 1,000 or more active queues and schedules");
    undecided_.clear();
    for (const auto& one : activity.incidents) {
        // All refusals are of our namespace, so a slash in one is part of a malformed name.
        const bool is_malformed = one.kind == "refused" && one.name.find('/') != std::string::npos;
        if (backlog_.is_ignored(one.name) && !is_malformed) continue;
        if (one.kind == "undecided") {
            undecided_ += "\n     left over: " + printable(one.name) + ": " +
                          counted(one.count, "message") + " neither committed nor rolled back";
            continue;
        }
        const auto key = incident_key(one);
        const auto before = incidents_before_[key];
        if (one.count <= before) continue;
        if (one.reason == "retention" && !unscheduled_.contains(one.name) &&
            CMQ_TRY(backlog_.has_schedule(one.name)))
            continue;
        faults_[key] = printable(incident_text(one, one.count - before));
    }
    return {};
}

bool StrictRun::is_busy(const broker::Activity& activity) {
    bool has_work = false;
    for (const auto& item : activity.items) {
        if (is_lease_item(item)) {
            auto& [touches, at] = touched_[item.name];
            if (std::exchange(touches, item.touches) != item.touches) at = now_;
            if (now_ - at >= lease_grace_) continue;
        }
        has_work |= item.is_work();
    }
    return has_work;
}

Result<std::optional<StrictRun::Duration>> StrictRun::next_round(const broker::Activity& activity,
                                                                 Watched watched) {
    constexpr Duration pause{10}, busy_least{20'000};  // outlasts a push without an answer
    now_ = Clock::now();
    if (stepped_ == Clock::time_point{}) {
        stepped_ = active_ = sound_ = now_;
        earliest_end_ = now_ + shortest_run_;
    }
    CMQ_TRY(note_incidents(activity));
    if (faults_.empty() && !watched.has_failed) sound_ = now_;
    const auto progress = activity.progress + watched.arrivals;
    const bool has_changed = std::exchange(progress_, progress) != progress;
    auto next = Next::wait;
    if (!activity.is_held || is_busy(activity) || has_changed) {
        active_ = now_;
    } else {
        next = CMQ_TRY(when_idle(activity, watched));
    }
    // Once the test has failed, further steps only add detail, and each may cost a grace.
    if (next == Next::step && now_ - sound_ > within_ + quiet_period_) next = Next::end;
    const auto limit = std::max(within_, busy_least) + lease_grace_ + quiet_period_;
    if (active_ - stepped_ > limit) {
        faults_["busy"] = "the broker was busy for " + show_value(limit) +
                          "; raise within, or stop what keeps it busy";
        next = Next::end;
    }
    if (next == Next::step) CMQ_TRY(step(activity));
    if (next != Next::end) return next == Next::step || has_changed ? Duration{1} : pause;
    left_ = CMQ_TRY(backlog_.unfinished(activity));
    return std::nullopt;
}

Result<StrictRun::Next> StrictRun::when_idle(const broker::Activity& activity, Watched watched) {
    const auto may_wait = [this] {
        has_waited_out_ |= now_ - stepped_ >= within_;
        return !has_waited_out_;
    };
    const auto input = CMQ_TRY(backlog_.unreceived(activity));
    if (!input.items.empty() && may_wait()) return Next::wait;
    const bool is_quiet = now_ - active_ >= quiet_period_;
    bool is_schedule_due = false;
    for (const auto& item : activity.items) {
        if (!item.due_in || *item.due_in > advance_ - advanced_) continue;
        is_schedule_due = item.kind == ActivityKind::schedule;
        if (is_schedule_due) continue;
        runs_schedules_only_ = false;
        return Next::step;
    }
    // Schedules would use up `advance` at once, while a program may be about to send.
    if (is_schedule_due) {
        runs_schedules_only_ |= is_quiet;
        return runs_schedules_only_ ? Next::step : Next::wait;
    }
    const auto left = CMQ_TRY(backlog_.unfinished(activity));
    const bool expects_more =
        watched.needs_more || !undecided_.empty() || std::ranges::any_of(left.items, is_lease_item);
    if (now_ < earliest_end_ && sound_ == now_) return Next::wait;
    return (expects_more && may_wait()) || !is_quiet ? Next::wait : Next::end;
}

Status StrictRun::step(const broker::Activity& activity) {
    auto by = next_step(activity, advance_ - advanced_);
    auto leases = client::Admin::Leases::keep;  // for a receive that came after `activity`
    bool ends_lease = false;
    for (const auto& item : activity.items) {
        if (item.messages > 0 && !unscheduled_.contains(item.name) &&
            CMQ_TRY(backlog_.has_unscheduled(item.name)))
            unscheduled_.insert(item.name);
        if (!is_lease_item(item)) continue;
        leases = client::Admin::Leases::pass;
        ends_lease |= item.due_in == by;
    }
    // The last millisecond is a step of its own. The round before it sees the leases that began
    // after `activity`, and no lease is so short that this millisecond could end a later one.
    if (ends_lease && by > Duration{1}) --by;
    has_passed_lease_ |= ends_lease;
    CMQ_TRY(client_.admin().hold_clock(clock_hold_time, by, leases));
    advanced_ += by;
    renewed_ = stepped_ = active_ = Clock::now();
    return {};
}

std::string StrictRun::left_in(const std::string& queue) const {
    auto left = left_;
    std::erase_if(left.items, [&queue](const auto& item) { return item.name != queue; });
    return describe_activity(left);
}

std::string StrictRun::describe_faults() const {
    std::string text;
    for (const auto& [key, fault] : faults_) text += "\n     " + fault;
    if (!left_.items.empty()) text += "\n     left over: " + describe_activity(left_);
    return text + undecided_;
}

std::string StrictRun::describe_steps() const {
    if (advance_.count() == 0) return "\n     the clock stood still; advance lets time pass";
    auto text =
        "\n     advanced the clock by " + show_value(advanced_) + " of " + show_value(advance_);
    if (has_passed_lease_)
        text += ", past leases that nobody deleted or extended within --lease-grace " +
                show_value(lease_grace_);
    return text;
}

}  // namespace cmq::cmd
