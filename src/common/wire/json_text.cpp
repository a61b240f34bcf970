#include "wire/json_text.h"

#include <vector>

#include "base/byte_search.h"
#include "base/text.h"
#include "wire/json_input.h"

namespace cmq::amazon {
namespace {

/// Builds a value from RapidJSON's events. Numbers must come as text.
class JsonBuilder : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, JsonBuilder> {
public:
    explicit JsonBuilder(Json& root) : next_(&root) {}

    bool Null() { return add(nullptr); }
    bool Bool(bool value) { return add(value); }
    bool RawNumber(const char* text, rapidjson::SizeType bytes, bool) {
        auto number = Json::parse(std::string_view(text, bytes), nullptr, false);
        return number.is_number() && add(std::move(number));
    }
    /// Checking the decoded text also refuses an escape for half a surrogate pair.
    bool String(const char* text, rapidjson::SizeType bytes, bool) {
        return is_utf8({text, bytes}) && add(std::string(text, bytes));
    }
    bool Key(const char* text, rapidjson::SizeType bytes, bool) {
        next_ = &(*open_.back())[std::string(text, bytes)];
        return is_utf8({text, bytes});
    }
    bool StartObject() { return open(Json::object()); }
    bool StartArray() { return open(Json::array()); }
    bool EndObject(rapidjson::SizeType) { return close(); }
    bool EndArray(rapidjson::SizeType) { return close(); }

private:
    bool add(Json value) {
        if (!open_.empty() && open_.back()->is_array()) next_ = &open_.back()->emplace_back();
        *next_ = std::move(value);
        return true;
    }
    bool open(Json empty) {
        add(std::move(empty));
        open_.push_back(next_);
        return true;
    }
    bool close() {
        open_.pop_back();
        return true;
    }

    Json* next_;               // where the value goes that is being read
    std::vector<Json*> open_;  // the objects and arrays around it, outermost first
};

std::string dumped(const Json& value) {
    return value.dump(-1, ' ', false, Json::error_handler_t::replace);
}

void append_json_escape(std::string& out, char c) {
    constexpr std::string_view special = "\"\\\b\f\n\r\t", letters = "\"\\bfnrt";
    out += '\\';
    if (const auto at = special.find(c); at != special.npos) {
        out += letters[at];
    } else {
        out.append("u00").append(hex_encode({&c, 1}));
    }
}

}  // namespace

void append_json_string(std::string& out, std::string_view text) {
    if (!is_utf8(text)) return void(out += dumped(text));
    out += '"';
    while (true) {
        const auto plain = plain_json_bytes(text);
        out.append(text.substr(0, plain));
        if (plain == text.size()) break;
        append_json_escape(out, text[plain]);
        text.remove_prefix(plain + 1);
    }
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

Json from_text(std::string_view text) {
    constexpr auto flags = rapidjson::kParseIterativeFlag | rapidjson::kParseNumbersAsStringsFlag;
    if (text.starts_with('{')) {
        Json value;
        JsonBuilder builder(value);
        protocol::JsonInput input(text);
        if (!rapidjson::Reader().Parse<flags>(input, builder).IsError()) return value;
    }
    // The two libraries differ about byte order marks, and about numbers such as 0e999.
    return Json::parse(text, nullptr, false);
}

std::string to_text(const Json& value) {
    std::string text;
    append_json(text, value);
    return text;
}

}  // namespace cmq::amazon
