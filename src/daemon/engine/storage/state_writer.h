// engine/storage/state_writer.h: writes the state of a group and the track of its messages, copies
// the state for other nodes, and installs one received from another. Its thread has the same name.
#pragma once

#include <atomic>
#include <functional>
#include <variant>
#include <vector>

#include "engine/core/jobs.h"
#include "engine/storage/checkpoint.h"
#include "engine/storage/snapshot_files.h"
#include "engine/storage/stores.h"
#include "engine/storage/stragglers.h"
#include "engine/storage/track_files.h"

namespace cmq::engine {

class StateWriter {
public:
    struct Options {
        std::filesystem::path states, tracks;  // folders
        broker::FormatVersion newest = broker::newest_format();
        SnapshotOptions snapshots{};
        TrackFiles::Limits track_limits{};
    };
    struct Ports {
        std::function<void(Event)> tell;                // the group
        std::function<void(BackgroundJob)> background;  // the background worker
        std::function<bool()> stops;                    // true: long work is given up
    };
    /// `store` outlives it. Its files belong to this thread; from TakeState to StateTaken the whole
    /// store does.
    StateWriter(store::Files& files, StateStore& store, const Options& options, Ports ports);

    /// errors  those that end the process.
    Status run(StateJob job);
    /// Writes the lines of the track that wait. Call it soon after they have come.
    void write_track();
    bool has_unwritten_track() const { return !untracked_.empty(); }
    /// Any thread: call before giving it `lines`. False: too many wait already. If clients send
    /// faster than a track can be written, the track gets gaps, but the broker keeps its memory.
    bool takes_track(const std::vector<broker::TrackLine>& lines);

private:
    Status on(FlushJob job);
    Status on(SnapshotJob job);
    Status on(TrackJob job);
    Status on(FindLiving wanted);
    Status on(const TakeState& job);
    void note_track_failure(const Error& error);

    store::Files& files_;
    StateStore& store_;
    const broker::FormatVersion newest_;
    Ports ports_;
    SnapshotFiles snapshots_;
    TrackFiles tracks_;
    std::vector<broker::TrackLine> untracked_;  // to be written together
    std::atomic<std::size_t> track_waits_ = 0;  // lines that are not written yet
    std::atomic<bool> track_lacks_ = false;     // some were dropped
    std::atomic<Stamp> track_cut_{};            // the time of the last one, until that is written
};

}  // namespace cmq::engine
