#include "broker/queue/history_budget.h"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "broker/queue/history.h"

namespace cmq::broker {
namespace {

constexpr std::size_t history_cuts_max = 1'000;  // in one command
/// A trim frees this part of the budget beyond the excess, so that trims are rare.
constexpr std::uint64_t history_slack_divisor = 16;

/// The queues of one namespace that have automatic history.
struct NamespaceHistory {
    std::vector<const Queue*> queues;
    std::uint64_t cost = 0;
};

/// By how much the automatic history of a queue exceeds its share.
struct HistoryExcess {
    const Queue* queue = nullptr;
    std::uint64_t cost = 0;
};

/// Returns the largest share such that `costs`, each limited to it, fit into `room`.
std::uint64_t max_min_share(std::vector<std::uint64_t> costs, std::uint64_t room) {
    std::ranges::sort(costs);
    auto left = costs.size();
    for (const auto cost : costs) {
        if (const auto share = room / left--; cost > share) return share;
        room -= cost;
    }
    return UINT64_MAX;
}

std::map<Namespace, NamespaceHistory> auto_history_by_namespace(
    const std::map<std::uint64_t, Queue>& queues) {
    std::map<Namespace, NamespaceHistory> spaces;
    for (const auto& [id, queue] : queues) {
        if (!queue.attributes.rewind_auto || queue.is_foreign || queue.tally.done == 0) continue;
        auto& space = spaces[space_of(queue.space, Kind::queue)];
        space.queues.push_back(&queue);
        space.cost += queue.added.cost();
    }
    return spaces;
}

/// Returns the queues that have more than their share of `room`, the largest excess first.
std::vector<HistoryExcess> history_excesses(const std::map<Namespace, NamespaceHistory>& spaces,
                                            std::uint64_t room) {
    std::vector<std::uint64_t> space_costs;
    space_costs.reserve(spaces.size());
    for (const auto& [number, space] : spaces) space_costs.push_back(space.cost);
    const auto space_share = max_min_share(std::move(space_costs), room);
    std::vector<HistoryExcess> excesses;
    for (const auto& [number, space] : spaces) {
        std::vector<std::uint64_t> costs;
        costs.reserve(space.queues.size());
        for (const auto* queue : space.queues) costs.push_back(queue->added.cost());
        const auto share = max_min_share(std::move(costs), space_share);
        for (const auto* queue : space.queues)
            if (queue->added.cost() > share)
                excesses.push_back({queue, queue->added.cost() - share});
    }
    std::ranges::stable_sort(excesses, std::greater{}, &HistoryExcess::cost);
    return excesses;
}

}  // namespace

std::uint64_t added_history_cost(const Store& store) {
    return store.added.cost() - store.foreign.added.cost();
}

TrimHistory choose_cuts(Store& store, const std::map<std::uint64_t, Queue>& queues,
                        std::uint64_t budget, Stamp now) {
    if (added_history_cost(store) <= budget) return {};
    const auto spaces = auto_history_by_namespace(queues);
    std::uint64_t total = 0;
    for (const auto& [number, space] : spaces) total += space.cost;
    if (total <= budget) return {};
    const auto room = budget - budget / history_slack_divisor;
    TrimHistory trim;
    for (const auto& [queue, excess] : history_excesses(spaces, room)) {
        // A cut takes whole seconds and messages. What it frees beyond its excess spares others.
        if (total <= room || trim.cuts.size() == history_cuts_max) break;
        const auto cut = find_cut(store, *queue, excess, now);
        total -= cut.cost;
        if (cut.before > queue->floors.deletion) trim.cuts.push_back({queue->id(), cut.before});
    }
    return trim;
}

}  // namespace cmq::broker
