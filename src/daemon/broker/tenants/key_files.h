// broker/tenants/key_files.h: what the nodes' files of keys may do to the cluster's keys.
//
// The state remembers each node's file as the node last read it, and acts on the difference:
//
//     an entry was removed or disabled   always holds
//     an entry is new                    holds unless the id exists, or a command deleted it
//     an entry was changed               holds if no command has changed the key, and the key is
//                                        still as this node last read it, or there is no other node
//
// A node's first file has no predecessor. It is imported if the node was a member at the upgrade,
// is the only member, or is the first to have a file. Then a key that any file disables is
// disabled, and in other conflicts the oldest member's file holds. The first file of a node that
// joined is only recorded.
#pragma once

#include <string>
#include <vector>

#include "broker/tenants/registry.h"

namespace cmq::broker {

/// Applies a command that has been checked. `nodes` are the members of the cluster.
void declare_keys(Tenants& tenants, const DeclareKeys& command, const std::vector<NodeEntry>& nodes,
                  Stamp now, FormatVersion format);

/// Returns a sentence for each entry of the node's file that was ignored, and that the cluster's
/// keys still contradict.
std::vector<std::string> ignored_entries(const Tenants& tenants, NodeId node);

/// Returns a sentence for each key that only some files had at the upgrade, up to a page of them,
/// until the files agree or a command changes the key. It may have been taken out to revoke it.
std::vector<std::string> ignored_omissions(const Tenants& tenants);

}  // namespace cmq::broker
