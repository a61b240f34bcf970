// api/attribute_values.h: the attributes of queues, topics and subscriptions, and changes to them.
// api/attributes.h has their tables.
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

/// The attributes that a request names; the others keep their value or default.
struct AttributeChanges {
    std::optional<std::int64_t> max_messages{};        // heap limit: undeleted messages
    std::optional<std::int64_t> polling_wait{};        // s
    std::optional<std::int64_t> visibility_timeout{};  // s
    std::optional<std::int64_t> max_message_bytes{};
    std::optional<std::int64_t> retention{};  // s
    std::optional<std::int64_t> rewind{};     // s; 0: deleted messages are gone
    // Since version 3.
    std::optional<std::int64_t> retry_delay{};       // s after the first failure; then it doubles
    std::optional<std::int64_t> max_retry_delay{};   // s, where the doubling ends
    std::optional<std::int64_t> max_receives{};      // receives; then it is a dead letter
    std::optional<std::int64_t> max_age{};           // s it may be ready; then it is one, too
    std::optional<std::string_view> dead_letters{};  // name of the queue for them; empty: none
    std::optional<bool> fifo{};                      // in order within each group; never changes
    std::optional<bool> trace{};
    // Since version 7. For transactions that their producers neither commit nor roll back:
    std::optional<std::int64_t> query_interval{};  // s, between questions to the producer
    std::optional<std::int64_t> max_queries{};     // then the message is dropped, or a dead letter
    // Since version 9.
    std::optional<std::int64_t> delay{};     // s, of messages that name none
    std::optional<bool> dedup_by_content{};  // takes sends with DedupBy::content
    std::optional<bool> dedup_by_group{};    // a dedupId counts only within its group
    /// Names and new values; nothing: remove it.
    std::vector<std::pair<std::string_view, std::optional<std::string_view>>> labels{};
    /// The ranges are those of SQS: the visibility timeout may be 0, and any number of queues may
    /// share a dead-letter queue, which since version 12 may have one itself.
    bool sqs_ranges = false;
    // Since version 12. Neither ever changes.
    std::optional<bool> priorities{};  // delivers the highest priority first
    std::optional<bool> fair{};        // delivers the group with the fewest in flight first
    /// The ranges are ours, not those of the CMQ API (limits.h), and dead-letter queues may be
    /// shared and chained. Since version 12.
    bool any_range = false;
    std::optional<bool> sqs_redrive{};  // see Attributes. Since version 13
    /// See Attributes; a new `max_message_bytes` alone turns it off. Since version 13.
    std::optional<bool> sqs_sizes{};
    std::optional<bool> results{};  // see Attributes. Since version 16
    std::optional<std::int64_t> max_in_flight{}, rate{}, pause{};  // since version 16
    std::optional<std::int64_t> burst{};                           // since version 17
    std::optional<std::string_view> accepted{};                    // likewise
};
/// The oldest version that can express `changes`.
FormatVersion version_of(const AttributeChanges& changes);
/// Labels in which the move tasks of SQS note their progress (amazon/moves.cpp).
inline constexpr std::string_view move_task_label = "move:",
                                  cancelled_move_label = "cancelled move";
/// Whether `changes` has such labels and nothing else. They are part of a redrive.
bool is_move_note(const AttributeChanges& changes);

/// The same for a subscription.
struct SubscriptionChanges {
    std::optional<std::int64_t> parallel{};                   // pushes at once; 1: in order
    std::optional<std::int64_t> max_messages{}, max_bytes{};  // waiting; beyond it the oldest go
    // Since version 12.
    std::optional<std::int64_t> max_receives{};      // attempts; then it is a dead letter
    std::optional<std::string_view> dead_letters{};  // name of the queue for them; empty: none
    std::optional<bool> final_4xx{};  // a push that gets such a status is not retried
    std::optional<std::string_view> headers{}, basic_auth{}, content_type{};  // api/webhook.h
    // Since version 13, for SNS.
    std::optional<std::string_view> confirmation{};    // broker/catalog/confirmation.h
    std::optional<std::string_view> links{};           // amazon::Links
    std::optional<std::string_view> redrive_policy{};  // as the client wrote it
    /// Takes the messages that cannot be delivered to the subscribed queue. It need not exist.
    std::optional<std::string_view> redrive_queue{};
    /// It follows Amazon's rules: no message waits for a queue that does not exist.
    std::optional<bool> sns_rules{};
    std::optional<std::string_view> kept{};          // amazon/kept.h
    std::optional<std::int64_t> retention{};         // s. Since version 16
    std::optional<std::int64_t> rate{}, pause{};     // as in Attributes. Since version 16
    std::optional<std::string_view> retry_delays{};  // broker/catalog/retry.h. Since version 16
    std::optional<std::int64_t> burst{};             // as in Attributes. Since version 17
    std::optional<std::string_view> accepted{};      // likewise
    friend bool operator==(const SubscriptionChanges&, const SubscriptionChanges&) = default;
};
FormatVersion version_of(const SubscriptionChanges& changes);

