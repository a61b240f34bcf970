// Commands that restore deleted messages, or give them up.
#include <algorithm>
#include <chrono>

#include "base/result.h"
#include "base/text.h"
#include "broker/apply/core.h"
#include "broker/apply/subscription_limits.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

Stamp earliest_time(const Core& core, const Queue& queue, Stamp now) {
    return core.store.time.born_by(now, seconds(queue.attributes.rewind));
}

/// Checks that `queue` can be rewound to the state time `to`, which the parameter `field` gave.
tl::expected<void, Refusal> check_time(const Core& core, const Queue& queue, Stamp to, Stamp now,
                                       const char* field) {
    if (queue.attributes.rewind == 0) return refuse(Reason::cannot_rewind);
    const auto& time = core.store.time;
    // Clients count in whole seconds, so the earliest possible time may arrive up to 1 s too early.
    const auto earliest = std::chrono::floor<seconds>(time.wall(earliest_time(core, queue, now)));
    if (time.wall(to) < earliest || to > now) return refuse(Reason::rewind_time, field);
    return {};
}

/// Returns RestoreMessages::since as a state time.
tl::expected<Stamp, Refusal> restore_start(const Core& core, const Queue& queue, Stamp since,
                                           Stamp now) {
    if (core.format < format_20) return refuse(Reason::format_too_old);
    const auto to = since == PeekRewind::oldest ? earliest_time(core, queue, now)
                                                : core.store.time.at_wall(since);
    CMQ_TRY(check_time(core, queue, to, now, "deletedSinceTime"));
    return to;
}

void track_rewind(Core& core, const Queue& queue, Stamp wall, std::uint64_t count) {
    core.track(queue, {}, Happening::rewound, "to ", to_rfc3339(wall), ": ", count,
               count == 1 ? " message" : " messages");
}

/// Sweeps history that has just lapsed, as far as `budget` allows. Returns what is left of it.
std::int64_t sweep_now(Core& core, Queue& queue, Stamp now, std::int64_t budget) {
    if (budget > 0) budget = sweep(core.store, queue, now, budget);
    if (queue.groups) core.wake(queue);  // what was swept may have held up others
    core.reschedule(queue);
    return budget;
}

}  // namespace

tl::expected<std::uint64_t, Refusal> rewind_start(Core& core, Queue& queue, const Floors& floors,
                                                  Stamp to, Stamp now) {
    CMQ_TRY(check_time(core, queue, to, now, "startConsumeTime"));
    const auto before = to - std::chrono::milliseconds(1);
    auto from = first_born_after(core.store, queue, before);
    if (core.store.options.planted == Planted::short_rewind) from += block_messages;
    if (core.store.options.planted == Planted::long_rewind) from = 0;
    from = std::clamp(from, floors.rewind, queue.next);
    if (!queue.rewinds.fits(from)) return refuse(Reason::too_many_rewinds);
    return from;
}

Outcome on(Core& core, const Context& context, const RewindQueue& command) {
    const auto reached = core.reach(context, command.queue);
    if (!reached) return tl::unexpected(reached.error());
    auto& queue = **reached;
    const auto to = core.store.time.at_wall(command.to);
    const auto from = rewind_start(core, queue, queue.floors, to, context.now);
    if (!from) return tl::unexpected(from.error());
    CMQ_TRY(check_room_to_restore(core, queue, 0, *from));
    if (const auto revived = rewind_to(core.store, queue, *from); revived > 0) {
        track_rewind(core, queue, command.to, revived);
        if (queue.groups) queue.due.sweep = context.now;  // they take their places at once
        core.wake(queue);
    }
    if (queue.attributes.max_age > 0) {
        core.store.flush.touch(queue);
        queue.make_young(*from, context.now);
    }
    core.reschedule(queue);
    return Done{};
}

Outcome on(Core& core, const Context& context, const RestoreMessages& command) {
    auto& queue = *CMQ_TRY(core.reach(context, command.queue));
    const auto since = CMQ_TRY(restore_start(core, queue, command.since, context.now));
    if (queue.restore) return refuse(Reason::too_many_rewinds, "inProgress");
    CMQ_TRY(check_room_to_restore(core, queue, second_of(since), 0));
    raise_deletion_floor(core.store, queue, deletion_floor_at(core.store, queue, context.now));
    note_ready_from(core.store, queue);
    begin_restore(core.store, queue, second_of(since));
    restore_some(core, queue, core.due_at_once());
    // Groups give out nothing until all of their messages are back in place.
    if (queue.groups && queue.restore)
        queue.swept.regroup_from = std::min(queue.swept.regroup_from, queue.next);
    queue.due.sweep = context.now;
    core.reschedule(queue);
    return Done{};
}

std::int64_t restore_some(Core& core, Queue& queue, std::int64_t budget) {
    if (!queue.restore) return budget;
    const bool is_complete = continue_restore(core.store, queue, budget);
    const auto restore = *queue.restore;
    if (is_complete) queue.restore.reset();
    if (restore.count == 0) return budget;
    core.wake(queue);
    if (is_complete)
        track_rewind(core, queue, core.store.time.wall(start_of(restore.since)), restore.count);
    return budget;
}

Outcome peek_restore(Core& core, Namespace space, Stamp now, const PeekRestore& question) {
    auto& queue = *CMQ_TRY(core.look_up(space, question.queue));
    const auto to = CMQ_TRY(restore_start(core, queue, question.since, now));
    const auto floors = view_at(core.store, queue, now).floors;
    const auto page = preview_restore(core.store, queue, floors, second_of(to), question.from);
    const auto earliest = earliest_time(core, queue, now);
    if (!complete_history_since(queue, earliest))
        return RewindPeeked{to, page.count, std::nullopt, page.next};
    // Queue::complete_since is about sends: a restore also reaches messages that were sent earlier.
    auto since = std::max(earliest, queue.floor_born);
    if (since == earliest) since = std::min(earliest, to);  // `to` may be up to 1 s too early.
    return RewindPeeked{to, page.count, std::max(since, start_of(page.lost_until)), page.next};
}

Outcome on(Core& core, const Context& context, const EndAddedHistory&) {
    auto budget = core.due_at_once();
    for (auto& [id, queue] : core.queues) {
        if (queue.tally.done == 0 || queue.is_foreign || !queue.dates_deletions()) continue;
        end_added_history(core.store, queue, context.now);
        budget = sweep_now(core, queue, context.now, budget);
    }
    return Done{};
}

Outcome on(Core& core, const Context& context, const TrimHistory& command) {
    auto budget = core.due_at_once();
    for (const auto& [id, before] : command.cuts) {
        auto* queue = core.find(id);
        if (!queue || queue->is_foreign || !queue->attributes.rewind_auto) continue;
        cut_history(core.store, *queue, before, context.now);
        budget = sweep_now(core, *queue, context.now, budget);
    }
    return Done{};
}

}  // namespace cmq::broker
