// Encodes one answer in every way. This file compiles in this tree and in that of 676c683c.
#pragma once

#include <map>
#include <sstream>
#include <string>

#include "api/webhook.h"
#include "base/text.h"
#include "cluster/route/call_codec.h"
#include "protocol/action_table.h"
#include "protocol/v3.h"
#include "wire/signature.h"

namespace cmq::releases {

inline constexpr cluster::AnswerVersion released_answers{15};

/// The actions that show each alternative of broker::AnyReply. Only nodes read those without any.
inline constexpr std::array actions_of_kind{"DeleteQueue",
                                            "CreateQueue CreateTopic Subscribe",
                                            "SetQueueAttributes",
                                            "SendMessage BatchSendMessage",
                                            "BatchReceiveMessage",
                                            "DeleteMessage",
                                            "ChangeMessageVisibility",
                                            "GetQueueAttributes",
                                            "ListQueue ListTopic",
                                            "PeekMessage GetResults",
                                            "PeekRewind",
                                            "",
                                            "",
                                            "DescribeCluster",
                                            "CreateJoinToken",
                                            "GetTopicAttributes",
                                            "GetSubscriptionAttributes",
                                            "ListSubscriptionByTopic",
                                            "",
                                            "TestSubscription",
                                            "MoveMessages DeleteMessagesById ReleaseMessagesById",
                                            "QueryMessageTrace",
                                            "ListSchedule",
                                            "ListQueue ListTopic",
                                            "WatchMessages",
                                            "ListNamespaces",
                                            "ListKeys",
                                            "CreateKey",
                                            "",
                                            "ListAudit",
                                            "StartSecretsRotation",
                                            "",
                                            "PlanShard",
                                            "ListOutboxes",
                                            "",
                                            "DescribeActivity",
                                            "RemoveShard",
                                            "ListConsumers",
                                            "",
                                            "Diagnose",
                                            "GetTraffic"};

/// Sets the fields that do not travel between nodes, and values that chance does not produce.
inline void add_local_fields(broker::Reply& reply) {
    if (auto* moved = std::get_if<broker::Moved>(&reply)) moved->pending = 7;
    if (auto* key = std::get_if<broker::KeyChanged>(&reply)) key->unlisted_shards = {{2}, {3}};
    if (auto* view = std::get_if<broker::ClusterView>(&reply))
        for (auto& node : view->nodes) node.health = {1, 2, true, stamp_of(3'000)};
    if (auto* view = std::get_if<broker::SubscriptionView>(&reply)) {
        view->secret = broker::redacted;
        view->attributes.headers = view->policy_of_body ? broker::redacted : "X-A: b";
    }
}

/// Returns the bytes between nodes by version, and the JSON by action.
inline std::map<std::string, std::string> encodings_of(const broker::Answer& answer) {
    std::map<std::string, std::string> all;
    for (auto version = cluster::first_answers; version <= released_answers; ++version.value)
        all[std::to_string(version.value)] = hex_encode(cluster::encode(answer, version));
    if (!answer.outcome) return all;
    auto local = answer;
    add_local_fields(*local.outcome);
    const auto add = [&](const std::string& name, protocol::encoders::Encoder* encode) {
        for (const auto* each : {&answer, &std::as_const(local)}) {
            protocol::JsonWriter json;
            encode(json.begin_object(), *each, {});
            all[name] += json.end_object().take() + '\n';
        }
    };
    std::istringstream actions(actions_of_kind.at(answer.outcome->index()));
    for (std::string name; actions >> name;) add(name, protocol::find_action(name)->encode);
    namespace v3 = protocol::v3::encoders;
    if (std::holds_alternative<broker::Described>(*answer.outcome))
        for (auto* encode : {v3::queues, v3::topics, v3::subscriptions}) add("v3", encode);
    return all;
}

inline std::string short_digest(const std::string& bytes) {
    return auth::sign("answer", auth::Digest::sha256, bytes).substr(0, 6);
}

}  // namespace cmq::releases