/// Asks what new settings of a queue or subscription would drop. Since version 17.
struct PeekLoss {
    std::string queue{};
    std::optional<std::int64_t> retention{}, rewind{}, pause{}, max_age{};  // s
    std::optional<std::int64_t> max_messages{}, max_bytes{};                // of a subscription
    std::optional<bool> has_dead_letters{};
};
/// Asks what a command would lose (broker/risks.h). Since version 18.
struct PeekChange {
    std::string queue{};    // or the topic or subscription that the command changes
    std::string command{};  // encoded
};
struct PredictedLoss {
    std::string kind{};       // one of `loss_names` (api/risk.h), or of a later release
    std::uint64_t count = 0;  // 0: only messages that have yet to arrive
    bool is_certain = false;  // It follows from the present state, without further bad luck.
    std::string text{};       // for people; it goes on from "would drop" or "may drop"
    std::vector<std::string> settings{};  // the API names of those that can cause it
};
struct LossPeeked {
    std::uint64_t stored = 0, dropped = 0;  // undeleted messages
    std::uint64_t rewindable = 0;  // deleted messages that no rewind could restore afterwards
    std::int64_t outlasted = 0;  // the retention in s, if new messages expire in the pause; else 0
    std::vector<PredictedLoss> losses{};  // only for PeekChange
};

/// Texts that a queue keeps for its clients, by name. They mean nothing to the broker.
using Labels = std::map<std::string, std::string, std::less<>>;

struct Attributes {
    std::int64_t max_messages = 0;
    std::int64_t polling_wait = 0;        // s
    std::int64_t visibility_timeout = 0;  // s
    std::int64_t max_message_bytes = 0;
    std::int64_t retention = 0;                         // s
    std::int64_t rewind = 0;                            // s
    std::int64_t retry_delay = 0, max_retry_delay = 0;  // s
    std::int64_t max_receives = 0, max_age = 0;         // the latter in s; 0: no limit
    std::string dead_letters;
    bool fifo = false;
    bool trace = false;
    std::int64_t delay = 0;  // s
    bool dedup_by_content = false, dedup_by_group = false;
    bool priorities = false, fair = false;
    std::shared_ptr<const Labels> labels{};  // null: none. Shared, as every receive copies this
    /// The redrive policy follows the rules of SQS: a message that has reached `max_receives`
    /// moves at the next receive. Since version 13.
    bool sqs_redrive = false;
    /// Messages from SQS and SNS may have 1 MiB, whatever `max_message_bytes` is. Since version 13.
    bool sqs_sizes = false;
    bool results = false;  // senders may collect what workers report. Since version 16
    std::int64_t max_in_flight = 0, rate = 0;  // the latter in messages an hour; 0: no limit
    /// Seconds without deliveries, or `forever`. Answers have what is left of them; the state keeps
    /// the value that was last set, and goes by the queue's Throttle.
    std::int64_t pause = 0;
    std::int64_t burst = 0;  // deliveries that `rate` allows at once; 0: one second's worth
    std::string accepted{};  // kinds of finding that are not reported, separated by commas
    friend bool operator==(const Attributes&, const Attributes&) = default;
};

/// Of a subscription, as in SubscriptionChanges.
struct SubscriptionAttributes {
    std::int64_t parallel = broker::parallel.usual;
    std::int64_t max_messages = backlog_messages.usual;
    std::int64_t max_bytes = backlog_bytes.usual;
    std::int64_t max_receives = 0;  // 0: there is no dead-letter queue
    std::string dead_letters{};
    bool final_4xx = false;
    std::string headers{}, basic_auth{}, content_type{};  // api/webhook.h
    std::string confirmation{}, links{}, redrive_policy{}, redrive_queue{};
    bool sns_rules = false;
    std::string kept{};
    /// In seconds, as last set. Until then the subscription's queue has the retention of the topic.
    std::int64_t retention = backlog_retention.usual;
    std::int64_t rate = 0, pause = 0;  // as in Attributes
    std::string retry_delays{};
    std::int64_t burst = 0;  // as in Attributes
    std::string accepted{};  // likewise
};

/// The former secret of a webhook, which signs its pushes beside the present one.
struct OldSecret {
    std::string value{};
    Stamp expires{};  // by the wall clock
    friend bool operator==(const OldSecret&, const OldSecret&) = default;
};

/// How producers are asked about transactions that they have not decided.
struct TransactionPolicy {
    std::int64_t query_interval = 0;  // s
    std::int64_t max_queries = 0;
};

/// How many messages the broker has dropped, by the name of the reason. No count is 0.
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
    DropCounts drops{};  // those of `dropped` since ledger_format
    bool is_paused = false;
};

}  // namespace cmq::broker
