// Nodes with the same configuration start, crash, freeze, lose their disks and their network, in
// virtual time. Their decisions are production code (cluster/join/bootstrap.h); joining and copying
// are reduced to the time that they take.

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "cluster/join/bootstrap.h"
#include "tests/simulation/settings.h"

using namespace cmq;
using namespace std::chrono_literals;
using cluster::Bootstrap;
using cluster::Greeting;

namespace {

using Standing = Greeting::Standing;
using Planted = Bootstrap::Planted;

constexpr auto tick = 200ms;
constexpr int troubled_ticks = 500, calm_ticks = 200;

struct SeedDisk {
    Standing standing = Standing::empty;
    std::string cluster{};
    bool has_replica = false, is_formed = false;
    Steady used_since{};  // it has not been empty since then
};

struct SeedNode {
    SeedDisk disk{};
    std::uint64_t process = 0;  // 0: down
    std::optional<Bootstrap> bootstrap{};
    std::optional<cluster::Formation> formation{};
    Steady frozen_until{}, isolated_until{};
    Steady well_since{};  // it has run, with its network, since then
};

struct Packet {
    std::size_t from = 0, to = 0;
    std::uint64_t caller = 0;  // the process that has opened the connection
    bool is_answer = false;
    Greeting greeting{};
};

class BootstrapStory {
public:
    BootstrapStory(std::uint64_t seed, Planted planted) : random_(seed), planted_(planted) {
        const std::size_t seeds = std::vector<std::size_t>{1, 2, 3, 3, 3, 5}[draw(6)];
        for (std::size_t at = 0; at < seeds; ++at) seeds_.push_back(address_of(at));
        nodes_.resize(seeds + draw(3));
    }

    /// Returns the first promise that was broken.
    std::optional<std::string> run() {
        for (int left = troubled_ticks; left > 0 && !broken_; --left) {
            if (draw(25) == 0) make_trouble();
            for (std::size_t at = 0; at < nodes_.size(); ++at)
                if (nodes_[at].process == 0 && draw(30) == 0) start(at);
            advance();
        }
        for (std::size_t at = 0; at < nodes_.size(); ++at)
            if (nodes_[at].process == 0) start(at);
        for (int left = calm_ticks; left > 0 && !broken_; --left) advance();
        if (!broken_) check_end();
        return broken_;
    }

    std::size_t foundings() const { return holders_.size(); }
    std::size_t joins_after_wipe() const { return joins_after_wipe_; }

private:
    static std::string address_of(std::size_t node) { return std::to_string(node); }
    std::size_t draw(std::size_t below) { return random_() % below; }
    bool is_cut_off(std::size_t at) const { return nodes_[at].isolated_until > now_; }
    bool runs(std::size_t at) const {
        return nodes_[at].process != 0 && nodes_[at].frozen_until <= now_;
    }

    void make_trouble() {
        const auto at = draw(nodes_.size());
        const auto until = now_ + std::chrono::seconds(1 + draw(20));
        const auto kind = draw(10);
        if (kind < 2) {
            crash(at);
        } else if (kind < 5) {
            wipe(at);
        } else if (kind < 7) {
            nodes_[at].isolated_until = until;
        } else if (kind < 9) {
            nodes_[at].frozen_until = until;
        } else {
            for (std::size_t seed = 0; seed < seeds_.size(); ++seed) wipe(seed);
        }
    }

    void crash(std::size_t at) {
        auto& node = nodes_[at];
        node.process = 0;
        node.frozen_until = {};
        node.bootstrap.reset();
        node.formation.reset();
        if (at >= seeds_.size() || draw(2) == 0) return;  // a power cut closes no connection
        for (auto& other : nodes_) {
            if (other.bootstrap) other.bootstrap->lost(at);
            if (other.formation) other.formation->lost(at);
        }
    }

    void wipe(std::size_t at) {
        crash(at);
        if (nodes_[at].disk.standing == Standing::member) wiped_.insert(at);
        nodes_[at].disk = {};
    }

    void start(std::size_t at) {
        crash(at);
        auto& node = nodes_[at];
        node.process = ++processes_;
        node.well_since = now_;
        const auto self = greeting_of(at);
        if (self.standing == Standing::member) {
            node.formation.emplace(self);
        } else {
            node.bootstrap.emplace(self, planted_);
        }
    }

    Greeting greeting_of(std::size_t at) const {
        const auto& node = nodes_[at];
        if (node.bootstrap) return node.bootstrap->self();
        const auto& disk = node.disk;
        return {node.process, "node-" + address_of(at), seeds_,           disk.standing,
                disk.cluster, address_of(at),           disk.has_replica, disk.is_formed};
    }

    void advance() {
        now_ += tick;
        for (std::size_t at = 0; at < nodes_.size(); ++at)
            if (!runs(at) || is_cut_off(at)) nodes_[at].well_since = now_;
        for (auto& packet : std::exchange(packets_, {})) deliver(std::move(packet));
        for (std::size_t at = 0; at < nodes_.size(); ++at) {
            if (!runs(at)) continue;
            nodes_[at].bootstrap ? decide(at) : serve(at);
            const auto rarely = nodes_[at].disk.is_formed && now_.time_since_epoch() % 1s != 0s;
            for (std::size_t seed = 0; seed < seeds_.size() && !rarely; ++seed)
                packets_.push_back({at, seed, nodes_[at].process, false, greeting_of(at)});
        }
    }

