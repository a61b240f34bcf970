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
    /// Adds the queues of `later`, and takes its file if it has one.
    void add(const Seed& later);
};

/// Returns a seed whose paths are relative to the working directory.
Seed seed_here(Words queues, std::filesystem::path file, Pairs variables);

/// Adds `seed` to the recorded seed of the broker that runs in `data`, until it stops. errors  io.
Status record_seed(const std::filesystem::path& data, const Seed& seed);
Result<std::optional<Seed>> recorded_seed(const std::filesystem::path& data);
inline std::filesystem::path seed_record(const std::filesystem::path& data) {
    return data / "running.seed";
}

}  // namespace cmq::cmd
