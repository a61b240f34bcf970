// engine/storage/track_files.h: the track of messages (broker/track.h) on disk, one file an hour:
//
//     track/2026-12-21T23.db
//
// Each replica has all of it, except what happened while it was away. Events are stored under their
// place in the log, so those that are applied again after a start replace themselves. Belongs to
// the thread that writes the checkpoint, which makes them durable before the state.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "broker/track.h"
#include "store/database.h"
#include "store/files.h"

namespace cmq::engine {

class TrackFiles {
public:
    static constexpr std::size_t kept_hours = 72;  // in which something happened

    TrackFiles(store::Files& files, std::filesystem::path folder)
        : files_(files), folder_(std::move(folder)) {}

    /// errors  those of Database. Lines of earlier hours may have been written.
    Status write(const std::vector<broker::TrackLine>& lines);
    Status sync();  // what was written is durable
    /// Returns the latest lines that fit the limit of the query, in order.
    Result<broker::TrackFound> find(const broker::QueryTrack& query);
    void close() { hours_.clear(); }  // after an error

private:
    struct Hour {
        store::Database database;
        store::Statement put;
        bool is_dirty = false;
    };
    Result<Hour*> hour_of(Stamp at);
    Status remove_old();
    Result<std::vector<std::string>> names();
    Status read(const std::string& name, const std::string& condition,
                const broker::QueryTrack& query, std::vector<broker::TrackLine>& lines);
    Status read_with_subscriptions(const std::string& name, const broker::QueryTrack& query,
                                   std::vector<broker::TrackLine>& lines);
    Status add_of_queues(const broker::QueryTrack& query, std::vector<broker::TrackLine>& lines);

    store::Files& files_;
    const std::filesystem::path folder_;
    std::map<std::string, Hour> hours_;  // by file; the latest ones
};

/// Merges what replicas found: each line once, in order, and only the latest `limit`.
broker::TrackFound merged(std::vector<broker::TrackLine> lines, std::uint64_t limit);

}  // namespace cmq::engine
