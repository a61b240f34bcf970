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
using Sequence = Id<struct SequenceTag>;  // position in a queue, given at send, from 0
using MessageId = Id<struct MessageTag>;  // 10 bits of Raft group, 53 of counter; never 0
using Handle = Id<struct HandleTag>;      // receipt handle, 1 .. 2^63-1

/// What the queues of a namespace are used for. Each customer's namespace has three hidden ones
/// beside it, which no access key can name: for topics; for the backlogs of subscriptions
/// (broker/catalog/topics.h); and for uncommitted transactional messages, whose queues are named
/// like the queue they serve.
enum class Kind : std::uint8_t { queue, topic, subscription, transaction };
inline constexpr int kind_shift = 62;
constexpr Namespace space_of(Namespace space, Kind kind) {
    constexpr auto customers = (std::uint64_t{1} << kind_shift) - 1;
    return {(space.value & customers) | static_cast<std::uint64_t>(kind) << kind_shift};
}
constexpr Kind kind_of(Namespace space) { return static_cast<Kind>(space.value >> kind_shift); }

/// How a topic selects the subscriptions that get a message. The numbers are those of the CMQ API.
enum class FilterType : std::uint8_t { tags = 1, routing_key = 2 };

/// Where the messages of a subscription go: nowhere (a consumer receives them); into a queue of the
/// same space; to an HTTP server; to a serverless function; into a queue of another cluster.
enum class Protocol : std::uint8_t { pull = 1, queue = 2, http = 3, function = 4, stream = 5 };

/// When a failed push to an HTTP server is retried.
enum class Retry : std::uint8_t { exponential_decay = 1, backoff = 2 };
/// The format of a pushed message. With `envelope`, a subscribed queue gets the envelope of a
/// Publish, if it has one. With `scf` (since version 11), a function gets the tags as one string.
enum class Content : std::uint8_t { json = 1, simplified = 2, envelope = 3, scf = 4 };

/// The metadata that is sent and delivered with a message body. It is stored beside the body in the
/// log, not in the state machine.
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

/// The name prefixes of notes: reserved attributes that hold the metadata of SQS and SNS, and have
/// their own limits. The note "AWS.Type.price" holds the type of the attribute "price"; an
/// attribute without such a note is a String.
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
    std::string reason{};  // why the last attempt failed; empty: unknown. Since version 12
    std::string errors{};  // the tail of the last run's standard error. Since version 16
};

/// Asks a worker to report the result of a job. Both limits are 0 unless a sender waits for it.
struct ReportWanted {
    std::uint32_t output_bytes_max = 0;
    std::uint32_t attempts_max = 0;  // 0: the queue's dead-letter policy decides
    std::uint64_t job = 0;  // the job's position in its ticket (batch), from 1; 0: no ticket
    /// The job was redriven. Its sender may have gone, so the worker also prints the output.
    bool is_redriven = false;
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
    /// `id` plus this offset rises within the queue, even for a message that was moved here. The
    /// field is set only in answers on the leader itself.
    std::uint64_t id_offset = 0;
    /// Distinguishes the copies of one published message, which share `id`. It is below copies_max,
    /// and stays the same when the message moves. Since version 13.
    std::uint16_t copy = 0;
    /// Distinguishes `id` from the same id in another cluster; 0 for messages from before
    /// version 13.
    std::uint32_t salt = 0;
    std::optional<ReportWanted> report{};  // set only in a queue that keeps job results
};

}  // namespace cmq::broker
