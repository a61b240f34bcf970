// engine/storage/stragglers.h: keeps only what is live of log files that are partly dead.
//
// One live message keeps its whole entry, and the 63 others of its stripe. So one message of a
// thousand keeps a hundred times its size, and deleting one of two interleaved queues frees
// nothing. The counts by stripe tell the background worker in which files messages have died, but
// not how many bytes. The state writer, which has the checkpoint, finds the live messages in those
// files and their sizes. The next round of tidying rewrites the files that are worth it, and leaves
// out all other messages (engine/core/entry.h, remainder).
//
//     look --FindLiving--> state writer: find_living --FoundLiving--> choose --> tidy_up
//
// A sealed segment that has to be copied waits for a look, so that its first copy is thinned, too.
//
// A message that is gone never comes back, and one that is moved keeps its body where it is. So the
// messages that are live in a checkpoint are all that anybody will ever ask of these files. A
// mistake here would lose messages: the blocks are trusted only if they agree with the counts by
// stripe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/core/jobs.h"
#include "engine/storage/checkpoint.h"
#include "log/archive.h"

namespace cmq::engine {

/// Belongs to the background worker.
class Stragglers {
public:
    explicit Stragglers(std::uint64_t segment_bytes) : segment_bytes_(segment_bytes) {}

    struct Circumstances {
        Steady now{};
        std::uint64_t free_bytes = 0;
        bool is_space_short = false;
        bool is_idle = false;  // The log gets no commits.
    };

    /// Returns which files to search, as of the flush of `tidy`; nothing: none now.
    std::optional<FindLiving> look(log::Archive& archive, const Tidy& tidy,
                                   const Circumstances& given);
    /// Takes the files that are not to be rewritten now out of the result of a search.
    void choose(const log::Archive& archive, FoundLiving& found, const Circumstances& given);
    /// Whether the log is idle, and another look at the same flush may find something.
    bool is_due(const Circumstances& given) const;
    /// Up to this number, it is decided which sealed segments are thinned and which copied whole.
    std::uint64_t last_decided_segment() const { return decided_; }

private:
    /// From one entry of a file.
    struct Sample {
        std::int64_t message_bytes = 1;
        std::int64_t overhead_bytes = 0;  // of each message, beside its size in the state
    };
    struct File {
        std::uint64_t bytes = 0;
        raft::Index first{};
        std::uint64_t count = 0;  // of live messages in its stripes, at the last look
        Steady seen{};
        bool is_dying = true;  // so fast that it will soon be dropped whole
        std::optional<Sample> sample{};
        std::uint64_t measured_count = 0, measured_bytes = 0;  // by the last search; 0: none
        std::uint64_t rewritten_bytes = UINT64_MAX;  // `measured_bytes` at its last rewrite

        std::uint64_t estimate() const;  // of its live bytes
    };
    /// Files by their live share, the deadest first.
    using Ranking = std::multimap<double, std::uint64_t>;

    std::optional<FindLiving> plan_search(log::Archive& archive, const Circumstances& given);
    void release_segments();
    void update(const log::Archive& archive, const Tidy& tidy, Steady now);
    Sample sample_of(log::Archive& archive, const File& file) const;
    bool is_worth_rewriting(const File& file, const Circumstances& given) const;
    Ranking rank_suspects(log::Archive& archive, const Circumstances& given);
    void each_stripe(const log::Archive& archive,
                     const std::function<void(std::uint64_t, const log::Stripe&)>& take) const;

    std::uint64_t segment_bytes_;
    std::map<std::uint64_t, File> files_;  // by number
    raft::Index flushed_{};                // as of which they were counted
    std::set<std::uint64_t> searched_;     // by the search that is under way
    std::set<std::uint64_t> segments_;     // sealed ones that wait for that search
    std::uint64_t decided_ = 0;
    Steady next_search_{};              // unless a file seems worth rewriting
    Steady next_look_ = Steady::max();  // of an idle log
    bool was_space_short_ = false;      // at the last look
};

/// Finds the live messages by reading all blocks.
/// errors  corrupt: the blocks do not agree with the counts by stripe; unavailable: `stops` said
///         so.
Result<FoundLiving> find_living(CheckpointWriter& checkpoint, FindLiving wanted,
                                broker::FormatVersion newest, const std::function<bool()>& stops);

}  // namespace cmq::engine
