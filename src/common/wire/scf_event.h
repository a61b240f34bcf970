// wire/scf_event.h: the event that Tencent's Serverless Cloud Function (SCF) makes for messages of
// CMQ, for pushes and for `cmq receive --runtime scf`. Pure. Source: SCF, "CMQ Topic Trigger".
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

/// Returns the JSON event for `records`. `source` is a topic; with no `subscription`, a queue.
std::string scf_event_of(std::string_view source, std::string_view subscription,
                         std::span<const ScfRecord> records, ScfTags form);

/// Writes the JSON member msgBody. A non-UTF-8 body is in Base64, which msgAttributes then says.
void add_json_body(JsonWriter& json, std::string_view body);

}  // namespace cmq::protocol
