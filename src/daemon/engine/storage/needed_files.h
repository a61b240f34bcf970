// engine/storage/needed_files.h: checks that the files needed for a restart still exist.
//
// Writes to a deleted file still succeed, so the broker must look for the files.
// Preallocated log files, traces, snapshots and segment index files (`N.kept`) are not needed.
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

    /// Records the files that a restart needs: the log, the checkpoint, and each existing file in
    /// `others`. Paths are relative to `data`. Call it after opening the log and the checkpoint.
    static Result<NeededFiles> open(const std::filesystem::path& data,
                                    std::filesystem::path checkpoint, Paths others);

    struct Missing {
        std::string text;         // a readable description; empty: no file is missing
        bool is_storage = false;  // a file of the log or the checkpoint is missing
        bool is_directory = false;
    };
    /// Returns which files needed for a restart are missing. During the call the log may be written
    /// and compacted, but the checkpoint must not be replaced.
    Missing look(const log::Log& log) const;

private:
    explicit NeededFiles(store::OpenDirectory directory) : directory_(std::move(directory)) {}
    Paths missing_in(const log::Log& log) const;

    store::OpenDirectory directory_;
    std::filesystem::path data_, checkpoint_;
    Paths others_;
    std::optional<ino_t> mark_;  // inode of the log's sync-position file; detects a replaced log
};

}  // namespace cmq::engine
