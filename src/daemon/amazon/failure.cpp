#include "amazon/failure.h"

#include "base/text.h"
#include "wire/error_codes.h"

namespace cmq::amazon {
namespace {

tl::unexpected<Failure> refuse_value(const std::string& field) {
    if (field == "dedupBy") return refuse_without_dedup_id("queue");
    if (field == "labels")
        return refuse(errors::over_limit, "The tags and policies are too large.");
    if (field == "filterPolicy")
        return refuse(errors::invalid,
                      "The message has too many values for the filter policies of this topic.");
    if (field.starts_with("filterPolicy: "))
        return refuse(errors::invalid, "Invalid parameter: F" + field.substr(1));
    return refuse(errors::invalid, "A value is out of range: " + field + '.');
}

/// `field` is the limit in bytes, where the broker tells it.
tl::unexpected<Failure> refuse_size(const std::string& field) {
    return refuse(errors::invalid,
                  "One or more parameters are invalid. Reason: Message must be shorter than " +
                      (parse_digits(field) ? field + " bytes. See " : std::string()) +
                      "the MaximumMessageSize of the queue or topic, which includes attributes.");
}

}  // namespace

tl::unexpected<Failure> refuse(const broker::Refusal& refusal) {
    using enum broker::Reason;
    const auto text = [&] { return protocol::wire_error(refusal).text; };
    switch (refusal.reason) {
        case queue_missing:
        case queue_name_format:
            return refuse(errors::no_queue, "The specified queue does not exist.");
        case topic_missing:
        case topic_name_format:
            return refuse(errors::no_topic, "Topic does not exist");
        case subscription_missing:
        case subscription_name_format:
            return refuse(errors::no_topic, "Subscription does not exist");
        case out_of_range:
            return refuse_value(refusal.field);
        case body_too_large:
        case batch_too_large:
            if (refusal.field.starts_with("message ")) return refuse(errors::invalid, text());
            return refuse_size(refusal.field);
        case delay_out_of_range:
            if (refusal.field != "retention") return refuse(errors::invalid, text());
            return refuse(errors::invalid,
                          "DelaySeconds must be less than the MessageRetentionPeriod of the queue "
                          "(cmq queue set --retention), or messages expire before their delivery.");
        case dead_letters:
            return refuse(errors::invalid, "RedrivePolicy: " + refusal.field + '.');
        case too_many_queues:
        case too_many_topics:
        case too_many_subscriptions:
        case too_many_groups:
        case too_many_held:
        case queue_full:
            return refuse(errors::over_limit, text());
        case throttled:
        case too_frequent:
            return refuse(errors::throttled, "Request is throttled. " + text());
        case not_permitted:
            return refuse(errors::forbidden,
                          "User is not authorized to perform this action" +
                              (refusal.field.empty() ? "" : ": " + refusal.field) + '.');
        case key_refused:
            return refuse(errors::unknown_key, text());
        case unknown_outcome:
            return refuse(errors::unknown_outcome, text());
        case not_leader:
        case moved:
        case moving:
        case shard_unavailable:
        case copies_missing:
        case stopping:
        case disk_low:
        case format_too_old:
            return refuse(errors::unavailable, text());
        default:
            return refuse(errors::invalid, text());
    }
}

tl::unexpected<Failure> refuse_parameter(std::string_view name, std::string_view value,
                                         std::string_view reason) {
    return refuse(errors::invalid, "Value " + protocol::echo(value) + " for parameter " +
                                       std::string(name) +
                                       " is invalid. Reason: " + std::string(reason));
}

tl::unexpected<Failure> refuse_without_dedup_id(std::string_view noun) {
    return refuse(errors::no_dedup_id,
                  std::string(noun == "topic" ? "Invalid parameter: The " : "The ").append(noun) +
                      " should either have ContentBasedDeduplication enabled or "
                      "MessageDeduplicationId provided explicitly");
}

}  // namespace cmq::amazon
