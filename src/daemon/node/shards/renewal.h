// node/shards/renewal.h: a node that its shard has released becomes a spare.
//
//     asks for its next incarnation ──► the directory lists it ──► note_renewal ──► the node stops
//                                       the node opens again ◄── finish_renewal ◄──┘
//
// It needs a new incarnation because it forgets its votes (D13). The old one stays in the directory
// until the new one reports, so a crash at any point loses nothing but time.
#pragma once

#include <filesystem>

#include "base/ids.h"
#include "base/result.h"
#include "node/identity/node_certificate.h"
#include "store/files.h"

namespace cmq::node {

/// Records on disk that the node of `issuing` goes on as `next`, with the same key.
/// errors  as node::authority; io, disk_full.
Status note_renewal(store::Files& files, const Issuing& issuing, NodeId next, Stamp now);

Result<bool> has_renewal_note(store::Files& files, const std::filesystem::path& data);

/// If there is such a note, erases the log, the state and the track, and makes `data` the directory
/// of the new incarnation. The caller holds its lock. errors  corrupt: the note; io.
Status finish_renewal(store::Files& files, const std::filesystem::path& data);

}  // namespace cmq::node
