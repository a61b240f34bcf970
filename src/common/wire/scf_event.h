// wire/scf_event.h: builds the JSON event that passes messages to a Tencent Serverless Cloud
// Function (SCF). Source: the SCF manual, "CMQ Topic Trigger".
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"

namespace cmq::protocol {

class JsonWriter;

struct ScfRecord {
    std::string id{}, request_id{};
    Stamp published{};
    std::string_view body{};
    std::vector<std::string_view> tags{};
};

enum class ScfTags : std::uint8_t { list, text };

/// Returns the JSON event that passes `records` to a Tencent Serverless Cloud Function. `source`
/// names the topic that they came from, or their queue if `subscription` is empty.
std::string scf_event_of(std::string_view source, std::string_view subscription,
                         std::span<const ScfRecord> records, ScfTags form);

/// Writes the JSON member msgBody. For a non-UTF-8 body, uses Base64 and adds a flag saying so
/// in the member msgAttributes.
void add_json_body(JsonWriter& json, std::string_view body);

}  // namespace cmq::protocol
