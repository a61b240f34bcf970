#include "flow/send/ndjson.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "api/limits.h"
#include "api/message.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/message_printer.h"
#include "cli/text.h"
#include "config/values.h"

namespace cmq::cmd {
namespace {

Result<std::chrono::seconds> delay_of(const nlohmann::json& value) {
    // Programs that keep all numbers as floating point write 5.0.
    const auto number = value.is_number() ? value.get<double>() : -1;
    if (number >= 0 && number <= 1e15 && number == std::floor(number))
        return std::chrono::seconds{static_cast<std::int64_t>(number)};
    if (!value.is_string())
        return fail(Code::invalid, "delay must be a number of seconds or a string like \"5s\"");
    return config::parse_seconds(value.get_ref<const std::string&>());
}

bool is_from_receive(const std::string& key) {
    static const std::set<std::string> keys{"version",
                                            "id",
                                            "handle",
                                            "enqueued",
                                            "first_received",
                                            "receives",
                                            "sequence",
                                            "next_visible",
                                            "phase",
                                            "dead_letter_from",
                                            "visible",  // in files that 0.6.0 wrote
                                            "blocked",
                                            "holder",
                                            "dead_letter_attempts",
                                            "dead_letter_reason",
                                            "dead_letter_stderr"};
    return keys.contains(key);
}

Result<std::string> text_of(const std::string& key, const nlohmann::json& value) {
    if (!value.is_string()) return fail(Code::invalid, key + " must be a string");
    return value.get<std::string>();
}

Result<std::string> decoded_body(const std::string& key, const std::string& text) {
    auto bytes = base64_decode(text);
    if (!bytes) return fail(Code::invalid, key + " is not Base64");
    return bytes;
}

Status take_priority(OutgoingMessage& message, const nlohmann::json& value) {
    const auto number = value.is_number() ? value.get<double>() : -1;
    if (number < 0 || number > broker::priority_max || number != std::floor(number))
        return fail(Code::invalid, "priority must be a whole number from 0 to " +
                                       std::to_string(broker::priority_max));
    message.options.priority = static_cast<std::int64_t>(number);
    return {};
}

Status take_tags(OutgoingMessage& message, const nlohmann::json& value) {
    if (!value.is_array()) return fail(Code::invalid, "tags must be a list of strings");
    std::vector<std::string> tags;
    for (const auto& tag : value) tags.push_back(CMQ_TRY(text_of("a tag", tag)));
    for (auto& tag : message.options.tags)
        if (std::ranges::count(tags, tag) == 0) tags.push_back(std::move(tag));
    message.options.tags = std::move(tags);
    return {};
}

Status take_attributes(OutgoingMessage& message, const nlohmann::json& value) {
    if (!value.is_object())
        return fail(Code::invalid, "attributes must be an object with string values");
    // The data type of an attribute goes with its value.
    std::erase_if(message.options.attributes, [&value](const auto& attribute) {
        const auto& name = attribute.first;
        return value.contains(name) || (name.starts_with(broker::type_note) &&
                                        value.contains(name.substr(broker::type_note.size())));
    });
    for (const auto& [name, text] : value.items()) {
        auto its = CMQ_TRY(text_of("attribute " + name, text));
        message.options.attributes.emplace_back(name, std::move(its));
    }
    return {};
}

/// Null is accepted: `cmq receive` prints it for everything that a message lacks.
Status take_key(OutgoingMessage& message, const std::string& key, const nlohmann::json& value) {
    auto& options = message.options;
    using Text = std::pair<std::string_view, std::string*>;
    const std::array texts{Text{"body", &message.body}, Text{"dedup_id", &options.dedup_id},
                           Text{"group", &options.group},
                           Text{"routing_key", &options.routing_key}};
    if (key == "phase") message.was_exported = true;
    if (key == "receives") message.was_received = value.is_number() && value != 0;
    if (key == "dead_letter_from") message.was_dead_letter = value.is_string();
    if (is_from_receive(key) || (value.is_null() && key != "body")) return {};
    if (key == "uncommitted") {
        message.is_uncommitted = value != false;
        return {};
    }
    if (key == "priority") return take_priority(message, value);
    if (key == "tags") return take_tags(message, value);
    if (key == "attributes") return take_attributes(message, value);
    if (key == "delay") {
        options.delay = CMQ_TRY(delay_of(value));
        options.at.reset();
        return {};
    }
    if (key == "body_base64") {
        const auto text = CMQ_TRY(text_of(key, value));
        message.body = CMQ_TRY(decoded_body(key, text));
        return {};
    }
    const auto text = std::ranges::find(texts, key, &Text::first);
    if (text == texts.end())
        return fail(Code::invalid, in_quotes(shortened(key, line_width)) +
                                       " is not body, delay, dedup_id, group, priority, tags, "
                                       "routing_key or attributes");
    *text->second = CMQ_TRY(text_of(key, value));
    return {};
}

/// Checks the limits before the line is parsed: each value takes about 80 bytes of memory there.
Status check_json_limits(std::string_view line) {
    std::size_t depth = 0, values = 0;
    for (std::size_t at = 0; at < line.size(); ++at) {
        const char c = line[at];
        if (c == '"')
            for (++at; at < line.size() && line[at] != '"'; ++at)
                if (line[at] == '\\') ++at;
        if ((c == ']' || c == '}') && depth > 0) --depth;
        if ((c == '[' || c == '{') && ++depth > ndjson_depth_max)
            return fail(Code::invalid, "the JSON is nested more than " +
                                           std::to_string(ndjson_depth_max) + " deep");
        if (c == ',' && ++values == ndjson_values_max)
            return fail(Code::invalid,
                        "the JSON has more than " + std::to_string(ndjson_values_max) + " values");
    }
    return {};
}

Result<nlohmann::json> parse_json_object(std::string_view line) {
    if (!trimmed(line).starts_with('{'))
        return fail(Code::invalid, R"(not a JSON object such as {"body":"text"})");
    CMQ_TRY(check_json_limits(line));
    try {
        return nlohmann::json::parse(line);
    } catch (const nlohmann::json::parse_error& error) {
        if (!is_utf8(line)) return fail(Code::invalid, std::string(not_utf8_message()));
        if (error.byte > line.size())
            return fail(Code::invalid, "the JSON object does not end on its line");
        return fail(Code::invalid, "not valid JSON at column " + std::to_string(error.byte));
    } catch (const nlohmann::json::out_of_range&) {
        return fail(Code::invalid, "the JSON has a number that is too large");
    }
}

/// Removes the Base64 mark, and decodes the body that it stands for. In our own output, which has
/// a version, "body" is always as stored: a mark beside it is an attribute of that message.
void take_base64_mark(OutgoingMessage& message, const nlohmann::json& object) {
    const auto attributes = object.find("attributes");
    if (attributes == object.end() || !attributes->is_object()) return;
    const bool is_decoded = object.contains("body_base64") && !object["body_base64"].is_null();
    if (attributes->value(base64_mark().first, "") != base64_mark().second) return;
    if (!is_decoded) {
        auto bytes = base64_decode(message.body);
        if (!bytes || object.contains("version")) return;
        message.body = *std::move(bytes);
        message.was_decoded = true;
    }
    std::erase(message.options.attributes, base64_mark());
}

}  // namespace

Result<OutgoingMessage> parse_ndjson(std::string_view line, client::SendOptions others) {
    const auto object = CMQ_TRY(parse_json_object(line));
    if (!object.contains("body") && !object.contains("body_base64"))
        return fail(Code::invalid, "\"body\" is missing");
    OutgoingMessage message{{}, std::move(others)};
    for (const auto& [key, value] : object.items()) CMQ_TRY(take_key(message, key, value));
    take_base64_mark(message, object);
    return message;
}

}  // namespace cmq::cmd
