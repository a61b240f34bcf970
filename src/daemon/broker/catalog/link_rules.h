// broker/catalog/link_rules.h: the rules for links to queues.
//
// Apply gathers the facts from its own shard, and the router from the other shards
// (cluster/route/fan_out.h). Apply also replays old entries, so a change of a rule needs a format
// version.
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
    bool is_unrestricted = false;  // CMQ's rules about chains and sources do not apply.
    bool target_has_dead_letter_queue = false;
    bool source_takes_dead_letters = false;
    std::size_t other_sources = 0;  // of the target, as far as they count against its limit
};

/// Returns nothing if the link may be made.
std::optional<Refusal> check_dead_letter_link(const DeadLetterLink& link);

/// Returns nothing if a queue with the attributes `target` can deliver `body` for a schedule.
std::optional<Refusal> check_schedule_link(std::string_view body, const Attributes& target);

/// Whether a queue or subscription prevents the deletion of its dead-letter queue. Those of SQS and
/// SNS do not: they keep its name.
bool needs_dead_letter_queue(const Attributes& source, bool has_sns_rules);

Refusal dead_letter_queue_missing(std::string_view target);

/// The refusal names `source` only if `rights` allow inspecting it.
Refusal dead_letter_queue_in_use(std::string_view source, const Rights& rights);

}  // namespace cmq::broker
