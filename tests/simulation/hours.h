// tests/simulation/hours.h: random stories whose number HOURS sets, and what must occur in them.
//
// HOURS=300 JOBS=4 runs 300 virtual hours in four processes; FROM=4501 begins with that seed, after
// what another run has done; SEED=17 replays one.
#pragma once

#include <doctest/doctest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "tests/simulation/settings.h"
#include "tests/simulation/spread.h"

namespace cmq::simulation {

inline constexpr std::uint64_t seeds_per_hour = 15;
inline constexpr std::uint64_t hours_default = 10;

/// Runs `story` for each seed that is asked for, and returns the sum of its results.
template <class Totals>
Totals run_hours(Totals (*story)(std::uint64_t seed)) {
    if (const auto only = setting("SEED", 0); only != 0) return story(only);
    const auto seeds = setting("SEEDS", setting("HOURS", hours_default) * seeds_per_hour);
    const auto from = setting("FROM", 1);
    const auto jobs = static_cast<unsigned>(setting("JOBS", 2));
    const std::function<Totals(unsigned)> share = [&](unsigned job) {
        Totals sum;
        for (std::uint64_t at = job; at < seeds; at += jobs) sum.add(story(from + at));
        return sum;
    };
    unsigned ended_early = 0;
    const auto all = spread(jobs, share, ended_early);
    CHECK(ended_early == 0);
    return all;
}

/// Tells which assertions a run is long enough for, and names the others when it ends.
///
/// Any change of the product gives every seed another course. So choose hours in which the
/// assertion holds with a wide margin for any seeds; FROM shows others.
class RunLength {
public:
    explicit RunLength(std::uint64_t seeds) : seeds_(seeds) {}
    RunLength(const RunLength&) = delete;
    RunLength& operator=(const RunLength&) = delete;
    ~RunLength() {
        for (const auto& entry : unasserted_)
            MESSAGE("not asserted below HOURS=" << entry.first << ": " << entry.second);
    }

    bool reaches(std::uint64_t hours, std::string_view assertion) {
        if (seeds_ >= hours * seeds_per_hour) return true;
        auto& names = unasserted_[hours];
        names.append(names.empty() ? "" : ", ").append(assertion);
        return false;
    }

private:
    std::uint64_t seeds_;
    std::map<std::uint64_t, std::string> unasserted_;  // by the hours that they need
};

}  // namespace cmq::simulation
