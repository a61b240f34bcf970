// amazon/envelope.h: builds the JSON documents that SNS delivers to subscribers.
//
// A publish stores one JSON envelope for all subscribers, before the message has an id. Fields that
// depend on the subscription or the id are filled in at delivery, by an SQS receive or a push.
//
// Source: SNS Developer Guide, "Parsing message formats".
#pragma once

#include <forward_list>
#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "broker/command.h"
#include "broker/reply.h"
#include "wire/sqs_message.h"

namespace cmq::amazon {

/// The stored values from which an HTTP subscription's SubscribeURL and UnsubscribeURL are built.
struct Links {
    std::string topic_arn{}, token{};
    std::string origin{};  // the broker's base URL, as the subscriber saw it

    static Links parse(std::string_view text);  // all fields are empty if `text` is malformed
    std::string text() const;
};

/// The metadata of a published SNS notification, which goes into its JSON envelope.
struct Publication {
    std::string_view id{}, topic_arn{}, origin{};
    std::string_view subject{};  // empty if the publisher gave no Subject
    Stamp time{};
};
/// Returns the JSON document in which SNS delivers `message` to its subscribers.
std::string envelope_of(const Publication& publication, std::string_view message,
                        const broker::Properties& properties);

/// Wraps the one message of a CMQ API publish in an SNS envelope; `publish` then points into
/// `texts`. Returns the refusal if SNS would reject the message.
std::optional<broker::Refusal> add_envelope(broker::Publish& publish,
                                            const Publication& publication,
                                            std::forward_list<std::string>& texts);

/// An SNS notification or confirmation request, to be posted to an HTTP subscription's endpoint.
struct Notice {
    std::string type{}, id{}, topic_arn{};
    std::string subscription_arn{};  // empty: the subscription is not confirmed yet
    std::string body{};
    bool is_raw = false;
};
/// Builds the SNS notification for a delivery. A message from another API gets an envelope, too.
Notice notification_for(const broker::PushTarget& target, const broker::Delivery& delivery,
                        std::string_view body, const broker::Properties& properties);
/// Builds the request that asks the endpoint of a pending or unsubscribed subscription to confirm.
Notice confirmation_for(const broker::PushTarget& target, Stamp now);

}  // namespace cmq::amazon
