#include "cluster/shards/removal.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/shards/owners.h"
#include "engine/members/posts.h"

namespace cmq::cluster {
namespace {

broker::Answer removal_refused(broker::Reason reason, std::string why = {}) {
    return {tl::unexpected(broker::Refusal{reason, std::move(why)}), {}};
}

broker::Answer removal_postponed(std::string why) {
    return removal_refused(broker::Reason::removal_waits, std::move(why));
}

broker::Answer without_leader_of(ShardId shard) {
    return removal_refused(broker::Reason::shard_unavailable,
                           "shard " + std::to_string(shard.value));
}

std::vector<NodeId> nodes_removed_with(const broker::ShardLayout& layout, ShardId shard) {
    std::vector<NodeId> nodes;
    for (const auto& [node, post] : layout.posts)
        if (broker::ends_with_shard(layout, post.shard, shard)) nodes.push_back(node);
    return nodes;
}

/// Leaves out the names of namespaces that were deleted.
broker::Answer shard_contents(const broker::DirectoryCopy& directory, ShardId shard,
                              const std::vector<broker::OwnedName>& names) {
    std::map<broker::Namespace, std::string> spaces;
    for (const auto& view : directory.tenants.namespaces)
        spaces[view.number] = view.name.empty() ? std::to_string(view.number.value) : view.name;
    broker::ShardContents contents{nodes_removed_with(directory.head.layout, shard)};
    for (const auto& [space, name] : names) {
        const auto known = spaces.find(broker::rest_of(space).space);
        if (known == spaces.end() || ++contents.total > broker::listed_shard_items_max) continue;
        const auto* kind = broker::kind_of(space) == broker::Kind::topic ? "topic" : "queue";
        contents.items.push_back({name.empty() ? "namespace" : kind, known->second, name});
    }
    return {broker::Reply{std::move(contents)}, {}};
}

broker::Answer owned_contents(const broker::DirectoryCopy& directory, ShardId shard) {
    std::vector<broker::OwnedName> names;
    for (const auto& [name, owner] : directory.owners)
        if (owner == shard) names.push_back(name);
    return shard_contents(directory, shard, names);
}

/// The rest of a namespace has links only if it has schedules.
broker::Answer stored_contents(const broker::DirectoryCopy& directory,
                               const broker::ShardState& state) {
    std::vector<broker::OwnedName> names;
    for (const auto& load : state.loads)
        if (!load.name.name.empty() || !load.links.empty()) names.push_back(load.name);
    return shard_contents(directory, state.report.shard, names);
}

}  // namespace

void ShardRemoval::begin() const {
    using enum broker::ShardStage;
    const auto& layout = directory->head.layout;
    const auto stage = broker::stage_of_shard(layout, wish.shard);
    if (!layout.shards.contains(wish.shard))
        return done(removal_refused(broker::Reason::shard_missing));
    if (stage == removed || (stage == abandoned && nodes_removed_with(layout, wish.shard).empty()))
        return done({broker::Reply{broker::ShardContents{}}, {}});
    if (recovery) return give_up_in_recovery();
    if (!coordinator.is_active() || !coordinator.has_heard_enough())
        return done(removal_postponed("shard 1 has a new leader, which waits for reports"));
    if (stage != live && (!wish.is_lost || has_serving_parent()))
        return done(removal_refused(broker::Reason::cannot_remove,
                                    "it is only planned; see: cmq cluster split --cancel"));
    const auto leaders = coordinator.leaders();
    const auto leader = leaders.find(wish.shard);
    if (leader == leaders.end())
        return wish.is_lost ? give_up() : done(without_leader_of(wish.shard));
    if (!wish.is_lost) return retire(leader->second);
    done(removal_refused(broker::Reason::cannot_remove, "it has a leader, so it is not lost"));
}

/// Such a parent may yet finish the split.
bool ShardRemoval::has_serving_parent() const {
    const auto parent = directory->head.layout.shards.at(wish.shard).parent;
    const auto reports = leader_reports(*directory, coordinator.reports(), around.now());
    return parent != ShardId{} && !(reports.contains(parent) && reports.at(parent)->is_recovering);
}

void ShardRemoval::retire(NodeId leader) const {
    if (!wish.is_dry_run)
        return around.route({{}, broker::RetireShard{wish.shard}}, nullptr, conclusion());
    const auto described = [copy = directory, shard = wish.shard,
                            then = done](const Result<ShardAnswer>& answer) {
        const auto* state = answer ? std::get_if<broker::ShardState>(&*answer) : nullptr;
        then(state ? stored_contents(*copy, *state) : without_leader_of(shard));
    };
    around.call(leader, broker::DescribeShard{true}, described);
}

void ShardRemoval::give_up() const {
    for (const auto& led : coordinator.leaders())
        if (broker::ends_with_shard(directory->head.layout, led.first, wish.shard))
            return done(removal_postponed("a shard has just split off it"));
    if (wish.is_dry_run) return done(owned_contents(*directory, wish.shard));
    around.submit(engine::request_of({{}, broker::DropShard{wish.shard, true}}, {}), conclusion());
}

/// The recovery may be waiting for this very shard, and the directory cannot change until it ends.
void ShardRemoval::give_up_in_recovery() const {
    if (wish.is_lost && recovery->misses(wish.shard)) {
        if (wish.is_dry_run) return done(owned_contents(*directory, wish.shard));
        recovery->give_up(wish.shard);
    }
    std::string why = "shard 1 is recovering from a repair";
    for (const auto& numbered : directory->head.layout.shards)
        if (recovery->misses(numbered.first))
            why += ", and waits for shard " + std::to_string(numbered.first.value);
    done(removal_postponed(std::move(why)));
}

/// Returns what answers the request once its command has ended.
engine::Continuation ShardRemoval::conclusion() const {
    return [copy = directory, shard = wish.shard, then = done](const broker::Answer& answer) {
        if (answer.outcome) return then(owned_contents(*copy, shard));
        const auto reason = answer.outcome.error().reason;
        const bool is_open =
            reason == broker::Reason::not_leader || reason == broker::Reason::unknown_outcome;
        then(is_open ? removal_postponed("a leader is changing") : answer);
    };
}

std::optional<ShardId> retired_shard(const broker::DirectoryCopy& directory, const Reports& reports,
                                     Steady now) {
    for (const auto& [shard, report] : leader_reports(directory, reports, now))
        if (report->split && report->split->stage == broker::SplitStage::retired &&
            engine::knows_epoch(directory.head.layout, shard, report->epoch))
            return shard;
    return std::nullopt;
}

}  // namespace cmq::cluster
