// tests/simulation/fleet.h: a cluster of shards and spares, a network, and their clients.
//
// Production raft, log, engine, broker, ShardAgent and routing on simulated disks, links and
// clocks, in one thread. Same seed, same run. It begins as one node; the others join it.
//
// All the time it checks that no name is served by two shards; `finish` checks that each name has
// an owner, that the replicas of each shard have one state, and what the customers saw.
//
// Where to read: fleet.cpp (nodes, time, troubles), fleet_network.cpp (links, routing, and what a
// node's agent is given), fleet_checks.cpp.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "broker/shards/shard_view.h"
#include "cluster/route/routing.h"
#include "cluster/shards/agent.h"
#include "tests/simulation/cluster.h"

namespace cmq::simulation {

class Fleet {
public:
    struct Options {
        std::size_t nodes = 4;      // that `grow` brings together
        std::size_t zones = 3;      // node 1 is in "a", node 2 in "b", and so on in turn
        std::int64_t replicas = 3;  // set before the second node joins
        bool troubles = false;      // during `run`: kills, power cuts, cut links, lost messages
        ClusterPlanted planted = {};
        bool forgets = false;          // the log is kept for nobody, so states are sent
        bool customers = true;         // false: only the test asks
        std::uint64_t disk_bytes = 0;  // that each node reports; 0: plenty
        /// The budget for automatic history of every third node; the others have two or three times
        /// as much. Unless it is 0, the customers' queue with rewinds keeps automatic history.
        std::uint64_t history_bytes = 0;
    };
    Fleet(std::uint64_t seed, Options options);
    ~Fleet();

    // Time. It stands still once there is a problem.
    void live(std::chrono::milliseconds time);
    /// Until `done`, which is asked after each step; false: not within `limit`.
    bool live_until(std::chrono::milliseconds limit, const std::function<bool()>& done);
    /// `hook` runs after each step, and may strike; it must not let time pass. Null: none.
    void on_step(std::function<void()> hook) { hook_ = std::move(hook); }
    Steady now() const { return clock_.ticks; }
    Stamp wall() const { return clock_.now; }

    /// Until Options::nodes have joined, it is settled, and the customers' queues are there.
    bool grow();
    /// Grows, lives through `time` with Options::troubles, and finishes.
    std::optional<std::string> run(std::chrono::milliseconds time);
    /// Mends links, starts all nodes but the lost ones, drains the queues, and checks. What is
    /// wrong, or nothing.
    std::optional<std::string> finish();
    const std::optional<std::string>& problem() const { return problem_; }

    // The operator. These let time pass until there is an answer. Nodes are numbered from 1 in
    // order of joining, and keep their number when they are renewed.
    std::size_t join(const std::string& zone);  // 0: it could not, which is a problem
    bool set(const broker::SetScale& scale);
    broker::Outcome plan(const broker::PlanShard& wish);  // a ShardPlan
    bool remove_shard(const broker::RemoveShard& wish);   // asks again for two minutes
    /// Does what `cmq restore --shard` does with the disk of a replica, and returns the new node,
    /// which is not started yet. 0: the cluster has refused it.
    std::size_t restore(ShardId shard, const support::Disk& backup);
    /// Through any node that is up. See `ask` for `shard`.
    broker::Outcome call(const engine::Request& request, ShardId shard = {});

    /// Asks a node as a client does: it routes the request to `shard`, or, if that is 0, to the
    /// owner of its name or else to the first shard. Lists are not merged. If the node stops, no
    /// answer comes.
    void ask(std::size_t number, engine::Request request, engine::Continuation done,
             ShardId shard = {});
    void ask(std::size_t number, const broker::Command& command, engine::Continuation done);

    // Troubles. A node stays down until `start` or `finish`.
    void kill(std::size_t number);
    void cut_power(std::size_t number, support::Survive what = support::Survive::none);
    void lose(std::size_t number);   // killed, and `finish` leaves it down; `start` brings it back
    void start(std::size_t number);  // nothing if it is up
    void cut_off(std::size_t number);
    void cut_link(std::size_t from, std::size_t to) { cut_.insert({from, to}); }  // one way
    void mend_links() { cut_.clear(); }
    void trouble(bool begins) { faulty_ = begins; }  // at random, as in `run`

