// engine/storage/needed_files.h: does the data directory still have the files that a restart needs?
//
// A process goes on writing to files that were deleted, so no write tells it (D14d). The pool,
// traces, snapshots and `N.kept` are not needed.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "log/log.h"
#include "store/open_directory.h"

namespace cmq::engine {

class NeededFiles {
public:
    using Paths = std::vector<std::filesystem::path>;

    /// Call it once the log and the state are open. Of `others`, those that exist now are needed.
    /// Their paths, and that of `checkpoint`, are relative to `data`.
    static Result<NeededFiles> open(const std::filesystem::path& data,
                                    std::filesystem::path checkpoint, Paths others);

    struct Missing {
        std::string text;         // for people; empty: all are there
        bool is_storage = false;  // files of the log or the state are among them
        bool is_directory = false;
    };
    /// The log may be written and compacted meanwhile, but the checkpoint must not be replaced.
    Missing look(const log::Log& log) const;

private:
    explicit NeededFiles(store::OpenDirectory directory) : directory_(std::move(directory)) {}
    Paths missing_in(const log::Log& log) const;

    store::OpenDirectory directory_;
    std::filesystem::path data_, checkpoint_;
    Paths others_;
    std::optional<ino_t> mark_;  // Another inode belongs to a copy, or to a new log.
};

}  // namespace cmq::engine
