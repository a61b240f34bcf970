// launch/seed.h: the resources that a broker creates at its start, and again at a reset.
#pragma once

#include <filesystem>
#include <optional>

#include "base/result.h"
#include "cli/arguments.h"

namespace cmq::cmd {

/// What a broker creates when it starts: some queues, and the resources in a `cmq apply` file.
struct Seed {
    Words queues{};
    std::filesystem::path file{};  // a `cmq apply` file of resources to create; may be empty
    Pairs variables{};
    std::filesystem::path directory{};  // the working directory for applying `file`

    bool is_empty() const { return queues.empty() && file.empty(); }
    /// Merges `later` into this: adds its `queues`, and takes over its `cmq apply` file, if any.
    void add(const Seed& later);
};

/// Returns a Seed (a broker's initial resources) with paths relative to the working directory.
Seed seed_here(Words queues, std::filesystem::path file, Pairs variables);

/// Saves `seed` in the data directory `data`. Until it stops, the broker recreates the resources
/// that `seed` lists after each reset (deletion of all data). May fail with `io`.
Status record_seed(const std::filesystem::path& data, const Seed& seed);
Result<std::optional<Seed>> recorded_seed(const std::filesystem::path& data);
inline std::filesystem::path seed_record(const std::filesystem::path& data) {
    return data / "running.seed";
}

}  // namespace cmq::cmd
