#include "amazon/kept.h"

#include <algorithm>
#include <array>

#include "amazon/delivery_policy.h"
#include "amazon/queue_subscriptions.h"
#include "api/attributes.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

constexpr std::string_view target_arn_label = "deadLetterTargetArn";

/// The parameters of Subscribe that may be ARNs, with their services.
constexpr std::array subscription_arns{std::pair{"TopicArn", "sns"}, std::pair{"Endpoint", "sqs"}};

struct TopicChoice {
    std::string_view name, usual, other;
};
/// Amazon shows these only once they have been set.
constexpr std::array topic_choices{TopicChoice{"SignatureVersion", "1", "2"},
                                   TopicChoice{"TracingConfig", "PassThrough", "Active"},
                                   TopicChoice{"FifoThroughputScope", "Topic", "MessageGroup"}};

/// Whether it is one of the fifteen attributes for delivery logs, and ends in `kind`.
bool is_feedback_attribute(std::string_view name, std::string_view kind) {
    if (!name.ends_with(kind)) return false;
    name.remove_suffix(kind.size());
    return name == "HTTP" || name == "SQS" || name == "Lambda" || name == "Firehose" ||
           name == "Application";
}

Checked<void> check_role_arn(std::string_view name, std::string_view value) {
    if (value.empty() || (name_in(value, "iam") && has_only(value, ":/+=,.@_-"))) return {};
    return refuse(errors::invalid, std::string(name) + " must be the ARN of a role.");
}

std::string value_unless_usual(const Json& all, const std::string& name) {
    auto value = all.value(name, "");
    const auto choice = std::ranges::find(topic_choices, name, &TopicChoice::name);
    if (choice != topic_choices.end() && value == choice->usual) return "";
    if (name == "KmsDataKeyReusePeriodSeconds" && value == usual_key_reuse_seconds) return "";
    if (name == "MaximumMessageSize" && value == std::to_string(default_notification_bytes))
        return "";
    return value;
}

}  // namespace

Json object_or_empty(std::string_view text) { return object_in("", text).value_or(Json::object()); }

/// Programs can also set `kept` through the CMQ API, so it may be any text.
Json kept_in(std::string_view kept) {
    auto known = Json::object();
    const auto all = Json::parse(kept, nullptr, false);
    if (!all.is_object()) return known;
    for (const auto& [name, value] : all.items())
        if (value.is_string() && (is_kept_for_subscription(name) || name == "TopicArn" ||
                                  name == "Endpoint" || name == "Protocol"))
            known[name] = value;
    return known;
}

Checked<void> check_topic_attribute(const Talk& talk, std::string_view topic, std::string_view name,
                                    std::string_view value) {
    constexpr std::size_t display_name_bytes_max = 100;
    const auto wrong = [name](const std::string& rule) {
        return refuse(errors::invalid, std::string(name) + ' ' + rule + '.');
    };
    const auto choice = std::ranges::find(topic_choices, name, &TopicChoice::name);
    if (!broker::is_fifo_name(topic) && (name == "FifoThroughputScope" || name == "ArchivePolicy"))
        return wrong("is only for FIFO topics");
    if (name == "DisplayName") {
        if (value.size() > display_name_bytes_max) return wrong("may have 100 bytes");
    } else if (name == "Policy" || name == "DeliveryPolicy" || name == "ArchivePolicy") {
        if (!value.empty()) CMQ_TRY(object_in(name, value));
    } else if (name == "KmsMasterKeyId") {
        return check_encryption(talk, name, value);
    } else if (choice != topic_choices.end()) {
        if (!value.empty() && value != choice->usual && value != choice->other)
            return wrong("must be " + std::string(choice->usual) + " or " +
                         std::string(choice->other));
    } else if (is_feedback_attribute(name, "SuccessFeedbackSampleRate")) {
        if (!value.empty() && (value.size() > 3 || parse_digits(value).value_or(101) > 100))
            return wrong("must be an integer from 0 to 100");
    } else if (is_feedback_attribute(name, "SuccessFeedbackRoleArn") ||
               is_feedback_attribute(name, "FailureFeedbackRoleArn")) {
        return check_role_arn(name, value);
    } else {
        return refuse(errors::invalid,
                      "A topic of this type has no attribute " + quoted_text(name) + '.');
    }
    return {};
}

Json default_topic_policy(std::string_view topic_arn) {
    Json statement{{"Sid", "__default_statement_ID"}, {"Effect", "Allow"}, {"Resource", topic_arn}};
    statement["Principal"]["AWS"] = "*";
    statement["Condition"]["StringEquals"]["AWS:SourceOwner"] = account_in(topic_arn);
    for (const auto* action :
         {"GetTopicAttributes", "SetTopicAttributes", "AddPermission", "RemovePermission",
          "DeleteTopic", "Subscribe", "ListSubscriptionsByTopic", "Publish"})
        statement["Action"].push_back(std::string("SNS:") + action);
    Json policy{{"Version", "2008-10-17"}, {"Id", "__default_policy_ID"}};
    policy["Statement"].push_back(statement);
    return policy;
}

void add_topic_policies(std::string_view topic_arn, Json& all) {
    all.emplace("Policy", to_text(default_topic_policy(topic_arn)));
    all["EffectiveDeliveryPolicy"] =
        to_text(effective_topic_delivery(all.value("DeliveryPolicy", "")));
}

