// Commands on messages that recur.
#include <algorithm>
#include <chrono>
#include <utility>

#include "api/attributes.h"
#include "api/limits.h"
#include "api/quotas.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_sends.h"
#include "broker/apply/caller_rights.h"
#include "broker/apply/core.h"
#include "broker/apply/quotas.h"
#include "broker/catalog/link_rules.h"

namespace cmq::broker {
namespace {

/// Sends the message of a run. The rules of a queue in another shard apply when it arrives there.
Outcome send_run(Core& core, const Context& context, const ScheduleView& schedule,
                 const std::vector<std::string_view>& bodies) {
    auto* way = way_to(core, schedule);
    if (way == nullptr || !is_outbox(*way))
        return send_to_queue(core, context, Send{schedule.queue, 0, {}, bodies},
                             core.format >= format_20 ? SizeLimit::waived : SizeLimit::applies);
    if (const auto reason = refusal_of_target(*way); reason && core.format >= format_20)
        return refuse(*reason);
    if (bodies.size() != 1) return refuse(Reason::batch_size, "msgBody");
    const auto size = stored_size(bodies.front(), {});
    if (!has_room(*way, 1)) return refuse(Reason::queue_full);
    if (!quota_allows_bytes(core, schedule.space, size))
        return refuse(Reason::queue_full, std::string(quota_field));
    Arrival arrival{1, {BodyAt{context.index, context.slot}, core.next_id(1), context.now}};
    arrival.sizes = {&size, 1};
    put(core, *way, arrival);
    return Done{};
}

}  // namespace

Outcome on(Core& core, const Context& context, const AddSchedule& command) {
    if (!is_plain_name(command.name)) return refuse(Reason::out_of_range, "scheduleName");
    if (core.schedules.find(context.space, command.name))
        return refuse(Reason::schedule_exists, "scheduleName");
    if (!quota_allows_schedule(core, context.space))
        return refuse(Reason::too_many_schedules, std::string(quota_field));
    const auto is_own = [&](const auto& entry) { return entry.second.view.space == context.space; };
    if (std::ranges::count_if(core.schedules.all(), is_own) >= schedules_max)
        return refuse(Reason::too_many_schedules);
    const auto queue = core.look_up(context.space, command.queue);
    if (!queue && !may_exist(core, context.space, command.queue))
        return tl::unexpected(queue.error());
    if (command.body.empty()) return refuse(Reason::body_empty, "msgBody");
    if (command.body.size() > schedule_body_bytes_max)
        return refuse(Reason::body_too_large, "msgBody");
    if (queue && core.format >= content_format)
        if (auto refusal = check_schedule_link(command.body, (*queue)->attributes))
            return tl::unexpected(std::move(*refusal));
    auto& view = core.schedules.add(core.next_queue++, context.space).view;
    view.name = command.name;
    view.queue = command.queue;
    view.body = command.body;
    view.every = command.every;
    view.cron = command.cron;
    view.time_zone = command.time_zone;
    return Done{};
}

Outcome on(Core& core, const Context& context, const RemoveSchedule& command) {
    auto* schedule = core.schedules.find(context.space, command.name);
    const auto rights = rights_of(core, context);
    if (!schedule || !permits(rights, Verb::inspect, schedule->view.queue))
        return refuse(Reason::schedule_missing, "scheduleName");
    if (auto refusal = check_rights(rights, {command.traits().needs, schedule->view.queue}))
        return tl::unexpected(std::move(*refusal));
    core.tenants.links.erase(schedule->view.id);
    core.schedules.remove(*schedule);
    core.shards.outboxes.note_change();
    return Done{};
}

/// How many runs were missed between `due` and `next`.
std::uint64_t missed_between(const Core& core, const ScheduleView& schedule,
                             const RunSchedule& command) {
    if (core.format < burial_format || schedule.every == 0) return 1;
    const auto runs = (command.next - command.due) / std::chrono::seconds(schedule.every);
    return static_cast<std::uint64_t>(std::max<std::int64_t>(runs, 0));
}

/// The text is part of the state, so new ones depend on the format in force.
std::string_view failure_of_run(const Core& core, const Refusal& refusal) {
    const auto reason = refusal.reason;
    if (refusal.field == quota_field && reason == Reason::too_many_held)
        return "the namespace has reached its quota of delayed messages";
    if (refusal.field == quota_field) return "the namespace has reached its quota of stored bytes";
    if (reason == Reason::queue_missing) return "the queue is missing";
    if (reason == Reason::queue_full) return full_queue_failure;
    if (core.format >= content_format && reason == Reason::body_too_large)
        return "the message is larger than the queue allows";
    if (core.format >= content_format && reason == Reason::delay_out_of_range)
        return "the queue's delay is not shorter than its --retention";
    return "the queue refused it";
}

Outcome on(Core& core, const Context& context, const RunSchedule& command) {
    auto* schedule = core.schedules.find(command.id);
    if (!schedule || schedule->view.next != command.due) return Done{};  // reported before
    auto& view = schedule->view;
    // The clock may have been advanced before the leader had computed the first run.
    const auto next = command.due == Stamp{} ? command.next - view.advanced : command.next;
    core.schedules.change(*schedule, command.failure ? command.due : next);
    if (command.failure) {
        view.failure = *command.failure;
        return Done{};
    }
    if (command.bodies.empty()) {
        if (command.due != Stamp{}) view.missed += missed_between(core, view, command);
        return Done{};
    }
    const Context of_owner{view.space, context.now, context.index, context.slot};
    const auto asked = std::exchange(core.tracing.caller, "schedule " + view.name);
    const auto sent = send_run(core, of_owner, view, command.bodies);
    core.tracing.caller = asked;
    view.failure = sent ? "" : failure_of_run(core, sent.error());
    // The run stays due, and the leader repeats it once there is room.
    if (core.format >= format_21 && view.failure == full_queue_failure &&
        core.store.time.wall(context.now) < command.next) {
        core.schedules.change(*schedule, command.due);
        return Done{};
    }
    ++(sent ? view.runs : view.missed);
    view.last = command.due;
    return Done{};
}

}  // namespace cmq::broker
