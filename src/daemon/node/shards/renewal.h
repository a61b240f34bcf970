// node/shards/renewal.h: restarts a node that has left its shard as a spare, which has no replica.
//
//     asks for a new node id ──► the node registry lists it ──► note_renewal ──► the node stops
//                                    the node opens again ◄── finish_renewal ◄──┘
//
// The node needs a new id because it forgets its Raft votes (D13). The old id stays in the
// cluster's node registry until the node reports under the new one, so a crash is always safe.
#pragma once

#include <filesystem>

#include "base/ids.h"
#include "base/result.h"
#include "node/identity/node_certificate.h"
#include "store/files.h"

namespace cmq::node {

/// Records on disk that this node is to restart empty, with the id `next` and the same private key.
/// errors  as node::authority; io, disk_full.
Status note_renewal(store::Files& files, const Issuing& issuing, NodeId next, Stamp now);

Result<bool> has_renewal_note(store::Files& files, const std::filesystem::path& data);

/// If note_renewal has recorded a new node id, erases the log, state and message traces in `data`,
/// and stores that id there. The caller has locked `data`. errors  corrupt: the record; io.
Status finish_renewal(store::Files& files, const std::filesystem::path& data);

}  // namespace cmq::node
