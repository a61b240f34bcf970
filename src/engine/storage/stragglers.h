// engine/storage/stragglers.h: rewrites body files of which little is live, and keeps only that.
//
// One live message keeps its whole entry, and the 63 others of its stripe: if one message of a
// thousand stays, the log would be hundreds of times larger than what is live. So after a round of
// tidying the background worker looks for files that are mostly dead; the state writer, which has
// the checkpoint, finds the live messages in them; and the next round leaves out all others
// (engine/core/entry.h, remainder).
//
//     background worker: look --FindLiving--> state writer: find_living --FoundLiving--> tidy_up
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

/// For one group. Belongs to the background worker.
class Stragglers {
public:
    Stragglers(raft::Group group, std::uint64_t segment_bytes)
        : group_(group), worth_bytes_(segment_bytes / 64) {}

    /// Returns which files to search; nothing: too little would be gained, as of the last flush.
    std::optional<FindLiving> look(log::Archive& archive, const Tidy& tidy);

private:
    struct Known {
        std::uint64_t message_bytes = 0;  // what one takes of the file, on average; 0: not known
        std::uint64_t lived = 0;          // live messages when it was chosen; 0: it was not
        std::uint64_t bytes = 0;          // its size then
        unsigned rests = 0;               // looks to skip, after it could not be rewritten
    };
    struct File {
        std::uint64_t bytes = 0;
        std::uint64_t living = 0;  // messages, at most
        raft::Index first;
    };
    std::map<std::uint64_t, File> files_in(const log::Archive& archive, const Tidy& tidy) const;
    static void learn(Known& known, const File& file);
    std::uint64_t message_bytes(log::Archive& archive, const File& file) const;

    raft::Group group_;
    std::uint64_t worth_bytes_;             // the least that a search must gain
    std::map<std::uint64_t, Known> known_;  // by file
};

/// Finds the live messages by reading all blocks.
/// errors  corrupt: the blocks do not agree with the counts by stripe; unavailable: `stops` said
///         so.
Result<FoundLiving> find_living(CheckpointWriter& checkpoint, FindLiving wanted,
                                broker::FormatVersion newest, const std::function<bool()>& stops);

}  // namespace cmq::engine
