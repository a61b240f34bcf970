// amazon/kept.h: SQS and SNS attributes that are stored and returned, but mostly have no effect.
//
// Set-up tools write such attributes and read them back. A queue or topic stores them as labels. A
// subscription stores them as one JSON object, its attribute `kept`. Defaults are not stored; they
// are added to each answer.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// The default KmsDataKeyReusePeriodSeconds of a queue that has a KmsMasterKeyId.
inline constexpr std::string_view usual_key_reuse_seconds = "300";

/// The default MaximumMessageSize of a topic that is created through SNS.
inline constexpr std::int64_t default_notification_bytes = 262'144;

/// Returns the ARN of the IAM root identity, which stands for the whole account.
inline std::string root_arn_of(std::string_view account_id) {
    return std::string("arn:aws:iam::").append(account_id).append(":root");
}

/// Checks a new `value` for the SNS topic attribute `name`. An empty value removes the attribute.
Checked<void> check_topic_attribute(const Talk& talk, std::string_view topic, std::string_view name,
                                    std::string_view value);
/// Adds EffectiveDeliveryPolicy and, if none is set, the default Policy to topic attributes `all`.
void add_topic_policies(std::string_view topic_arn, Json& all);
Json default_topic_policy(std::string_view topic_arn);

Json object_or_empty(std::string_view text);
/// Whether two texts are equal, or are equal as JSON objects.
bool is_same_json(std::string_view one, std::string_view other);
/// Returns the name of an attribute that differs between two attribute sets, if any. Policies are
/// compared as JSON, and a missing attribute equals its default.
std::optional<std::string> first_difference(const Json& some, const Json& others);

/// Adds a dead-letter queue's ARN to `changes` as queue metadata; an empty `arn` removes it. The
/// broker knows that queue only by name, so this preserves the client's account and region.
void keep_target_arn(Talk& talk, broker::AttributeChanges& changes, std::string_view arn);
/// Edits RedrivePolicy in `all`, an attribute response, to show the dead-letter ARN that the client
/// gave, which `queue` stores. Does nothing if `queue` now has a different dead-letter queue.
void show_target_arn(const broker::Attributes& queue, Json& all);

bool is_kept_for_subscription(std::string_view name);
/// Parses a subscription's JSON object of SNS attributes, stored to be read back. Values are text.
Json kept_in(std::string_view kept);
/// Adds to the JSON object `kept` those SNS subscription `attributes` that the broker only stores,
/// and returns the new JSON. Fails if a value is invalid or the result is too large.
Checked<std::string_view> with_kept(Talk& talk, std::string_view kept,
                                    const Input::Pairs& attributes);
/// Returns, as JSON, the parts of an SNS Subscribe request that are needed only to show them to
/// clients later; nothing if there are none. Examples are ARNs of another account or region, and
/// e-mail, SMS or Lambda endpoints (the broker never contacts these; it delivers to a queue).
Checked<std::optional<std::string_view>> kept_by_subscribe(Talk& talk);
/// Returns whether `attributes` would change a value in `kept`, a subscription's stored SNS JSON.
bool contradicts(std::string_view kept, const Input::Pairs& attributes);

/// Makes `all`, an attribute response, show the TopicArn, Protocol and Endpoint that the subscriber
/// gave. `kept` is the JSON that stores them. Also adjusts SubscriptionArn to match TopicArn.
void show_written_arns(std::string_view kept, Json& all);
/// Copies a subscription's stored SNS attributes from `kept` (JSON) into the response `all`. Also
/// sets the attribute SubscriptionPrincipal to the ARN of the owner's account.
void show_kept(std::string_view kept, Json& all);

// AddPermission and RemovePermission of both SQS and SNS (permissions.cpp).
Next add_permission(Talk& talk);
Next remove_permission(Talk& talk);

}  // namespace cmq::amazon
