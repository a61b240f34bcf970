// broker/tenants/key_files.h: the rules by which each node's key file changes the cluster's keys.
//
// The cluster remembers the last version of each node's file, and acts on the difference:
//
//     an entry was removed or disabled   always applies
//     an entry is new                    applies unless the id exists, or was deleted by API call
//     an entry was changed               applies if no API call has changed the key, and the key is
//                                        still as this node last read it, or there is no other node
//
// A node's first file has no earlier version. It is imported if the node is the only member, is the
// first to have a file, or was a member before format version 14 made keys cluster-wide. Then a key
// that any file disables is disabled, and the oldest member's file wins other conflicts. The first
// file of a node that joined later is only recorded.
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

/// Returns up to 200 warnings about access keys that some nodes' key files lacked when an upgrade
/// made keys cluster-wide. Such a key now works on all nodes, though it may have been left out to
/// revoke it. A warning lasts until the files agree, or the key is changed through the API.
std::vector<std::string> ignored_omissions(const Tenants& tenants);

}  // namespace cmq::broker
