// engine/storage/log_writer.h: writes what the group wants in the log. Runs on the writer thread.
//
// Jobs that wait behind one another share a commit, and its fsync (D4): a follower gets an append
// for each commit of its leader, and when its disk is busy they pile up.
#pragma once

#include <functional>
#include <span>

#include "engine/core/jobs.h"
#include "log/log.h"

namespace cmq::engine {

inline constexpr std::size_t write_batch_bytes = 1u << 20;  // a single job may have more

/// Returns how many of `jobs` fit into one commit, from the first on: at least one. A job with a
/// base begins a new commit: in a shared one its base could come before entries of earlier jobs.
std::size_t fit_together(std::span<const WriteJob> jobs);

/// All that `jobs` write, in their order.
log::Commit together(std::span<const WriteJob> jobs);

class LogWriter {
public:
    struct Ports {
        std::function<void(Event)> tell;                // ends in Group::handle
        std::function<void(BackgroundJob)> background;  // to the background worker
    };
    /// `log` outlives it.
    LogWriter(log::Log& log, Ports ports) : log_(log), ports_(std::move(ports)) {}

    struct Done {
        std::size_t jobs = 0;
        std::optional<Room> taken{};  // the room that is left, when it took some for a new segment
    };
    /// One commit, with the first of `jobs` that fit together.
    /// errors  disk_full: nothing was written, and the group knows that the log waits; it may be
    ///         tried again. Others: nothing may be written any more.
    Result<Done> write(std::span<WriteJob> jobs);

private:
    log::Log& log_;
    const Ports ports_;
};

}  // namespace cmq::engine
