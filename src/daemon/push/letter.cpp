#include "push/letter.h"

#include <rapidjson/document.h>

#include <chrono>
#include <tuple>
#include <utility>

#include "amazon/envelope.h"
#include "api/errors.h"
#include "api/limits.h"
#include "api/push_status.h"
#include "api/trace_context.h"
#include "base/text.h"
#include "broker/codec.h"
#include "broker/sealed.h"
#include "push/sns.h"
#include "push/webhook.h"
#include "wire/form.h"
#include "wire/form_content.h"
#include "wire/json.h"
#include "wire/scf_event.h"
#include "wire/signature.h"

namespace cmq::push {
namespace {

using protocol::base64_mark;
using protocol::JsonWriter;

/// W3C trace context uses its standard headers.
bool is_trace(std::string_view name) { return name == "traceparent" || name == "tracestate"; }

/// The two parts of "topic.name".
std::string_view topic_of(const broker::PushTarget& target) {
    return std::string_view(target.queue).substr(0, target.queue.rfind('.'));
}
std::string_view name_of(const broker::PushTarget& target) {
    return std::string_view(target.queue).substr(target.queue.rfind('.') + 1);
}

std::string joined(const std::vector<std::string_view>& tags, std::string_view separator) {
    std::string all;
    for (const auto tag : tags) all.append(all.empty() ? "" : separator).append(tag);
    return all;
}

void mark_as_base64(broker::Properties& properties) {
    std::erase_if(properties.attributes,
                  [](const auto& one) { return one.first == base64_mark.first; });
    properties.attributes.push_back(base64_mark);
}

/// Returns foreign text in a form that fits the log and the state: printable, and cut between two
/// characters.
std::string failure_text(std::string_view text) {
    auto shown = printable(text.substr(0, broker::failure_bytes_max + 4));
    if (shown.size() <= broker::failure_bytes_max) return shown;
    constexpr std::string_view ellipsis = "...";
    auto end = broker::failure_bytes_max - ellipsis.size();
    while ((shown[end] & 0xc0) == 0x80) --end;
    return shown.replace(end, shown.npos, ellipsis);
}

/// Adds the message's attributes, if it has any. The trace context has standard headers instead.
/// Receivers decode a body with the Base64 mark, so the mark is left out beside text.
void add_json_attributes(JsonWriter& json, const broker::Properties& properties, bool is_text) {
    const bool is_notification = !properties.find(broker::notification_note).empty();
    bool is_begun = false;
    for (const auto& attribute : properties.attributes) {
        const auto& [name, value] = attribute;
        if (broker::is_trace_context(name, value) || (is_text && attribute == base64_mark))
            continue;
        if (is_notification && name.starts_with(amazon::text_note)) continue;
        if (!std::exchange(is_begun, true)) json.begin_object("msgAttributes");
        json.text(name, value);
    }
    if (is_begun) json.end_object();
}

/// For web servers. The members of the CMQ API come first, in its order.
std::string json_of(const broker::PushTarget& target, const broker::Delivery& delivery,
                    const broker::Body& body, const broker::Properties& properties) {
    const bool is_text = is_utf8(body.text);
    JsonWriter json;
    json.begin_object()
        .number("TopicOwner", 0)
        .text("topicName", topic_of(target))
        .text("subscriptionName", name_of(target))
        .text("msgId", std::to_string(delivery.id.value));
    if (is_text)
        json.text("msgBody", body.text);
    else
        json.text("msgBody", base64_encode(body.text));
    json.number("publishTime", milliseconds_of(delivery.enqueued) / 1'000);
    if (!properties.tags.empty()) {
        json.begin_list("msgTag");
        for (const auto tag : properties.tags) json.element(tag);
        json.end_list();
    }
    add_json_attributes(json, properties, is_text);
    json.end_object();
    return json.take();
}

/// What triggers a serverless function.
std::string records_of(const broker::PushTarget& target, const broker::Delivery& delivery,
                       const broker::Body& body, const broker::Properties& properties) {
    using protocol::ScfTags;
    const protocol::ScfRecord record{std::to_string(delivery.id.value),
                                     std::to_string(delivery.handle.value), delivery.enqueued,
                                     body.text, properties.tags};
    const auto form = target.content == broker::Content::scf ? ScfTags::text : ScfTags::list;
    return protocol::scf_event_of(topic_of(target), name_of(target), {&record, 1}, form);
}

void add_header(Letter& letter, std::string name, std::string value) {
    letter.request.headers.emplace_back(std::move(name), std::move(value));
}

/// SNS accepts attributes that do not fit into headers. Those beyond the limits of other publishes
/// are left out.
void add_attribute_headers(Letter& letter, const broker::Properties& properties) {
    struct Room {
        std::size_t count = 0;
        std::int64_t bytes = 0;
    };
    Room own{broker::message_attributes_max, broker::attribute_bytes_max};
    Room notes{broker::notes_max, broker::note_bytes_max};
    const bool is_notification = !properties.find(broker::notification_note).empty();
    for (const auto& attribute : properties.attributes) {
        const auto& [name, value] = attribute;
        if (has_control_characters(value)) continue;
        if (name.starts_with(amazon::text_note) && is_notification) continue;
        if (is_notification && attribute != base64_mark && !broker::is_trace_context(name, value)) {
            auto& room = name.starts_with(broker::note_prefix) ? notes : own;
            const auto bytes = std::ssize(name) + std::ssize(value);
            if (room.count == 0 || bytes > room.bytes) continue;
            --room.count;
            room.bytes -= bytes;
        }
        add_header(letter,
                   is_trace(name) ? std::string(name) : "x-cmq-attribute-" + std::string(name),
                   std::string(value));
    }
}

void add_content_type(Letter& letter, const broker::PushTarget& target, const char* fallback) {
    add_header(letter, "Content-Type",
               target.content_type.empty() ? fallback : target.content_type);
}

/// "https://HOST/QUEUE", with the key "ID:SECRET" (broker/catalog/streams.h).
Letter stream_letter(const broker::PushTarget& target, const Url& url,
                     std::span<const Parcel> parcels, const broker::Properties& properties,
                     Stamp now) {
    const auto colon = std::min(target.secret.find(':'), target.secret.size());
    Letter letter{target.space, target.id, net::Endpoint::of(url), {}};
    auth::Parameters form{{"Action", "BatchSendMessage"},
                          {"queueName", url.target.substr(1)},
                          {"streamId", target.source},
                          {"SecretId", target.secret.substr(0, colon)},
                          {"SignatureMethod", "HmacSHA256"},
                          {"Nonce", std::to_string(parcels.front().message.handle.value)},
                          {"Timestamp", std::to_string(milliseconds_of(now) / 1'000)}};
    if (!properties.group.empty()) form.emplace_back("msgGroup", properties.group);
    if (properties.priority != 0)
        form.emplace_back("msgPriority", std::to_string(properties.priority));
    std::vector<std::string_view> bodies;
    for (const auto& [message, body] : parcels) {
        form.emplace_back("streamPosition." + std::to_string(bodies.size()),
                          std::to_string(message.id.value + message.id_offset));
        bodies.push_back(body.text);
    }
    protocol::add_content(form, protocol::BodyNames::numbered, bodies, properties.attributes);
    constexpr std::string_view path = "/v2/index.php";
    const auto text = auth::text_to_sign("POST", letter.endpoint.authority(), path, form);
    const auto key = signing_key(target.protocol, target.secret);
    form.emplace_back("Signature", auth::sign(key, auth::Digest::sha256, text));
    letter.request.method = "POST";
    letter.request.target = path;
    letter.request.timeout = answer_time;
    letter.request.body = protocol::to_form(form);
    letter.has_secret_body = true;
    add_header(letter, "Content-Type", "application/x-www-form-urlencoded");
    return letter;
}

/// The answer of the other broker. A message that its queue rejects becomes a dead letter. Without
/// a dead-letter queue it is tried again, as the limits of that queue can be raised.
Verdict verdict_on_stream(const broker::PushTarget& target, const std::string& answer) {
    rapidjson::Document json;
    json.Parse<rapidjson::kParseIterativeFlag>(answer.data(), answer.size());
    const bool is_broker = !json.HasParseError() && json.IsObject() && json.HasMember("code") &&
                           json["code"].IsInt() && json.HasMember("message") &&
                           json["message"].IsString();
    if (!is_broker) return {"what answers there is no cmq broker"};
    const auto code = json["code"].GetInt();
    if (code == 0) return {};
    constexpr int body_too_large = 4400, batch_too_large = 4470, queue_full = 4410;
    const std::string_view text(json["message"].GetString(), json["message"].GetStringLength());
    const bool is_rejected =
        code == body_too_large || code == batch_too_large || api::says_bad_value(text);
    if (text.empty()) return {"answered with code " + std::to_string(code)};
    return {failure_text(text), is_rejected && target.has_dead_letters,
            is_rejected || code == queue_full};
}

}  // namespace

std::size_t fit_together(std::span<const Parcel> parcels) {
    const auto of = [](const Parcel& parcel) {
        auto all = broker::decode_properties(parcel.body.properties).value_or(broker::Properties{});
        return std::tuple{is_utf8(parcel.body.text), all.group, all.priority,
                          std::move(all.attributes)};
    };
    const auto first = of(parcels.front());
    const auto other =
        std::ranges::find_if(parcels, [&](const Parcel& parcel) { return of(parcel) != first; });
    return static_cast<std::size_t>(other - parcels.begin());
}

Status check_secrets_are_open(const broker::PushTarget& target) {
    for (const auto* secret : {&target.secret, &target.headers, &target.basic_auth, &target.links})
        if (broker::is_sealed(*secret))
            return fail(Code::corrupt,
                        "the subscription's secret, headers or password cannot be decrypted; set "
                        "them again");
    return {};
}

Status check_can_sign(const broker::PushTarget& target, Stamp now) {
    if (target.secret.empty() || !has_custom_provider()) return {};
    CMQ_TRY(auth::check_signing_key(signing_key(target.protocol, target.secret)));
    if (now >= target.old_secret.expires) return {};
    const auto old = auth::check_signing_key(signing_key(target.protocol, target.old_secret.value));
    return old ? old : fail_in("old secret", old.error());
}

Result<Letter> letter_for(const broker::PushTarget& target, std::span<const Parcel> parcels,
                          Stamp now) {
    CMQ_TRY(check_secrets_are_open(target));
    if (!target.confirmation.empty()) return notification_letter(target, parcels.front(), now);
    const auto url = CMQ_TRY(parse_url(target.address));
    const auto& [delivery, body] = parcels.front();
    auto properties = CMQ_TRY(broker::decode_properties(body.properties));
    if (target.protocol == broker::Protocol::stream)
        return stream_letter(target, url, parcels, properties, now);
    const bool is_json =
        target.protocol == broker::Protocol::function || target.content == broker::Content::json;
    if (is_json && !is_utf8(body.text)) mark_as_base64(properties);
    Letter letter{target.space, target.id, net::Endpoint::of(url), {}};
    letter.request.method = "POST";
    letter.request.target = url.target;
    letter.request.timeout = answer_time;
    add_attribute_headers(letter, properties);
    if (target.protocol == broker::Protocol::function) {
        letter.request.body = records_of(target, delivery, body, properties);
        add_content_type(letter, target, "application/json");
        if (!target.secret.empty())
            add_header(letter, "x-cmq-signature",
                       auth::sign(target.secret, auth::Digest::sha256, letter.request.body));
        CMQ_TRY(add_secret_headers(letter, target));
        return letter;
    }
    letter.request.body =
        is_json ? json_of(target, delivery, body, properties) : std::string(body.text);
    add_content_type(letter, target, "text/plain");
    add_header(letter, "User-Agent", "Qcloud Notification Service Agent");
    add_header(letter, "x-cmq-request-id", std::to_string(delivery.handle.value));
    add_header(letter, "x-cmq-message-id", std::to_string(delivery.id.value));
    if (!properties.tags.empty())
        add_header(letter, "x-cmq-message-tag", joined(properties.tags, ", "));
    sign_webhook(letter, target, delivery, now);
    CMQ_TRY(add_secret_headers(letter, target));
    return letter;
}

Result<Letter> test_letter(const broker::PushTarget& target, Stamp now) {
    CMQ_TRY(check_can_sign(target, now));
    Parcel parcel;
    const auto text = make_blob("a test of cmq subscription test");
    parcel.body = {text, *text};
    parcel.message.enqueued = now;
    auto tested = target;
    // Each test has a webhook-id of its own, or a server would discard it as a duplicate.
    if (target.protocol == broker::Protocol::http)
        tested.source += target.queue + std::to_string(milliseconds_of(now));
    return letter_for(tested, {&parcel, 1}, now);
}

broker::Tested shown(const Letter& letter) {
    const auto& request = letter.request;
    broker::Tested test;
    test.request = request.method + ' ' + letter.endpoint.url() + request.target + '\n';
    for (auto left = request.headers.size(); const auto& [name, value] : request.headers) {
        test.request += name + ": " + (left > letter.secret_headers ? value : "***") + '\n';
        --left;
    }
    if (!letter.has_secret_body) test.body = request.body;
    return test;
}

std::string shown_answer(const broker::PushTarget& target, std::string_view body) {
    if (body.empty() || (target.headers.empty() && target.basic_auth.empty()))
        return std::string(body.substr(0, broker::failure_bytes_max));
    return "(the body is not shown, as it may repeat the subscription's headers or credentials)";
}

Verdict verdict_on(const broker::PushTarget& target,
                   const Result<net::HttpClient::Response>& response) {
    if (!response) return {failure_text(response.error().message)};
    constexpr int too_large = 413;
    if (const auto status = response->status; status / 100 != 2) {
        auto failure = std::string(api::status_failure_prefix) + std::to_string(status);
        if (status / 100 == 3) failure += "; redirects are not followed";
        return {std::move(failure), false, status == too_large};
    }
    if (target.protocol == broker::Protocol::stream)
        return verdict_on_stream(target, response->body);
    return {};
}

}  // namespace cmq::push
