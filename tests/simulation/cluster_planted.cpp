// Rules of the whole system, broken on purpose: the simulator notices within a stated number of
// seeds. Those of consensus are in raft_planted.cpp, a state ahead of the log in
// cluster_stories.cpp.

#include <doctest/doctest.h>

#include <array>
#include <csignal>
#include <string>
#include <string_view>

#include "tests/simulation/cluster.h"
#include "tests/simulation/settings.h"
#include "tests/simulation/spread.h"
#include "tests/simulation/story.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

struct Row {
    std::string_view name;
    ClusterPlanted rule;
    std::uint64_t seeds;   // within so many it must be caught
    std::uint64_t took;    // when this was written
    bool forgets = false;  // Cluster::Options: so that disks are read and states are sent
};

constexpr Row table[] = {
    {"a recovered entry counts as durable (D3a)",
     {.log = log::Planted::no_sync_after_recovery},
     60,
     10},
    {"what is not durable is acknowledged (D1)",
     {.raft = raft::Planted::ack_before_durable},
     60,
     7},
    {"stamps follow one clock (D8)", {.engine = engine::Planted::own_clock_rules}, 300, 101},
    {"a lost lead says that nothing was done",
     {.engine = engine::Planted::lost_lead_refuses},
     60,
     2},
    {"a second rewind hides the first (D7)", {.broker = broker::Planted::single_rewind}, 60, 1},
    {"a rewind falls short of its time", {.broker = broker::Planted::short_rewind}, 60, 1},
    {"a rewind goes beyond its time", {.broker = broker::Planted::long_rewind}, 60, 1},
    {"a wiped node comes back as itself (D13)", {.wiped_comes_back_as_itself = true}, 60, 7},
    {"a log that lost writes goes on (D3b)", {.engine = engine::Planted::notes_ignored}, 60, 2},
    {"a leader's disk that hangs holds up every answer (D9)",
     {.raft = raft::Planted::own_disk_always_counts},
     60,
     6},
    {"a body is not compared with its checksum",
     {.log = log::Planted::body_crc_ignored},
     60,
     7,
     true},
    {"a snapshot is taken as it came (D2)", {.snapshots_unchecked = true}, 60, 9, true},
    {"a snapshot that came whole is dropped for one that is sent again",
     {.whole_snapshots_dropped = true},
     200,
     4,
     true},
    {"a revoked key is accepted after a failover",
     {.engine = engine::Planted::held_unchecked},
     60,
     4},
};

/// What is wrong with the first seed that shows it.
struct Found {
    std::uint64_t seed = 0;  // 0: none does
    std::array<char, 400> what{};
    void add(const Found& other) {
        if (seed == 0) *this = other;
    }
};

Found live_through(const Row& row, std::uint64_t seed) {
    const auto problem = Cluster(seed, {.forgets = row.forgets, .planted = row.rule}).run(2min);
    Found found;
    if (!problem) return found;
    found.seed = seed;
    problem->copy(found.what.data(), found.what.size() - 1);
    return found;
}

/// Two seeds at a time, each in a process of its own: an invariant may notice it first, and end it.
Found look_for(const Row& row) {
    constexpr unsigned jobs = 2;
    for (std::uint64_t seed = 1; seed <= row.seeds; seed += jobs) {
        unsigned ended_early = 0;
        const std::function<Found(unsigned)> share = [&](unsigned job) {
            std::signal(SIGABRT, SIG_DFL);
            return live_through(row, seed + job);
        };
        const auto found = spread(jobs, share, ended_early);
        if (found.seed > 0) return found;
        if (ended_early > 0) return {seed, {"an invariant is broken"}};
    }
    return {};
}

}  // namespace

TEST_SUITE("simulation") {
    /// TURN=1 takes rows 1, 4, 7 ..., TURN=3 takes them all, as `make soak` does; otherwise a
    /// third, another each day.
    SCENARIO("each rule of a whole cluster, when it is broken, is missed") {
        const auto turn =
            setting("TURN", static_cast<std::uint64_t>(std::time(nullptr)) / 86'400 % 3);
        for (std::size_t at = 0; at < std::size(table); ++at) {
            if (turn < 3 && at % 3 != turn) continue;
            const auto& row = table[at];
            const auto found = look_for(row);
            const std::string name(row.name);
            CHECK_MESSAGE(found.seed > 0, name << ": not caught within " << row.seeds << " seeds");
            MESSAGE(name << ": seed " << found.seed << " (" << row.took << "), "
                         << std::string(found.what.data()));
        }
    }

    SCENARIO("a recycled file that keeps its header is missed") {
        std::uint64_t seed = 0;
        bool caught = false;
        while (!caught && seed < 100)
            caught = Story(++seed, {}, log::Planted::recycled_header_kept).run(12, 60).has_value();
        CHECK(caught);
        MESSAGE("seed " << seed);
    }
}
