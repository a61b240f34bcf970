#include "amazon/envelope.h"

#include <algorithm>
#include <utility>

#include "amazon/content.h"
#include "api/attributes.h"
#include "api/quotas.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/catalog/confirmation.h"

namespace cmq::amazon {
namespace {

/// Nothing is signed: validators fetch certificates only from Amazon's hosts. Parsers need these
/// members nevertheless.
void add_signature_members(Json& document, std::string_view origin) {
    document["SignatureVersion"] = "1";
    document["Signature"] = base64_encode("not signed");
    document["SigningCertURL"] = std::string(origin) + "/SimpleNotificationService-unsigned.pem";
}

std::string unsubscribe_url(std::string_view origin, std::string_view subscription_arn) {
    return std::string(origin)
        .append("/?Action=Unsubscribe&SubscriptionArn=")
        .append(subscription_arn);
}

std::string subscription_arn_of(const broker::PushTarget& target, const Links& links) {
    return links.topic_arn + ':' + target.queue.substr(target.queue.rfind('.') + 1);
}

/// Returns the text of a structured message for the protocol of `target`; empty: it has none.
std::string_view text_for_endpoint(const broker::PushTarget& target,
                                   const broker::Properties& properties) {
    const auto protocol = lower(target.address.substr(0, target.address.find(':')));
    const auto text = properties.find(std::string(text_note) + protocol);
    return text.empty() ? properties.find(std::string(text_note) + "default") : text;
}

/// Returns the string `name` in `document`, or else `fallback`.
std::string member_or(const Json& document, const char* name, std::string_view fallback) {
    const auto found = document.find(name);
    return found != document.end() && found->is_string() ? found->get<std::string>()
                                                         : std::string(fallback);
}

/// Returns the members that carry a message. As for clients of SQS, one that is not text is in
/// Base64.
Json message_members(const std::string& text, const broker::Properties& properties) {
    const bool is_text = is_xml_text(text);
    Json members{{"Message", is_text ? text : base64_encode(text)}};
    auto attributes = attributes_in(properties);
    if (!is_text) attributes.push_back({"cmq.encoding", "String", "base64"});
    for (const auto& one : attributes)
        members["MessageAttributes"][std::string(one.name)] = {{"Type", one.type},
                                                               {"Value", one.text()}};
    return members;
}

}  // namespace

Links Links::parse(std::string_view text) {
    const auto parts = split(text, ' ');
    if (parts.size() < 3 || !has_only(parts[0], ":-_.") || !has_only(parts[1], "")) return {};
    return {std::string(parts[0]), std::string(parts[1]),
            std::string(text.substr(parts[0].size() + parts[1].size() + 2))};
}

std::string Links::text() const { return topic_arn + ' ' + token + ' ' + origin; }

/// As at Amazon, the envelopes of a FIFO topic have no signature.
std::string envelope_of(const Publication& publication, std::string_view message,
                        const broker::Properties& properties) {
    const auto& [id, topic_arn, origin, subject, time] = publication;
    auto rest = message_members(std::string(message), properties);
    rest["TopicArn"] = topic_arn;
    rest["Timestamp"] = to_rfc3339(time);
    if (!subject.empty()) rest["Subject"] = subject;
    if (!broker::is_fifo_name(topic_arn)) add_signature_members(rest, origin);
    // Members are written in alphabetical order, so this one comes last.
    rest["UnsubscribeURL"] = unsubscribe_url(origin, topic_arn) + ':';
    return envelope_head(id) + to_text(rest).substr(1);
}

std::optional<broker::Refusal> add_envelope(broker::Publish& publish,
                                            const Publication& publication,
                                            std::forward_list<std::string>& texts) {
    using enum broker::Reason;
    auto& properties = publish.properties;
    const auto body = publish.bodies.front();
    const bool is_fifo = broker::is_fifo_name(publish.topic);
    if (!is_plain_arn_of(publication.topic_arn, "sns", publish.topic))
        return broker::Refusal{out_of_range, "awsRegion"};
    if (!is_xml_text(body)) return broker::Refusal{out_of_range, "msgBody"};
    if (!properties.tags.empty()) return broker::Refusal{out_of_range, "msgTag"};
    if (!properties.routing_key.empty()) return broker::Refusal{out_of_range, "routingKey"};
    if (is_fifo && properties.group.empty()) return broker::Refusal{out_of_range, "msgGroup"};
    // A repeated request gets another envelope, so the content cannot be compared.
    const bool is_by_content = is_fifo && publish.dedup_id.empty();
    publish.dedup_by = is_by_content ? broker::DedupBy::content : broker::DedupBy::id;
    if (is_by_content) publish.dedup_id = texts.emplace_front(hex_sha256(body));
    std::erase_if(properties.attributes, [](const auto& one) {
        return one.first == notification_note || one.first == dedup_note;  // of an exported copy
    });
    if (is_fifo) properties.attributes.emplace_back(dedup_note, publish.dedup_id);
    properties.attributes.emplace_back(notification_note, texts.emplace_front(publication.id));
    publish.bodies.emplace_back(texts.emplace_front(envelope_of(publication, body, properties)));
    publish.has_envelope = true;
    if (broker::stored_size(publish.bodies.back(), properties) > broker::answer_bytes_max)
        return broker::Refusal{body_too_large, "msgBody"};
    return std::nullopt;
}

Notice notification_for(const broker::PushTarget& target, const broker::Delivery& delivery,
                        std::string_view body, const broker::Properties& properties) {
    const auto links = Links::parse(target.links);
    const auto given_id = properties.find(broker::notification_note);
    Notice notice{"Notification",
                  has_only(given_id, "-")
                      ? std::string(given_id)
                      : uuid_of(target.source + std::to_string(delivery.id.value)),
                  links.topic_arn, subscription_arn_of(target, links)};
    // RawMessageDelivery may have changed while the message waited.
    const auto stored =
        body.starts_with(envelope_head(notice.id)) ? Json::parse(body, nullptr, false) : Json();
    if (const auto published_to = member_or(stored, "TopicArn", "");
        is_plain_arn_of(published_to, "sns", name_in(links.topic_arn, "sns").value_or("")))
        notice.topic_arn = published_to;
    std::string text(text_for_endpoint(target, properties));
    if (text.empty()) text = member_or(stored, "Message", body);
    notice.is_raw = target.content == broker::Content::simplified;
    if (notice.is_raw) {
        notice.body = std::move(text);
        return notice;
    }
    auto envelope = message_members(text, properties);
    envelope["Type"] = notice.type;
    envelope["MessageId"] = notice.id;
    envelope["Timestamp"] = member_or(stored, "Timestamp", to_rfc3339(delivery.enqueued));
    if (stored.contains("Subject")) envelope["Subject"] = member_or(stored, "Subject", "");
    envelope["TopicArn"] = notice.topic_arn;
    envelope["UnsubscribeURL"] =
        unsubscribe_url(links.origin, notice.subscription_arn) + "&Token=" + links.token;
    add_signature_members(envelope, links.origin);
    notice.body = to_text(envelope);
    return notice;
}

Notice confirmation_for(const broker::PushTarget& target, Stamp now) {
    const auto links = Links::parse(target.links);
    const bool is_new = target.confirmation == broker::confirmation::pending;
    Notice notice{is_new ? "SubscriptionConfirmation" : "UnsubscribeConfirmation",
                  uuid_of(target.confirmation + links.token), links.topic_arn,
                  is_new ? "" : subscription_arn_of(target, links)};
    const auto message = is_new ? "You have chosen to subscribe to the topic " + links.topic_arn +
                                      ".\nTo confirm the subscription"
                                : "You have chosen to deactivate subscription " +
                                      notice.subscription_arn +
                                      ".\nTo cancel this operation and restore the subscription";
    Json document{{"Type", notice.type},
                  {"MessageId", notice.id},
                  {"Token", links.token},
                  {"TopicArn", links.topic_arn},
                  {"Message", message + ", visit the SubscribeURL included in this message."},
                  {"SubscribeURL", links.origin + "/?Action=ConfirmSubscription&TopicArn=" +
                                       links.topic_arn + "&Token=" + links.token},
                  {"Timestamp", to_rfc3339(now)}};
    add_signature_members(document, links.origin);
    notice.body = to_text(document);
    return notice;
}

}  // namespace cmq::amazon
