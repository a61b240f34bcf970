#include "amazon/delivery_policy.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "amazon/content.h"
#include "amazon/kept.h"
#include "api/webhook.h"
#include "broker/catalog/retry.h"

namespace cmq::amazon {
namespace {

/// The parts of a subscription's policy, and their names in a topic's.
constexpr std::array delivery_parts{std::pair{"healthyRetryPolicy", "defaultHealthyRetryPolicy"},
                                    std::pair{"throttlePolicy", "defaultThrottlePolicy"},
                                    std::pair{"requestPolicy", "defaultRequestPolicy"}};

/// Replaces members of `defaults` by those of `given` that are not null, at any depth.
void override_defaults(Json& defaults, const Json& given) {
    for (const auto& [name, value] : given.items())
        if (value.is_object() && defaults[name].is_object()) {
            override_defaults(defaults[name], value);
        } else if (!value.is_null()) {
            defaults[name] = value;
        }
}

std::string delivery_policy_of(const broker::Attributes& topic) {
    return labels_of(topic, attribute_label).value("DeliveryPolicy", "");
}
std::string delivery_policy_in(std::string_view kept) {
    return kept_in(kept).value("DeliveryPolicy", "");
}

// Each take_ function removes what it understands, so what remains of a policy has no effect.

/// Returns the policy of a subscription: its topic's, overridden by its `own`.
Json take_delivery(Json& of_topic, std::string_view own) {
    auto none = Json::object(), policy = Json::object();
    auto& http = of_topic["http"].is_object() ? of_topic["http"] : none;
    for (const auto& [name, in_topic] : delivery_parts) policy[name].swap(http[in_topic]);
    if (std::exchange(http["disableSubscriptionOverrides"], nullptr) != Json(true))
        override_defaults(policy, object_or_empty(own));
    return policy;
}

std::optional<std::int64_t> take_integer(Json& part, const char* name, std::int64_t least,
                                         std::int64_t most) {
    if (!part.contains(name) || !part[name].is_number_integer()) return {};
    const auto value = part[name].get<std::int64_t>();
    if (value < least || value > most) return {};
    part.erase(name);
    return value;
}

std::string take_content_type(Json& part) {
    constexpr auto name = "headerContentType";
    if (!part.contains(name) || !part[name].is_string()) return {};
    broker::SubscriptionAttributes tried;
    tried.content_type = part[name].get<std::string>();
    if (tried.content_type.size() > broker::content_type_bytes_max ||
        broker::find_webhook_problem(tried, broker::Protocol::http))
        return {};
    part.erase(name);
    return tried.content_type;
}

std::string_view take_backoff_function(Json& part) {
    for (const auto* name : {"linear", "arithmetic", "geometric", "exponential"})
        if (part["backoffFunction"] == name) {
            part.erase("backoffFunction");
            return name;
        }
    return "linear";
}

/// Returns the delay of retry `step` of `steps`. Amazon shows its curves only as a picture.
std::int64_t backoff_delay(std::string_view function, std::int64_t least, std::int64_t most,
                           std::int64_t step, std::int64_t steps) {
    if (step == 0) return least;
    const auto share = static_cast<double>(step) / static_cast<double>(steps - 1);
    const auto from = static_cast<double>(least), to = static_cast<double>(most);
    if (function == "linear") return std::llround(std::lerp(from, to, share));
    if (function == "arithmetic") return std::llround(std::lerp(from, to, share * share));
    return std::llround(from * std::pow(to / from, share));
}

/// Returns the attribute `retry_delays`.
std::string take_retry_delays(Json& part) {
    if (!part.is_object()) return {};
    constexpr std::int64_t default_delay = 20, retries_max = 100;
    constexpr auto limit = broker::listed_delay_max;
    const auto given_least = take_integer(part, "minDelayTarget", 1, limit);
    const auto most = take_integer(part, "maxDelayTarget", given_least.value_or(1), limit)
                          .value_or(std::max(default_delay, given_least.value_or(1)));
    const auto least = given_least.value_or(std::min(default_delay, most));
    auto left = take_integer(part, "numRetries", 0, retries_max).value_or(broker::backoff_retries);
    const auto take_phase = [&part, &left](const char* name, std::int64_t seconds) {
        std::string phase;
        for (auto count = take_integer(part, name, 0, left).value_or(0); count > 0; --count, --left)
            phase += std::to_string(seconds) + ',';
        return phase;
    };
    auto delays = take_phase("numNoDelayRetries", 0);
    delays += take_phase("numMinDelayRetries", least);
    const auto last_phase = take_phase("numMaxDelayRetries", most);
    const auto function = take_backoff_function(part);
    for (std::int64_t step = 0; step < left; ++step)
        delays += std::to_string(backoff_delay(function, least, most, step, left)) + ',';
    return delays + last_phase + "end";
}

/// Returns the names of the members that ask for something, each after a space.
std::string remaining_members(const Json& policy) {
    std::string names;
    for (const auto& [name, value] : policy.items())
        if (value.is_object()) {
            names += remaining_members(value);
        } else if (!value.is_null() && value != Json(false)) {
            names += ' ' + name;
        }
    return names;
}

/// What a pair of policies asks of a webhook. Empty or 0: nothing.
struct DeliverySettings {
    std::string retry_delays{}, content_type{};
    std::int64_t rate = 0;
    std::string unapplied{};
};

DeliverySettings delivery_settings(std::string_view topic_policy, std::string_view own,
                                   broker::FormatVersion format) {
    constexpr std::int64_t hour = 3'600, per_second_max = broker::delivery_rate.most / hour;
    auto of_topic = object_or_empty(topic_policy);
    auto policy = take_delivery(of_topic, own);
    DeliverySettings settings;
    settings.content_type = take_content_type(policy["requestPolicy"]);
    if (format >= broker::ledger_format) {
        settings.retry_delays = take_retry_delays(policy["healthyRetryPolicy"]);
        const auto per_second =
            take_integer(policy["throttlePolicy"], "maxReceivesPerSecond", 1, per_second_max);
        settings.rate = hour * per_second.value_or(0);
    }
    if (const auto rest = remaining_members(of_topic) + remaining_members(policy); !rest.empty())
        settings.unapplied = "DeliveryPolicy:" + protocol::echo(rest);
    return settings;
}

/// A setting that neither the old policy nor the new one names stays as another API has set it.
broker::SubscriptionChanges with_settings(Talk& talk, const DeliverySettings& old,
                                          const DeliverySettings& wanted,
                                          const broker::SubscriptionView& view,
                                          broker::SubscriptionChanges changes) {
    const auto& present = view.attributes;
    if (!wanted.unapplied.empty()) talk.unapplied = wanted.unapplied;
    if (wanted.rate != present.rate && (wanted.rate != 0 || old.rate != 0))
        changes.rate = wanted.rate;
    if (wanted.content_type != present.content_type &&
        (!wanted.content_type.empty() || !old.content_type.empty()))
        changes.content_type = talk.keep(wanted.content_type);
    if (wanted.retry_delays == present.retry_delays) return changes;
    // Someone has chosen to retry for a day. Set-up code that runs again must not undo that.
    if (!view.name.empty() && view.retry != broker::Retry::backoff) {
        talk.unapplied = "DeliveryPolicy: subscription " + view.name + " keeps --retry decay";
        return changes;
    }
    changes.retry_delays = talk.keep(wanted.retry_delays);
    if (changes.max_receives || present.max_receives > 0)
        changes.max_receives = broker::listed_attempts(wanted.retry_delays);
    return changes;
}

/// A new policy of a topic, on its way to the subscriptions.
struct TopicDelivery {
    std::string_view topic{}, old{}, wanted{};
    broker::FormatVersion format{};
    Step storing{};
};

Step apply_delivery_from(Talk& talk, const TopicDelivery& change, std::uint64_t offset) {
    broker::Describe page{broker::Kind::subscription, change.topic, {}};
    page.offset = offset;
    page.limit = broker::subscription_page_max;
    const auto apply = [&talk, change, offset](const broker::Described& found) -> Next {
        std::vector<Call> calls;
        for (const auto& one : found.subscriptions) {
            if (one.attributes.confirmation.empty()) continue;
            const auto own = delivery_policy_in(one.attributes.kept);
            broker::SetSubscription set{change.topic, talk.keep(one.name)};
            set.attributes =
                with_settings(talk, delivery_settings(change.old, own, change.format),
                              delivery_settings(change.wanted, own, change.format), one, {});
            if (set.attributes != broker::SubscriptionChanges{})
                calls.emplace_back(broker::Command{talk.space, set});
        }
        const auto next = offset + found.subscriptions.size();
        const bool is_last = next == offset || next >= found.total;
        // As for a removal, a subscription that has ended meanwhile is no error.
        return after_removing(std::move(calls),
                              is_last ? change.storing : apply_delivery_from(talk, change, next));
    };
    return ask<broker::Described>(broker::Query{talk.space, page}, apply);
}

}  // namespace

Json effective_topic_delivery(std::string_view policy) {
    auto effective = object_or_empty(R"({"http": {
        "defaultHealthyRetryPolicy": {
            "minDelayTarget": 20, "maxDelayTarget": 20, "numRetries": 3, "numMaxDelayRetries": 0,
            "numNoDelayRetries": 0, "numMinDelayRetries": 0, "backoffFunction": "linear"},
        "disableSubscriptionOverrides": false,
        "defaultRequestPolicy": {"headerContentType": "text/plain; charset=UTF-8"}}})");
    override_defaults(effective, object_or_empty(policy));
    return effective;
}

