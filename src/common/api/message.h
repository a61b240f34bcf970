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
using Sequence = Id<struct SequenceTag>;  // place in a queue, given at send; the first is 0
using MessageId = Id<struct MessageTag>;  // 10 bits of group, 53 bits counter; never 0
using Handle = Id<struct HandleTag>;      // receipt handle, 1 .. 2^63-1

/// Each customer's namespace has three hidden ones beside it, which no access key can name: for
/// topics; for the queues in which messages wait for subscriptions (broker/catalog/topics.h); and
/// for the queues in which messages wait for the end of a transaction, named like the queue they
/// serve.
enum class Kind : std::uint8_t { queue, topic, subscription, transaction };
inline constexpr int kind_shift = 62;
constexpr Namespace space_of(Namespace space, Kind kind) {
    constexpr auto customers = (std::uint64_t{1} << kind_shift) - 1;
    return {(space.value & customers) | static_cast<std::uint64_t>(kind) << kind_shift};
}
constexpr Kind kind_of(Namespace space) { return static_cast<Kind>(space.value >> kind_shift); }

/// What decides who gets a published message. Values are those of the CMQ API.
enum class FilterType : std::uint8_t { tags = 1, routing_key = 2 };

/// Where the messages of a subscription go: nowhere (a consumer receives them); into a queue of the
/// same space; to an HTTP server; to a serverless function; into a queue of another cluster.
enum class Protocol : std::uint8_t { pull = 1, queue = 2, http = 3, function = 4, stream = 5 };

/// How messages are pushed to an HTTP server: when a failed push is tried again, and what the
/// request body holds. `envelope` is for queues: they get that of a Publish, if it has one.
/// `scf` is for functions: their event has the tags as one string. Since version 11.
enum class Retry : std::uint8_t { exponential_decay = 1, backoff = 2 };
enum class Content : std::uint8_t { json = 1, simplified = 2, envelope = 3, scf = 4 };

/// What is published with a body and delivered with it. It lies beside the body in the log, not in
/// the state.
struct Properties {
    std::string_view routing_key{};  // empty: none
    std::vector<std::string_view> tags{};
    std::string_view group{};  // a FIFO queue delivers the messages of one group in order
    std::vector<std::pair<std::string_view, std::string_view>> attributes{};  // names and values
    std::uint8_t priority = 0;  // for queues with priorities. Since version 12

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

/// Attributes whose names begin so are notes: what SQS and SNS know of a message beyond texts with
/// names. They have limits of their own. "AWS.Type.price" is the type of the attribute "price"; one
/// without such a note is a String.
inline constexpr std::string_view note_prefix = "AWS.", type_note = "AWS.Type.";
/// The id that SNS gave to a message.
inline constexpr std::string_view notification_note = "AWS.NotificationId";

/// Where a body lies: entry of the log, and the position of the body in that entry, from 0.
struct BodyAt {
    LogIndex index;
    std::uint32_t slot = 0;
    friend bool operator==(BodyAt, BodyAt) = default;
};

/// Where a dead letter was before.
struct Origin {
    std::string queue;
    Stamp born;
    std::uint32_t receives = 0;
    std::string reason{};  // of the last failure; empty: not known. Since version 12
    std::string errors{};  // the end of its last run's standard error. Since version 16
};

/// Asks a worker to report on its run. Both limits are 0 unless a sender waits for the result.
struct ReportWanted {
    std::uint32_t output_bytes_max = 0;
    std::uint32_t attempts_max = 0;  // 0: the queue's dead-letter policy decides
    std::uint64_t job = 0;           // its position under its ticket, from 1; 0: it has no ticket
    bool is_redriven = false;  // Its sender may have gone, so the worker also prints the output.
};

struct Delivery {
    MessageId id;
    Handle handle;
    BodyAt body;
    Stamp enqueued;
    Stamp next_visible;
    Stamp first_received;
    std::uint32_t receives = 0;              // this one included
    std::shared_ptr<const Origin> origin{};  // null: it is no dead letter
    /// Added to `id`, it gives a number that rises within the queue even if the message was moved
    /// here. Only the leader's own answers have it.
    std::uint64_t id_offset = 0;
    /// Distinguishes the copies of one published message, which share `id`. It is below copies_max,
    /// and stays the same when the message moves. Since version 13.
    std::uint16_t copy = 0;
    /// Distinguishes `id` from the same id in another cluster; 0 for messages from before
    /// version 13.
    std::uint32_t salt = 0;
    std::optional<ReportWanted> report{};  // in a queue with results
};

}  // namespace cmq::broker
