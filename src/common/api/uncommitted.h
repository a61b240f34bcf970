// api/uncommitted.h: recognizes the dead letters of transactions.
#pragma once

#include <string_view>

#include "api/outcomes.h"

namespace cmq::broker {

/// Returns whether a message that was dead-lettered from `queue` for `reason` belongs to an
/// uncommitted transaction. The reason "retention" comes only from expired transactions and from
/// subscriptions, which are told apart by the dot in their names ("topic.subscription").
inline bool was_never_committed(std::string_view queue, std::string_view reason) {
    return reason == uncommitted_reason ||
           (reason == "retention" && queue.find('.') == std::string_view::npos);
}

}  // namespace cmq::broker
