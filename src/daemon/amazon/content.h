// amazon/content.h: what a message of SQS or SNS carries, and how that lies in one of ours.
//
// Attributes are ours, with binary values in Base64. Their types, and what else SQS keeps, are
// notes (broker::note_prefix).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "amazon/action.h"

namespace cmq::amazon {

inline constexpr std::int64_t delay_seconds_max = 900, wait_seconds_max = 20;

inline constexpr std::size_t trace_bytes_max = 1'024;  // of AWSTraceHeader
/// Returns the attributes in the parameter `name`. SNS takes more of them than SQS, and the type
/// Number.Array. errors  invalid_attribute.
Checked<MessageAttributes> attributes_in(Input input, std::string_view name,
                                         Dialect dialect = Dialect::sqs_json);

/// A message as a client gives it.
struct Content {
    std::string_view body;
    MessageAttributes attributes;
    broker::Properties properties{};  // with the attributes, and notes
    std::string_view dedup_id{};
    broker::DedupBy dedup_by = broker::DedupBy::id;
    std::size_t bytes = 0;  // as Amazon counts them
};
/// `body` names the parameter; `is_fifo` is of the queue or topic.
/// errors  missing, invalid, invalid_attribute, contents.
Checked<Content> content_in(Talk& talk, Input input, std::string_view body, bool is_fifo);

/// A group, a deduplication id or the like: 1 to 128 printable ASCII characters. errors  invalid.
Checked<std::optional<std::string_view>> token_in(Input input, std::string_view name);

}  // namespace cmq::amazon
