// tests/simulation/long_polls.h: clients whose receives wait at any node while the leader changes.
//
// Each receive goes its way by the production rules (cluster/route/routing.h, engine::Group); the
// links between nodes, and how their ends are noticed, are simulated. A receive must end with a
// message, or with "no message" when its own time is up: not sooner, and later only for as long as
// nobody led.
#pragma once

#include <array>
#include <list>
#include <memory>
#include <optional>
#include <random>
#include <string>

#include "cluster/route/routing.h"
#include "tests/simulation/cluster.h"

namespace cmq::simulation {

class LongPolls {
public:
    /// What changes the leader.
    enum class Change : std::uint8_t { hand_over, kill, power_cut, cut_off };
    static constexpr std::size_t changes = 4;

    /// The queue exists. Outlives the cluster's last step.
    LongPolls(Cluster& cluster, std::string queue, std::uint64_t seed);

    void ask(std::size_t node, std::chrono::seconds wait);
    void send();  // one message
    /// The leader goes. What its own clients wait for counts no more, unless it only hands over.
    void change_leader(Change how);
    /// All nodes are well again, and a while later every receive has ended.
    void settle();
    void live(std::chrono::milliseconds time);

    const std::optional<std::string>& problem() const { return problem_; }
    struct Counts {
        std::uint64_t received = 0, empty = 0;
        std::array<std::uint64_t, changes> outlived{};  // receives that a change did not end
    };
    const Counts& counts() const { return counts_; }

private:
    struct Poll;
    using Shared = std::shared_ptr<Poll>;

    engine::Request request(const Poll& poll, bool relayed) const;
    void go_on(const Shared& poll, const cluster::Routing::Next& next);
    void ask_here(const Shared& poll, raft::NodeId tried);
    void ask_there(const Shared& poll, raft::NodeId leader);
    void answered_there(const Shared& poll, const broker::Answer& answer);
    void end(const Shared& poll, const broker::Answer& answer);
    void watch_links();
    void watch(const Shared& poll);
    void wrong(const Poll& poll, const std::string& what);

    Cluster& cluster_;
    const std::string queue_;
    std::mt19937_64 chance_;
    std::list<Shared> polls_;
    std::optional<std::string> problem_;
    Counts counts_;
    std::size_t gone_ = 0;  // the node that led: its clients do not count; 0: none
    Steady led_since_;      // every node that is well knows the leader
    std::uint64_t sent_ = 0;
};

}  // namespace cmq::simulation
