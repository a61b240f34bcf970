// Answers DescribeActivity as far as the state knows. The leader adds what it knows of consumers
// (engine/serve/receives.h), and the router whether a stopped outbox could go on.
#include "api/activity.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "api/errors.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/core.h"
#include "broker/catalog/confirmation.h"
#include "broker/shards/shard_view.h"

namespace cmq::broker {
namespace {

void record_passed_leases(Core& core, HoldRecord& record) {
    for (auto& [id, queue] : core.queues) {
        if (queue.role == QueueRole::transactions) continue;
        for (const auto& [lease, held] : queue.held.by_lease()) {
            if (held->phase != HeldPhase::leased || held->until > core.clock) continue;
            auto& leases = record.leases[queue.id()];
            if (leases.passed.insert(queue.handles->handle(lease).value).second &&
                queue.attributes.max_receives == 0)
                leases.abandoned += ++leases.abandonments[held->sequence()] == abandonments_max;
        }
    }
}

class ActivityScan {
public:
    ActivityScan(Core& core, Namespace own, Stamp now) : core_(core), own_(own), now_(now) {}

    Activity run() && {
        for (auto& entry : core_.queues)
            if (!entry.second.ended) scan(entry.second);
        for (const auto& entry : core_.schedules.all()) scan(entry.second);
        for (const auto& outbox : ShardView(core_).busy_outboxes())
            if (outbox.waiting > 0) scan(outbox);
        activity_.is_held = activity_.tracks_leases = core_.hold.has_value();
        return std::move(activity_);
    }

private:
    std::string full_name(Namespace space, std::string_view name) const {
        const auto number = space_of(space, Kind::queue);
        const auto* other = number == own_ ? nullptr : core_.tenants.find(number);
        return (other ? other->name + '/' : "").append(name);
    }

    ActivityItem& add(Namespace space, std::string_view name, ActivityKind kind,
                      std::uint64_t messages, Stamp due = never) {
        auto& item =
            activity_.items.emplace_back(ActivityItem{full_name(space, name), kind, messages});
        if (due != never && due > now_) item.due_in = due - now_;
        return item;
    }

    ActivityItem& add(const Queue& queue, ActivityKind kind, std::uint64_t messages,
                      Stamp due = never) {
        auto& item = add(queue.space, queue.name, kind, messages, due);
        item.queue = queue.id().value;
        return item;
    }

    void scan(Queue& queue) {
        const auto& tally = queue.tally;
        activity_.progress += queue.next_lease;
        switch (queue.role) {
            case QueueRole::outbox:
                activity_.progress += queue.next + (queue.next - tally.undeleted);
                return;
            case QueueRole::ticket:
                return;
            case QueueRole::queue:
            case QueueRole::topic:
            case QueueRole::subscription:
            case QueueRole::transactions:
                break;
        }
        if (queue.is_foreign) {
            add(queue, ActivityKind::splitting, 0);
            return;
        }
        if (core_.hold) scan_incidents(queue, *core_.hold);
        if (queue.due.listed <= now_) add(queue, ActivityKind::firing, 0);
        if (queue.role == QueueRole::transactions) return;  // Its leases only time check-backs.
        if (core_.hold) scan_remarks(queue, *core_.hold);
        if (tally.leased > 0) scan_leased(queue);
        scan_delayed(queue);
        scan_ready(queue);
        const auto aged =
            std::min(queue.due.age, queue.keeps_expired ? queue.due.retention : never);
        if (aged != never && tally.undeleted > 0)
            add(queue, ActivityKind::expiry, tally.undeleted,
                std::max<Stamp>(std::chrono::ceil<std::chrono::seconds>(aged), queue.due.sweep));
    }

    void scan_incidents(const Queue& queue, HoldRecord& record) {
        const auto name = full_name(queue.space, queue.name);
        if (queue.ledger)
            for (const auto& [reason, count] : queue.ledger->drops())
                activity_.incidents.push_back({name, "dropped", reason, count});
        if (const auto late = record.leases[queue.id()].late; late > 0)
            activity_.incidents.push_back({name, "late", {}, late});
        if (queue.role == QueueRole::transactions && queue.tally.undeleted > 0)
            activity_.incidents.push_back({name, "undecided", {}, queue.tally.undeleted});
    }

    /// A push ends with a delete unless it fails.
    void scan_remarks(const Queue& queue, HoldRecord& record) {
        const auto remark = [&](const char* kind, std::uint64_t count, std::string reason = {}) {
            if (count == 0) return;
            activity_.remarks.push_back(
                {full_name(queue.space, queue.name), kind, std::move(reason), count});
        };
        std::uint64_t failed = 0, undeleted = 0;
        std::string reason;
        for (const auto& [sequence, held] : queue.held.by_sequence()) {
            if (held.phase == HeldPhase::leased || held.receives <= held.earlier ||
                sequence < queue.floors.retention)
                continue;
            const bool has_failed = held.has_failed || pushes(queue);
            ++(has_failed ? failed : undeleted);
            if (has_failed && held.reason) reason = *held.reason;
        }
        remark(remarks::failed, failed, reason);
        remark(remarks::undeleted, undeleted);
        remark(remarks::abandoned, record.leases[queue.id()].abandoned);
        remark(remarks::watched_only, record.watched_only[queue.id()]);
    }

