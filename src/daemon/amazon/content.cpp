#include "amazon/content.h"

#include <algorithm>

#include "base/hash.h"
#include "base/text.h"

namespace cmq::amazon {
namespace {

constexpr std::size_t token_bytes_max = 128, list_bytes_max = 262'144;

bool is_attribute_name(std::string_view name) {
    if (name.size() > broker::attribute_name_bytes_max || !has_only(name, "-_.")) return false;
    const auto small = lower(name);
    return !small.starts_with("aws.") && !small.starts_with("amazon.") && !name.starts_with('.') &&
           !name.ends_with('.') && name.find("..") == name.npos;
}

bool is_number_list(std::string_view text) {
    const auto list = Json::parse(text, nullptr, false);
    return list.is_array() &&
           std::ranges::all_of(list, [](const Json& one) { return one.is_number(); });
}

Checked<Attribute> attribute_in(std::string_view name, Input input, Dialect dialect) {
    const auto wrong = [name](const char* why) {
        return refuse(errors::invalid_attribute,
                      "The message attribute " + quoted_text(name) + why);
    };
    if (!is_attribute_name(name))
        return wrong(
            " needs a name of 1 to 256 letters, digits, hyphens, underscores or single periods, "
            "which does not begin with \"AWS.\" or \"Amazon.\".");
    const auto type = CMQ_TRY(input.text("DataType")).value_or("");
    if (!is_type(type)) return wrong(" needs the DataType String, Number or Binary.");
    Attribute attribute{name, type, {}};
    const auto given =
        CMQ_TRY(input.text(attribute.is_binary() ? "BinaryValue" : "StringValue")).value_or("");
    if (given.empty()) return wrong(" needs a value that is not empty.");
    auto value = attribute.is_binary() ? base64_decode(given) : std::string(given);
    if (!value) return wrong(" is not Base64.");
    if (!is_xml_text(given)) return wrong(" has characters that a message may not have.");
    const bool is_list = dialect == Dialect::sns_query && type == "Number.Array" &&
                         given.size() <= list_bytes_max && is_number_list(given);
    if (type.starts_with("Number") && !is_list && !parse_decimal(given))
        return wrong(" is not a number.");
    attribute.value = *std::move(value);
    return attribute;
}

Checked<void> add_order(Talk& talk, Input input, bool is_fifo, Content& content) {
    const auto group = CMQ_TRY(token_in(input, "MessageGroupId"));
    const auto dedup_id = CMQ_TRY(token_in(input, "MessageDeduplicationId"));
    content.properties.group = group.value_or("");
    if (!is_fifo && dedup_id)
        return refuse(errors::invalid,
                      "MessageDeduplicationId is only for FIFO queues and topics.");
    if (!is_fifo) return {};
    if (!group)
        return refuse(
            errors::no_group,
            talk.dialect == Dialect::sns_query
                ? "Invalid parameter: The MessageGroupId parameter is required for FIFO topics"
                : "The request must contain the parameter MessageGroupId.");
    content.dedup_id = dedup_id ? *dedup_id : talk.keep(hex_sha256(content.body));
    content.dedup_by = dedup_id ? broker::DedupBy::id : broker::DedupBy::content;
    content.properties.attributes.emplace_back(dedup_note, content.dedup_id);
    return {};
}

/// The attribute stays, as clients check its digest. Amazon takes any value, so none is refused.
void add_priority(Talk& talk, const Attribute& attribute, broker::Properties& properties) {
    const auto priority = parse_digits(attribute.value);
    if (!priority || *priority > broker::priority_max || attribute.is_binary()) {
        talk.unapplied = "cmq.priority is not a number from 0 to 9";
    } else {
        properties.priority = static_cast<std::uint8_t>(*priority);
    }
}

}  // namespace

Checked<MessageAttributes> attributes_in(Input input, std::string_view name, Dialect dialect) {
    const auto given = CMQ_TRY(input.map_of_objects(name));
    const auto most = dialect == Dialect::sns_query ? broker::notification_attributes_max
                                                    : broker::message_attributes_max;
    if (given.size() > most)
        return refuse(errors::invalid_attribute, "A message may have " + std::to_string(most) +
                                                     " attributes, and this has " +
                                                     std::to_string(given.size()) + '.');
    MessageAttributes all;
    const bool is_sms = dialect == Dialect::sns_query && input.find("PhoneNumber");
    for (const auto& [own, value] : given) {
        // The options of an SMS, such as its sender, may have the reserved prefix "AWS.".
        const bool is_option =
            is_sms && (own.starts_with("AWS.SNS.SMS.") || own.starts_with("AWS.MM.SMS."));
        all.push_back(CMQ_TRY(attribute_in(own.substr(is_option ? 4 : 0), value, dialect)));
        all.back().name = own;
    }
    return all;
}

Checked<Content> content_in(Talk& talk, Input input, std::string_view body, bool is_fifo) {
    Content content;
    content.body = CMQ_TRY(input.required(body));
    if (!is_xml_text(content.body))
        return refuse(errors::contents,
                      "Invalid binary character was found in the message body. It may have #x9, "
                      "#xA, #xD, #x20 to #xD7FF, #xE000 to #xFFFD, and #x10000 to #x10FFFF.");
    content.attributes = CMQ_TRY(attributes_in(input, "MessageAttributes", talk.dialect));
    content.bytes = content.body.size();
    auto& stored = content.properties.attributes;
    for (const auto& attribute : content.attributes) {
        content.bytes += attribute.name.size() + attribute.type.size() + attribute.value.size();
        stored.emplace_back(attribute.name, talk.keep(attribute.text()));
        if (attribute.name == "cmq.priority") add_priority(talk, attribute, content.properties);
        if (attribute.type != "String")
            stored.emplace_back(talk.keep(std::string(broker::type_note).append(attribute.name)),
                                attribute.type);
    }
    CMQ_TRY(add_order(talk, input, is_fifo, content));
    if (!talk.trace_header.empty()) stored.emplace_back(trace_note, talk.trace_header);
    return content;
}

Checked<std::optional<std::string_view>> token_in(Input input, std::string_view name) {
    const auto token = CMQ_TRY(input.text(name));
    const auto is_printable = [](char c) { return c > ' ' && c <= '~'; };
    if (!token || (!token->empty() && token->size() <= token_bytes_max &&
                   std::ranges::all_of(*token, is_printable)))
        return token;
    return refuse(errors::invalid,
                  std::string(name) + " has 1 to 128 letters, digits or punctuation marks.");
}

}  // namespace cmq::amazon