void show_effective_delivery(const broker::Attributes& topic, Json& all) {
    auto of_topic = effective_topic_delivery(delivery_policy_of(topic));
    auto effective = take_delivery(of_topic, all.value("DeliveryPolicy", ""));
    effective.emplace("sicklyRetryPolicy", nullptr);
    effective.emplace("guaranteed", false);
    all["EffectiveDeliveryPolicy"] = to_text(effective);
}

void note_unapplied_delivery(Talk& talk, std::string_view topic_policy) {
    talk.unapplied = delivery_settings(topic_policy, "", format_in_force(talk)).unapplied;
}

broker::SubscriptionChanges with_delivery(Talk& talk, broker::FormatVersion format,
                                          const broker::Attributes& topic,
                                          const broker::SubscriptionView& present,
                                          broker::SubscriptionChanges changes) {
    const auto settings_for = [&topic, format](std::string_view kept) {
        return delivery_settings(delivery_policy_of(topic), delivery_policy_in(kept), format);
    };
    return with_settings(talk, settings_for(present.attributes.kept),
                         settings_for(changes.kept.value_or("")), present, changes);
}

Step after_applying_delivery(Talk& talk, std::string_view topic, std::string_view policy,
                             const Step& storing) {
    const auto apply = [&talk, topic, policy, storing,
                        format = format_in_force(talk)](const broker::TopicView& view) -> Next {
        const auto old = talk.keep(delivery_policy_of(view.queue.attributes));
        return apply_delivery_from(talk, {topic, old, policy, format, storing}, 0);
    };
    return ask<broker::TopicView>(broker::Query{talk.space, broker::GetTopic{topic}}, apply);
}

}  // namespace cmq::amazon
