// amazon/envelope.h: the JSON documents that SNS delivers. Pure.
//
// A publish stores one envelope for all subscribers, before the message has an id. What depends on
// the subscription or on that id is filled in when the envelope is received through SQS, or pushed.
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

/// The notes "AWS.Message.http", ".https" and ".default" hold the texts of a structured message
/// that differ from its text for queues.
inline constexpr std::string_view text_note = "AWS.Message.";

/// What the URLs for an HTTP subscription are made of: its attribute `links`.
struct Links {
    std::string topic_arn{}, token{};
    std::string origin{};  // of the broker, as the subscriber saw it

    static Links parse(std::string_view text);  // all are empty if `text` is malformed
    std::string text() const;
};

/// A notification as it is published.
struct Publication {
    std::string_view id{}, topic_arn{}, origin{};
    std::string_view subject{};  // empty: none
    Stamp time{};
};
std::string envelope_of(const Publication& publication, std::string_view message,
                        const broker::Properties& properties);

/// Turns a publish of one message through the CMQ API into one of SNS, which points into `texts`.
/// Returns why SNS would refuse it; nothing: it would not.
std::optional<broker::Refusal> add_envelope(broker::Publish& publish,
                                            const Publication& publication,
                                            std::forward_list<std::string>& texts);

/// What is posted to the endpoint of an HTTP subscription.
struct Notice {
    std::string type{}, id{}, topic_arn{};
    std::string subscription_arn{};  // empty: it is not confirmed yet
    std::string body{};
    bool is_raw = false;
};
/// A message that was published through another API gets an envelope, too.
Notice notification_for(const broker::PushTarget& target, const broker::Delivery& delivery,
                        std::string_view body, const broker::Properties& properties);
/// Tells the endpoint of a pending or unsubscribed subscription how to confirm it.
Notice confirmation_for(const broker::PushTarget& target, Stamp now);

}  // namespace cmq::amazon
