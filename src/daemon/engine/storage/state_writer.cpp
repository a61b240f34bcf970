#include "engine/storage/state_writer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/log.h"

namespace cmq::engine {

StateWriter::StateWriter(store::Files& files, StateStore& store, const Options& options,
                         Ports ports)
    : files_(files),
      store_(store),
      newest_(options.newest),
      ports_(std::move(ports)),
      snapshots_(files, options.states, options.newest, options.snapshots),
      tracks_(files, options.tracks, options.track_limits) {}

Status StateWriter::run(StateJob job) {
    return std::visit([this](auto& kind) { return on(std::move(kind)); }, job);
}

/// Syncs the track first: a restart applies and tracks again only what comes after the checkpoint.
Status StateWriter::on(FlushJob job) {
    write_track();
    if (const auto room = tracks_.make_room(); !room) note_track_failure(room.error());
    if (const auto synced = tracks_.sync(); !synced) note_track_failure(synced.error());
    const auto done = store_.checkpoint->write(job);
    if (!done && done.error().code != Code::disk_full) return done;
    if (done)
        ports_.tell(Flushed{job.position, job.bodies_lack});
    else
        ports_.tell(NotFlushed{std::move(job), done.error()});
    return {};
}

Status StateWriter::on(SnapshotJob job) {
    auto news = CMQ_TRY(snapshots_.run(std::move(job), *store_.checkpoint));
    if (news) ports_.tell(*std::move(news));
    return {};
}

Status StateWriter::on(TrackJob job) {
    if (auto* write = std::get_if<WriteTrack>(&job)) {
        std::ranges::move(write->lines, std::back_inserter(untracked_));
        return {};
    }
    write_track();
    const auto& [query, reply] = std::get<FindTrack>(job);
    auto found = tracks_.find(query);
    if (!found) note_track_failure(found.error());
    reply(found ? Result<BulkAnswer>(*std::move(found)) : tl::unexpected(found.error()));
    return {};
}

/// If this fails, no file is thinned until the next start. Segments wait for the answer.
Status StateWriter::on(FindLiving wanted) {
    auto found = find_living(*store_.checkpoint, std::move(wanted), newest_, ports_.stops);
    if (!found && ports_.stops()) return {};
    if (!found) log::error("files_not_thinned", {{"detail", found.error().message}});
    ports_.background(found ? *std::move(found) : FoundLiving{{}, {}, true});
    return {};
}

Status StateWriter::on(const TakeState& job) {
    write_track();
    if (const auto settled = store_.checkpoint->settle(); !settled) {
        if (settled.error().code != Code::disk_full) return settled;
        ports_.background(TakeState{job.base, true});
        return {};
    }
    CMQ_TRY(store_.take(files_, job.base));
    ports_.tell(StateTaken{});
    return {};
}

bool StateWriter::takes_track(const std::vector<broker::TrackLine>& lines) {
    constexpr std::size_t most = 200'000;
    const bool takes = track_waits_ <= most;
    if (takes) track_waits_ += lines.size();
    if (!takes) track_cut_ = lines.back().event.at;
    if (!track_lacks_.exchange(!takes) && !takes)
        log::warn("track_incomplete", {{"detail", "more happens than can be written"}});
    return takes;
}

void StateWriter::write_track() {
    if (const auto cut = track_cut_.exchange({}); cut != Stamp{})
        if (const auto noted = tracks_.note_cut(cut); !noted) note_track_failure(noted.error());
    if (untracked_.empty()) return;
    track_waits_ -= untracked_.size();
    if (const auto written = tracks_.write(std::exchange(untracked_, {})); !written)
        note_track_failure(written.error());
}

/// Messages matter more than their track.
void StateWriter::note_track_failure(const Error& error) {
    tracks_.close();
    log::error("track_incomplete", {{"detail", error.message}});
}

}  // namespace cmq::engine
