#include "amazon/queue_policy.h"

#include <fnmatch.h>

#include <algorithm>
#include <string>

#include "base/text.h"
#include "wire/sqs_message.h"

namespace cmq::amazon {
namespace {

/// A policy may have one value wherever it may have a list.
bool any_element(const Json& value, const auto& holds) {
    return value.is_array() ? std::any_of(value.begin(), value.end(), holds) : holds(value);
}

/// Compares only what follows the last colon, as the broker ignores accounts and regions.
bool any_pattern_matches(const Json& patterns, std::string_view name) {
    return any_element(patterns, [name](const Json& one) {
        if (!one.is_string()) return false;
        const auto pattern = lower(one.get<std::string>());
        return ::fnmatch(pattern.c_str() + (pattern.rfind(':') + 1), lower(name).c_str(), 0) == 0;
    });
}

bool includes_sns(const Json& principal) {
    if (!principal.is_object()) return principal == "*";
    return std::any_of(principal.begin(), principal.end(), [](const Json& names) {
        return any_pattern_matches(names, "sns.amazonaws.com");
    });
}

bool admits_topic(const Json& condition, std::string_view topic) {
    for (const auto& [comparison, keys] : condition.items()) {
        if (comparison == "Null" || comparison.find("Not") != std::string::npos) continue;
        for (const auto& [key, arns] : keys.items())
            if (lower(key) == "aws:sourcearn" && !any_pattern_matches(arns, topic)) return false;
    }
    return true;
}

/// Whatever is not understood here, such as NotAction, may allow the delivery.
bool may_allow(const Json& statement, std::string_view topic, std::string_view queue) {
    const auto has = [&statement](const char* key) { return statement.contains(key); };
    return has("Effect") && statement["Effect"] == "Allow" &&
           (!has("Principal") || includes_sns(statement["Principal"])) &&
           (!has("Action") || any_pattern_matches(statement["Action"], "SendMessage")) &&
           (!has("Resource") || any_pattern_matches(statement["Resource"], queue)) &&
           (!has("Condition") || admits_topic(statement["Condition"], topic));
}

void check_queue_policy(Talk& talk, std::string_view topic, const broker::QueueView& queue) {
    const auto text = labels_of(queue.attributes, attribute_label).value("Policy", "");
    const auto policy = Json::parse(text, nullptr, false);
    const auto allows = [&](const Json& one) { return may_allow(one, topic, queue.name); };
    if (policy.contains("Statement") && any_element(policy["Statement"], allows)) return;
    talk.warnings.emplace_back(leniency("queue_policy").name,
                               "queue " + queue.name + " has no Policy that lets topic " +
                                   std::string(topic) +
                                   " send to it, so Amazon would not deliver its messages");
}

/// A query that fails only costs a warning. If the publish fails too, it reports the cause.
Step check_policies_from(Talk& talk, std::string_view topic, std::uint64_t offset, Step step) {
    broker::Describe page{broker::Kind::subscription, topic, {}};
    page.offset = offset;
    page.limit = broker::subscription_page_max;
    return attempt(broker::Query{talk.space, page}, [=, &talk](const broker::Outcome& outcome) {
        if (!outcome) return step;
        const auto& found = std::get<broker::Described>(*outcome);
        const auto next = offset + found.subscriptions.size();
        const bool is_last = next == offset || next >= found.total;
        auto rest = is_last ? step : check_policies_from(talk, topic, next, step);
        Step asking;
        // Only SNS gives a subscription this name. A seed file cannot give its queues a Policy.
        for (const auto& one : found.subscriptions)
            if (one.protocol == broker::Protocol::queue &&
                one.name == subscription_name_for(one.address))
                asking.calls.emplace_back(
                    broker::Query{talk.space, broker::GetQueue{talk.keep(one.address)}});
        asking.then = [&talk, topic, rest](const Answers& answers) -> Next {
            for (const auto& answer : answers)
                if (answer.outcome)
                    check_queue_policy(talk, topic, std::get<broker::QueueView>(*answer.outcome));
            return rest;
        };
        return asking.calls.empty() ? rest : asking;
    });
}

}  // namespace

Step after_checking_policies(Talk& talk, std::string_view topic, Step step) {
    if (!talk.is_strict_about(leniency("queue_policy"))) return step;
    return check_policies_from(talk, topic, 0, std::move(step));
}

}  // namespace cmq::amazon
