// wire/sqs_message.h: converts a stored message to Amazon SQS's representation, for the broker's
// SQS responses and for the events that `cmq receive` passes to AWS Lambda handlers.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "api/message.h"
#include "wire/json_text.h"

namespace cmq::amazon {

/// An SNS publisher may give a different text for each protocol. The text for SQS is the message
/// body. Each other text is stored in a message attribute, whose name is this prefix + protocol.
inline constexpr std::string_view text_note = "AWS.Message.";
/// Names the queues that stand in for other protocols, each as " QUEUE=PROTOCOL".
inline constexpr std::string_view inboxes_note = "AWS.Message.inboxes";

/// The region and account shown in ARNs. They select nothing: the access key decides the tenant.
struct Scope {
    std::string region{};
    std::string account_id{};  // empty: ARNs show the default account, 000000000000

    std::string_view account() const {
        return account_id.empty() ? std::string_view("000000000000") : account_id;
    }
    std::string arn_of(std::string_view service, std::string_view name) const;
};

/// Returns a UUID that looks random, but is determined by `seed`.
std::string uuid_of(std::string_view seed);
using Uuid = std::array<char, 36>;
Uuid uuid_with(std::string_view digits);  // builds a UUID from the first 30 hex `digits`
bool is_uuid(std::string_view text);      // in lower case, as the broker writes one

/// Whether `text` is UTF-8 with only characters that XML can carry. SQS has this rule in all its
/// protocols.
bool is_xml_text(std::string_view text);

/// Returns a client's `text` in quotes, shortened for an error message.
std::string quoted_text(std::string_view text);

inline constexpr std::string_view trace_note = "AWS.TraceHeader",
                                  dedup_note = "AWS.DeduplicationId";
using broker::notification_note;
/// Returns the first bytes of the JSON envelope of the SNS notification `id`.
std::string envelope_head(std::string_view id);

struct Attribute {
    std::string_view name, type;
    std::string value;  // a binary value is raw bytes, not Base64

    bool is_binary() const { return type.starts_with("Binary"); }
    std::string text() const;  // Returns `value`, in Base64 if it is binary.
};
using MessageAttributes = std::vector<Attribute>;  // sorted by name

/// Returns whether `type` is String, Number or Binary, with an optional label: "Number.float".
bool is_type(std::string_view type);
/// Returns the attributes of a stored message. A value that is not valid in XML is made binary.
MessageAttributes attributes_in(const broker::Properties& properties);
/// Returns the attributes' MD5, which SQS clients verify (SQS Developer Guide, "Message metadata").
std::string md5_of(const MessageAttributes& attributes);

/// Formats a message id as a UUID, which some SQS libraries expect. To be unique, the UUID includes
/// `salt`, which differs between clusters, and `copy`, which differs between a topic's subscribers.
std::string message_id_of(broker::MessageId id, std::uint32_t salt, std::uint16_t copy = 0);
std::string sequence_number_of(broker::MessageId id);  // 20 digits, so text order is numeric order

struct ParsedId {
    std::uint64_t value = 0;
    std::optional<std::uint16_t> copy{};  // which subscriber's copy it is; only in SQS-style ids

    std::string digits() const { return std::to_string(value); }
};
/// Parses a message id in cmq's decimal form or in SQS's UUID form. Returns nothing otherwise.
std::optional<ParsedId> parse_message_id(std::string_view message_id);

/// Returns an SQS receipt handle: `handle` and a checksum, to tell invalid from expired handles.
std::string receipt_of(std::string_view queue, std::uint64_t handle);

/// Returns the name that SNS Subscribe gives to a subscription that delivers to `queue`. The name
/// depends only on `queue`, so a repeated Subscribe finds the subscription.
std::string subscription_name_for(std::string_view queue);

/// The system attributes and message attributes that a ReceiveMessage request asks for.
struct Wanted {
    std::vector<std::string_view> system, own;  // attribute names; `own` is for message attributes

    bool has_system(std::string_view name) const {
        return std::ranges::any_of(system,
                                   [name](auto one) { return one == "All" || one == name; });
    }
    bool has_own(std::string_view name) const {
        return std::ranges::any_of(own, [name](std::string_view one) {
            if (one == "All" || one == "*" || one == name) return true;
            return one.ends_with(".*") && name.starts_with(one.substr(0, one.size() - 2));
        });
    }
};

using Texts = std::vector<std::pair<std::string_view, std::string>>;  // pairs of name and value

struct SqsMessage {
    std::string id{}, receipt{}, body{};
    Texts system_attributes{};
    MessageAttributes attributes{};  // The attribute names point into the stored message.
};

/// Returns a message as ReceiveMessage shows it. A body that XML cannot carry, which came through
/// another API, is in Base64.
SqsMessage message_of(const Scope& scope, std::string_view queue, const broker::Delivery& delivery,
                      std::string_view body, const broker::Properties& properties,
                      const Wanted& wanted);

}  // namespace cmq::amazon
