// engine/storage/background_worker.h: reads, tidies and checks sealed log files, on a thread of its
// own.
//
//     reads entries for answers, for followers, and for nodes that lack bodies
//     tidies: deletes files that hold nothing live, and rewrites those that are partly dead
//     fills and trims the pool of files from which the log takes its next segment
//     releases the headroom when a write lacks room, and takes it back afterwards
//     checks free disk space once a second, and reads everything once a day to find damage
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <vector>

#include "engine/core/jobs.h"
#include "engine/storage/pace.h"
#include "engine/storage/stragglers.h"
#include "log/archive.h"

namespace cmq::engine {

/// How often free disk space is checked, also by a writer that waits for some.
inline constexpr std::chrono::seconds room_interval{1};

class BackgroundWorker {
public:
    struct Ports {
        std::function<void(Event)> tell;      // the group
        std::function<void(StateJob)> state;  // to the state writer
        std::function<void()> tidied;         // disk space may have been freed
    };
    struct Options {
        std::uint64_t segment_bytes = 0;
        std::uint64_t disk_reserve_bytes = 0;  // with less free space, sends are refused
        std::uint64_t headroom_bytes = 0;      // as in log::Options
    };
    /// `archive` outlives it.
    BackgroundWorker(log::Archive& archive, const Clock& clock, Options options, Ports ports);

    // errors  only those that must end the process. What lacks disk space is done later.
    Status run(BackgroundJob job);
    /// Does one bounded piece of work that nobody waits for. Due at `next_work`; max: never.
    Status work();
    Steady next_work() const;
    /// Call once a second. `commits`: how many the log has written.
    Status look_around(std::uint64_t commits);
    /// Any thread: a write lacks disk space. The next look releases the headroom.
    void want_room() { is_room_wanted_ = true; }
    /// Reads the next `bytes` of the archive, to find damage.
    Result<log::Archive::Scrubbed> scrub(std::uint64_t bytes, std::uint64_t last_file = UINT64_MAX);

private:
    /// What there is to tidy for the present state.
    struct Tidying {
        std::optional<Tidy> tidy;
        Stragglers stragglers;
        bool finds_living = false;  // the state writer searches, or has failed
        bool search_failed = false;
        std::optional<Tidy> done{};  // the latest that was completed
    };

    Status on(Adopt& job);
    Status on(const VoidFrom& job);
    Status on(const ReadEntry& job);
    Status on(const ReadRange& job);
    Status on(Tidy& job);
    Status on(FoundLiving& job);
    Status on(const FindMissing& job);
    Status on(const ReadBodies& job);
    Status on(const TakeState& job);

    Status fill_pool();
    Status limit_pool();
    Status lend_headroom();
    Status tidy();
    Stragglers::Circumstances circumstances() const;
    void look_for_dead_bytes(const Tidy& latest);
    Status scrub_daily();

    log::Archive& archive_;
    const Clock& clock_;
    const Options options_;
    const Ports ports_;
    std::vector<BackgroundJob> put_off_;  // for lack of disk space
    std::optional<Tidying> tidying_;      // from the first flush of a state on
    Steady tidy_from_;                    // after a lack of disk space, or a slice that is paced
    Steady fill_from_;  // when the pool gets its next piece; max: not before the next look
    Steady filled_at_;  // when its last piece began
    Pace pace_{options_.segment_bytes};
    Steady next_scrub_;
    std::uint64_t last_to_scrub_;           // the last file of that round
    std::uint64_t marked_commits_ = 0;      // when the mark was synced last
    Steady last_commit_ = clock_.steady();  // as of the last look
    Room room_{UINT64_MAX};
    std::atomic<bool> is_room_wanted_ = false;
    struct Loan {
        Steady began, ends;
    };
    std::optional<Loan> loan_;  // of the headroom
};

}  // namespace cmq::engine
