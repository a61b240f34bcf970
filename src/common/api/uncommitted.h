// api/uncommitted.h: recognizes dead-lettered messages whose transaction was never committed.
#pragma once

#include <string_view>

#include "api/outcomes.h"

namespace cmq::broker {

/// Returns whether a message that was dead-lettered from `queue` for `reason` was sent in a
/// transaction that never committed. Ordinary queues use the reason "retention" only for expired
/// transactions, so that reason counts too, unless `queue` is a subscription ("topic.name").
inline bool was_never_committed(std::string_view queue, std::string_view reason) {
    return reason == uncommitted_reason ||
           (reason == "retention" && queue.find('.') == std::string_view::npos);
}

}  // namespace cmq::broker
