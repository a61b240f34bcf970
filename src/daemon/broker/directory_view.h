// broker/directory_view.h: the directory of nodes, for those who cannot read the state.
#pragma once

#include <vector>

#include "broker/reply.h"

namespace cmq::broker {

/// The directory after entry `as_of` was applied; with shards, `as_of` is its version
/// (broker/shards.h). Of two views the later one counts.
struct DirectoryView {
    LogIndex as_of;
    std::vector<NodeEntry> nodes;  // by id
    /// All lower node numbers had been given out by then. 0: not known; only a node's own state
    /// tells it, it is neither sent nor stored.
    std::uint64_t next_number = 0;
    friend bool operator==(const DirectoryView&, const DirectoryView&) = default;
};

}  // namespace cmq::broker
