// engine/storage/stores.h: what a group has on disk beside the log: a checkpoint; and the state in
// memory that was loaded from it.
#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>

#include "broker/state.h"
#include "engine/storage/checkpoint.h"
#include "log/log.h"
#include "raft/core.h"
#include "store/files.h"

namespace cmq::engine {

/// The folders of the group in a data directory.
inline std::filesystem::path state_folder(const std::filesystem::path& data) {
    return data / "state";
}
inline std::filesystem::path track_folder(const std::filesystem::path& data) {
    return data / "track";
}

struct StateStore {
    struct Options {
        std::filesystem::path folder;
        broker::Options state;
        std::function<void(const Error&)> fatal;  // for reads that fail later
    };

    /// Opens the files, but does not load the state.
    /// errors  corrupt; exists: of a newer version; busy, io, disk_full.
    static Result<StateStore> open(store::Files& files, Options options);

    /// Loads the state, and returns the log after it. If the log begins after the end of the state,
    /// a newer state that came from a leader lies beside it, and is loaded instead.
    /// errors  corrupt: damage, or a state that is ahead of its log.
    Result<raft::Start> recover(store::Files& files, log::Log& log);

    /// Replaces the state with one that came from a leader, and stands at `base`.
    Status take(store::Files& files, const raft::Base& base);

    Options options;
    std::unique_ptr<CheckpointReader> reader;
    std::unique_ptr<CheckpointWriter> checkpoint;
    std::unique_ptr<broker::State> state;  // as of the checkpoint
    raft::Index bodies_lack;               // as in CheckpointHead, when it was loaded
    std::filesystem::path file() const;

private:
    Status open_files(store::Files& files);
    Status replace_files(store::Files& files, const raft::Base& base);
    Result<CheckpointHead> load(store::Files& files);
};

/// A checkpoint is written only after its entries were on disk: after the log's end it is damage.
/// `log_end`: nothing, when there is no log. errors  corrupt: so it is.
Status check_order(const Position& position, std::optional<raft::Index> log_end,
                   const std::filesystem::path& log);

}  // namespace cmq::engine
