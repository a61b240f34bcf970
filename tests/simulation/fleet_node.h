// tests/simulation/fleet_node.h: one machine of a Fleet, with its agent. Only for the sources of
// Fleet.
#pragma once

#include <deque>

#include "cluster/route/shard_route.h"
#include "tests/simulation/fleet.h"

namespace cmq::simulation {

class Fleet::Node final : public cluster::Surroundings {
public:
    Node(Fleet& its_fleet, std::size_t its_number, std::uint64_t seed)
        : fleet(its_fleet), number(its_number), seeds(seed) {}

    NodeId id() const { return settings.self; }
    bool up() const { return machine && !machine->failed(); }
    /// Connects the engine's ports to the network and to the agent.
    void wire();
    /// Returns a function that has `done` called on the agent's thread, unless the process ends.
    engine::Continuation deferred(engine::Continuation done);
    /// Runs `task` on the agent's thread, unless the process of `its_life` has ended.
    void post(std::uint64_t its_life, std::function<void()> task);
    /// What a router does with a request that is for this node.
    void serve(engine::Request request, engine::Continuation done, NodeId tried = {});

    Steady now() const override { return fleet.now(); }
    const broker::NodeEntry& self() const override { return settings.group.self; }
    const cluster::LocalShard& local() const override { return seen; }
    void submit(engine::Request request, engine::Continuation done) override;
    void route(broker::Command command, std::shared_ptr<const void> owner,
               engine::Continuation done) override;
    void call(NodeId to, cluster::ShardCall request,
              std::function<void(Result<cluster::ShardAnswer>)> done) override;
    void keep(cluster::SharedDirectory directory) override;
    void hint_leader(ShardId shard, NodeId leader) override;
    void found_shard(engine::ForkOrder order) override;
    void fence(engine::ShardLabel repaired, std::function<void(bool)> done) override;
    void renew() override;

    Fleet& fleet;
    const std::size_t number;
    std::mt19937_64 seeds;

    // These outlive a crash.
    std::unique_ptr<support::Disk> disk;
    Machine::Settings settings;
    cluster::SharedDirectory kept;
    Steady back_at = Steady::max();  // down until then
    bool is_lost = false, is_dropped = false;

    // These are the process.
    std::uint64_t life = 0;  // counts the processes that have ended
    std::unique_ptr<Machine> machine;
    std::optional<cluster::ShardRoutes> routes;
    std::unique_ptr<cluster::ShardAgent> agent;
    cluster::LocalShard seen;
    std::deque<std::function<void()>> tasks;  // for the agent's thread
    Steady wake;                              // it has something to do
    Steady agent_wake;

private:
    void take(engine::ShardNews news);
};

}  // namespace cmq::simulation
