// wire/json_text.h: writes the JSON of SQS and SNS responses, and the strings of `-o json`.
//
// The output equals that of nlohmann-json's `dump`, which is slower: it handles strings byte by
// byte, and most of a response is message bodies.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace cmq::amazon {

using Json = nlohmann::json;

std::string to_text(const Json& value);  // Invalid UTF-8 becomes U+FFFD.
void append_json(std::string& out, const Json& value);
void append_json_string(std::string& out, std::string_view text);

}  // namespace cmq::amazon
