// engine/core/formats.h: which version of the formats is in force, and which ones the nodes know
// (api/format_version.h). Pure.
//
// Each message says which version its sender's program knows. A leader proposes the newest version
// that all members know, once it has heard all of them since it leads, each within an election
// timeout. The command lists these nodes. If another node was added to the directory before it, the
// command has no effect; a node added after it must know the new version. So every node can read
// what is written.
//
// Clients are served only from `oldest_served_format` on, and a peer that knows less is ignored. So
// the first shard's leader puts that version in force without hearing anybody, in its first entry.
// The state of any other shard refuses RaiseFormat: there the first entry adopts the first shard's
// directory, and with it the version (cluster/shards/agent.h).
#pragma once

#include <map>
#include <optional>
#include <set>

#include "broker/state.h"
#include "raft/core.h"

namespace cmq::engine {

class Formats {
public:
    Formats(broker::FormatVersion newest, broker::FormatVersion in_force)
        : newest_(newest), in_force_(in_force) {}

    broker::FormatVersion in_force() const { return in_force_; }
    /// errors  exists: this program does not know it, so this node must not go on.
    Status take(broker::FormatVersion in_force);

    /// Returns false if the node must be ignored, because it knows no version that is served.
    bool heard(raft::NodeId node, broker::FormatVersion knows);
    void forget() { knows_.clear(); }
    std::optional<broker::FormatVersion> known_by(raft::NodeId node) const;

    /// Only while we lead: returns the command to propose. Call `raised` when it is answered,
    /// whatever the outcome.
    std::optional<broker::RaiseFormat> raise(const raft::GroupStatus& group,
                                             const std::vector<broker::NodeEntry>& directory);
    void raised() { is_rising_ = false; }
    bool may_rise() const { return newest_ > in_force_ && !is_rising_; }

private:
    broker::FormatVersion newest_;                         // that this program knows
    broker::FormatVersion in_force_;                       // as of the last command
    std::map<raft::NodeId, broker::FormatVersion> knows_;  // as others said since our role changed
    std::set<raft::NodeId> reported_;                      // in the log, as too old
    bool is_rising_ = false;
};

}  // namespace cmq::engine
