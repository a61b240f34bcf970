// engine/core/write_behind.h: when the state goes to disk, and how (D5). Pure.
//
//     due ─begin─► rows are taken, some at a time ─► ready ─► written, and the log may be cut
//                                                      ▲  └─► no room: the same again, later
//                                                      └── not before the own log is as far
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "broker/state.h"
#include "engine/core/jobs.h"

namespace cmq::engine {

class WriteBehind {
public:
    struct Options {
        std::uint64_t log_bytes = 0;       // it is due after so much log
        std::chrono::seconds interval{0};  // or so long
    };
    /// What a checkpoint says besides its rows.
    struct Mark {
        raft::Index bodies_lack;
        broker::FormatVersion format;
        std::uint64_t cleared_bytes = 0;  // as in broker::Stripes; it is not stored
        bool is_disk_full = false;        // nor is this; only a flush lets the log be compacted
        friend bool operator==(const Mark&, const Mark&) = default;
    };
    /// `durable` and `mark` are those of the checkpoint.
    WriteBehind(Options options, Position durable, Mark mark, Steady now)
        : options_(options), durable_(durable), mark_(mark), last_(now) {}

    void log_grew(std::uint64_t bytes) { log_bytes_ += bytes; }
    bool is_due(const broker::State& state, Mark mark, bool is_disk_low, Steady now) const;
    /// Begins a flush of the state as it is now. `written` returns `tidy`, which is for the log.
    void begin(broker::State& state, FlushJob job, Tidy tidy, Mark mark, Steady now);
    /// Goes on with the flush. Returns the job once it is ready; `written` or `not_written`
    /// follows.
    /// own_log  how far that is durable here: a leader may commit on its followers' copies
    std::optional<FlushJob> go_on(broker::State& state, raft::Index own_log, Steady now);
    /// `configuration`: in force at the event's position.
    Tidy written(broker::State& state, const Flushed& event, raft::Configuration configuration);
    /// Returns, once, the base from which the log may begin now. It must be written to the log.
    std::optional<raft::Base> take_base() { return std::exchange(base_, {}); }
    void not_written(NotFlushed event, Steady now);

    void hurry(Steady now) { last_ = now - options_.interval; }
    std::optional<Steady> next_wake(const broker::State& state, bool is_disk_low, Steady now) const;

    bool is_under_way() const { return is_under_way_; }
    bool waits_for_room() const { return waits_for_room_; }
    const Mark& mark() const { return mark_; }
    const Position& durable() const { return durable_; }

private:
    std::chrono::seconds interval(bool is_disk_low) const;

    const Options options_;
    Position durable_;
    std::optional<raft::Base> base_;
    Mark mark_;                    // of the latest flush that began
    std::optional<FlushJob> job_;  // until it is ready
    Tidy tidy_;
    bool has_rows_ = false;  // all of them
    bool is_under_way_ = false;
    bool waits_for_room_ = false;
    Steady again_;                 // when to try again
    Steady last_;                  // when the last flush began
    std::uint64_t log_bytes_ = 0;  // since then
};

}  // namespace cmq::engine
