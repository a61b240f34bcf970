// flow/send/ndjson.h: parses a line of NDJSON into a message to send.
#pragma once

#include <string_view>

#include "flow/send/outgoing.h"

namespace cmq::cmd {

// Limits of a line of NDJSON, beside record_bytes_max.
inline constexpr std::size_t ndjson_depth_max = 8, ndjson_values_max = 1'000;

/// {"body": "..." or "body_base64": "...", "delay": "5s" or seconds, "dedup_id": "...", "group":
/// "...", "priority": 5, "tags": [...], "routing_key": "...", "attributes": {"name": "value"}}. The
/// other keys that `cmq receive -o ndjson` prints are accepted and ignored, so its output can be
/// sent again. The attribute cmq.encoding=base64 marks a body in Base64, and is not part of the
/// message, unless the body is not Base64. What it lacks is as in `others`. Its tags add to
/// those of `others`, and of the attributes it replaces only those that it names.
/// errors  invalid: names the key.
Result<OutgoingMessage> parse_ndjson(std::string_view line, client::SendOptions others);

inline constexpr auto uncommitted_line =
    "this transaction was never committed. To deliver it, remove the key \"uncommitted\" from its "
    "line; to omit such lines, filter the input: jq -c 'select(.uncommitted | not)'";

}  // namespace cmq::cmd
