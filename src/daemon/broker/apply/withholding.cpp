#include "broker/apply/withholding.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/apply/apply_results.h"

namespace cmq::broker {
namespace {

/// Bounds the work of a receive. With more failed messages, a worker from which some are withheld
/// gets no new ones until its peers have caught up.
constexpr std::size_t failures_examined_max = 64;

bool is_withheld(Core& core, const Queue& queue, const Held* held, const Receive& receive) {
    if (!held || !held->workers) return false;
    if (receive.just_failed && std::ranges::count(*receive.just_failed, held->stored.id) == 0 &&
        !is_last_attempt(core, queue, *held, held->receives + 1))
        return false;
    const auto cost = [held](const Worker& worker) {
        constexpr int repeat_cost = static_cast<int>(Standing::failing) + 1;
        static_assert(static_cast<int>(Standing::broken) == 2 * repeat_cost);
        const bool has_had_it = std::ranges::count(*held->workers, worker.id) > 0;
        return static_cast<int>(worker.standing) + (has_had_it ? repeat_cost : 0);
    };
    const auto own = cost(receive.worker);
    return std::ranges::any_of(receive.peers, [&](const Worker& peer) { return cost(peer) < own; });
}

}  // namespace

MessageChoice choose_messages(Core& core, Queue& queue, const Receive& receive) {
    MessageChoice choice{deliverable_beyond_quota(core, queue)};
    if (receive.peers.empty() || queue.in_order) return choice;
    if (choice.only) {
        std::erase_if(*choice.only, [&](std::uint64_t sequence) {
            return is_withheld(core, queue, queue.held.find(sequence), receive);
        });
        return choice;
    }
    std::vector<std::uint64_t> others;
    const auto& failed = queue.held.failed_by_workers();
    auto next = failed.lower_bound(queue.floors.retention);
    for (auto left = failures_examined_max; left > 0 && next != failed.end(); --left, ++next) {
        if (waits_for_group(core.store, queue, *next)) continue;
        auto* held = queue.held.find(*next);
        is_withheld(core, queue, held, receive) ? choice.withheld.push_back(held)
                                                : others.push_back(*next);
    }
    if (next != failed.end() && !choice.withheld.empty()) choice.only = std::move(others);
    return choice;
}

void note_worker(Held& held, WorkerId worker) {
    CMQ_CHECK(held.phase == HeldPhase::leased);
    if (!held.workers) held.workers = std::make_unique<std::vector<WorkerId>>();
    if (held.workers->size() == remembered_workers_max) held.workers->erase(held.workers->begin());
    held.workers->push_back(worker);
}

}  // namespace cmq::broker
