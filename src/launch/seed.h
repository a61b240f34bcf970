// launch/seed.h: the resources that a broker creates at its start, and again at a reset.
#pragma once

#include <filesystem>
#include <optional>

#include "base/result.h"
#include "cli/arguments.h"

namespace cmq::cmd {

/// The queues and the `cmq apply` file that a broker is set up with at its start.
struct Seed {
    Words queues{};
    std::filesystem::path file{};  // empty: none
    Pairs variables{};
    std::filesystem::path directory{};  // the base directory of relative paths

    bool is_empty() const { return queues.empty() && file.empty(); }
    /// Adds the queues of `later`. If `later` has a `cmq apply` file, it replaces the present one.
    void add(const Seed& later);
};

/// Returns a Seed (a broker's initial resources) with paths relative to the working directory.
Seed seed_here(Words queues, std::filesystem::path file, Pairs variables);

/// Adds `seed` to what the broker in `data` recreates at each reset, until it stops. errors  io.
Status record_seed(const std::filesystem::path& data, const Seed& seed);
Result<std::optional<Seed>> recorded_seed(const std::filesystem::path& data);
inline std::filesystem::path seed_record(const std::filesystem::path& data) {
    return data / "running.seed";
}

}  // namespace cmq::cmd
