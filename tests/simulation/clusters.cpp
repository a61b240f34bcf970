// Clusters of three and five under every trouble: nothing acknowledged is lost, nothing is
// invented, all replicas agree, and what was not tested is said. hours.h says how long this runs.

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <iostream>

#include "tests/simulation/cluster.h"
#include "tests/simulation/hours.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

constexpr auto life = 60min / seeds_per_hour;

// In ten hours:
constexpr std::uint64_t least_covered = 3;   // of each operation after each trouble of each part
constexpr std::uint64_t least_struck = 40;   // times of each trouble
constexpr std::uint64_t least_commits = 10;  // a second

/// Each of these strikes in more than half of all seeds.
constexpr std::array frequent_troubles{Trouble::kill,      Trouble::power_cut, Trouble::pause,
                                       Trouble::cut_off,   Trouble::deaf,      Trouble::mute,
                                       Trouble::bridge,    Trouble::lost,      Trouble::doubled,
                                       Trouble::late,      Trouble::overtaken, Trouble::slow_disk,
                                       Trouble::full_disk, Trouble::io_error,  Trouble::node_joins};
/// Each of these strikes in a quarter at most, so two hours may pass without it.
constexpr std::array rare_troubles{Trouble::most_clocks, Trouble::all_clocks, Trouble::hung_disk,
                                   Trouble::flip_body};

struct Totals {
    std::uint64_t seeds = 0, violations = 0;
    Cluster::Counts counts;
    Coverage coverage;
    void add(const Totals& other) {
        seeds += other.seeds;
        violations += other.violations;
        counts.add(other.counts);
        coverage.add(other.coverage);
    }
};

Totals live_through(std::uint64_t seed) {
    const bool forgets = seed % 4 == 1;  // so that states are sent; takes more time
    Cluster cluster(seed, {.nodes = seed % 4 == 0 ? 5u : 3u, .forgets = forgets});
    const auto problem = cluster.run(life);
    if (problem)
        std::cerr << "SEED=" << seed << " (" << cluster.rates() << "): " << *problem << '\n';
    return {1, problem ? 1u : 0u, cluster.counts(), cluster.coverage()};
}

void tell(const Totals& all) {
    const auto& counts = all.counts;
    const auto seconds = counts.milliseconds / 1000;
    MESSAGE(all.seeds << " seeds, " << seconds / 3600 << " hours, " << counts.commits
                      << " commits (" << counts.commits / std::max<std::uint64_t>(seconds, 1)
                      << " a second), " << counts.operations << " operations answered, "
                      << counts.lost_answers << " not, " << counts.sent << " sent, "
                      << counts.received << " received, " << counts.deleted << " deleted, "
                      << counts.leaders << " leaders, " << counts.flushes << " flushes, "
                      << counts.snapshots << " snapshots, " << counts.bodies_fetched
                      << " bodies fetched, " << counts.bodies_repaired << " repaired, "
                      << counts.gave_up << " nodes gave up, " << counts.messages << " messages, "
                      << counts.sent_after_purges << " sent after all purges, " << counts.over_quota
                      << " refused by a quota, " << counts.batches << " halted batches mended, "
                      << counts.keys_stopped << " revoked keys stopped at a new leader, "
                      << all.violations << " violations");
    MESSAGE(all.coverage.table());
}

/// Returns the part of a minimum for ten hours that a shorter run must reach.
std::uint64_t scaled(std::uint64_t least, const Totals& all) {
    return std::clamp<std::uint64_t>(least * all.seeds / (hours_default * seeds_per_hour), 1,
                                     least);
}

void check_counts(const Totals& all, RunLength& run) {
    const auto& counts = all.counts;
    const auto commits = least_commits * counts.milliseconds / 1000;
    if (run.reaches(1, "sends after purges")) CHECK(counts.sent_after_purges > 0);
    if (run.reaches(1, "half the rate of commits")) CHECK(counts.commits >= commits / 2);
    if (run.reaches(1, "quotas")) CHECK(counts.over_quota >= scaled(least_struck, all));
    if (run.reaches(1, "halted batches")) CHECK(counts.batches >= scaled(least_struck, all));
    if (run.reaches(1, "keys served")) CHECK(counts.keys_served >= scaled(least_struck, all));
    if (run.reaches(1, "nodes that gave up")) CHECK(counts.gave_up >= scaled(least_struck, all));
    if (run.reaches(2, "snapshots")) CHECK(counts.snapshots >= scaled(least_covered, all));
    if (run.reaches(2, "bodies fetched"))
        CHECK(counts.bodies_fetched >= scaled(least_covered, all));
    if (run.reaches(2, "keys stopped")) CHECK(counts.keys_stopped >= scaled(least_covered, all));
    if (run.reaches(10, "bodies repaired")) CHECK(counts.bodies_repaired >= least_covered);
    if (run.reaches(10, "the full rate of commits")) CHECK(counts.commits >= commits);
}

void check_coverage(const Totals& all, RunLength& run) {
    const auto& coverage = all.coverage;
    for (std::size_t at = 0; at < troubles; ++at) {
        const auto trouble = static_cast<Trouble>(at);
        const std::string name(name_of(trouble));
        CAPTURE(name);
        if (std::ranges::count(frequent_troubles, trouble) == 0) {
            const bool is_rare = std::ranges::count(rare_troubles, trouble) > 0;
            if (run.reaches(is_rare ? 10 : 2, name)) CHECK(coverage.times(trouble) > 0);
            continue;
        }
        if (run.reaches(1, name)) CHECK(coverage.times(trouble) >= scaled(least_struck, all));
        if (run.reaches(2, "each operation after " + name))
            CHECK(coverage.least_answered(trouble) > 0);
    }
    if (run.reaches(10, "each trouble many times")) CHECK(coverage.rare(least_struck) == "");
    if (run.reaches(10, "each operation after each trouble of each role"))
        CHECK(coverage.missing(least_covered) == "");
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("a cluster keeps its promises through every trouble") {
        const auto all = run_hours(live_through);
        tell(all);
        CHECK(all.violations == 0);
        RunLength run(all.seeds);
        check_counts(all, run);
        check_coverage(all, run);
    }

    SCENARIO("one seed of a cluster tells the same story twice") {
        for (const std::uint64_t seed : {3, 4}) {
            Cluster once(seed, {}), other(seed + 100, {});
            CHECK_FALSE(once.run(30s));
            CHECK_FALSE(other.run(30s));
            Cluster again(seed, {});
            CHECK_FALSE(again.run(30s));
            CHECK(once.hash() == again.hash());
            CHECK(once.hash() != other.hash());
        }
    }
}
