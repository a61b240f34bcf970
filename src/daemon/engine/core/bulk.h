// engine/core/bulk.h: what the engines of two nodes ask each other outside consensus: to take a
// whole state, for the bodies that a state refers to (D2), and who belongs to the cluster (D13).
//
//     u8 version | u8 kind | body
//
// Requests and answers may be lost; the asker asks again. Numbers are varints (base/bytes.h).
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/result.h"
#include "broker/digest.h"
#include "broker/directory_view.h"
#include "broker/track.h"
#include "engine/core/fork.h"
#include "raft/types.h"

namespace cmq::engine {

inline constexpr std::size_t snapshot_chunk_bytes = 1u << 20;
inline constexpr std::size_t bodies_wanted_max = 4'096;  // indexes of one request
inline constexpr std::size_t bodies_bytes_max = std::size_t{2}
                                                << 20;  // of an answer without its last entry

/// A piece of the state's checkpoint, from a leader to a follower that is too far behind. Answered
/// with ChunkTaken; after the last piece this means that the state is installed.
/// errors  invalid: it is not wanted; corrupt: it arrived damaged; disk_full, unavailable.
struct SnapshotChunk {
    raft::Term term;           // the leader's
    raft::Base base;           // where the state stands
    std::uint64_t size = 0;    // of the whole
    std::uint64_t offset = 0;  // of these bytes in it
    std::string bytes;
    ShardLabel label{};  // the leader's; none stands for the first shard in its first epoch
};
/// Answered with BodiesFound.
struct BodiesWanted {
    std::vector<raft::Index> indexes;  // rising
};
/// Tells a node that it will be stopped soon and others should lead. Answered with StandsBack.
struct StandBack {};
/// Answered with DirectoryFound. A node that was away asks this before it knows which release the
/// others run: an older one does not know the request and answers with an error.
struct DirectoryWanted {};
/// Asks for `row` to be the asker's row in the directory. Answered with RowTaken once it is
/// written. If it is right already, or this node does not lead, the answer is DirectoryFound, and
/// this node remembers the asker's address.
/// errors  invalid: the row is another node's; unavailable: it was not written.
struct OwnRow {
    broker::NodeEntry row;
};
/// Answered with DigestsFound.
struct DigestsWanted {};
/// QueryTrack is answered with TrackFound, ForkOrder with ForkProgress.
using BulkRequest = std::variant<SnapshotChunk, BodiesWanted, StandBack, DirectoryWanted, OwnRow,
                                 broker::QueryTrack, DigestsWanted, ForkOrder>;

struct ChunkTaken {
    std::uint64_t next = 0;  // the offset that is wanted next
};
struct BodiesFound {
    raft::Index applied;               // the last entry that the answering node had applied
    std::uint64_t looked_at = 0;       // how many of the indexes; ask again for the others
    std::vector<raft::Entry> entries;  // those that it has
};
struct StandsBack {};
struct DirectoryFound {
    broker::DirectoryView directory;
};
struct RowTaken {};
struct DigestsFound {
    std::vector<broker::Digest> digests;  // the latest ones, by rising index
};
using BulkAnswer = std::variant<ChunkTaken, BodiesFound, StandsBack, DirectoryFound, RowTaken,
                                broker::TrackFound, DigestsFound, ForkProgress>;

std::string encode(const BulkRequest& request);
std::string encode(const BulkAnswer& answer);
/// errors  corrupt: not of this version, or longer or shorter than it says.
Result<BulkRequest> decode_bulk_request(std::string_view bytes);
Result<BulkAnswer> decode_bulk_answer(std::string_view bytes);

}  // namespace cmq::engine
