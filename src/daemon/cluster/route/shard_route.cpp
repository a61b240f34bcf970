#include "cluster/route/shard_route.h"

#include <functional>
#include <string>
#include <utility>

#include "broker/shards/owners.h"

namespace cmq::cluster {
namespace {

std::optional<broker::OwnedName> owned_name_in(const Call& call) {
    if (const auto* command = std::get_if<broker::Command>(&call.what))
        return broker::owned_name_of(*command);
    if (const auto* query = std::get_if<broker::Query>(&call.what))
        return broker::owned_name_of(*query);
    const auto* test = std::get_if<broker::TestSubscription>(&call.what);
    if (!test) return std::nullopt;
    return broker::owned_name(broker::space_of(broker::Namespace{test->space}, broker::Kind::topic),
                              test->topic);
}

/// Returns the node whose shard must serve the call; 0: it is not about a node.
NodeId node_named_in(const Call& call) {
    const auto* request = std::get_if<engine::ClusterRequest>(&call.what);
    if (!request) return {};
    if (const auto* removal = std::get_if<broker::RemoveNode>(request)) return removal->node;
    if (const auto* transfer = std::get_if<broker::TransferLead>(request)) return transfer->node;
    const auto* drain = std::get_if<broker::DrainNode>(request);
    return drain ? drain->node : NodeId{};
}

}  // namespace

void ShardRoutes::know(SharedDirectory directory) {
    if (!directory || directory->head.layout.settings.replicas == 0) return;
    const std::lock_guard lock(mutex_);
    map_.learn(std::move(directory));
    const auto post = map_.post_of(self_);
    own_ = post.duty == broker::Duty::replica ? post.shard : ShardId{};
    if (map_.has_several_shards()) has_several_ = true;
    is_scaled_ = true;
}

/// A hint that is repeated may be older than what answers have said since.
NodeId ShardRoutes::hint_leader(ShardId shard, NodeId leader) {
    const std::lock_guard lock(mutex_);
    if (!map_.has_node(shard, leader)) return {};
    const auto before = std::exchange(hinted_[shard], leader);
    if (before == leader) return {};
    map_.learn_leader(shard, leader);
    return shard == own_.load() || before == self_ ? NodeId{} : before;
}

ShardId ShardRoutes::shard_of(const Call& call) const {
    if (call.shard != ShardId{}) return call.shard;
    if (!has_several_) return broker::first_shard;
    if (const auto* command = std::get_if<broker::Command>(&call.what))
        if (const auto* retire = std::get_if<broker::RetireShard>(&command->action))
            return retire->shard;
    const auto name = owned_name_in(call);
    const auto node = node_named_in(call);
    const std::lock_guard lock(mutex_);
    if (name) return map_.shard_of(*name);
    if (node == NodeId{}) return broker::first_shard;
    const auto post = map_.post_of(node);
    const bool is_member = post.duty == broker::Duty::replica || post.duty == broker::Duty::leaving;
    return is_member ? post.shard : broker::first_shard;
}

std::vector<ShardId> ShardRoutes::shards_of(broker::Namespace space) const {
    const std::lock_guard lock(mutex_);
    return map_.shards_of(space);
}

std::vector<ShardId> ShardRoutes::live_shards() const {
    const std::lock_guard lock(mutex_);
    return map_.live_shards();
}

ShardReach ShardRoutes::reach_of(ShardId shard, const std::set<NodeId>& connected) const {
    const std::lock_guard lock(mutex_);
    return map_.reach_of(shard, connected);
}

bool ShardRoutes::is_removed(ShardId shard) const {
    const std::lock_guard lock(mutex_);
    return map_.is_removed(shard);
}

std::uint32_t ShardRoutes::lane_of(const Call& call) const {
    if (!has_several_) return 0;
    const auto name = owned_name_in(call);
    return name ? static_cast<std::uint32_t>(std::hash<std::string>{}(name->name)) | 1U : 1U;
}

NodeId ShardRoutes::leader_for(const Call& call, NodeId own_leader) const {
    const auto shard = shard_of(call);
    if (shard == own_.load()) return own_leader;
    const std::lock_guard lock(mutex_);
    return map_.leader_of(shard);
}

Routing::Next ShardRoutes::begin(const Call& call, Routing& routing, NodeId tried, Steady now) {
    const auto shard = shard_of(call);
    if (shard == own_.load()) {
        routing.stay_in_shard();
        return Routing::Here{tried};
    }
    const std::lock_guard lock(mutex_);
    if (call.shard == shard && map_.is_removed(shard)) return broker::Reason::not_leader;
    const auto node = map_.node_to_ask(shard, tried);
    routing.go_to(shard, node, now);
    if (node == NodeId{}) return routing.missed(Routing::Miss::no_hint, now);
    if (node == self_) return Routing::Here{};  // It comes or goes, and may lead meanwhile.
    return Routing::There{node};
}

void ShardRoutes::begin_at(const Call& call, Routing& routing, NodeId node, Steady now) const {
    const auto shard = shard_of(call);
    if (shard == own_.load()) return routing.stay_in_shard();
    routing.go_to(shard, node, now);
}

std::optional<Routing::Next> ShardRoutes::after(const Call& call, Routing& routing,
                                                const broker::Answer& answer, Source source,
                                                Steady now) {
    using broker::Reason;
    if (!answer.outcome) {
        const auto& refusal = answer.outcome.error();
        const auto reason = refusal.reason;
        if (reason == Reason::not_leader || (reason == Reason::stopping && source == Source::there))
            return after_not_led(call, routing, refusal.leader, source, now);
        if (reason == Reason::unknown_outcome) return routing.failed(Code::unknown_outcome, now);
        if (reason == Reason::moving) return routing.moving(now);
        if (reason == Reason::moved && is_removed(refusal.shard)) return routing.moved_back(now);
        if (reason == Reason::moved && call.shard == ShardId{})
            return after_moved(call, routing, refusal.shard, now);
    }
    const bool needs_leader = !std::holds_alternative<broker::QueryTrack>(call.what);
    if (routing.other_shard() != ShardId{} && needs_leader) {
        const std::lock_guard lock(mutex_);
        map_.learn_leader(routing.other_shard(), routing.asked());
    }
    return std::nullopt;
}

/// A shard that names an earlier owner has yet to adopt the directory that this node has.
Routing::Next ShardRoutes::after_moved(const Call& call, Routing& routing, ShardId owner,
                                       Steady now) {
    const auto asked = routing.other_shard() != ShardId{} ? routing.other_shard() : own_.load();
    if (const auto name = owned_name_in(call)) {
        const std::lock_guard lock(mutex_);
        map_.learn_owner(*name, owner);
        if (map_.has_several_shards()) has_several_ = true;
    }
    return shard_of(call) > asked ? routing.redirected(now) : routing.moved_back(now);
}

Routing::Next ShardRoutes::after_not_led(const Call& call, Routing& routing, NodeId leader,
                                         Source source, Steady now) {
    const auto shard = routing.other_shard();
    if (shard == ShardId{}) {
        // While the call waited, the name may have moved, or this node may have left its shard.
        if (shard_of(call) != own_.load()) return routing.redirected(now);
        return source == Source::here ? routing.refused_here(leader, now)
                                      : routing.refused_there(now);
    }
    if (leader == NodeId{}) return routing.missed(Routing::Miss::no_leader, now);
    const std::lock_guard lock(mutex_);
    // A founder that has not forked yet names the leader of the parent.
    const bool is_hint = leader != routing.asked() && map_.has_node(shard, leader);
    if (is_hint) map_.learn_leader(shard, leader);
    return routing.missed(is_hint ? Routing::Miss::hint : Routing::Miss::no_hint, now);
}

}  // namespace cmq::cluster
