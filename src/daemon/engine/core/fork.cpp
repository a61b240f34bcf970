#include "engine/core/fork.h"

#include <algorithm>
#include <utility>

#include "broker/codec.h"
#include "engine/core/entry.h"

namespace cmq::engine {
namespace {

std::string first_commands(const ForkOrder& order) {
    EntryWriter writer(order.stamp, broker::shard_format);
    const auto add = [&writer](broker::Action action) {
        std::string command;
        broker::encode(broker::Command{{}, std::move(action)}, command);
        writer.add(command);
    };
    if (order.index == raft::Index{}) {
        add(broker::FoundCluster{order.secret});
        add(broker::RaiseFormat{broker::shard_format, {}});
    }
    add(broker::BecomeShard{order.shard, order.term.value, order.chain});
    return std::move(writer).take();
}

}  // namespace

std::vector<raft::Entry> fork_entries(const ForkOrder& order) {
    std::vector<raft::Entry> entries;
    auto index = order.index;
    auto chain = order.chain;
    const auto add = [&](raft::Kind kind, std::string payload) {
        index = raft::next(index);
        chain = raft::chain_of(kind, payload, chain);
        entries.push_back(
            {index, raft::next_term(order.term), kind, chain, make_blob(std::move(payload))});
    };
    add(raft::Kind::command, first_commands(order));
    add(raft::Kind::configuration, raft::encode(first_configuration(order)));
    return entries;
}

raft::Index feed_limit(raft::Index applied, const std::optional<broker::SplitRecord>& split) {
    if (!split) return applied;
    const bool bars =
        split->stage == broker::SplitStage::frozen || split->stage == broker::SplitStage::finished;
    return bars ? std::min(applied, split->index) : applied;
}

ShardLabel label_of(const raft::Configuration& configuration, raft::NodeId node) {
    if (!raft::is_member(configuration, node) && !raft::is_incoming(configuration, node)) return {};
    return {configuration.shard, configuration.epoch};
}

bool takes_orders_from(ShardLabel own, ShardLabel sender) {
    if (own.shard == ShardId{}) return true;
    return own == (sender.shard == ShardId{} ? ShardLabel{broker::first_shard, {}} : sender);
}

bool listens_to_label(ShardLabel own, ShardLabel sender, const raft::Message& message) {
    const bool is_reply = std::holds_alternative<raft::AppendReply>(message.body) ||
                          std::holds_alternative<raft::VoteReply>(message.body);
    return (is_reply && sender.shard == ShardId{}) || takes_orders_from(own, sender);
}

}  // namespace cmq::engine
