#include "wire/scf_event.h"

#include "base/text.h"
#include "wire/form_content.h"
#include "wire/json.h"

namespace cmq::protocol {
namespace {

void add_scf_tags(JsonWriter& json, std::span<const std::string_view> tags, ScfTags form) {
    if (form == ScfTags::text) {
        std::string all;
        for (const auto tag : tags) all.append(all.empty() ? "" : ",").append(tag);
        json.text("msgTag", all);
        return;
    }
    json.begin_list("msgTag");
    for (const auto tag : tags) json.element(tag);
    json.end_list();
}

}  // namespace

std::string scf_event_of(std::string_view source, std::string_view subscription,
                         std::span<const ScfRecord> records, ScfTags form) {
    JsonWriter json;
    json.begin_object().begin_list("Records");
    for (const auto& record : records) {
        json.begin_object().begin_object("CMQ");
        json.text("type", subscription.empty() ? "queue" : "topic")
            .number("topicOwner", 0)
            .text("topicName", source)
            .text("subscriptionName", subscription)
            .text("publishTime", to_rfc3339(record.published))
            .text("msgId", record.id)
            .text("requestId", record.request_id);
        add_json_body(json, record.body);
        add_scf_tags(json, record.tags, form);
        json.end_object().end_object();
    }
    return json.end_list().end_object().take();
}

/// A push has the mark in a header, too. But proxies drop headers with a dot in their name, and a
/// function's signature covers only the JSON.
void add_json_body(JsonWriter& json, std::string_view body) {
    if (is_utf8(body)) {
        json.text("msgBody", body);
        return;
    }
    json.text("msgBody", base64_encode(body));
    json.begin_object("msgAttributes").text(base64_mark.first, base64_mark.second).end_object();
}

}  // namespace cmq::protocol
