#include "wire/json_text.h"

#include "base/byte_search.h"
#include "base/text.h"
#include "wire/escapes.h"

namespace cmq::amazon {
namespace {

std::string dumped(const Json& value) {
    return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace

void append_json_string(std::string& out, std::string_view text) {
    if (!is_utf8(text)) return void(out += dumped(text));
    static constexpr auto spellings = protocol::json_spellings("0123456789abcdef");
    out += '"';
    protocol::escape(text, plain_json_bytes, spellings,
                     [&](std::string_view piece) { out += piece; });
    out += '"';
}

void append_json(std::string& out, const Json& value) {
    if (value.is_string()) return append_json_string(out, value.get_ref<const std::string&>());
    if (!value.is_structured()) return void(out += dumped(value));
    out += value.is_object() ? '{' : '[';
    for (auto member = value.begin(); member != value.end(); ++member) {
        if (member != value.begin()) out += ',';
        if (value.is_object()) {
            append_json_string(out, member.key());
            out += ':';
        }
        append_json(out, *member);
    }
    out += value.is_object() ? '}' : ']';
}

std::string to_text(const Json& value) {
    std::string text;
    append_json(text, value);
    return text;
}

}  // namespace cmq::amazon
