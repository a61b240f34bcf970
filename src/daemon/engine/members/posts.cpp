#include "engine/members/posts.h"

#include <algorithm>
#include <string>

#include "api/limits.h"
#include "base/bytes.h"

namespace cmq::engine {

broker::NodePost post_of(const broker::ShardLayout& layout, NodeId node) {
    const auto post = layout.posts.find(node);
    return post == layout.posts.end() ? broker::NodePost{} : post->second;
}

const broker::NodeEntry* successor_of(const std::vector<broker::NodeEntry>& nodes, NodeId node) {
    const broker::NodeEntry* successor = nullptr;
    for (const auto& row : nodes)
        if (broker::number_of(row.node) == broker::number_of(node) &&
            row.node > (successor ? successor->node : node))
            successor = &row;
    return successor;
}

Postings postings_of(const broker::ShardLayout& layout, const std::vector<broker::NodeEntry>& nodes,
                     ShardId shard, const std::vector<Member>& members) {
    Postings postings;
    for (const auto& row : nodes) {
        const bool is_member = std::ranges::count(members, row.node, &Member::id) > 0;
        const auto post = post_of(layout, row.node);
        if (!is_member && post.shard == shard && post.duty == broker::Duty::replica &&
            successor_of(nodes, row.node) == nullptr)
            postings.joining.push_back(row.node);
    }
    for (const auto& member : members) {
        // The founders of a shard are incoming until the first shard has heard of it.
        const auto post = post_of(layout, member.id);
        const bool stays = std::ranges::count(nodes, member.id, &broker::NodeEntry::node) > 0 &&
                           post.shard == shard && post.duty < broker::Duty::leaving;
        if (!stays) postings.leaving.push_back(member.id);
    }
    return postings;
}

bool knows_epoch(const broker::ShardLayout& layout, ShardId shard, ShardEpoch epoch) {
    const auto entry = layout.shards.find(shard);
    return epoch == (entry == layout.shards.end() ? ShardEpoch{} : entry->second.epoch);
}

AddNode renewal_request(const broker::NodeEntry& self, Stamp now) {
    AddNode add;
    add.token = "renewal:";
    Encoder(add.token).u64(self.node.value);
    add.token_expires = now + std::chrono::seconds{broker::token_lifetime.most};
    add.peer_address = self.peer_address;
    add.endpoint = self.endpoint;
    add.zone = self.zone;
    add.replaces = self.node;
    add.knows = broker::newest_format();
    add.key = self.key;
    return add;
}

/// A successor with another key is another machine, by which an operator replaces this one.
NodeId renewed_id(const std::vector<broker::NodeEntry>& nodes, const broker::NodeEntry& self) {
    const auto* successor = successor_of(nodes, self.node);
    return successor && successor->key == self.key ? successor->node : NodeId{};
}

}  // namespace cmq::engine
