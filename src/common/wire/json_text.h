// wire/json_text.h: reads and writes the JSON of requests and results.
//
// The results are those of nlohmann-json's `parse` and `dump`. These handle strings byte by byte,
// and most of a request or a result is message bodies.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace cmq::amazon {

using Json = nlohmann::json;

/// Returns a discarded value if `text` is not JSON in UTF-8.
Json from_text(std::string_view text);
std::string to_text(const Json& value);  // with U+FFFD for what is not UTF-8
void append_json(std::string& out, const Json& value);
void append_json_string(std::string& out, std::string_view text);

}  // namespace cmq::amazon
