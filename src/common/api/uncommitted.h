// api/uncommitted.h: recognizes dead-lettered messages whose transaction was never committed.
#pragma once

#include <string_view>

#include "api/outcomes.h"

namespace cmq::broker {

/// Returns whether a message that was dead-lettered from `queue` for `reason` was sent in a
/// transaction that never committed. The reason "retention" implies this too, unless `queue` is a
/// subscription ("topic.subscription"): an ordinary queue gives it only to expired transactions.
inline bool was_never_committed(std::string_view queue, std::string_view reason) {
    return reason == uncommitted_reason ||
           (reason == "retention" && queue.find('.') == std::string_view::npos);
}

}  // namespace cmq::broker
