// api/message.h: a message, its ids, and the ways by which it reaches a queue or a subscriber.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "api/tenants.h"
#include "base/ids.h"

namespace cmq::broker {

using QueueId = Id<struct QueueTag>;      // never reused
using Sequence = Id<struct SequenceTag>;  // a message's position in its queue, counted from 0
using MessageId = Id<struct MessageTag>;  // a 10-bit Raft group and a 53-bit counter; never 0
using Handle = Id<struct HandleTag>;      // receipt handle, 1 .. 2^63-1

/// What an internal queue stores: an ordinary queue's messages, a topic, a subscription's backlog,
/// or a queue's uncommitted transactional messages. The kind is kept in the top two bits of the
/// namespace number, so each kind has its own set of names. Access keys can name only namespaces
/// of the kind `queue`.
enum class Kind : std::uint8_t { queue, topic, subscription, transaction };
inline constexpr int kind_shift = 62;
constexpr Namespace space_of(Namespace space, Kind kind) {
    constexpr auto customers = (std::uint64_t{1} << kind_shift) - 1;
    return {(space.value & customers) | static_cast<std::uint64_t>(kind) << kind_shift};
}
constexpr Kind kind_of(Namespace space) { return static_cast<Kind>(space.value >> kind_shift); }

/// How a topic selects the subscriptions that get a message. The numbers are those of the CMQ API.
enum class FilterType : std::uint8_t { tags = 1, routing_key = 2 };

/// Where a subscription's messages go: nowhere (consumers pull them); into a queue of the same
/// namespace; to an HTTP server; to a serverless function; into a queue of another cluster.
enum class Protocol : std::uint8_t { pull = 1, queue = 2, http = 3, function = 4, stream = 5 };

/// The schedule on which a failed push to an HTTP server is retried.
enum class Retry : std::uint8_t { exponential_decay = 1, backoff = 2 };
/// The form in which a subscriber gets a message. `envelope` is Amazon SNS's JSON wrapper; a queue
/// gets it only if the publish request included that form. `scf` is the input format of Tencent's
/// Serverless Cloud Functions, with the message's tags in one string (since format version 11).
enum class Content : std::uint8_t { json = 1, simplified = 2, envelope = 3, scf = 4 };

/// Returns the `notifyStrategy` of a subscription.
constexpr std::string_view name_of(Retry retry) {
    return retry == Retry::backoff ? "BACKOFF_RETRY" : "EXPONENTIAL_DECAY_RETRY";
}
/// Returns the `notifyContentFormat` of a subscription.
constexpr std::string_view name_of(Content content) {
    return content == Content::json       ? "JSON"
           : content == Content::envelope ? "ENVELOPE"
           : content == Content::scf      ? "SCF"
                                          : "SIMPLIFIED";
}

/// The metadata that is sent and delivered with a message body. It is stored beside the body in the
/// log, not in the state machine.
struct Properties {
    std::string_view routing_key{};  // empty: none
    std::vector<std::string_view> tags{};
    std::string_view group{};  // a FIFO queue delivers the messages of one group in order
    std::vector<std::pair<std::string_view, std::string_view>> attributes{};  // names and values
    std::uint8_t priority = 0;  // used only by priority queues. Since format version 12

    bool operator==(const Properties&) const = default;
    bool empty() const {
        return routing_key.empty() && tags.empty() && group.empty() && attributes.empty() &&
               priority == 0;
    }

    /// Returns the value of an attribute; empty: there is none.
    std::string_view find(std::string_view name) const {
        for (const auto& [own, value] : attributes)
            if (own == name) return value;
        return {};
    }
};

/// The name prefixes of reserved message attributes ("notes"), which hold SQS and SNS metadata and
/// have their own limits. "AWS.Type.price" holds the type of the attribute "price"; an attribute
/// without such a note is a String.
inline constexpr std::string_view note_prefix = "AWS.", type_note = "AWS.Type.";
/// The name of the attribute that holds the id that SNS gave to a message.
inline constexpr std::string_view notification_note = "AWS.NotificationId";

/// The location of a message body: its log entry, and its position in that entry, from 0.
struct BodyAt {
    LogIndex index;
    std::uint32_t slot = 0;
    friend bool operator==(BodyAt, BodyAt) = default;
};

/// The history of a dead letter: the queue that it came from, and how it failed there.
struct Origin {
    std::string queue;
    Stamp born;
    std::uint32_t receives = 0;
    std::string reason{};  // why the last attempt failed, if known. Since cluster format version 12
    std::string errors{};  // the tail of the consumer's stderr. Since cluster format version 16
    /// For SQS, which counts across all queues. Since cluster format version 20.
    Stamp first_received{};              // the first receive in any queue; zero if unknown
    std::uint32_t earlier_receives = 0;  // receives before the message came to `queue`
};

/// Asks a worker to report a job's result. The `_max` fields are 0 unless a sender awaits it.
struct ReportWanted {
    std::uint32_t output_bytes_max = 0;
    std::uint32_t attempts_max = 0;  // attempts allowed; 0: the dead-letter policy decides
    std::uint64_t job = 0;  // the job's position in its batch of jobs, from 1; 0: not in a batch
    /// The job was redriven from a dead-letter queue. Its sender may have gone, so the worker also
    /// prints the job's output.
    bool is_redriven = false;
};

/// How a delivery relates to the other deliveries of its message since the last rewind.
struct DeliveryAttempt {
    bool is_redelivery = false;
    bool is_last = false;  // If the consumer reports a failure, there is no retry.
    /// The previous lease ran out without a word from its consumer. False while a job has
    /// redeliveries to spare.
    bool follows_timeout = false;
    /// The receives before the message's latest rewind. A redelivery does not change the number.
    std::uint32_t rewound_receives = 0;
};

/// A received message: its receipt handle, its times, and the location of its body.
struct Delivery {
    MessageId id;
    Handle handle;
    BodyAt body;
    Stamp enqueued;
    Stamp next_visible;
    Stamp first_received;
    std::uint32_t receives = 0;              // deliveries so far, including this one
    std::shared_ptr<const Origin> origin{};  // null unless the message is a dead letter
    /// Added to `id`, this gives a position that increases within the queue, even for messages
    /// moved in from another queue. It is set only on the leader, and is not sent between nodes.
    std::uint64_t id_offset = 0;
    /// Distinguishes the copies of one published message, which share `id`. It is below copies_max,
    /// and stays the same when the message moves to another queue. Since format version 13.
    std::uint16_t copy = 0;
    /// Distinguishes `id` from the same message id in another cluster; 0 for messages from before
    /// format version 13.
    std::uint32_t salt = 0;
    std::optional<ReportWanted> report{};  // set if the consumer should report a processing result
    DeliveryAttempt attempt{};
    /// Its position in the queue, from 0, as a peek shows it.
    std::optional<std::uint64_t> sequence{};
};

}  // namespace cmq::broker