    void deliver(Packet packet) {
        auto& node = nodes_[packet.to];
        const bool is_cut =
            packet.from != packet.to && (is_cut_off(packet.from) || is_cut_off(packet.to));
        if (is_cut || node.process == 0) return;
        if (packet.is_answer && packet.caller != node.process) return;
        if (!runs(packet.to)) return packets_.push_back(std::move(packet));  // the kernel keeps it
        if (packet.is_answer) {
            if (node.formation) node.formation->answered(packet.from, packet.greeting);
            if (node.bootstrap) node.bootstrap->answered(packet.from, packet.greeting, now_);
            return;
        }
        if (node.formation) node.formation->called(packet.greeting);
        if (node.bootstrap) node.bootstrap->called(packet.greeting, now_);
        packets_.push_back({packet.to, packet.from, packet.caller, true, greeting_of(packet.to)});
    }

    void decide(std::size_t at) {
        auto& node = nodes_[at];
        if (!node.bootstrap) return;
        const auto decision = node.bootstrap->decide(now_);
        if (node.disk.standing != node.bootstrap->self().standing)
            node.disk = {.standing = Standing::joining, .used_since = now_};
        if (std::holds_alternative<Bootstrap::Found>(decision)) return found(at);
        const auto* join = std::get_if<Bootstrap::Join>(&decision);
        if (!join || draw(5) != 0) return;
        const std::size_t member = std::stoul(join->members[draw(join->members.size())]);
        if (!runs(member) || !nodes_[member].formation || is_cut_off(member) || is_cut_off(at))
            return;
        node.disk = {Standing::member, nodes_[member].disk.cluster, false, join->is_formed,
                     node.disk.used_since};
        joins_after_wipe_ += wiped_.erase(at);
        start(at);
    }

    void found(std::size_t at) {
        const auto long_ago = now_ - cluster::quiet_time;
        if (at != 0) broken_ = "a node other than the first seed founded a cluster";
        for (std::size_t other = 0; other < nodes_.size(); ++other) {
            const auto& node = nodes_[other];
            if (node.disk.standing == Standing::empty) continue;
            if (other < seeds_.size() && node.disk.used_since <= long_ago)
                broken_ = "a second cluster was founded, although a seed knows the first";
            if (node.formation && std::max(node.well_since, nodes_[at].well_since) <= long_ago)
                broken_ = "a second cluster was founded, although a member was calling";
        }
        const auto name = "cluster-" + std::to_string(holders_.size());
        holders_[name];
        nodes_[at].disk = {Standing::member, name, false, false, now_};
        start(at);
    }

    void serve(std::size_t at) {
        auto& node = nodes_[at];
        auto& holders = holders_[node.disk.cluster];
        if (!node.disk.has_replica && draw(5) == 0) {
            node.disk.has_replica = true;
            if (at < seeds_.size()) holders.insert(at);
        }
        node.disk.is_formed = node.formation && node.formation->is_formed();
        if (node.disk.is_formed && 2 * holders.size() <= seeds_.size())
            broken_ = "a cluster was ready before a majority of its seeds held replicas";
    }

    /// Two clusters need a person, and so do nodes that have seen one of which nothing is left.
    void check_end() {
        std::set<std::string> clusters;
        bool has_seen_one = false;
        for (const auto& node : nodes_) {
            if (node.disk.standing == Standing::member) clusters.insert(node.disk.cluster);
            has_seen_one |= node.disk.standing == Standing::joining;
        }
        if (clusters.size() > 1 || (clusters.empty() && has_seen_one)) return;
        for (const auto& node : nodes_)
            if (!node.disk.is_formed) broken_ = "a node did not become ready in calm times";
    }

    std::mt19937_64 random_;
    Planted planted_;
    Steady now_ = Steady{} + 1h;
    std::vector<std::string> seeds_;
    std::vector<SeedNode> nodes_;
    std::vector<Packet> packets_;
    std::uint64_t processes_ = 0;
    std::map<std::string, std::set<std::size_t>> holders_;  // seeds that have held each cluster
    std::set<std::size_t> wiped_;
    std::size_t joins_after_wipe_ = 0;
    std::optional<std::string> broken_;
};

/// Returns what the first story that notices the bug says.
std::string caught(Planted planted) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed)
        if (auto broken = BootstrapStory(seed, planted).run()) return *broken;
    return "nothing";
}

}  // namespace

TEST_SUITE("simulation") {
    TEST_CASE("identical nodes form one cluster, whatever fails on the way") {
        std::size_t stories = 0, foundings = 0, joins_after_wipe = 0;
        simulation::for_seeds(simulation::sample_of(150), [&](std::uint64_t seed) {
            BootstrapStory story(seed, Planted::none);
            const auto broken = story.run();
            REQUIRE_MESSAGE(!broken, "SEED=" << seed << ": " << broken.value_or(""));
            ++stories;
            foundings += story.foundings();
            joins_after_wipe += story.joins_after_wipe();
        });
        if (stories < 50) return;
        CHECK(foundings >= stories);
        CHECK(joins_after_wipe >= stories / 4);
    }

    TEST_CASE("the planted bug is found: a second cluster is founded on silence") {
        CHECK(caught(Planted::found_on_silence).starts_with("a second cluster was founded"));
    }

    TEST_CASE("the planted bug is found: empty seeds ignore a member that calls") {
        CHECK(caught(Planted::ignore_callers) ==
              "a second cluster was founded, although a member was calling");
    }
}
