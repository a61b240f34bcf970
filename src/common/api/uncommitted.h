// api/uncommitted.h: recognizes the dead letters of transactions.
#pragma once

#include <string_view>

#include "api/outcomes.h"

namespace cmq::broker {

/// Returns whether a dead letter, given its source `queue` and `reason`, is an uncommitted
/// transaction. An expired transaction has the reason "retention". Otherwise only subscriptions
/// give that reason, and their names have a dot.
inline bool was_never_committed(std::string_view queue, std::string_view reason) {
    return reason == uncommitted_reason ||
           (reason == "retention" && queue.find('.') == std::string_view::npos);
}

}  // namespace cmq::broker
