#include "amazon/delivery_policy.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "amazon/content.h"
#include "amazon/kept.h"
#include "api/webhook.h"
#include "base/text.h"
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
        if (const auto& given = part["backoffFunction"];
            given.is_string() && equal_ignoring_case(given.get<std::string>(), name)) {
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

/// Returns the healthyRetryPolicy that `part` results in, with all its members.
Json take_retries(Json& part) {
    if (!part.is_object()) part = Json::object();
    constexpr std::int64_t default_delay = 20, retries_max = 100;
    constexpr auto limit = broker::listed_delay_max;
    const auto given_least = take_integer(part, "minDelayTarget", 1, limit);
    const auto most = take_integer(part, "maxDelayTarget", given_least.value_or(1), limit)
                          .value_or(std::max(default_delay, given_least.value_or(1)));
    const auto least = given_least.value_or(std::min(default_delay, most));
    auto left = take_integer(part, "numRetries", 0, retries_max).value_or(broker::backoff_retries);
    Json retries{{"minDelayTarget", least}, {"maxDelayTarget", most}, {"numRetries", left}};
    for (const auto* phase : {"numNoDelayRetries", "numMinDelayRetries", "numMaxDelayRetries"}) {
        const auto count = take_integer(part, phase, 0, left).value_or(0);
        retries[phase] = count;
        left -= count;
    }
    retries["backoffFunction"] = take_backoff_function(part);
    return retries;
}

/// Returns the seconds before each retry, for a result of take_retries.
std::vector<std::int64_t> delays_of_retries(const Json& retries) {
    const auto number = [&retries](const char* name) { return retries[name].get<std::int64_t>(); };
    const auto least = number("minDelayTarget"), most = number("maxDelayTarget");
    std::vector<std::int64_t> delays(number("numNoDelayRetries"), 0);
    delays.insert(delays.end(), number("numMinDelayRetries"), least);
    const auto steps = number("numRetries") - number("numMaxDelayRetries") - std::ssize(delays);
    const auto function = retries["backoffFunction"].get<std::string>();
    for (std::int64_t step = 0; step < steps; ++step)
        delays.push_back(backoff_delay(function, least, most, step, steps));
    delays.resize(number("numRetries"), most);
    return delays;
}

/// Returns the attribute `retry_delays`.
std::string take_retry_delays(Json& part) {
    if (!part.is_object()) return {};
    std::string delays;
    for (const auto delay : delays_of_retries(take_retries(part)))
        delays += std::to_string(delay) + ',';
    return delays + "end";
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

DeliverySettings delivery_settings(std::string_view topic_policy, std::string_view own) {
    constexpr std::int64_t hour = 3'600, per_second_max = broker::delivery_rate.most / hour;
    auto of_topic = object_or_empty(topic_policy);
    auto policy = take_delivery(of_topic, own);
    DeliverySettings settings;
    settings.content_type = take_content_type(policy["requestPolicy"]);
    settings.retry_delays = take_retry_delays(policy["healthyRetryPolicy"]);
    const auto per_second =
        take_integer(policy["throttlePolicy"], "maxReceivesPerSecond", 1, per_second_max);
    settings.rate = hour * per_second.value_or(0);
    if (const auto rest = remaining_members(of_topic) + remaining_members(policy); !rest.empty())
        settings.unapplied = "DeliveryPolicy:" + protocol::echo(rest);
    return settings;
}

/// Returns the parts of a subscription's policy as they are applied, with Amazon's defaults.
Json applied_delivery(std::string_view topic_policy, std::string_view own) {
    auto of_topic = object_or_empty(topic_policy);
    const auto settings = delivery_settings(topic_policy, own);
    Json applied{{"throttlePolicy", nullptr}};
    applied["healthyRetryPolicy"] =
        take_retries(take_delivery(of_topic, own)["healthyRetryPolicy"]);
    if (settings.rate > 0)
        applied["throttlePolicy"]["maxReceivesPerSecond"] = settings.rate / 3'600;
    applied["requestPolicy"]["headerContentType"] =
        settings.content_type.empty() ? "text/plain; charset=UTF-8" : settings.content_type;
    return applied;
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
            set.attributes = with_settings(talk, delivery_settings(change.old, own),
                                           delivery_settings(change.wanted, own), one, {});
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
    auto given = object_or_empty(policy)["http"], applied = applied_delivery(policy, "");
    constexpr auto fixed = "disableSubscriptionOverrides";
    Json http{{fixed, given.is_object() && given[fixed] == Json(true)}};
    for (const auto& [name, in_topic] : delivery_parts)
        if (!applied[name].is_null()) http[in_topic] = applied[name];
    return {{"http", http}};
}

void show_effective_delivery(const broker::Attributes& topic, const broker::SubscriptionView& view,
                             Json& all) {
    const auto of_topic = delivery_policy_of(topic), own = all.value("DeliveryPolicy", "");
    const auto wanted = delivery_settings(of_topic, own);
    auto effective = applied_delivery(of_topic, own);
    if (view.retry != broker::Retry::backoff || view.attributes.retry_delays != wanted.retry_delays)
        effective["healthyRetryPolicy"] = nullptr;
    if (view.attributes.rate != wanted.rate) effective["throttlePolicy"] = nullptr;
    if (view.attributes.content_type != wanted.content_type) effective["requestPolicy"] = nullptr;
    effective.emplace("sicklyRetryPolicy", nullptr);
    effective.emplace("guaranteed", false);
    all["EffectiveDeliveryPolicy"] = to_text(effective);
}

Checked<void> check_delivery_ranges(std::string_view topic_policy, std::string_view own) {
    const auto refusal = [](const std::string& why) {
        return refuse(errors::invalid,
                      "Invalid parameter: DeliveryPolicy: " + why + ". See cmq-sqs(7).");
    };
    auto of_topic = object_or_empty(topic_policy), policy = take_delivery(of_topic, own);
    for (const auto& part : delivery_parts)
        if (!policy[part.first].is_null() && !policy[part.first].is_object())
            return refusal(std::string(part.first) + " must be an object");
    auto &rest = policy["healthyRetryPolicy"], &throttle = policy["throttlePolicy"];
    const auto retries = take_retries(rest);
    for (const auto& member : retries.items())
        if (!rest[member.key()].is_null()) return refusal(member.key() + " is out of range");
    if (!throttle["maxReceivesPerSecond"].is_null() &&
        !take_integer(throttle, "maxReceivesPerSecond", 1, INT32_MAX))
        return refusal("maxReceivesPerSecond is out of range");
    const auto delays = delays_of_retries(retries);
    if (std::accumulate(delays.begin(), delays.end(), std::int64_t{0}) <= 3'600) return {};
    return refusal("Total policy retry time cannot be greater than 3600 seconds");
}

void note_unapplied_delivery(Talk& talk, std::string_view topic_policy) {
    talk.unapplied = delivery_settings(topic_policy, "").unapplied;
}

broker::SubscriptionChanges with_delivery(Talk& talk, const broker::Attributes& topic,
                                          const broker::SubscriptionView& present,
                                          broker::SubscriptionChanges changes) {
    const auto settings_for = [&topic](std::string_view kept) {
        return delivery_settings(delivery_policy_of(topic), delivery_policy_in(kept));
    };
    return with_settings(talk, settings_for(present.attributes.kept),
                         settings_for(changes.kept.value_or("")), present, changes);
}

Step after_applying_delivery(Talk& talk, std::string_view topic, std::string_view policy,
                             const Step& storing) {
    const auto apply = [&talk, topic, policy, storing](const broker::TopicView& view) -> Next {
        const auto old = talk.keep(delivery_policy_of(view.queue.attributes));
        return apply_delivery_from(talk, {topic, old, policy, storing}, 0);
    };
    return ask<broker::TopicView>(broker::Query{talk.space, broker::GetTopic{topic}}, apply);
}

}  // namespace cmq::amazon
