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

/// The facts that decide whether a source queue may use `target` as its dead-letter queue.
struct DeadLetterLink {
    std::string_view target{};
    bool closes_cycle = false;
    bool is_unrestricted = false;  // allows chained dead-letter queues, and any number of sources
    bool target_has_dead_letter_queue = false;
    bool source_takes_dead_letters = false;
    std::size_t other_sources = 0;  // how many queues already use `target` for their dead letters
};

/// Returns a refusal if the dead-letter setting that `link` describes is not allowed.
std::optional<Refusal> check_dead_letter_link(const DeadLetterLink& link);

/// Checks that a schedule can send `body` to a queue. `target` holds that queue's attributes.
std::optional<Refusal> check_schedule_link(std::string_view body, const Attributes& target);

/// Returns whether `source`, a queue or subscription, prevents the deletion of its dead-letter
/// queue. A source configured through SQS or SNS does not; it keeps the deleted queue's name.
bool needs_dead_letter_queue(const Attributes& source, bool has_sns_rules);

Refusal dead_letter_queue_missing(std::string_view target);

/// Refuses to delete the dead-letter queue of `source`. Names `source` only if `rights` cover it.
Refusal dead_letter_queue_in_use(std::string_view source, const Rights& rights);

}  // namespace cmq::broker
