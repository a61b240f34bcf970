// engine/storage/track_files.h: the track of messages (broker/track.h) on disk. A file has one
// hour, or a quarter of the bytes that all may take:
//
//     track/2026-12-21T23.db
//     track/2026-12-21T23_000001.db
//     track/cut-1797894000000          events up to this time are missing
//
// Each replica has all of it, except what happened while it was away. Events are stored under their
// place in the log, so those that are applied again after a start are found only once. Belongs to
// the thread that writes the checkpoint, which makes them durable before the state.
#pragma once

#include <filesystem>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/track.h"
#include "store/database.h"
#include "store/files.h"

namespace cmq::engine {

class TrackFiles {
public:
    static constexpr std::size_t kept_hours = 72;  // in which something happened

    struct Limits {
        std::uint64_t bytes = UINT64_MAX;  // of all files
        std::uint64_t free_bytes = 0;      // With less on the disk, the track gives way.
    };

    TrackFiles(store::Files& files, std::filesystem::path folder, Limits limits)
        : files_(files), folder_(std::move(folder)), limits_(limits) {}

    /// errors  those of Database. Lines of earlier hours may have been written.
    Status write(const std::vector<broker::TrackLine>& lines);
    Status sync();  // what was written is durable
    /// Deletes the oldest files until the limits hold. Returns false if even that leaves no room.
    Result<bool> make_room();
    /// Records that events up to `time` are missing.
    Status note_cut(Stamp time);
    /// Returns the latest lines that fit the limit of the query, in order. If some may be missing,
    /// the first is Happening::cut.
    Result<broker::TrackFound> find(const broker::QueryTrack& query);
    void close() { hours_.clear(); }  // after an error

private:
    struct Hour {
        std::string name;
        store::Database database;
        store::Statement put, put_run;
        bool is_dirty = false;
    };
    using Lines = std::span<const broker::TrackLine>;

    Status write_part(Lines& lines);
    Result<Hour*> hour_of(Stamp at);
    Result<std::uint64_t> bytes_of(const std::string& name);
    Status remove(const std::string& name);
    Result<Stamp> cut_time();
    Result<std::vector<std::string>> names(std::string_view start = {});
    Status read(const std::string& name, const std::string& condition,
                const broker::QueryTrack& query, std::vector<broker::TrackLine>& lines);
    Status read_with_subscriptions(const std::string& name, const broker::QueryTrack& query,
                                   std::vector<broker::TrackLine>& lines);
    Status add_of_queues(const broker::QueryTrack& query, std::vector<broker::TrackLine>& lines);

    store::Files& files_;
    const std::filesystem::path folder_;
    const Limits limits_;
    std::map<std::string, Hour> hours_;  // by hour; the latest ones, each with its latest file
};

/// Merges what replicas found: each line once, in order, and only the latest `limit`.
broker::TrackFound merged(std::vector<broker::TrackLine> lines, std::uint64_t limit);

}  // namespace cmq::engine
