#include "cluster/shards/shard_map.h"

#include <algorithm>
#include <set>
#include <utility>

#include "api/cluster.h"
#include "broker/shards/owners.h"

namespace cmq::cluster {
namespace {

/// Clients choose the names, so there may be any number before the directory has their owner.
constexpr std::size_t learnt_owners_max = 10'000;

}  // namespace

void ShardMap::learn(SharedDirectory directory) {
    if (!directory || (directory_ && directory->head.version <= directory_->head.version)) return;
    directory_ = std::move(directory);
    std::erase_if(owners_, [this](const auto& entry) {
        return broker::owner_of(directory_->owners, entry.first) >= entry.second ||
               is_removed(entry.second) ||
               broker::stage_of_shard(directory_->head.layout, entry.second) ==
                   broker::ShardStage::abandoned;
    });
    nodes_.clear();
    for (const auto& entry : directory_->head.nodes) {
        const auto post = post_of(entry.node);
        if (post.duty == broker::Duty::spare || post.duty == broker::Duty::released) continue;
        if (!broker::is_backup_node(entry)) nodes_[post.shard].push_back(entry.node);
    }
    // A node that comes or goes may know no leader, and would hold a request while it waits.
    const auto stays = [this](NodeId node) {
        const auto post = post_of(node);
        return post.duty != broker::Duty::leaving && post.relieves == NodeId{};
    };
    for (auto& of_shard : nodes_) std::ranges::stable_partition(of_shard.second, stays);
    std::erase_if(leaders_, [this](const auto& led) { return !has_node(led.first, led.second); });
}

void ShardMap::learn_owner(const broker::OwnedName& name, ShardId shard) {
    if (shard <= shard_of(name) || is_removed(shard)) return;
    if (owners_.size() >= learnt_owners_max) owners_.clear();
    owners_.insert_or_assign(name, shard);
}

void ShardMap::learn_leader(ShardId shard, NodeId leader) {
    if (has_node(shard, leader)) leaders_.insert_or_assign(shard, leader);
}

bool ShardMap::has_several_shards() const {
    if (!owners_.empty()) return true;
    if (!directory_) return false;
    const auto& shards = directory_->head.layout.shards;
    return shards.size() > shards.count(broker::first_shard);
}

ShardId ShardMap::shard_of(const broker::OwnedName& name) const {
    const auto listed = directory_
                            ? broker::owner_of(directory_->owners, directory_->head.layout, name)
                            : broker::first_shard;
    const auto learnt = owners_.find(name);
    return learnt == owners_.end() ? listed : std::max(listed, learnt->second);
}

std::vector<ShardId> ShardMap::shards_of(broker::Namespace space) const {
    const auto customer = broker::space_of(space, broker::Kind::queue);
    const auto listed =
        directory_ ? broker::owners_of(directory_->owners, directory_->head.layout, customer)
                   : std::vector<ShardId>{broker::first_shard};
    std::set<ShardId> all(listed.begin(), listed.end());
    for (const auto& [name, shard] : owners_)
        if (broker::space_of(name.space, broker::Kind::queue) == customer) all.insert(shard);
    return {all.begin(), all.end()};
}

std::vector<ShardId> ShardMap::live_shards() const {
    std::set<ShardId> all{broker::first_shard};
    for (const auto& learnt : owners_) all.insert(learnt.second);
    if (directory_)
        for (const auto& [shard, entry] : directory_->head.layout.shards)
            if (entry.stage == broker::ShardStage::live) all.insert(shard);
    return {all.begin(), all.end()};
}

bool ShardMap::is_removed(ShardId shard) const {
    return directory_ && broker::is_removed(directory_->head.layout, shard);
}

broker::NodePost ShardMap::post_of(NodeId node) const {
    if (!directory_) return {};
    const auto& head = directory_->head;
    if (const auto post = head.layout.posts.find(node); post != head.layout.posts.end())
        return post->second;
    if (std::ranges::find(head.nodes, node, &broker::NodeEntry::node) != head.nodes.end())
        return {};
    return {ShardId{}, broker::Duty::spare};
}

bool ShardMap::has_node(ShardId shard, NodeId node) const {
    const auto nodes = nodes_.find(shard);
    return nodes != nodes_.end() && std::ranges::find(nodes->second, node) != nodes->second.end();
}

NodeId ShardMap::leader_of(ShardId shard) const {
    const auto leader = leaders_.find(shard);
    return leader == leaders_.end() ? NodeId{} : leader->second;
}

ShardReach ShardMap::reach_of(ShardId shard, const std::set<NodeId>& connected) const {
    if (!nodes_.contains(shard)) return ShardReach::majority;  // The directory is too old to tell.
    int inside = 0, outside = 0;  // by how many the connected nodes outnumber the others
    int in_first = 0;
    for (const auto& row : directory_->head.nodes) {
        if (post_of(row.node).duty == broker::Duty::released || broker::is_backup_node(row))
            continue;
        const int vote = connected.contains(row.node) ? 1 : -1;
        (has_node(shard, row.node) ? inside : outside) += vote;
        if (has_node(broker::first_shard, row.node)) in_first += vote;
    }
    if (inside > 0) return ShardReach::majority;
    // A lone spare is a majority of the nodes outside the shard, and yet knows nothing.
    const bool is_with_cluster = in_first > 0 || inside + outside > 0;
    return outside > 0 && is_with_cluster ? ShardReach::minority : ShardReach::cut_off;
}

/// The next node is remembered as a guess, so that other requests do not begin with the one that
/// failed.
NodeId ShardMap::node_to_ask(ShardId shard, NodeId tried) {
    if (const auto leader = leader_of(shard); leader != NodeId{} && leader != tried) return leader;
    const auto found = nodes_.find(shard);
    if (found == nodes_.end()) return {};
    const auto& nodes = found->second;
    auto next = std::ranges::find(nodes, tried);
    if (next == nodes.end() || ++next == nodes.end()) next = nodes.begin();
    leaders_.insert_or_assign(shard, *next);
    return *next;
}

}  // namespace cmq::cluster
