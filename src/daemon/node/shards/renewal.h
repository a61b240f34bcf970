// node/shards/renewal.h: turns a node that has left its shard into a spare.
//
//     asks for its next incarnation ──► the directory lists it ──► note_renewal ──► the node stops
//                                       the node opens again ◄── finish_renewal ◄──┘
//
// The node needs a new incarnation (node id) because it forgets its Raft votes (D13). The old one
// stays in the cluster directory until the new one reports, so a crash at any point is safe.
#pragma once

#include <filesystem>

#include "base/ids.h"
#include "base/result.h"
#include "node/identity/node_certificate.h"
#include "store/files.h"

namespace cmq::node {

/// Records on disk that this node is to restart as the incarnation `next`, with the same key.
/// errors  as node::authority; io, disk_full.
Status note_renewal(store::Files& files, const Issuing& issuing, NodeId next, Stamp now);

Result<bool> has_renewal_note(store::Files& files, const std::filesystem::path& data);

/// If note_renewal has left a note, erases the log, state and message traces, and gives `data` to
/// the new incarnation. The caller holds the lock on `data`. errors  corrupt: the note; io.
Status finish_renewal(store::Files& files, const std::filesystem::path& data);

}  // namespace cmq::node
