// The decisions of a node without data, case by case. tests/simulation/bootstrap.cpp mixes them.

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "cluster/join/bootstrap.h"

using namespace cmq;
using namespace std::chrono_literals;
using cluster::Bootstrap;
using cluster::Greeting;

namespace {

Greeting empty_seed(std::uint64_t number) {
    return {number, "cmq-" + std::to_string(number), {"a:1", "b:1", "c:1"}};
}

Greeting member_seed(std::uint64_t number, const std::string& cluster_id) {
    auto greeting = empty_seed(number);
    greeting.standing = Greeting::Standing::member;
    greeting.cluster = cluster_id;
    greeting.peer_address = "member-" + std::to_string(number) + ":1";
    greeting.has_replica = true;
    return greeting;
}

/// A node that hears the same answers each second. One without a process is silent.
struct Listening {
    explicit Listening(std::uint64_t number) : node(empty_seed(number)) {}

    std::string after(std::chrono::seconds time) {
        for (const auto end = now + time;; now += 1s) {
            for (std::size_t seed = 0; seed < answers.size(); ++seed)
                if (answers[seed].process != 0) node.answered(seed, answers[seed], now);
            const auto decision = node.decide(now);
            if (const auto* join = std::get_if<Bootstrap::Join>(&decision))
                return "joins " + join->members.front();
            const auto* wait = std::get_if<Bootstrap::Wait>(&decision);
            if (!wait) return "founds";
            if (now == end) return wait->why;
        }
    }

    Bootstrap node;
    std::vector<Greeting> answers{empty_seed(1), empty_seed(2), empty_seed(3)};
    Steady now = Steady{} + 1h;
};

bool says(const std::string& text, const char* part) { return text.find(part) != text.npos; }

}  // namespace

TEST_SUITE("unit/cluster") {
    TEST_CASE("the first seed founds the cluster after ten quiet seconds, and no other node does") {
        Listening first(1);
        CHECK(says(first.after(9s), "unless a member calls"));
        CHECK(first.after(1s) == "founds");
        CHECK(says(Listening(2).after(60s), "the first, a:1, is to found"));
        CHECK(says(Listening(4).after(60s), "the first, a:1, is to found"));
    }

    TEST_CASE("the ten seconds begin again when a seed restarts, or the node was suspended") {
        Listening first(1);
        first.after(9s);
        SUBCASE("a restart") { first.answers[2].process = 33; }
        SUBCASE("suspended") { first.now += 5s; }
        CHECK(first.after(9s) != "founds");
        CHECK(first.after(1s) == "founds");
    }

    TEST_CASE("founding needs all seeds, empty, with different names and equal lists") {
        Listening first(1);
        auto& third = first.answers[2];
        const char* why = "";
        SUBCASE("silent") { third = {}, why = "silent: c:1"; }
        SUBCASE("joining") {
            third.standing = Greeting::Standing::joining;
            why = "c:1 has seen a cluster";
        }
        SUBCASE("same name") { third.name = "cmq-2", why = "b:1 and c:1 have the same name"; }
        SUBCASE("another order") {
            third.seeds = {"c:1", "b:1", "a:1"};
            why = "c:1 has other cluster.seeds";
        }
        CHECK(says(first.after(60s), why));
    }

    TEST_CASE("a node joins the cluster of a seed, unless another seed names another one") {
        Listening first(1);
        first.answers[1] = member_seed(2, "x");
        SUBCASE("all have answered") { CHECK(first.after(0s) == "joins b:1"); }
        SUBCASE("one is silent") {
            first.answers[2] = {};
            CHECK(says(first.after(1s), "a moment to answer"));
            CHECK(first.after(1s) == "joins b:1");
        }
        SUBCASE("two clusters") {
            first.answers[2] = member_seed(3, "y");
            CHECK(says(first.after(60s), "different clusters: b:1 is in x, c:1 is in y"));
        }
    }

    TEST_CASE("a node that a member has called joins through it, and never founds") {
        Listening first(1);
        first.node.called(member_seed(4, "x"), first.now);
        CHECK(first.node.self().standing == Greeting::Standing::joining);
        CHECK(first.after(0s) == "joins member-4:1");
        first.now += 5s;
        CHECK(says(first.after(60s), "has seen a cluster"));
    }

    TEST_CASE("a new cluster has formed once a majority of its seeds hold replicas") {
        cluster::Formation formation(member_seed(1, "x"));
        auto copying = member_seed(2, "x");
        copying.has_replica = false;
        formation.answered(0, member_seed(1, "x"));
        formation.answered(1, copying);
        formation.answered(2, member_seed(3, "y"));
        formation.answered(2, member_seed(1, "x"));  // the same node, by another address
        REQUIRE_FALSE(formation.ready());
        CHECK(says(formation.ready().error().message, "it has 1 of 3"));
        formation.answered(1, member_seed(2, "x"));
        formation.lost(1);
        CHECK(formation.ready());
    }

    TEST_CASE("a node replaces only a silent member with its address and its name") {
        const auto node = [](std::uint64_t id, const char* address, const char* name) {
            broker::NodeView view;
            view.id = {id};
            view.address = address;
            view.name = name;
            view.state = broker::NodeState::down;
            return view;
        };
        broker::ClusterView view;
        view.nodes = {node(1, "a:1", "one"), node(2, "b:1", "two"), node(3, "b:1", "")};
        const auto replaced = [&view](const char* name, const char* address) {
            return cluster::member_to_replace(view, name, address).value_or(NodeId{99}).value;
        };
        CHECK(replaced("one", "a:1") == 1);
        CHECK(replaced("other", "a:1") == 0);
        CHECK(replaced("one", "c:1") == 0);
        CHECK(replaced("two", "b:1") == 3);  // it joined, and was lost before it told its name
        view.nodes[0].state = broker::NodeState::up;
        CHECK(replaced("one", "a:1") == 99);
    }

    TEST_CASE("a greeting reads back, also with more at its end, but not if it is cut short") {
        auto greeting = member_seed(2, "x");
        greeting.is_formed = true;
        const auto bytes = cluster::encode(greeting);
        CHECK(cluster::decode_greeting(bytes + "later").value_or(Greeting{}) == greeting);
        for (std::size_t size = 0; size < bytes.size(); ++size)
            CHECK_FALSE(cluster::decode_greeting(bytes.substr(0, size)));
    }
}
