// engine/repair/verify.h: is the state on this disk whole, and does it fit the log beside it?
// Offline.
#pragma once

#include <cstdint>
#include <filesystem>

#include "api/format_version.h"
#include "base/result.h"
#include "log/repair/verify.h"
#include "store/files.h"

namespace cmq::engine {

struct StateReport {
    std::uint64_t rows = 0;
    std::uint64_t messages = 0;  // that can be received, now or after a rewind
    std::uint64_t queues = 0;
};

/// Reads all of `folder`/0001.db, or of the snapshot that a start would put in its place. The files
/// are opened for writing, as a start does, and SQLite recovers what it opens: pass copies. Bodies
/// are looked for only if the log is sound.
/// errors  corrupt: damage; exists: the state is of a newer format than this program knows; io.
Result<StateReport> verify_state(store::Files& files, const std::filesystem::path& folder,
                                 const log::Report& log,
                                 broker::FormatVersion newest = broker::newest_format());

}  // namespace cmq::engine
