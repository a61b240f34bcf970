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
inline constexpr std::string_view trace_note = "AWS.TraceHeader",
                                  dedup_note = "AWS.DeduplicationId";
using broker::notification_note;
/// Returns how the envelope of the notification with this id begins.
std::string envelope_head(std::string_view id);

struct Attribute {
    std::string_view name, type;
    std::string value;  // raw, if it is binary

    bool is_binary() const { return type.starts_with("Binary"); }
    std::string text() const;  // binary in Base64
};
using MessageAttributes = std::vector<Attribute>;  // sorted by name

/// Returns the attributes in the parameter `name`. SNS takes more of them than SQS, and the type
/// Number.Array. errors  invalid_attribute.
Checked<MessageAttributes> attributes_in(Input input, std::string_view name,
                                         Dialect dialect = Dialect::sqs_json);
/// Returns the attributes of a stored message. A value that is not valid in XML is made binary.
MessageAttributes attributes_in(const broker::Properties& properties);
/// The checksum that clients compare. Source: SQS Developer Guide, "Message metadata".
std::string md5_of(const MessageAttributes& attributes);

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

/// Returns a message as ReceiveMessage shows it, with all its attributes.
Json whole_message_of(const Talk& talk, std::string_view queue, const broker::Delivery& delivery,
                      std::string_view body, const broker::Properties& properties);

/// A group, a deduplication id or the like: 1 to 128 printable ASCII characters. errors  invalid.
Checked<std::optional<std::string_view>> token_in(Input input, std::string_view name);

/// Our id in the form of a UUID, which some libraries parse. It has the same decimal digits,
/// after `salt` and `copy` (broker::Delivery), which make it unique.
std::string message_id_of(broker::MessageId id, std::uint32_t salt, std::uint16_t copy = 0);
std::string sequence_number_of(broker::MessageId id);  // 20 digits, so it also rises as a text

}  // namespace cmq::amazon
