// client/topics.h: topics and their subscriptions.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "api/attribute_values.h"
#include "base/result.h"
#include "client/calls.h"
#include "client/messages.h"

namespace cmq::client {

class Session;

/// Absent values mean the default, or in an update the present value.
struct SubscribeOptions {
    /// Where its messages go: "queue:NAME", "https://…", "http://…", "function:https://…",
    /// "cmq+https://HOST/QUEUE"; empty: nowhere, they are received from "topic.name".
    std::string to{};
    std::string secret{};  // signs pushes; for another cluster, its key ID:SECRET
    std::vector<std::string> tags{}, bindings{};
    std::chrono::seconds lifetime{0};  // until it is deleted, unless renewed; 0: it stays
    broker::SubscriptionChanges attributes{};
    std::string retry{};                                    // "decay", "backoff"
    std::string content{};                                  // "json", "body", "envelope"
    std::string policy{};                                   // broker/catalog/policy.h; "{}": none
    std::string scope{};                                    // of the policy: "attributes", "body"
    bool removes_target = false;                            // in an update without `to`
    std::optional<std::chrono::seconds> keep_old_secret{};  // in an update
    friend bool operator==(const SubscribeOptions&, const SubscribeOptions&) = default;
};

/// Returns the digest that `subscription` would show if it had `secret` as its headers or
/// credentials; empty if `secret` is.
std::string digest_for(const SubscriptionName& subscription, std::string_view secret);

/// Every call may also return the errors that all calls of Client share.
class Topics {
public:
    explicit Topics(Session& session) : session_(session) {}

    /// errors  exists; invalid: an attribute is out of range.
    Status create(
        std::string_view topic, bool by_routing_key,
        const broker::AttributeChanges& with);  // max_message_bytes, trace, dedup_by_content
    Status set(std::string_view topic, const broker::AttributeChanges& changes);
    Status remove(std::string_view topic);  // errors  exists: it has subscriptions
    Result<TopicDetails> find(std::string_view topic);
    Result<std::vector<QueueName>> all(std::string_view search);
    Status subscribe(std::string_view topic, std::string_view name,
                     const SubscribeOptions& options);
    /// Lists that are not empty replace the present ones. Renews the lifetime, if it has one.
    /// `check` is as for Client::set_queue.
    Status set_subscription(std::string_view topic, std::string_view name,
                            const SubscribeOptions& options,
                            broker::LossCheck check = broker::LossCheck::none);
    Status clear_tags(std::string_view topic, std::string_view name);  // it gets all messages again
    /// The broker pushes a test message. errors  invalid: the subscription is not pushed.
    Result<SubscriptionTest> test_subscription(std::string_view topic, std::string_view name);
    Status unsubscribe(std::string_view topic, std::string_view name);
    Result<SubscriptionDetails> subscription(std::string_view topic, std::string_view name);
    Result<std::vector<SubscriptionName>> subscriptions(std::string_view topic);
    /// Those of all topics whose full name contains `search`; each is named "topic.name".
    Result<std::vector<SubscriptionName>> all_subscriptions(std::string_view search);
    /// Those that would get a message with the tags, routing key and attributes of `options`.
    /// `body` may be empty. errors  invalid: as for a publish.
    Result<std::vector<SubscriptionName>> matching(std::string_view topic,
                                                   const SendOptions& options,
                                                   const std::string& body);

private:
    Session& session_;
};

}  // namespace cmq::client
