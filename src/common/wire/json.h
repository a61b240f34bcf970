// wire/json.h: writes JSON piece by piece, without building a tree.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/small_vector.h"

namespace cmq::protocol {

/// Members and elements in the order of the calls.
class JsonWriter {
public:
    JsonWriter& begin_object() { return separate().put('{'); }
    JsonWriter& begin_object(std::string_view name) { return key(name).put('{'); }
    JsonWriter& end_object() { return put('}'); }
    JsonWriter& begin_list(std::string_view name) { return key(name).put('['); }
    JsonWriter& end_list() { return put(']'); }

    JsonWriter& text(std::string_view name, std::string_view value) {
        return key(name).quote(value);
    }
    JsonWriter& element(std::string_view value) { return separate().quote(value); }
    JsonWriter& number(std::string_view name, std::int64_t value);
    JsonWriter& count(std::string_view name, std::uint64_t value);
    JsonWriter& digits(std::string_view name, std::uint64_t value);  // as a string
    JsonWriter& truth(std::string_view name, bool value);
    /// Writes the size of `bytes`, which must stay valid until `take` has put them after the JSON
    /// (wire/attachments.h).
    JsonWriter& attach(std::string_view name, std::string_view bytes);

    std::string take() const;

private:
    JsonWriter& separate();
    JsonWriter& key(std::string_view name);
    JsonWriter& quote(std::string_view text);
    JsonWriter& decimal(auto value);
    JsonWriter& put(std::string_view bytes);
    JsonWriter& put(char byte);
    char* room(std::size_t bytes);  // returns the end of the text, with so much room behind it
    void grow(std::size_t bytes);

    static constexpr std::size_t inline_bytes = 2'048;
    SmallVector<char, inline_bytes> buffer_{inline_bytes, default_init};
    std::size_t size_ = 0;  // of the text at the start of `buffer_`
    SmallVector<std::string_view, 16> attachments_;
};

}  // namespace cmq::protocol
