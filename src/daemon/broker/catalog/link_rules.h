// broker/catalog/link_rules.h: validates links to queues: dead-letter targets and schedule targets.
//
// The state machine gathers the facts from its own shard, and the router from the other shards
// (cluster/route/fan_out.h). The state machine also replays old log entries, so changing a rule
// needs a new format version.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "api/access.h"
#include "broker/reply.h"

namespace cmq::broker {

/// The facts about a new link from a queue to a dead-letter queue that exists.
struct DeadLetterLink {
    std::string_view target{};
    bool closes_cycle = false;
    bool is_unrestricted = false;  // exempt from CMQ's limits on dead-letter chains and sources
    bool target_has_dead_letter_queue = false;
    bool source_takes_dead_letters = false;
    std::size_t other_sources = 0;  // the target's other sources that count against its limit
};

/// Returns the refusal of a new link to a dead-letter queue; nothing if the link is allowed.
std::optional<Refusal> check_dead_letter_link(const DeadLetterLink& link);

/// Returns a refusal unless a queue with the attributes `target` accepts a schedule's `body`.
std::optional<Refusal> check_schedule_link(std::string_view body, const Attributes& target);

/// Returns whether a queue or subscription prevents the deletion of its dead-letter queue. Sources
/// made through SQS or SNS do not; they keep the deleted queue's name.
bool needs_dead_letter_queue(const Attributes& source, bool has_sns_rules);

Refusal dead_letter_queue_missing(std::string_view target);

/// Refuses to delete the dead-letter queue of `source`, which is named only if `rights` may see it.
Refusal dead_letter_queue_in_use(std::string_view source, const Rights& rights);

}  // namespace cmq::broker
