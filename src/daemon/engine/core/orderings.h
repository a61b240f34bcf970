// engine/core/orderings.h: enables test-only assertions, such as that a reply follows its fsync.
#pragma once

#include "engine/core/context.h"
#include "log/orderings.h"

namespace cmq::engine {

/// Returns whether the Raft group asserts the order of its writes and replies: only in tests, and
/// not with a deliberately injected bug, whose test must not abort before it sees the effect.
inline bool checks_orderings(const GroupOptions& options) {
    return log::checks_orderings && options.planted == Planted::none &&
           options.raft.planted == raft::Planted::none;
}

}  // namespace cmq::engine