    void scan_leased(const Queue& queue) {
        const auto kind = pushes(queue) ? ActivityKind::pushing : ActivityKind::in_flight;
        auto& item = add(queue, kind, queue.tally.leased);
        if (!core_.hold || kind == ActivityKind::pushing) return;
        const auto& record = core_.hold->leases[queue.id()];
        item.touches = queue.next_lease + record.uses;
        auto end = never;
        for (const auto& [lease, held] : queue.held.by_lease()) {
            if (held->phase != HeldPhase::leased || held->until <= now_) continue;
            end = std::min(end, held->until);
            if (activity_.leases.size() == activity_items_max) continue;
            const auto extended = record.extensions.find(queue.handles->handle(lease).value);
            activity_.leases.push_back(
                {.name = item.name,
                 .number = lease,
                 .due_in = held->until - now_,
                 .extensions = extended == record.extensions.end() ? 0 : extended->second,
                 .consumer = held->holder,
                 .queue = item.queue});
        }
        if (end != never) item.due_in = end - now_;
    }

    bool pushes(const Queue& queue) const {
        const auto* subscription = core_.topics.subscription(queue.id());
        return subscription != nullptr && subscription->is_pushed() &&
               !core_.tenants.quotas_of(queue.space).is_suspended() &&
               !confirmation::is_missing(subscription->attributes.confirmation);
    }

    /// Only the earliest message gives its time: finding another could take a million steps.
    void scan_delayed(Queue& queue) {
        const auto waking = queue.held.first_waking();
        if (!waking) return;
        const auto& first = *queue.held.find(waking->second);
        const auto retrying = queue.tally.retrying;
        if (retrying > 0)
            add(queue, ActivityKind::retry, retrying, first.is_retrying() ? first.until : never);
        if (const auto postponed = queue.tally.delayed - retrying; postponed > 0)
            add(queue, ActivityKind::delayed, postponed,
                first.is_postponed() ? first.until : never);
    }

    void scan_ready(const Queue& queue) {
        const auto ready = queue.tally.ready();
        const auto& throttle = queue.throttle;
        const bool is_paused = core_.clock < throttle.paused_until;
        if (is_paused || throttle.opens != never) {
            if (const auto held = ready + count_under_way(core_, queue); held > 0)
                add(queue, is_paused ? ActivityKind::pause : ActivityKind::rate, held,
                    throttle.opens);
            return;
        }
        if (ready == 0) return;
        const auto* subscription = core_.topics.subscription(queue.id());
        if (subscription != nullptr && subscription->protocol == Protocol::queue) {
            scan_forwarded(queue, *subscription);
        } else if (core_.ready(queue.id()) == 0) {
            add(queue, ActivityKind::blocked, ready);
        } else {
            add(queue, pushes(queue) ? ActivityKind::pushing : ActivityKind::ready, ready);
        }
    }

    /// The next attempt is worth waiting for only if the target has room by now.
    void scan_forwarded(const Queue& waiting, const Subscription& subscription) {
        const auto space = space_of(waiting.space, Kind::queue);
        const auto* target = core_.find(space, subscription.address);
        const bool may_succeed = target != nullptr ? takes(*target, {Group::none})
                                                   : may_exist(core_, space, subscription.address);
        if (may_succeed) {
            add(waiting, ActivityKind::retry, waiting.tally.ready(), subscription.move_at);
        } else {
            add(waiting, ActivityKind::no_room, waiting.tally.ready()).target =
                subscription.address;
        }
    }

    void scan(const Schedule& schedule) {
        const auto& view = schedule.view;
        if (api::is_plan_failure(view.failure)) return;
        if (lacks_room(core_, view)) {
            add(view.space, view.name, ActivityKind::no_room, 1).target = view.queue;
            return;
        }
        const auto due = now_ + (view.next - core_.store.time.wall(now_));
        const auto kind = due <= now_ ? ActivityKind::firing : ActivityKind::schedule;
        add(view.space, view.name, schedule.is_foreign ? ActivityKind::splitting : kind, 0, due);
    }

    void scan(const OutboxView& outbox) {
        const bool is_stopped = !obstacle_of(core_.queues.at(outbox.id)).empty();
        const auto kind = is_stopped ? ActivityKind::no_room : ActivityKind::crossing;
        auto& item = add(outbox.space, outbox.source, kind, outbox.waiting);
        item.target = outbox.target;
        item.target_space = outbox.space.value;
    }

    Core& core_;
    Namespace own_;
    Stamp now_;
    Activity activity_{};
};

}  // namespace

void record_for_hold(Core& core, const Command& command) {
    const auto& action = command.action;
    const auto* move = std::get_if<MoveClock>(&action);
    if (move && move->hold == 0) core.hold.reset();
    if (move && move->hold > 0)
        record_passed_leases(core, core.hold ? *core.hold : core.hold.emplace());
    if (!core.hold) return;
    auto& record = *core.hold;
    const auto target = traits_of(action).target;
    const auto use = [&](std::uint64_t handle) {
        const auto queue = core.look_up(command.space, target);
        if (!queue) return;
        auto& leases = record.leases[(*queue)->id()];
        ++leases.uses;
        leases.late += leases.passed.erase(handle);
        if (holds<ChangeVisibility>(action)) ++leases.extensions[handle];
    };
    if (const auto* change = std::get_if<ChangeVisibility>(&action)) use(change->handle);
    if (const auto* deletion = std::get_if<DeleteMessages>(&action))
        std::ranges::for_each(deletion->handles, use);
}

Activity activity_of(Core& core, Namespace own, Stamp now) {
    return ActivityScan(core, own, now).run();
}

}  // namespace cmq::broker
