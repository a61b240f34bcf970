// engine/core/formats.h: which version of the formats is in force, and which ones the nodes know
// (api/format_version.h). Pure.
//
// Each message says which version its sender's program knows. A leader proposes the newest version
// that all members know, once it has heard all of them since it leads, each within an election
// timeout. The command lists these nodes. If another node was added to the directory before it, the
// command has no effect; a node added after it must know the new version. So every node can read
// what is written.
#pragma once

#include <map>
#include <optional>

#include "broker/state.h"
#include "raft/core.h"

namespace cmq::engine {

/// Version 15 never rises to 16, which drops messages that 15 has stored in outboxes.
constexpr bool may_raise_format(broker::FormatVersion from, broker::FormatVersion to) {
    return to > from && (from != broker::shard_format || to != broker::ledger_format);
}

class Formats {
public:
    Formats(broker::FormatVersion newest, broker::FormatVersion in_force)
        : newest_(newest), in_force_(in_force) {}

    broker::FormatVersion in_force() const { return in_force_; }
    /// errors  exists: this program does not know it, so this node must not go on.
    Status take(broker::FormatVersion in_force);

    void heard(raft::NodeId node, broker::FormatVersion knows) { knows_[node] = knows; }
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
    bool is_rising_ = false;
};

}  // namespace cmq::engine
