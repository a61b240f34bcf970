// engine/core/orderings.h: enables test-only assertions, such as that a reply follows its fsync.
#pragma once

#include "engine/core/context.h"
#include "log/orderings.h"

namespace cmq::engine {

/// Returns whether the Raft group asserts the order of its writes and replies. True only in tests
/// that inject no bug: an assertion would abort the process before the test could detect the bug.
inline bool checks_orderings(const GroupOptions& options) {
    return log::checks_orderings && options.planted == Planted::none &&
           options.raft.planted == raft::Planted::none;
}

}  // namespace cmq::engine