bool is_same_json(std::string_view one, std::string_view other) {
    if (one == other) return true;
    const auto first = object_in("", one), second = object_in("", other);
    return first && second && *first == *second;
}

std::optional<std::string> first_difference(const Json& some, const Json& others) {
    for (const auto* all : {&some, &others})
        for (const auto& item : all->items()) {
            const auto& name = item.key();
            const auto one = value_unless_usual(some, name),
                       other = value_unless_usual(others, name);
            if (name.ends_with("Policy") ? !is_same_json(one, other) : one != other) return name;
        }
    return std::nullopt;
}

void keep_target_arn(Talk& talk, broker::AttributeChanges& changes, std::string_view arn) {
    const auto name = name_in(arn, "sqs");
    auto& label = changes.labels.emplace_back(target_arn_label, std::nullopt);
    if (name && arn != talk.arn_of("sqs", *name)) label.second = talk.keep(std::string(arn));
}

void show_target_arn(const broker::Attributes& queue, Json& all) {
    const auto arn = labels_of(queue, target_arn_label).value("", "");
    auto policy = object_or_empty(all.value("RedrivePolicy", ""));
    const auto shown = policy.value("deadLetterTargetArn", "");
    if (arn.empty() || name_in(arn, "sqs") != name_in(shown, "sqs")) return;
    policy["deadLetterTargetArn"] = arn;
    all["RedrivePolicy"] = to_text(policy);
}

bool is_kept_for_subscription(std::string_view name) {
    return name == "DeliveryPolicy" || name == "ReplayPolicy" || name == "SubscriptionRoleArn";
}

Checked<std::string_view> with_kept(Talk& talk, std::string_view kept,
                                    const Input::Pairs& attributes) {
    auto all = kept_in(kept);
    for (const auto& [name, value] : attributes) {
        if (!is_kept_for_subscription(name)) continue;
        all.erase(std::string(name));
        if (value.empty()) continue;
        if (name.ends_with("Policy")) {
            const auto policy = CMQ_TRY(object_in(name, value));
            if (name == "ReplayPolicy" && !policy.empty())
                return refuse(errors::invalid,
                              "ReplayPolicy is not supported, because topics keep no archive. To "
                              "receive messages again, rewind the subscribed queue: cmq rewind");
        } else {
            CMQ_TRY(check_role_arn(name, value));
        }
        all[std::string(name)] = value;
    }
    const auto text = talk.keep(all.empty() ? "" : to_text(all));
    if (text.size() <= broker::sns_kept_bytes_max) return text;
    return refuse(errors::invalid, "DeliveryPolicy and SubscriptionRoleArn may have about " +
                                       std::to_string(broker::sns_kept_bytes_max) +
                                       " bytes together.");
}

Checked<std::optional<std::string_view>> kept_by_subscribe(Talk& talk) {
    auto arns = Json::object();
    for (const auto& [parameter, service] : subscription_arns) {
        const auto arn = CMQ_TRY(talk.input().required(parameter));
        if (const auto name = name_in(arn, service);
            name && arn != talk.scope.arn_of(service, *name))
            arns[parameter] = arn;
    }
    if (const auto given = CMQ_TRY(talk.input().required("Protocol")); has_inbox(given)) {
        arns["Protocol"] = given;
        arns["Endpoint"] = CMQ_TRY(talk.input().required("Endpoint"));
    }
    const auto attributes = CMQ_TRY(talk.input().map_of_texts("Attributes"));
    const auto kept = CMQ_TRY(with_kept(talk, to_text(arns), attributes));
    return kept.empty() ? std::nullopt : std::optional(kept);
}

bool contradicts(std::string_view kept, const Input::Pairs& attributes) {
    const auto present = kept_in(kept);
    auto wanted = present;
    for (const auto& [name, value] : attributes)
        if (is_kept_for_subscription(name)) wanted[std::string(name)] = value;
    return first_difference(present, wanted).has_value();
}

void show_written_arns(std::string_view kept, Json& all) {
    const auto written = kept_in(kept);
    for (const auto& [parameter, service] : subscription_arns) {
        const auto arn = written.value(parameter, ""), present = all.value(parameter, "");
        // `cmq subscription set --to` may have changed the endpoint since.
        if (const auto name = name_in(arn, service); name && name == name_in(present, service))
            all[parameter] = arn;
    }
    const auto topic = all.value("TopicArn", ""), own = all.value("SubscriptionArn", "");
    if (has_only(topic, ":-_.")) all["SubscriptionArn"] = topic + own.substr(own.rfind(':'));
    const auto inbox = inbox_for(written.value("Protocol", ""), written.value("Endpoint", ""));
    if (!inbox || name_in(all.value("Endpoint", ""), "sqs") != *inbox) return;
    for (const auto* parameter : {"Protocol", "Endpoint"}) all[parameter] = written.at(parameter);
}

void show_kept(std::string_view kept, Json& all) {
    const auto written = kept_in(kept);
    for (const auto& item : written.items())
        if (is_kept_for_subscription(item.key())) all[item.key()] = item.value();
    all["SubscriptionPrincipal"] = root_arn_of(all.value("Owner", ""));
}

}  // namespace cmq::amazon
