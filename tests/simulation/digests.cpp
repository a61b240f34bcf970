// Replicas compare digests. Every simulated cluster fails when they differ (Cluster::work); these
// scenarios show that the comparison takes place, and that it finds a difference.

#include <doctest/doctest.h>

#include <algorithm>

#include "tests/simulation/cluster.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

constexpr broker::Namespace customer{1};

/// Three nodes under load, with a queue for transactions that is in every checkpoint.
struct Replicas : Cluster {
    explicit Replicas(broker::Planted planted)
        : Cluster(1, {.troubles = false, .forgets = true, .planted = {.broker = planted}}) {
        REQUIRE(grow());
        const broker::CreateQueue create{"payments", {.max_queries = 2}};
        ask(leader_number(), engine::request_of({customer, create}, {}),
            [](const broker::Answer& answer) { CHECK(answer.outcome); });
        live(3s);
    }

    std::size_t follower() { return leader_number() % 3 + 1; }
    void restart(std::size_t number) {
        kill(number);
        start(number);
        REQUIRE(live_until(1s, [&] { return is_up(number); }));
    }
    std::int64_t max_queries(std::size_t number) {
        const auto& state = machine(number).state();
        const auto id = state.find(space_of(customer, broker::Kind::transaction), "payments");
        const auto attributes = id ? state.attributes(*id) : std::nullopt;
        return attributes ? attributes->max_receives : -1;
    }
    /// Whether the leader makes two more comparisons, and then reports that all nodes match.
    bool all_match() {
        const auto comparisons = [this] {
            return leading() ? leading()->figures().digest_comparisons : 0;
        };
        const auto before = comparisons();
        if (!live_until(20s, [&] { return comparisons() >= before + 2; })) return false;
        auto matching = std::make_shared<std::ptrdiff_t>(0);
        ask(leader_number(), engine::ClusterRequest{broker::DescribeCluster{}},
            [matching](const broker::Answer& answer) {
                REQUIRE(answer.outcome);
                *matching =
                    std::ranges::count(std::get<broker::ClusterView>(*answer.outcome).nodes,
                                       broker::DigestMatch::matches, &broker::NodeView::digest);
            });
        live(100ms);
        return *matching == 3;
    }
    void end_well() {
        const auto problem = finish();
        CHECK_MESSAGE(!problem, problem.value_or(""));
    }
};

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("digests match under load, after a restart, after a snapshot, and when idle") {
        Replicas replicas(broker::Planted::none);
        CHECK(replicas.all_match());
        const auto follower = replicas.follower();
        replicas.restart(follower);
        CHECK(replicas.all_match());
        replicas.kill(follower);
        replicas.live(15s);
        replicas.restart(follower);
        CHECK(replicas.live_until(30s, [&] { return replicas.machine(follower).installed() > 0; }));
        replicas.silence();
        replicas.live(3s);
        replicas.hand_over(replicas.leader_number());
        replicas.live(1s);
        CHECK(replicas.all_match());
        CHECK(replicas.max_queries(follower) == 2);
        replicas.end_well();
    }

    SCENARIO("a replica that loses an attribute at a restart is reported (planted)") {
        Replicas replicas(broker::Planted::lost_limit);
        SUBCASE("under load") {}
        SUBCASE("when idle") {
            replicas.silence();
            replicas.live(3s);
        }
        REQUIRE_FALSE(replicas.problem());
        replicas.restart(replicas.follower());
        replicas.live(15s);
        CHECK(replicas.problem().value_or("").find("digests differ") != std::string::npos);
    }
}
