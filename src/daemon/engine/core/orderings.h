// engine/core/orderings.h: when a group asserts the order of its writes and answers (D14e).
#pragma once

#include "engine/core/context.h"
#include "log/orderings.h"

namespace cmq::engine {

/// Returns whether the group asserts its orderings: only in tests, and not with a planted bug,
/// whose test must live to see its effect.
inline bool checks_orderings(const GroupOptions& options) {
    return log::checks_orderings && options.planted == Planted::none &&
           options.raft.planted == raft::Planted::none;
}

}  // namespace cmq::engine
