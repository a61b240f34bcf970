#include "broker/catalog/link_rules.h"

#include <string>

#include "api/limits.h"
#include "broker/permission.h"

namespace cmq::broker {

std::optional<Refusal> check_dead_letter_link(const DeadLetterLink& link) {
    const auto target = "queue \"" + std::string(link.target) + '"';
    if (link.closes_cycle)
        return Refusal{
            Reason::dead_letters,
            "the dead letters of " + target + " lead back to this queue, and there are no cycles"};
    if (link.is_unrestricted) return std::nullopt;
    if (link.target_has_dead_letter_queue)
        return Refusal{Reason::dead_letters,
                       target +
                           " has a dead-letter queue itself, and there are no chains: "
                           "choose one without"};
    if (link.source_takes_dead_letters)
        return Refusal{Reason::dead_letters, "this queue takes dead letters itself"};
    if (link.other_sources >= cmq_dead_letter_sources_max)
        return Refusal{Reason::dead_letters, target + " takes those of " +
                                                 std::to_string(cmq_dead_letter_sources_max) +
                                                 " queues already"};
    return std::nullopt;
}

std::optional<Refusal> check_schedule_link(std::string_view body, const Attributes& target) {
    if (std::ssize(body) > target.max_message_bytes)
        return Refusal{Reason::body_too_large, "msgBody"};
    if (target.delay >= target.retention) return Refusal{Reason::delay_out_of_range, "retention"};
    return std::nullopt;
}

bool needs_dead_letter_queue(const Attributes& source, bool has_sns_rules) {
    return !source.sqs_redrive && !has_sns_rules;
}

Refusal dead_letter_queue_missing(std::string_view target) {
    return {Reason::dead_letters, "there is no queue \"" + std::string(target) + "\" to take them"};
}

Refusal dead_letter_queue_in_use(std::string_view source, const Rights& rights) {
    const bool is_shown = permits(rights, Verb::inspect, source);
    return {Reason::dead_letters,
            (is_shown ? '"' + std::string(source) + '"' : "one that this key may not inspect") +
                " sends its dead letters to this queue: set another there first, or none"};
}

}  // namespace cmq::broker
