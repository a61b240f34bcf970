#include "engine/split/founder.h"

#include <algorithm>

#include "base/log.h"
#include "broker/codec.h"
#include "broker/shards/shard_view.h"
#include "engine/core/entry.h"
#include "engine/split/splitter.h"

namespace cmq::engine {
namespace {

/// How often founders that are not heard are told to fork.
constexpr std::chrono::seconds founders_pause{1};

bool names_founder(const ForkOrder& order, raft::NodeId node) {
    return std::ranges::count(order.voters, node) > 0;
}

}  // namespace

/// Another founder passes an order on only after it has forked. That does not lift a fence: the
/// repaired parent may have kept the names without hearing that founder.
void Founder::answer(raft::NodeId from, const ForkOrder& order, const BulkReply& reply) {
    if (consensus_.label().shard == order.shard) return reply(progress());
    auto allowed = check_log(order);
    if (allowed && (!names_founder(order, from) || raft::is_fenced(consensus_.raft())))
        allowed = check_sender(order);
    if (!allowed) return reply(tl::unexpected(allowed.error()));
    fork(order);
    reply(progress());
}

Status Founder::check_log(const ForkOrder& order) const {
    const auto& own = consensus_.raft();
    CMQ_TRY(raft::check(first_configuration(order)));
    if (!raft::is_incoming(own.configuration(), own.self) || !names_founder(order, own.self) ||
        order.shard <= own.configuration().shard)
        return fail(Code::invalid, "this node is no founder of that shard");
    if (own.log.last() != order.index || own.log.last_term() != order.term ||
        own.log.chain() != order.chain)
        return fail(Code::invalid, "the log of this node does not end with that split");
    if (own.durable != order.index) return fail(Code::unavailable, "the split is not on disk yet");
    return {};
}

Status Founder::check_sender(const ForkOrder& order) {
    fence_if_stale();
    const auto& own = consensus_.raft();
    const auto& parent = own.configuration();
    const ShardEpoch least{parent.epoch.value + (raft::is_fenced(own) ? 1 : 0)};
    if (order.parent_epoch < std::max(least, group_.repairs[parent.shard]))
        return fail(Code::invalid, "the order is from before a repair of the shard");
    return {};
}

void Founder::found(const ForkOrder& order) {
    if (order.voters.empty()) {
        const auto last = order_at_end();
        if (group_.stops || !last || last->shard != order.shard) return;
        if (check_log(*last) && check_sender(order)) fork(*last);
        return;
    }
    const auto& own = consensus_.raft();
    const bool is_blank = own.log.last() == raft::Index{} && own.configuration().voters.empty();
    if (group_.stops || !is_blank || order.index != raft::Index{}) return;
    if (names_founder(order, own.self) && raft::check(first_configuration(order))) fork(order);
}

void Founder::fork(const ForkOrder& order) {
    log::info("shard_founded", {{"shard", order.shard.value}, {"entry", order.index.value}});
    tell_at_ = group_.now() + founders_pause;
    consensus_.step(raft::Fork{fork_entries(order)});
}

void Founder::hear_of_repair(ShardLabel repaired) {
    auto& known = group_.repairs[repaired.shard];
    known = std::max(known, repaired.epoch);
    fence_if_stale();
}

/// The lost nodes of a repaired shard may return, and go on with the split where they left off.
void Founder::fence_if_stale() {
    const auto& own = consensus_.raft();
    const auto& parent = own.configuration();
    if (!raft::is_incoming(parent, own.self) || raft::is_fenced(own)) return;
    if (group_.repairs[parent.shard] <= parent.epoch) return;
    log::warn("split_fenced", {{"shard", parent.shard.value}});
    consensus_.step(raft::Fence{});
}

bool Founder::is_certain() const {
    const auto& own = consensus_.raft();
    if (raft::is_fenced(own)) return own.durable_hard == own.hard;
    return own.durable >= fork_index();
}

/// The first configuration of this node's shard; the base, if that is older.
raft::Index Founder::fork_index() const {
    const auto& own = consensus_.raft();
    const auto shard = own.configuration().shard;
    return std::ranges::find_if(own.configurations,
                                [shard](const auto& one) { return one.second.shard == shard; })
        ->first;
}

ForkProgress Founder::progress() const {
    const auto shard = group_.state.shard();
    const auto& split = shard.split();
    const auto own = consensus_.label().shard;
    const bool awaits_trim =
        split && split->child == own && split->stage != broker::SplitStage::trimmed;
    return {consensus_.raft().durable >= fork_index(), shard.id() == own && !awaits_trim};
}

/// Returns the order that founded this node's shard, as long as others may need it. A fork that is
/// not on disk is not passed on: after a crash this node would tell a repaired parent of none.
std::optional<ForkOrder> Founder::own_order() const {
    const auto& own = consensus_.raft();
    const auto child = consensus_.label().shard;
    const auto forked_at = fork_index();
    if (child <= broker::first_shard || own.durable < forked_at) return {};
    if (const auto shard = group_.state.shard(); shard.id() == child) {
        const auto& split = shard.split();
        if (!split || split->child != child || split->stage != broker::SplitStage::finished)
            return {};
        return order_for(*split, {});
    }
    const auto* first = own.log.find(raft::previous(forked_at));
    if (!first || first->kind != raft::Kind::command || first->index == raft::Index{1}) return {};
    const auto view = read_entry(*first->payload, group_.options.newest_format);
    if (!view) return {};  // fatal once it is applied
    ForkOrder order;
    order.shard = child;
    order.voters = raft::configuration_at(own, forked_at).voters;
    order.index = raft::previous(first->index);
    order.term = own.log.term_at(order.index).value_or(raft::Term{});
    order.chain = own.log.chain_at(order.index).value_or(0);
    order.stamp = view->stamp;
    return order;
}

/// The parent may have been lost after it told only some of the founders. This needs no timer of
/// its own: a leader has heartbeats, and a voter without a leader has elections.
void Founder::advance() {
    if (group_.options.planted == Planted::fork_on_restart) plant();
    if (!group_.repairs.empty()) fence_if_stale();  // it may have become incoming since
    const auto& own = consensus_.raft();
    if (own.configuration().shard == broker::first_shard || group_.stops) return;
    if (group_.now() < tell_at_) return;
    tell_at_ = group_.now() + founders_pause;
    if (own.leader != raft::NodeId{} && own.leader != own.self) return;
    const auto order = own_order();
    if (!order || !names_founder(*order, own.self)) return;
    for (const auto node : order->voters) {
        const auto peer = std::ranges::find(own.leading.peers, node, &raft::Peer::id);
        const bool follows = peer != own.leading.peers.end() && peer->match > order->index;
        if (node != own.self && !follows)
            group_.ask(node, *order, [](const Result<BulkAnswer>&) {});
    }
}

/// Returns the order for the split with which the log ends, if it does.
std::optional<ForkOrder> Founder::order_at_end() const {
    const auto& entries = consensus_.raft().log;
    const auto shard = group_.state.shard();
    if (const auto& split = shard.split(); split && split->index == entries.last()) {
        auto order = order_for(*split, {});
        order.term = entries.last_term();
        order.chain = entries.chain();
        return order;
    }
    const auto* last = entries.find(entries.last());
    if (!last || last->kind != raft::Kind::command) return {};
    const auto view = read_entry(*last->payload, group_.options.newest_format);
    if (!view || view->commands.empty()) return {};
    const auto command = broker::decode(view->commands.front());
    const auto* begin = command ? std::get_if<broker::BeginSplit>(&command->action) : nullptr;
    if (!begin) return {};
    return ForkOrder{begin->child, begin->nodes, {},          last->index,
                     last->term,   last->chain,  view->stamp, {}};
}

/// Forks at the start if the log ends with a split.
void Founder::plant() {
    if (tell_at_ != Steady{}) return;
    tell_at_ = group_.now() + founders_pause;
    if (const auto order = order_at_end(); order && check_log(*order)) fork(*order);
}

}  // namespace cmq::engine
