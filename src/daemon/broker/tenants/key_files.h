// broker/tenants/key_files.h: the rules by which each node's key file changes the cluster's keys.
//
// The state remembers each node's file as the node last read it, and acts on the difference:
//
//     an entry was removed or disabled   always applies
//     an entry is new                    applies unless the id exists, or a command deleted it
//     an entry was changed               applies if no command has changed the key, and the key is
//                                        still as this node last read it, or there is no other node
//
// A node's first key file has no earlier version to compare with. It is imported if the node was a
// member at the upgrade, is the only member, or is the first to have a file. Then a key that any
// file disables is disabled, and the oldest member's file wins other conflicts. The first file of a
// node that joined later is only recorded.
#pragma once

#include <string>
#include <vector>

#include "broker/tenants/registry.h"

namespace cmq::broker {

/// Updates the cluster's keys from a node's validated key file. `nodes` are the cluster's members.
void declare_keys(Tenants& tenants, const DeclareKeys& command, const std::vector<NodeEntry>& nodes,
                  Stamp now, FormatVersion format);

/// Returns a warning for each entry of the node's key file that was ignored, and that the cluster's
/// keys still contradict.
std::vector<std::string> ignored_entries(const Tenants& tenants, NodeId node);

/// Returns up to 200 warnings about access keys that only some nodes' key files had at the upgrade
/// to replicated keys: the omission may have been meant to revoke the key. A warning lasts until
/// the files agree or a command changes the key.
std::vector<std::string> ignored_omissions(const Tenants& tenants);

}  // namespace cmq::broker
