// api/attribute_values.h: the attributes of queues, topics and subscriptions, and changes to them.
// api/attributes.h lists each attribute's API name, range and encoding.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "api/format_version.h"
#include "api/limits.h"

namespace cmq::broker {

/// What the broker does with a change of settings that would drop stored messages or results, at
/// once or at the next publish. All but the first need format version 20.
enum class LossCheck : std::uint8_t {
    none,     // It makes the change.
    refuse,   // It refuses with Reason::would_drop.
    dry_run,  // It answers as for `refuse`, but never makes the change.
    // The same two, but messages that a rewind could restore count, too. Since format version 21.
    refuse_with_history = 0x11,
    dry_run_with_history = 0x12,
};
constexpr bool is_dry(LossCheck check) {
    return check == LossCheck::dry_run || check == LossCheck::dry_run_with_history;
}
constexpr bool counts_history(LossCheck check) {
    return check == LossCheck::refuse_with_history || check == LossCheck::dry_run_with_history;
}
constexpr LossCheck with_history(LossCheck check) {
    if (check == LossCheck::none) return check;
    return is_dry(check) ? LossCheck::dry_run_with_history : LossCheck::refuse_with_history;
}

/// The attributes that a request names; the others keep their value or default.
struct AttributeChanges {
    std::optional<std::int64_t> max_messages{};  // the most undeleted messages the queue may hold
    std::optional<std::int64_t> polling_wait{};  // seconds
    std::optional<std::int64_t> visibility_timeout{};  // seconds
    std::optional<std::int64_t> max_message_bytes{};
    std::optional<std::int64_t> retention{};  // seconds
    std::optional<std::int64_t> rewind{};  // seconds that deleted messages are kept; 0: rewind off
    // Since format version 3.
    std::optional<std::int64_t> retry_delay{};  // seconds before the first retry; then it doubles
    std::optional<std::int64_t> max_retry_delay{};  // the longest retry delay, in seconds
    std::optional<std::int64_t> max_receives{};     // receives before a message is dead-lettered
    std::optional<std::int64_t> max_age{};  // seconds a message may be ready before dead-lettering
    std::optional<std::string_view> dead_letters{};  // the dead-letter queue; empty: none
    std::optional<bool> fifo{};  // delivers each message group in order; fixed at creation
    std::optional<bool> trace{};
    // Since format version 7. For transactions that their producers neither commit nor roll back:
    std::optional<std::int64_t> query_interval{};  // seconds between transaction status checks
    std::optional<std::int64_t> max_queries{};     // status checks before a transaction is given up
    // Since format version 9.
    std::optional<std::int64_t> delay{};     // the default delay of messages, in seconds
    std::optional<bool> dedup_by_content{};  // allows deduplication by message content
    std::optional<bool> dedup_by_group{};    // deduplicates only within each message group
    /// The labels to change, by name; a label without a value is removed.
    std::vector<std::pair<std::string_view, std::optional<std::string_view>>> labels{};
    /// Validates by SQS's rules: the visibility timeout may be 0, and several queues may use one
    /// dead-letter queue. Since format version 12, a dead-letter queue may have one of its own.
    bool sqs_ranges = false;
    // Since format version 12. The next two attributes are fixed when the queue is created.
    std::optional<bool> priorities{};  // delivers the highest priority first
    std::optional<bool> fair{};        // serves first the group with the fewest in-flight messages
    /// Validates the values by this broker's own ranges instead of the CMQ API's (limits.h), and
    /// lets dead-letter queues be shared and chained. Since format version 12.
    bool any_range = false;
    std::optional<bool> sqs_redrive{};  // dead-letters as SQS does. Since format version 13
    /// Allows SQS and SNS messages of up to 1 MiB, overriding `max_message_bytes`. Setting
    /// `max_message_bytes` without this field ends the override. Since format version 13.
    std::optional<bool> sqs_sizes{};
    // Since format version 16.
    std::optional<bool> results{};  // stores consumers' output for the senders to fetch
    /// `rate` limits the deliveries per hour; `pause` suspends deliveries for that many seconds.
    std::optional<std::int64_t> max_in_flight{}, rate{}, pause{};
    // Since format version 17.
    std::optional<std::int64_t> burst{};         // the rate limit's burst size, in deliveries
    std::optional<std::string_view> accepted{};  // the kinds of finding that `cmq doctor` omits
    /// Whether the broker decides how much history to keep (`--rewind auto`); if true, `rewind` is
    /// ignored. Since format version 22.
    std::optional<bool> rewind_auto{};
};
/// Returns the oldest format version that can encode `changes`.
FormatVersion version_of(const AttributeChanges& changes);
/// Names of the queue labels that record the progress of SQS message move tasks (amazon/moves.cpp).
inline constexpr std::string_view move_task_label = "move:",
                                  cancelled_move_label = "cancelled move";
/// Returns whether `changes` does nothing but record the progress of an SQS message move task.
bool is_move_note(const AttributeChanges& changes);

/// The attributes of a subscription that a request names; the others keep their value or default.
struct SubscriptionChanges {
    std::optional<std::int64_t> parallel{};  // concurrent pushes; 1: messages are pushed in order
    /// The limits of the subscription's backlog, beyond which the oldest messages are dropped.
    std::optional<std::int64_t> max_messages{}, max_bytes{};
    // The next six fields exist since format version 12.
    std::optional<std::int64_t> max_receives{};      // attempts before dead-lettering
    std::optional<std::string_view> dead_letters{};  // the dead-letter queue; empty: none
    std::optional<bool> final_4xx{};  // a push that gets HTTP status 4xx is not retried
    std::optional<std::string_view> headers{}, basic_auth{}, content_type{};  // of HTTP pushes
    // Since format version 13, for SNS.
    std::optional<std::string_view> confirmation{};  // the state of SNS's confirmation handshake
    /// The topic ARN, token and base URL for SNS's subscribe and unsubscribe links (amazon::Links).
    std::optional<std::string_view> links{};
    std::optional<std::string_view> redrive_policy{};  // SNS's RedrivePolicy, stored verbatim
    /// The queue for messages that cannot be delivered to the subscribed queue. It need not exist.
    std::optional<std::string_view> redrive_queue{};
    /// Follows SNS's rules: if the target queue is missing, delivery fails instead of waiting.
    std::optional<bool> sns_rules{};
    /// SNS attributes that are stored and returned but mostly have no effect, as a JSON object.
    std::optional<std::string_view> kept{};
    std::optional<std::int64_t> retention{};  // seconds. Since format version 16
    /// Deliveries allowed per hour, and seconds to pause deliveries for. Since format version 16.
    std::optional<std::int64_t> rate{}, pause{};
    /// The seconds to wait before each retry of a push, from SNS. Since format version 16.
    std::optional<std::string_view> retry_delays{};
    std::optional<std::int64_t> burst{};  // the rate limit's burst size. Since format version 17
    /// The kinds of finding that `cmq doctor` omits. Since format version 17.
    std::optional<std::string_view> accepted{};
    std::optional<std::int64_t> rewind{};  // as for a queue. Since format version 20
    std::optional<bool> rewind_auto{};     // as for a queue. Since format version 22
    friend bool operator==(const SubscriptionChanges&, const SubscriptionChanges&) = default;
};
FormatVersion version_of(const SubscriptionChanges& changes);

/// Name-value pairs that clients attach to a queue. The broker does not interpret them.
using Labels = std::map<std::string, std::string, std::less<>>;

/// The current settings of a queue or topic. AttributeChanges describes the fields.
struct Attributes {
    std::int64_t max_messages = 0;
    std::int64_t polling_wait = 0;        // seconds
    std::int64_t visibility_timeout = 0;  // seconds
    std::int64_t max_message_bytes = 0;
    std::int64_t retention = 0;                         // seconds
    std::int64_t rewind = 0;                            // seconds that deleted messages are kept
    std::int64_t retry_delay = 0, max_retry_delay = 0;  // seconds
    std::int64_t max_receives = 0, max_age = 0;         // `max_age` is in seconds; 0: no limit
    std::string dead_letters;
    bool fifo = false;
    bool trace = false;
    std::int64_t delay = 0;  // seconds
    bool dedup_by_content = false, dedup_by_group = false;
    bool priorities = false, fair = false;
    std::shared_ptr<const Labels> labels{};  // null: none; shared, so that copies are cheap
    /// Dead-lettering follows the rules of SQS: a message that has reached `max_receives` moves to
    /// the dead-letter queue only at the next receive. Since format version 13.
    bool sqs_redrive = false;
    /// Allows SQS and SNS messages up to 1 MiB despite `max_message_bytes` (format version 13 on).
    bool sqs_sizes = false;
    bool results = false;  // senders may fetch the results of their jobs. Since format version 16
    std::int64_t max_in_flight = 0, rate = 0;  // limits; `rate` is deliveries per hour; 0: none
    /// For how many seconds deliveries are paused, or `forever`. API answers give the time left;
    /// the stored value is the one last set, and Throttle::paused_until is what takes effect.
    std::int64_t pause = 0;
    std::int64_t burst = 0;  // the rate limit's burst size, in deliveries; 0: one second's worth
    std::string accepted{};  // the kinds of finding that `cmq doctor` omits, comma-separated
    /// Deleted messages count towards no quota, and may be trimmed before `rewind` is over.
    bool rewind_auto = false;
    friend bool operator==(const Attributes&, const Attributes&) = default;
};

/// The current attributes of a subscription. SubscriptionChanges describes the fields.
struct SubscriptionAttributes {
    std::int64_t parallel = broker::parallel.usual;
    std::int64_t max_messages = backlog_messages.usual;
    std::int64_t max_bytes = backlog_bytes.usual;
    std::int64_t max_receives = 0;  // 0: there is no dead-letter queue
    std::string dead_letters{};
    bool final_4xx = false;
    std::string headers{}, basic_auth{}, content_type{};  // of HTTP pushes
    std::string confirmation{}, links{}, redrive_policy{}, redrive_queue{};
    bool sns_rules = false;
    std::string kept{};
    /// Seconds to keep messages. Ignored in favor of the topic's retention until a user sets it.
    std::int64_t retention = backlog_retention.usual;
    /// The limit on deliveries per hour (0: none), and the seconds for which deliveries are paused.
    std::int64_t rate = 0, pause = 0;
    std::string retry_delays{};
    std::int64_t burst = 0;   // the rate limit's burst size, in deliveries; 0: one second's worth
    std::string accepted{};   // the kinds of finding that `cmq doctor` omits, comma-separated
    std::int64_t rewind = 0;  // seconds that deleted messages are kept
    bool rewind_auto = false;
};

/// A webhook's previous signing secret. Until it expires, pushes are signed with both secrets.
struct OldSecret {
    std::string value{};
    Stamp expires{};  // by the wall clock
    friend bool operator==(const OldSecret&, const OldSecret&) = default;
};

/// The interval and maximum number of status checks that ask a producer about an open transaction.
struct TransactionPolicy {
    std::int64_t query_interval = 0;  // seconds
    std::int64_t max_queries = 0;     // as the user named it, or no_query_limit
};
/// Returns after how many status checks `queue` gives a transaction up; 0: never. Without a `named`
/// limit, a queue that keeps messages forever does so only if it has a dead-letter queue.
std::int64_t query_limit(std::int64_t named, const Attributes& queue);

/// How many messages the broker has dropped, by reason. Reasons without any drops are left out.
using DropCounts = std::vector<std::pair<std::string, std::uint64_t>>;
inline std::uint64_t total_of(const DropCounts& drops) {
    std::uint64_t total = 0;
    for (const auto& [reason, count] : drops) total += count;
    return total;
}

/// What became of the messages of a subscription; a part of SubscriptionView.
struct SubscriptionCounts {
    std::uint64_t waiting = 0, delivered = 0, dead_lettered = 0, dropped = 0;
    std::string failure{};
    DropCounts drops{};  // dropped messages by reason; counted since format version 16
    bool is_paused = false;
};

}  // namespace cmq::broker
