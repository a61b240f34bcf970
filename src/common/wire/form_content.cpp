#include "wire/form_content.h"

#include <algorithm>
#include <string>
#include <vector>

#include "api/limits.h"
#include "base/text.h"

namespace cmq::protocol {
namespace {

/// With percent-encoding, the largest SNS envelopes could exceed form_bytes_max.
bool needs_base64(std::string_view body) {
    return !is_utf8(body) || (std::ssize(body) > broker::max_message_bytes.most &&
                              body.size() <= broker::answer_bytes_max);
}

bool is_body_parameter(std::string_view name) {
    return name == "msgBody" || name.starts_with("msgBody.");
}

}  // namespace

void add_content(auth::Parameters& form, BodyNames names, std::span<const std::string_view> bodies,
                 std::span<const AttributeView> attributes) {
    const bool is_encoded = std::ranges::any_of(bodies, needs_base64);
    if (!is_encoded && std::ranges::find(attributes, base64_mark) != attributes.end())
        form.emplace_back("literalBody", "true");
    for (std::size_t at = 0; at < bodies.size(); ++at) {
        auto text = is_encoded ? base64_encode(bodies[at]) : std::string(bodies[at]);
        if (is_encoded) {  // In a form, '+' takes three bytes, which could exceed form_bytes_max.
            std::ranges::replace(text, '+', '-');
            std::ranges::replace(text, '/', '_');
        }
        form.emplace_back(names == BodyNames::single ? "msgBody" : "msgBody." + std::to_string(at),
                          std::move(text));
    }
    const auto add_attribute = [&form](std::size_t at, const AttributeView& attribute) {
        form.emplace_back("msgAttributeName." + std::to_string(at), attribute.first);
        form.emplace_back("msgAttributeValue." + std::to_string(at), attribute.second);
    };
    for (std::size_t at = 0; at < attributes.size(); ++at) add_attribute(at, attributes[at]);
    if (is_encoded) add_attribute(attributes.size(), base64_mark);
}

bool has_base64_mark(const Fields& fields) {
    const auto names = fields.list("msgAttributeName");
    const auto values = fields.list("msgAttributeValue");
    const auto is_literal = truth(fields, "literalBody");
    if (!names || !values || !is_literal) return false;  // properties_of reports the error
    if (is_literal->value_or(false)) return false;
    for (std::size_t at = 0; at < std::min(names->size(), values->size()); ++at)
        if (AttributeView{(*names)[at], (*values)[at]} == base64_mark) return true;
    return false;
}

Decoded<void> decode_marked_bodies(auth::Parameters& form) {
    // This scan spares unmarked requests the cost of building the two lists.
    const auto may_mark = [](const auto& field) { return field.second == base64_mark.first; };
    if (std::ranges::none_of(form, may_mark) || !has_base64_mark(Fields(form))) return {};
    std::vector<std::pair<std::string*, std::string>> decoded;
    for (auto& [name, value] : form) {
        if (!is_body_parameter(trimmed(name))) continue;
        auto text = value;
        std::ranges::replace(text, '-', '+');
        std::ranges::replace(text, '_', '/');
        auto bytes = base64_decode(text);
        if (!bytes && !Fields(form).find("literalBody")) {
            form.emplace_back("literalBody", "true");
            return {};
        }
        if (!bytes) {
            auto error = wire_error(Row::wrong_type, "msgBody");
            error.text += ": it is marked cmq.encoding=base64, but is not padded Base64";
            return tl::unexpected(std::move(error));
        }
        decoded.emplace_back(&value, *std::move(bytes));
    }
    for (auto& [body, bytes] : decoded) *body = std::move(bytes);
    return {};
}

}  // namespace cmq::protocol
