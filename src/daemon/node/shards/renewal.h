// node/shards/renewal.h: turns a node that was removed from its shard into a spare.
//
// The node gets a new id from the cluster's node registry, records it on disk, and restarts, which
// erases its data. It needs a new id because it forgets its Raft votes. The old id stays in the
// registry until the node reports under the new one, so a crash is always safe.
#pragma once

#include <filesystem>

#include "base/ids.h"
#include "base/result.h"
#include "node/identity/node_certificate.h"
#include "store/files.h"

namespace cmq::node {

/// Records on disk that this node is to restart empty, with the id `next` and the same private key.
/// Fails if the cluster's CA cannot be loaded to certify the new id, or on a disk error.
Status note_renewal(store::Files& files, const Issuing& issuing, NodeId next, Stamp now);

Result<bool> has_renewal_note(store::Files& files, const std::filesystem::path& data);

/// If a restart under a new node id is pending, erases the log, state and message traces in `data`,
/// and stores that id. The caller has locked `data`. Fails with `io`, or with `corrupt` if the file
/// that holds the new id is damaged.
Status finish_renewal(store::Files& files, const std::filesystem::path& data);

}  // namespace cmq::node
