// engine/repair/sole_voter.h: makes a member of a cluster its only one. Offline.
//
// It appends entries to the node's log that give it the only vote, and remove the others from the
// directory. The next start applies them like anything else that was agreed on.
//
// The others may have gone on after the end of this log. Their message ids and receipt handles must
// not be given out again: an old handle would delete a new message, and a cluster that messages are
// pushed to would drop new ones as repetitions (broker/catalog/streams.h). So the entries also skip
// those numbers (broker::SkipNumbers).
//
// With shards it begins a new epoch of its shard instead, and removes nobody: only the first shard
// writes the directory.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"
#include "broker/shards.h"
#include "raft/types.h"
#include "store/files.h"

namespace cmq::engine {

/// A node's shard, as it is once all entries of its log are applied.
struct EndOfLog {
    ShardId shard{};
    ShardEpoch epoch{};
    bool is_member = false;                // of the last configuration
    std::optional<std::uint64_t> pause{};  // as in ShardView
    broker::DirectoryCopy directory{};
    std::optional<broker::SplitRecord> split{};
};

/// errors  as make_sole_voter.
Result<EndOfLog> look_at_end_of_log(store::Files& files, const std::filesystem::path& directory,
                                    raft::NodeId self, std::uint64_t incarnation);

struct NewEpoch {
    ShardEpoch epoch{};
    /// Of a new cluster, with a version above the state's. Nothing: the shard stays in its cluster,
    /// and serves once it has asked the others what it owns (cluster/shards/recovery.h).
    std::optional<broker::DirectoryCopy> directory{};
    /// Unless 0, the state becomes that of this shard, which has split off since. It stays in its
    /// cluster, and `directory` is the present one.
    ShardId descendant{};
};

/// Entries after the last committed one are kept, and become committed. So use it only for a node
/// that never meets the others again. `audited_as`: see broker::SkipNumbers.
/// errors  unavailable: it has no whole copy yet (D2), so nothing was done; corrupt; exists: of a
///         newer format than this program knows; busy, io, disk_full.
Status make_sole_voter(store::Files& files, const std::filesystem::path& directory,
                       raft::NodeId self, std::uint64_t incarnation, Stamp now,
                       const std::optional<NewEpoch>& next = {}, std::string_view audited_as = {});

}  // namespace cmq::engine
