// broker/tenants/key_files.h: the rules by which each node's key file changes the cluster's keys.
//
// The cluster remembers the last version of each node's file, and acts on the difference:
//
//     an entry was removed or disabled   always applies
//     an entry is new                    applies unless the id exists, or was deleted by API call
//     an entry was changed               applies if no API call has changed the key, and the key is
//                                        still as this node last read it, or there is no other node
//
// The first time that a node reports its file, the keys are added to the cluster in three cases:
// the node is the only member; no other node has reported a file; or the node was a member before
// format version 14 made keys cluster-wide. In a conflict, a key that any file disables is
// disabled; otherwise the oldest member's file wins. Any other first report is only a baseline.
#pragma once

#include <string>
#include <vector>

#include "broker/tenants/registry.h"

namespace cmq::broker {

/// Updates the cluster's keys from a node's validated key file. `nodes` are the cluster's members.
void declare_keys(Tenants& tenants, const DeclareKeys& command, const std::vector<NodeEntry>& nodes,
                  Stamp now, FormatVersion format);

/// Returns a warning for each entry of the node's key file that is not in effect, for example
/// because the key was changed through the API or another node's file defines it differently.
std::vector<std::string> ignored_entries(const Tenants& tenants, NodeId node);

/// Returns up to 200 warnings, each about an access key that only some nodes had before the upgrade
/// to cluster-wide keys. All nodes now accept the key, even if it was removed from some to revoke
/// it. A warning lasts until all key files agree, or the key is changed through the API.
std::vector<std::string> ignored_omissions(const Tenants& tenants);

}  // namespace cmq::broker
