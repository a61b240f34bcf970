// tests/simulation/settings.h: how long a random test looks: SEEDS=1000 looks longer, SEED=17
// replays one.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <string>

namespace cmq::simulation {

inline std::uint64_t setting(const char* name, std::uint64_t usual) {
    const char* text = std::getenv(name);
    return text ? std::strtoull(text, nullptr, 10) : usual;
}

/// Returns whether the simulations run whole, as in the part `simulation` of `make test-long`.
inline bool runs_whole() {
    const char* parts = std::getenv("TEST_LONG");
    return parts && (' ' + std::string(parts) + ' ').find(" simulation ") != std::string::npos;
}

/// Returns n, where this run tries one in n of a simulation's seeds or points of failure.
inline std::uint64_t sample_step() { return runs_whole() ? 1 : 3; }

/// Returns how many of `all` seeds or points of failure this run tries: at least one.
inline std::uint64_t sample_of(std::uint64_t all) {
    return (all + sample_step() - 1) / sample_step();
}

/// Calls `look` for each seed from 1 on, or for the one that is asked for.
template <class Look>
void for_seeds(std::uint64_t usual, Look look) {
    if (const auto only = setting("SEED", 0); only != 0) return look(only);
    for (std::uint64_t seed = 1; seed <= setting("SEEDS", usual); ++seed) look(seed);
}

}  // namespace cmq::simulation
