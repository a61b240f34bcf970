// wire/json.h: writes JSON piece by piece, without building a tree.
#pragma once

#include <rapidjson/stringbuffer.h>
#include <rapidjson/writer.h>

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "base/byte_search.h"

namespace rapidjson {

/// Copies what needs no escape in runs. RapidJSON has a fast version of its own
/// (RAPIDJSON_SSE2), but in release 1.1 that does not escape 0x1a to 0x1f.
template <>
inline bool Writer<StringBuffer>::ScanWriteUnescapedString(StringStream& text, std::size_t length) {
    const char* const end = text.head_ + length;
    const auto count = cmq::plain_json_bytes({text.src_, end});
    if (count > 0) std::memcpy(os_->stack_.template PushUnsafe<char>(count), text.src_, count);
    text.src_ += count;
    return text.src_ < end;
}

}  // namespace rapidjson

namespace cmq::protocol {

/// Members and elements in the order of the calls.
class JsonWriter {
public:
    JsonWriter& begin_object() { return writer_.StartObject(), *this; }
    JsonWriter& begin_object(std::string_view name) {
        return key(name), writer_.StartObject(), *this;
    }
    JsonWriter& end_object() { return writer_.EndObject(), *this; }
    JsonWriter& begin_list(std::string_view name) { return key(name), writer_.StartArray(), *this; }
    JsonWriter& end_list() { return writer_.EndArray(), *this; }

    JsonWriter& text(std::string_view name, std::string_view value) {
        key(name);
        writer_.String(value.data(), static_cast<rapidjson::SizeType>(value.size()));
        return *this;
    }
    JsonWriter& element(std::string_view value) {
        writer_.String(value.data(), static_cast<rapidjson::SizeType>(value.size()));
        return *this;
    }
    JsonWriter& number(std::string_view name, std::int64_t value) {
        return key(name), writer_.Int64(value), *this;
    }
    JsonWriter& count(std::string_view name, std::uint64_t value) {
        return key(name), writer_.Uint64(value), *this;
    }
    JsonWriter& truth(std::string_view name, bool value) {
        return key(name), writer_.Bool(value), *this;
    }

    std::string take() const { return {buffer_.GetString(), buffer_.GetSize()}; }

private:
    void key(std::string_view name) {
        writer_.Key(name.data(), static_cast<rapidjson::SizeType>(name.size()));
    }

    rapidjson::StringBuffer buffer_;
    rapidjson::Writer<rapidjson::StringBuffer> writer_{buffer_};
};

}  // namespace cmq::protocol
