// broker/apply/apply_sends.h: lets a query find the subscriptions that a publish would reach.
#pragma once

#include "broker/apply/core.h"

namespace cmq::broker {

/// Returns the subscriptions of `topic` that a publish would reach, sorted by id.
/// If the message in `question` is invalid, returns the error that publishing it would cause.
tl::expected<std::vector<QueueId>, Refusal> subscribers_of(Core& core, Topic& topic,
                                                           const MatchSubscriptions& question);

}  // namespace cmq::broker
