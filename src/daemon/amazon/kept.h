// amazon/kept.h: attributes that set-up tools write and read back. Most have no effect here.
//
// Those of a queue or topic are its labels. Those of a subscription are one JSON object, its
// attribute `kept`. Defaults are not stored; they are added to each answer.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// KmsDataKeyReusePeriodSeconds of a queue that has a KmsMasterKeyId.
inline constexpr std::string_view usual_key_reuse_seconds = "300";

/// MaximumMessageSize of a topic that SNS creates without one.
inline constexpr std::int64_t default_notification_bytes = 262'144;

/// The identity that stands for a whole account.
inline std::string root_arn_of(std::string_view account_id) {
    return std::string("arn:aws:iam::").append(account_id).append(":root");
}

/// Checks an attribute of a topic that is kept as a label. An empty value removes it.
/// errors  invalid, attribute_value.
Checked<void> check_topic_attribute(const Talk& talk, std::string_view topic, std::string_view name,
                                    std::string_view value);
/// Adds the default Policy, unless `all` has one, and EffectiveDeliveryPolicy.
void add_topic_policies(std::string_view topic_arn, Json& all);
Json default_topic_policy(std::string_view topic_arn);

/// Returns an empty object for a text that is no JSON object.
Json object_or_empty(std::string_view text);
/// Whether two texts are equal, or are equal as JSON objects.
bool is_same_json(std::string_view one, std::string_view other);
/// Returns the name of an attribute in which two sets of them differ. Policies are compared as
/// JSON, and a default equals no value.
std::optional<std::string> first_difference(const Json& some, const Json& others);

/// The broker knows a dead-letter queue by its name. This remembers the account and the region
/// that the client wrote. An empty `arn` forgets them.
void keep_target_arn(Talk& talk, broker::AttributeChanges& changes, std::string_view arn);
/// Puts that ARN into the RedrivePolicy in `all`, if it still names the dead-letter queue.
void show_target_arn(const broker::Attributes& queue, Json& all);

bool is_kept_for_subscription(std::string_view name);
/// Returns the attributes in `kept`; all are strings.
Json kept_in(std::string_view kept);
/// Returns `kept` with those of `attributes` that belong there. errors  invalid, attribute_value.
Checked<std::string_view> with_kept(Talk& talk, std::string_view kept,
                                    const Input::Pairs& attributes);
/// The same for a new subscription: it also keeps TopicArn and Endpoint, if these have another
/// account or region, and what an inbox stands for. Returns nothing if there is nothing to keep.
Checked<std::optional<std::string_view>> kept_by_subscribe(Talk& talk);
/// Whether `kept` has other values than those of `attributes` that belong there.
bool contradicts(std::string_view kept, const Input::Pairs& attributes);

// Below, `all` are the attributes of a subscription in an answer.

/// Replaces TopicArn, Protocol and Endpoint by those that the client wrote.
/// SubscriptionArn follows TopicArn.
void show_written_arns(std::string_view kept, Json& all);
/// Adds SubscriptionPrincipal and the other attributes in `kept`.
void show_kept(std::string_view kept, Json& all);

// AddPermission and RemovePermission of both SQS and SNS (permissions.cpp).
Next add_permission(Talk& talk);
Next remove_permission(Talk& talk);

}  // namespace cmq::amazon
