// Clusters of one to four nodes whose members change, also while one of them is down: the service
// goes on as long as a majority is well.
//
// SEEDS=1000 looks longer, SEED=17 replays one.

#include <doctest/doctest.h>

#include <iostream>
#include <map>

#include "tests/simulation/cluster.h"
#include "tests/simulation/settings.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

namespace {

constexpr std::uint64_t usual_seeds = 24;
constexpr int changes = 6;       // of one cluster
constexpr auto silence = 2s;     // without a message sent: an election, or a handover, and clients
constexpr auto glance = 50ms;    // between two looks at what was sent
constexpr auto patience = 120s;  // until a change is done
constexpr auto noticed = 2s;     // that a node is down, by all others

/// What was tested how often, in words.
using Seen = std::map<std::string, int>;

struct Story {
    explicit Story(std::uint64_t seed)
        : chance(seed),
          cluster(seed, {.nodes = 1 + seed % 4,
                         .troubles = false,
                         .heartbeat_ms = static_cast<std::uint64_t>(
                             milliseconds{raft::Options{}.heartbeat}.count())}) {
        REQUIRE(cluster.grow());
    }

    /// Any node but one without which nothing would go on; 0: none.
    std::size_t somebody_to_spare() {
        const auto leader = cluster.leader_number();
        if (cluster.count() == 1 || leader == 0 || draw(2) == 0) return 0;
        const auto number = 1 + draw(cluster.count());
        return cluster.count() == 2 && number == leader ? 0 : number;
    }

    /// True when it is done; the service goes on meanwhile.
    bool live_until(std::chrono::seconds time, const std::function<bool()>& done) {
        for (milliseconds passed{0}; passed < time && !cluster.problem(); passed += glance) {
            if (done()) return true;
            live(glance);
            if (!problem.empty()) return false;
        }
        return done();
    }

    void live(milliseconds time) {
        for (; time > 0ms && problem.empty(); time -= glance) {
            cluster.live(glance);
            const auto now = cluster.customers().counts().sent;
            quiet = std::exchange(sent, now) < now ? 0ms : quiet + glance;
            longest = std::max(longest, quiet);
            if (quiet > silence)
                problem = "nothing is sent for " + std::to_string(quiet.count()) + " ms";
        }
    }

    void change(Seen& seen) {
        const auto nodes = cluster.count();
        const auto number = 1 + draw(nodes);
        const bool moves = nodes == 1 || draw(2) == 0;
        const bool leads = number == cluster.leader_number();
        // A node that was away while all that it knew were replaced cannot find its way back (D13).
        const auto down = moves && leads && nodes == 2 ? 0 : somebody_to_spare();
        what = std::string(moves ? "replace " : "remove ") +
               (number == down ? "a node that is down"
                : leads        ? "the leader"
                               : "a node") +
               " of " + std::to_string(nodes) +
               (down != 0 && down != number ? ", another is down" : "");
        ++seen[what];
        if (down != 0) {
            cluster.kill(down);
            live(noticed);
        }
        (void)live_until(patience, [this] { return cluster.leader_number() != 0; });
        moves ? cluster.move(number) : cluster.remove(number);
        // It may have to wait for the node that is down.
        (void)live_until(20s, [this] { return cluster.is_settled(); });
        for (std::size_t each = 1; each <= cluster.count(); ++each)
            if (!cluster.is_up(each)) cluster.start(each);
        if (problem.empty() && !live_until(patience, [this] { return cluster.is_settled(); }) &&
            problem.empty())
            problem = "it does not come to an end";
    }

    std::uint64_t draw(std::uint64_t below) { return chance() % below; }

    std::mt19937_64 chance;
    Cluster cluster;
    std::string what, problem;
    std::uint64_t sent = 0;
    milliseconds quiet{0}, longest{0};  // without a message sent
};

std::string live_through(std::uint64_t seed, Seen& seen) {
    Story story(seed);
    for (int at = 0; at < changes && story.problem.empty(); ++at) story.change(seen);
    if (!story.problem.empty()) return story.what + ": " + story.problem;
    auto& longest = seen["ms at most without a message sent"];
    longest = std::max(longest, static_cast<int>(story.longest.count()));
    return story.cluster.finish().value_or("");
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("the service goes on while members change and a majority is well") {
        const auto only = setting("SEED", 0);
        const auto seeds = only != 0 ? 1 : setting("SEEDS", sample_of(usual_seeds));
        Seen seen;
        for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
            const auto chosen = only != 0 ? only : seed;
            CAPTURE(chosen);
            CHECK(live_through(chosen, seen) == "");
        }
        std::string table;
        for (const auto& [what, times] : seen) table += "\n" + std::to_string(times) + " " + what;
        MESSAGE(table);
        if (seeds < usual_seeds) return;
        for (const auto* what :
             {"replace the leader of 1", "replace the leader of 2", "remove the leader of 2",
              "remove a node of 3, another is down", "replace a node of 3, another is down",
              "remove a node that is down of 3", "replace a node that is down of 3",
              "replace a node of 4, another is down"}) {
            CAPTURE(what);
            CHECK(seen[what] > 0);
        }
    }
}
