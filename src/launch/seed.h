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
    std::filesystem::path file{};  // a `cmq apply` file of resources to create; may be empty
    Pairs variables{};
    std::filesystem::path directory{};  // the base directory of relative paths

    bool is_empty() const { return queues.empty() && file.empty(); }
    /// Adds the startup queues of `later`. If `later.file` is set, it replaces this object's file.
    void add(const Seed& later);
};

/// Returns a Seed (a broker's initial resources) with paths relative to the working directory.
Seed seed_here(Words queues, std::filesystem::path file, Pairs variables);

/// Records the queues and `cmq apply` file in `seed`, so that the broker in directory `data`
/// recreates them whenever it is reset (emptied), until the broker stops. May fail with `io`.
Status record_seed(const std::filesystem::path& data, const Seed& seed);
Result<std::optional<Seed>> recorded_seed(const std::filesystem::path& data);
inline std::filesystem::path seed_record(const std::filesystem::path& data) {
    return data / "running.seed";
}

}  // namespace cmq::cmd
