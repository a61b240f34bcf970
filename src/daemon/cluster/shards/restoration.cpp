#include "cluster/shards/restoration.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "api/limits.h"
#include "broker/shards/directory_change.h"
#include "broker/shards/owners.h"
#include "engine/members/posts.h"

namespace cmq::cluster {
namespace {

constexpr auto versions_per_epoch = broker::directory_version(ShardEpoch{1}, {}).value;

/// One request at the node that was asked. Each open call holds it.
struct Restoration {
    Surroundings& around;
    ShardAgent& agent;
    RestoreShard request;
    std::function<void(Result<broker::DirectoryCopy>)> done;
    std::set<NodeId> answered{};
    std::map<ShardId, NodeId> leaders{};
    std::size_t open_calls = 0;

    void call(NodeId to, const ShardCall& question,
              const std::function<void(Result<ShardAnswer>)>& then) {
        if (to == around.self().node) return agent.on_call(to, question, then);
        around.call(to, question, then);
    }

    void hear(NodeId node, const Result<ShardAnswer>& result) {
        if (const auto* answer = result ? std::get_if<CensusAnswer>(&*result) : nullptr) {
            answered.insert(node);
            if (answer->leads) leaders[answer->shard] = node;
            if (answer->directory.head.version > request.newest.head.version)
                request.newest = answer->directory;
        }
        if (--open_calls == 0) ask_leader();
    }

    Status check_is_lost() const {
        const auto& head = request.newest.head;
        const auto name = "shard " + std::to_string(request.shard.value);
        if (broker::stage_of_shard(head.layout, request.shard) != broker::ShardStage::live)
            return fail(Code::not_found, "the cluster has no " + name + " any more");
        for (const auto& row : head.nodes) {
            const auto post = engine::post_of(head.layout, row.node);
            if (post.shard != request.shard || post.duty == broker::Duty::released ||
                broker::is_backup_node(row) || !answered.contains(row.node))
                continue;
            return fail(Code::exists,
                        "node " + std::to_string(broker::number_of(row.node)) + " of " + name +
                            " is running, and may have newer data than the backup. To keep that, "
                            "see --alone in: cmq repair --help. Otherwise stop all nodes of the "
                            "shard first");
        }
        return {};
    }

    void ask_leader() {
        if (const auto lost = check_is_lost(); !lost) return done(tl::unexpected(lost.error()));
        if (leaders.empty())
            return done(fail(Code::unavailable,
                             "no shard has a leader; if all are lost, restore the whole backup"));
        call(leaders.begin()->second, request, [then = done](const Result<ShardAnswer>& result) {
            if (!result) return then(fail(Code::unavailable, result.error().message));
            const auto* answer = std::get_if<CensusAnswer>(&*result);
            broker::DirectoryCopy listing;
            if (!answer || !broker::apply_change(listing, answer->directory))
                return then(fail(Code::internal, "a leader has answered without a directory"));
            then(std::move(listing));
        });
    }
};

}  // namespace

void admit_restored(Surroundings& surroundings, ShardAgent& agent, RestoreShard request,
                    std::function<void(Result<broker::DirectoryCopy>)> done) {
    if (!agent.directory()) return done(fail(Code::not_found, "the cluster has no shards"));
    if (request.shard == ShardId{}) {
        auto copy = *agent.directory();
        request.node.node = broker::node_id(copy.head.next_node_number, 1);
        copy.head.nodes = {request.node};
        return done(std::move(copy));
    }
    request.newest = broker::change_between({}, *agent.directory());
    const auto rows = request.newest.head.nodes;
    const auto restoration = std::make_shared<Restoration>(
        Restoration{surroundings, agent, std::move(request), std::move(done)});
    restoration->open_calls = rows.size();
    for (const auto& row : rows)
        restoration->call(row.node, Census{},
                          [restoration, node = row.node](const Result<ShardAnswer>& result) {
                              restoration->hear(node, result);
                          });
}

NodeId node_with_key(const broker::DirectoryHead& head, std::string_view key) {
    for (const auto& row : head.nodes)
        if (row.key == key) return row.node;
    return {};
}

std::vector<NodeId> nodes_posted_to(const broker::DirectoryHead& head, ShardId shard) {
    std::vector<NodeId> nodes;
    for (const auto& row : head.nodes)
        if (engine::post_of(head.layout, row.node).shard == shard) nodes.push_back(row.node);
    return nodes;
}

/// The version is in the upper half of its epoch, which no log reaches. It follows the time of the
/// request, so that a later one prevails even if the leader that served the earlier one was away.
broker::DirectoryCopy provisional_directory(broker::DirectoryCopy copy,
                                            const RestoreShard& request) {
    auto& head = copy.head;
    for (const auto node : nodes_posted_to(head, request.shard)) {
        std::erase_if(head.nodes, [node](const auto& row) { return row.node == node; });
        std::erase(copy.tenants.imported, node.value);
        head.layout.posts.erase(node);
    }
    head.next_node_number += broker::nodes_max;  // Lost entries may have given these out.
    auto& added = head.nodes.emplace_back(request.node);
    added.node = broker::node_id(head.next_node_number++, 1);
    head.layout.posts[added.node] = {request.shard, broker::Duty::replica};
    auto& version = head.version.value;
    const auto upper_half = version - version % versions_per_epoch + versions_per_epoch / 2;
    const auto moment = static_cast<std::uint64_t>(milliseconds_of(request.expires));
    version = std::max(version + 1, upper_half + moment % (versions_per_epoch / 4));
    return copy;
}

ShardEpoch next_epoch(const broker::DirectoryHead& head, ShardId shard, ShardEpoch own) {
    auto last = own.value;
    if (const auto entry = head.layout.shards.find(shard); entry != head.layout.shards.end())
        last = std::max(last, entry->second.epoch.value);
    if (shard == broker::first_shard)
        last = std::max(last, head.version.value / versions_per_epoch);
    return ShardEpoch{last + 1};
}

}  // namespace cmq::cluster
