#include "wire/json.h"

#include <charconv>

#include "base/byte_search.h"
#include "wire/attachments.h"
#include "wire/escapes.h"

namespace cmq::protocol {

/// Stays out of line, so that the compiler inlines `room`.
[[gnu::noinline]] void JsonWriter::grow(std::size_t bytes) {
    buffer_.resize(2 * buffer_.size() + bytes, default_init);
}

char* JsonWriter::room(std::size_t bytes) {
    if (buffer_.size() - size_ < bytes) grow(bytes);
    return buffer_.data() + size_;
}

JsonWriter& JsonWriter::put(char byte) {
    *room(1) = byte;
    ++size_;
    return *this;
}

JsonWriter& JsonWriter::put(std::string_view bytes) {
    size_ += bytes.copy(room(bytes.size()), bytes.size());
    return *this;
}

JsonWriter& JsonWriter::decimal(auto value) {
    constexpr std::size_t bytes_max = 20;
    char* const out = room(bytes_max);
    size_ += static_cast<std::size_t>(std::to_chars(out, out + bytes_max, value).ptr - out);
    return *this;
}

JsonWriter& JsonWriter::quote(std::string_view text) {
    static constexpr auto spellings = json_spellings("0123456789ABCDEF");
    put('"');
    escape(text, plain_json_bytes, spellings, [this](std::string_view piece) { put(piece); });
    return put('"');
}

/// Writes a comma, except at the start of the text, of an object or of a list.
JsonWriter& JsonWriter::separate() {
    const char last = size_ == 0 ? '{' : buffer_[size_ - 1];
    return last == '{' || last == '[' ? *this : put(',');
}

JsonWriter& JsonWriter::key(std::string_view name) { return element(name).put(':'); }

JsonWriter& JsonWriter::number(std::string_view name, std::int64_t value) {
    return key(name).decimal(value);
}

JsonWriter& JsonWriter::count(std::string_view name, std::uint64_t value) {
    return key(name).decimal(value);
}

JsonWriter& JsonWriter::digits(std::string_view name, std::uint64_t value) {
    return key(name).put('"').decimal(value).put('"');
}

JsonWriter& JsonWriter::truth(std::string_view name, bool value) {
    return key(name).put(value ? "true" : "false");
}

JsonWriter& JsonWriter::attach(std::string_view name, std::string_view bytes) {
    attachments_.push_back(bytes);
    return count(name, bytes.size());
}

std::string JsonWriter::take() const {
    if (attachments_.empty()) return {buffer_.data(), size_};
    auto size = size_ + 1;
    for (const auto bytes : attachments_) size += bytes.size();
    std::string text;
    text.reserve(size);
    text.append(buffer_.data(), size_).push_back(attachments_mark);
    for (const auto bytes : attachments_) text += bytes;
    return text;
}

}  // namespace cmq::protocol
