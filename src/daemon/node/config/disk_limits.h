// node/config/disk_limits.h: fits the limits of a broker to the size of its disk.
//
// A log segment is a 32nd of the usable space, 64 MiB at most, and the other limits are in
// proportion. So a purge frees all but a few percent, and the log can continue within the reserve.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

#include "base/result.h"
#include "engine/engine.h"
#include "store/files.h"

namespace cmq::node {

/// With less space, a new broker would refuse sends almost at once.
inline constexpr std::uint64_t disk_bytes_min = 32u << 20;

/// Deletes the traces and the spare files of the log if a start needs their space.
/// errors  disk_full: too little free space to start there; io: the directory is not writable.
Status check_disk(store::Files& files, const std::filesystem::path& data);

/// Returns the free space and what log, state and traces already use. Only while no broker runs
/// there.
Result<std::uint64_t> usable_bytes(store::Files& files, const std::filesystem::path& data);

/// Sets the limits in `options`. Without `reserve_bytes`, the reserve is an eighth of `usable`, at
/// most 1 GiB. Automatic history gets another eighth: at most 16 GiB, or 1 GiB in development.
void fit_into(std::uint64_t usable, std::optional<std::uint64_t> reserve_bytes,
              engine::Options& options);

}  // namespace cmq::node
