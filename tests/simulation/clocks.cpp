// Wall clocks that jump and return, by minutes to days, on one node, on most, on all, while nodes
// start or run. No message is gone before its retention by the simulator's own time.

#include <doctest/doctest.h>

#include <random>

#include "tests/simulation/cluster.h"
#include "tests/simulation/settings.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

namespace {

constexpr std::size_t nodes = 3;

/// Longer than any lease or delay: a start among wrong clocks may end those early.
constexpr auto quiet = 80s;

struct Story {
    explicit Story(std::uint64_t seed, ClusterPlanted planted)
        : chance(seed), cluster(seed, {.nodes = nodes, .troubles = false, .planted = planted}) {}

    std::uint64_t draw(std::uint64_t below) { return chance() % below; }

    /// None, one or all.
    void start_anew() {
        const auto chosen = draw(nodes + 3);
        for (std::size_t node = 1; node <= nodes; ++node) {
            if (chosen != node && chosen <= nodes) continue;
            cluster.kill(node);
            cluster.start(node);
        }
        cluster.live(10s);
    }

    void turn_clocks(milliseconds by, std::uint64_t count) {
        for (std::size_t node = 1; node <= count; ++node) cluster.set_clock(node, by);
    }

    std::optional<std::string> tell() {
        if (!cluster.grow()) return cluster.problem();
        cluster.live(10s);
        cluster.silence();
        cluster.live(quiet);
        const auto wrong = 1 + draw(nodes);
        const milliseconds by{draw(2) == 0 ? draw(3'600'000) : draw(1'500'000'000)};
        turn_clocks(draw(4) == 0 ? -by : by, wrong);
        start_anew();
        cluster.live(milliseconds{draw(60'000)});
        turn_clocks(0s, wrong);
        if (draw(2) == 0) start_anew();
        cluster.live(draw(4) == 0 ? engine::time_holds + 10s : 10s);
        return cluster.finish();
    }

    std::mt19937_64 chance;
    Cluster cluster;
};

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("clocks that jump and return cost no message, whoever starts meanwhile") {
        for_seeds(sample_of(12), [](std::uint64_t seed) {
            const auto problem = Story(seed, {}).tell();
            CHECK_MESSAGE(!problem, "SEED=" << seed << ": " << problem.value_or(""));
        });
    }

    SCENARIO("messages that expire by a clock that was wrong at a start are missed") {
        std::optional<std::string> problem;
        std::uint64_t seed = 0;
        while (!problem && seed < 60)
            problem = Story(++seed, {.broker = broker::Planted::jumps_age}).tell();
        CHECK(problem);
        MESSAGE("seed " << seed << ": " << problem.value_or("not caught"));
    }
}
