// broker/apply/apply_sends.h: what queries and schedules share with sends and publishes.
#pragma once

#include <cstdint>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Whether a queue applies its size limit, or the message had its check when it entered the broker.
enum class SizeLimit : std::uint8_t { applies, waived };
Outcome send_to_queue(Core& core, const Context& context, const Send& send, SizeLimit size_limit);

/// Returns the subscriptions of `topic` that a publish would reach, sorted by id.
/// If the message in `question` is invalid, returns the error that publishing it would cause.
tl::expected<std::vector<QueueId>, Refusal> subscribers_of(Core& core, Topic& topic,
                                                           const MatchSubscriptions& question);

}  // namespace cmq::broker
