#include "engine/split/splitter.h"

#include <algorithm>

#include "engine/members/posts.h"

namespace cmq::engine {
namespace {

using Founders = std::vector<raft::NodeId>;

/// Before another attempt. It doubles with each one that is cancelled.
constexpr std::chrono::seconds attempt_pause{1}, attempt_pause_max{64};
/// Between two orders to a node. It doubles with each.
constexpr std::chrono::milliseconds order_pause{50}, order_pause_max{1'000};

/// Returns the shard that is to split off next; 0: none. The layout may still call a shard planned
/// that has forked long ago. A plan from before a repair is void: the layout abandons it in the
/// change that records the repair.
ShardId planned_child(const SplitSituation& at) {
    if (!knows_epoch(*at.layout, at.own.shard, at.own.epoch)) return {};
    for (const auto& [id, entry] : at.layout->shards) {
        if (entry.stage != broker::ShardStage::planned || entry.parent != at.own.shard) continue;
        const bool is_done =
            at.split && at.split->child == id && at.split->stage == broker::SplitStage::trimmed;
        if (!is_done) return id;
    }
    return {};
}

/// Whether each founder has all bodies, and the entries up to `index` on its disk.
bool have_all(const SplitSituation& at, const Founders& founders, raft::Index index) {
    return std::ranges::all_of(founders, [&](raft::NodeId id) {
        const auto node = std::ranges::find(at.incoming, id, &IncomingNode::id);
        return node != at.incoming.end() && node->is_heard && node->is_complete &&
               node->match >= index;
    });
}

/// The founders, and the nodes that have joined the child since: all founders may be gone by now.
Founders nodes_of_child(const broker::ShardLayout& layout, const broker::SplitRecord& split) {
    auto nodes = split.nodes;
    for (const auto& [node, post] : layout.posts)
        if (post.shard == split.child && post.duty == broker::Duty::replica &&
            std::ranges::count(split.nodes, node) == 0)
            nodes.push_back(node);
    return nodes;
}

}  // namespace

/// A node that has nothing is never that far.
raft::Index caught_up_at(raft::Index applied) {
    constexpr std::uint64_t lag_max = 64;
    return raft::Index{applied.value > lag_max ? applied.value - lag_max : 1};
}

bool has_split_work(const broker::ShardLayout& layout, ShardId own,
                    const std::optional<broker::SplitRecord>& split) {
    if (split && split->stage == broker::SplitStage::frozen) return true;
    if (split && split->stage == broker::SplitStage::finished) return true;
    return std::ranges::any_of(layout.shards, [own](const auto& one) {
        return one.second.stage == broker::ShardStage::planned && one.second.parent == own;
    });
}

ForkOrder order_for(const broker::SplitRecord& split, ShardEpoch parent_epoch) {
    return {
        split.child, split.nodes, parent_epoch, split.index, raft::Term{split.term}, split.chain,
        split.stamp, {}};
}

std::optional<Splitter::Step> Splitter::next(const SplitSituation& situation) {
    if (is_proposing_ || situation.is_paused) return {};
    const auto& split = situation.split;
    if (split && split->stage == broker::SplitStage::frozen) return decide(situation, *split);
    frozen_since_.reset();
    if (split && split->stage == broker::SplitStage::finished) return conclude(situation, *split);
    orders_.clear();
    return prepare(situation);
}

Splitter::Step Splitter::propose(Step command) {
    is_proposing_ = true;
    return command;
}

std::optional<Splitter::Step> Splitter::prepare(const SplitSituation& at) {
    const auto child = planned_child(at);
    const auto entry = child == ShardId{} ? broker::ShardEntry{} : at.layout->shards.at(child);
    if (!std::ranges::equal(at.incoming, entry.founders, {}, &IncomingNode::id))
        return Admit{entry.founders};
    if (child == ShardId{} || at.now < again_ || !at.are_replicas_in_sync) return {};
    if (!have_all(at, entry.founders, caught_up_at(at.applied))) return {};
    again_ = at.now + attempt_pause;  // in case it is refused
    // The survivor of a repair may take an earlier attempt for the one that finished, so all must
    // have the same names.
    const bool is_retry = at.split && at.split->child == child;
    return propose(
        broker::BeginSplit{child, entry.founders, is_retry ? at.split->names : entry.names});
}

std::optional<Splitter::Step> Splitter::decide(const SplitSituation& at,
                                               const broker::SplitRecord& split) {
    const auto since = frozen_since_.value_or(at.now);
    frozen_since_ = since;
    const bool is_wanted = planned_child(at) == split.child;
    const bool finishes = is_wanted && have_all(at, split.nodes, split.index);
    if (!finishes && is_wanted && at.now - since < freeze_patience) return {};
    pause_ = finishes ? std::chrono::seconds{0}
                      : std::clamp(2 * pause_, attempt_pause, attempt_pause_max);
    again_ = at.now + pause_;
    return propose(broker::DecideSplit{split.index, finishes, 0, 0});
}

/// The child trims once it can stand alone. Until the parent hears of that, it keeps everything.
std::optional<Splitter::Step> Splitter::conclude(const SplitSituation& at,
                                                 const broker::SplitRecord& split) {
    if (split.child == at.own.shard) {
        if (!at.are_replicas_in_sync) return {};
        return propose(broker::TrimShard{split.child});
    }
    const auto nodes = nodes_of_child(*at.layout, split);
    const bool is_settled = std::ranges::any_of(
        nodes, [this](raft::NodeId node) { return orders_[node].progress.is_settled; });
    for (const auto node : nodes) {
        auto& sent = orders_[node];
        if (is_settled || at.now < sent.again) continue;
        sent.pause = std::clamp(2 * sent.pause, order_pause, order_pause_max);
        sent.again = at.now + (sent.progress.has_forked ? order_pause_max : sent.pause);
        return Order{node, order_for(split, at.own.epoch)};
    }
    if (!at.incoming.empty()) return Admit{};
    if (!is_settled) return {};
    return propose(broker::TrimShard{split.child});
}

void Splitter::command_ended() { is_proposing_ = false; }

void Splitter::heard(raft::NodeId node, ForkProgress progress) {
    auto& known = orders_[node].progress;  // answers may overtake each other
    known.has_forked = known.has_forked || progress.has_forked;
    known.is_settled = known.is_settled || progress.is_settled;
}

}  // namespace cmq::engine
