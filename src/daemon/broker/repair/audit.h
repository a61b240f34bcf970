// broker/repair/audit.h: checks that the rows of a checkpoint agree with each other.
//
// Some counts, positions and bits are stored twice, each where it is needed. The audit reads every
// block and counts everything anew: slow, for verification and tests.
#pragma once

#include <cstdint>
#include <functional>

#include "base/result.h"
#include "broker/state.h"

namespace cmq::broker {

struct Audit {
    std::uint64_t blocks = 0;
    std::uint64_t messages = 0;  // that can be received, now or after a rewind
    LogIndex applied;
    std::uint64_t queues = 0;  // without topics and subscriptions
};

/// `has_body`: whether the bodies of an entry can be read.
/// errors  corrupt: a row is missing, is not what was written, or contradicts another; exists: of a
///         version above `newest`.
Result<Audit> audit(std::uint64_t group, Rows& rows, const Options& options,
                    const std::function<bool(LogIndex)>& has_body);

}  // namespace cmq::broker