    // What there is to see.
    std::size_t count() const { return nodes_.size(); }
    bool is_up(std::size_t number) const;
    bool is_dropped(std::size_t number) const;  // from the directory: it stopped, with its data
    NodeId id(std::size_t number) const;        // its present incarnation
    std::size_t number_of(NodeId id) const;     // 0: no node has that incarnation now
    const std::string& zone(std::size_t number) const;
    Machine& machine(std::size_t number);                        // it must be up
    cluster::ShardAgent& agent(std::size_t number);              // the same
    support::Disk& disk(std::size_t number);                     // with the directory "data"
    Machine::Settings& settings(std::size_t number);             // for its next start
    const cluster::LocalShard& local(std::size_t number) const;  // as its agent last saw it
    broker::ShardView view(std::size_t number);                  // of its state; it must be up
    std::size_t leader_of(ShardId shard) const;  // in the latest epoch and term; 0: nobody leads
    /// The newest copy that any node has had.
    const broker::DirectoryCopy& directory() const { return *directory_; }
    const broker::ShardLayout& layout() const { return directory_->head.layout; }
    broker::NodePost post(std::size_t number) const;            // by that copy
    std::vector<std::size_t> replicas_of(ShardId shard) const;  // by that copy
    /// No shard is planned; no node relieves another, leaves or waits to be renewed; and each live
    /// shard has a leader and no untrimmed split. Its replicas, but for lost ones, are in sync.
    bool is_settled();
    std::string standing() const;  // of all nodes, for a failed check

    Customers& customers() { return *customers_; }
    void silence() { next_act_ = Steady::max(); }  // of the customers
    void speak() { next_act_ = clock_.ticks; }
    std::uint64_t hash() const { return customers_->hash(); }

private:
    class Node;
    struct Errand;
    struct Exchange;
    /// Takes an answer to the node that asked: the function runs there.
    using Back = std::function<void(std::function<void()>)>;
    /// What a shard owns, by the furthest state that any of its nodes has had.
    struct Claim {
        ShardEpoch epoch{};
        std::uint64_t applied = 0;
        broker::Owners owners{};
        bool serves_nothing = false;  // it is recovering, or has retired
        bool is_given_up = false;     // its nodes may serve old data until they learn of that
    };

    // fleet.cpp
    void add_node(const broker::NodeEntry& self);
    void end(Node& ended);
    void work(Node& working);
    void step(Steady limit);
    void each_second();
    void strike(Node& struck);
    void act();
    void renew(Node& renewed, NodeId next);
    void at(Steady time, std::function<void()> happens);
    Node& node(std::size_t number) const;
    std::size_t any_node();  // that is up; 0: none
    void wrong(const std::string& what);
    std::uint64_t draw(std::uint64_t below) { return chance_() % below; }

    // fleet_network.cpp
    bool is_cut(std::size_t from, std::size_t to) const;
    bool carry(Node& from, NodeId to, std::function<void(Node&)> arrives);
    void exchange(Node& from, NodeId to, std::function<void(Node&, const Back&)> serve,
                  std::function<void(Code)> failed);
    void watch(const std::shared_ptr<Exchange>& open);
    void route(Node& from, engine::Request request, engine::Continuation done, ShardId shard);
    void go(const std::shared_ptr<Errand>& errand, const cluster::Routing::Next& next);
    void forward(const std::shared_ptr<Errand>& errand, NodeId to);
    void heard(const std::shared_ptr<Errand>& errand, const broker::Answer& answer, bool is_own);

    // fleet_checks.cpp
    void note_claim(Node& noted);
    void check_owners(bool is_at_rest);
    void check_hashes();
    bool is_settled(ShardId shard);
    bool have_applied_all();
    bool comes_to_rest();

    std::mt19937_64 chance_;
    Options options_;
    VirtualClock clock_;
    Coverage coverage_;
    std::vector<std::unique_ptr<Node>> nodes_;
    std::multimap<Steady, std::function<void()>> agenda_;  // messages under way, and timers
    std::set<std::pair<std::size_t, std::size_t>> cut_;    // from, to: nothing passes; 0: any node
    std::unique_ptr<Customers> customers_;
    cluster::SharedDirectory directory_;
    std::map<ShardId, Claim> claims_;
    std::function<void()> hook_;
    Steady next_act_, next_second_;
    bool faulty_ = false;
    std::uint64_t tokens_ = 0;
    std::optional<std::string> problem_;
};

}  // namespace cmq::simulation
