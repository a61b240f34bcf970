#include "cli/cluster/cluster_view.h"

#include "api/scale_rows.h"
#include "base/text.h"

namespace cmq::cmd {

broker::NodeView node_view(const client::ClusterNode& node) {
    using enum broker::Duty;
    broker::NodeView view;
    view.id = broker::node_id(node.number, node.incarnation);
    view.address = node.address;
    view.endpoint = node.endpoint;
    view.zone = node.zone;
    view.lag = node.lag;
    view.in_sync = node.in_sync;
    view.knows.value = node.newest_format;
    view.shard.value = node.shard;
    view.backup_key = node.backup_key;
    if (node.role == "leader") view.role = broker::NodeRole::leader;
    if (node.role == "learner") view.role = broker::NodeRole::learner;
    if (node.state == "down") view.state = broker::NodeState::down;
    if (node.state == "catching up") view.state = broker::NodeState::catching_up;
    if (node.digest == "matches") view.digest = broker::DigestMatch::matches;
    if (node.digest == "differs") view.digest = broker::DigestMatch::differs;
    for (const auto duty : {spare, incoming, leaving, released})
        if (node.duty == broker::name_of(duty)) view.duty = duty;
    return view;
}

namespace {

broker::ShardSummary shard_view(const client::ClusterShard& shard) {
    using enum broker::ShardStage;
    broker::ShardSummary view{.id = {shard.id},
                              .parent = {shard.parent},
                              .leader = {parse_digits(shard.leader).value_or(0)},
                              .stored_bytes = shard.stored_bytes,
                              .outbox_messages = shard.outbox_messages,
                              .disk_percent = static_cast<unsigned>(shard.disk_percent),
                              .is_recovering = shard.is_recovering};
    for (const auto stage : {planned, abandoned, removed})
        if (shard.stage == broker::name_of(stage)) view.stage = stage;
    if (shard.split == "finished") view.split = broker::SplitStage::finished;
    return view;
}

}  // namespace

broker::ClusterView cluster_view(const client::ClusterDetails& cluster) {
    broker::ClusterView view;
    view.settings = cluster.settings;
    for (const auto& node : cluster.nodes) view.nodes.push_back(node_view(node));
    for (const auto& shard : cluster.shards) view.shards.push_back(shard_view(shard));
    return view;
}

}  // namespace cmq::cmd
