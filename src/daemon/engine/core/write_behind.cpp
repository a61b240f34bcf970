#include "engine/core/write_behind.h"

#include <algorithm>

#include "base/log.h"

namespace cmq::engine {
namespace {

constexpr std::size_t rows_a_step = 500;  // a few hundred microseconds
constexpr std::chrono::seconds pause{1};  // on a disk without room

}  // namespace

/// On a nearly full disk the state is written often: only then can the log let go of files.
std::chrono::seconds WriteBehind::interval(bool is_disk_low) const {
    return is_disk_low ? std::min(pause, options_.interval) : options_.interval;
}

bool WriteBehind::is_due(const broker::State& state, Mark mark, bool is_disk_low,
                         Steady now) const {
    if (is_under_way_) return false;
    if (mark != mark_) return true;  // an older program finds the format when it starts
    if (log_bytes_ >= options_.log_bytes) return true;  // of fetched bodies, maybe
    return state.dirty() > 0 && now - last_ >= interval(is_disk_low);
}

void WriteBehind::begin(broker::State& state, FlushJob job, Tidy tidy, Mark mark, Steady now) {
    job.rows.reserve(state.dirty() + 1);  // to move a million of them would take long
    state.begin_flush();
    job_ = std::move(job);
    tidy_ = std::move(tidy);
    mark_ = mark;
    is_under_way_ = true;
    has_rows_ = false;
    log_bytes_ = 0;
    last_ = now;
}

std::optional<FlushJob> WriteBehind::go_on(broker::State& state, raft::Index own_log, Steady now) {
    if (!job_) return std::nullopt;
    if (!has_rows_) has_rows_ = !state.take_rows(rows_a_step, job_->rows);
    if (!has_rows_ || job_->position.index > own_log) return std::nullopt;
    if (waits_for_room_ && now < again_) return std::nullopt;
    return std::exchange(job_, {});
}

/// Until the state is written the log keeps everything. So a node that stops need not wait for it.
void WriteBehind::not_written(NotFlushed event, Steady now) {
    if (!std::exchange(waits_for_room_, true))
        log::error("state_waits_for_room", {{"detail", event.error.message}});
    job_ = std::move(event.job);
    again_ = now + pause;
}

Tidy WriteBehind::written(broker::State& state, const Flushed& event,
                          raft::Configuration configuration) {
    if (std::exchange(waits_for_room_, false)) log::info("state_has_room", {});
    state.end_flush();
    is_under_way_ = false;
    durable_ = event.position;
    base_ = raft::Base{durable_.index, durable_.term, durable_.chain, std::move(configuration)};
    return std::move(tidy_);
}

std::optional<Steady> WriteBehind::next_wake(const broker::State& state, bool is_disk_low,
                                             Steady now) const {
    if (job_ && !has_rows_) return now;
    if (job_ && waits_for_room_) return again_;
    if (state.dirty() > 0 && !is_under_way_) return last_ + interval(is_disk_low);
    return std::nullopt;
}

}  // namespace cmq::engine
