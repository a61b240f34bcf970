// api/attributes.h: the attributes of queues, topics and subscriptions, one table for each. The
// tables drive the rows of the state, the commands, the answers between nodes, the CMQ API, the
// client, the options, `show`, and the files of `cmq apply`.
//
// A recipe in src/README.md says how to add an attribute.
#pragma once

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <tl/expected.hpp>

#include "api/attribute_table.h"
#include "api/attribute_values.h"
#include "api/limits.h"
#include "api/refusal.h"
#include "base/bytes.h"

namespace cmq::broker {

using QueueTable = AttributeTable<Attributes, AttributeChanges>;
using QueueNumber = NumberRow<Attributes, AttributeChanges>;
using QueueText = TextRow<Attributes, AttributeChanges>;
using QueueBoolean = BooleanRow<Attributes, AttributeChanges>;

inline constexpr std::array queue_numbers{
    QueueNumber{"visibilityTimeout", "--visibility-timeout", "visibility timeout",
                "how long a receive hides a message", Unit::seconds, visibility_timeout,
                &AttributeChanges::visibility_timeout, &Attributes::visibility_timeout,
                oldest_format, 2},
    QueueNumber{"pollingWaitSeconds", "--polling-wait", "polling wait",
                "how long a receive waits for a message by default", Unit::seconds, polling_wait,
                &AttributeChanges::polling_wait, &Attributes::polling_wait, oldest_format, 1},
    QueueNumber{"msgRetentionSeconds", "--retention", "retention", "how long a message is kept",
                Unit::seconds, retention, &AttributeChanges::retention, &Attributes::retention,
                oldest_format, 4},
    QueueNumber{"rewindSeconds", "--rewind", "rewind",
                "how long a message can be restored after it was deleted, at most the retention; "
                "auto: up to three days, as far as the disk has room",
                Unit::seconds, rewind, &AttributeChanges::rewind, &Attributes::rewind,
                oldest_format, 5},
    QueueNumber{"maxMsgSize", "--max-message-size", "maximum body size, bytes", "maximum body size",
                Unit::bytes, max_message_bytes, &AttributeChanges::max_message_bytes,
                &Attributes::max_message_bytes, oldest_format, 3},
    QueueNumber{"maxMsgHeapNum", "--max-messages", "maximum messages",
                "maximum number of undeleted messages", Unit::count, max_messages,
                &AttributeChanges::max_messages, &Attributes::max_messages, oldest_format, 0},
    QueueNumber{
        "maxReceiveCount", "--max-receives", "maximum receives",
        "a message that was received this many times and not deleted becomes a dead letter; "
        "--retry-delay keeps a short outage from using up all attempts",
        Unit::count, max_receives, &AttributeChanges::max_receives, &Attributes::max_receives,
        topic_format, 8},
    QueueNumber{
        "maxTimeToLive", "--max-age", "maximum age",
        "a message not deleted within this time, at most the retention, becomes a dead letter",
        Unit::seconds, max_age, &AttributeChanges::max_age, &Attributes::max_age, topic_format, 9},
    QueueNumber{"delaySeconds", "--delay", "delay", "delay of messages that are sent without one",
                Unit::seconds, delay, &AttributeChanges::delay, &Attributes::delay, sqs_format, 10},
    QueueNumber{"maxInFlight", "--max-in-flight", "maximum in flight",
                "maximum number of messages that all consumers together hold at a time",
                Unit::limit, in_flight_limit, &AttributeChanges::max_in_flight,
                &Attributes::max_in_flight, ledger_format, 50},
    QueueNumber{"maxMsgPerHour", "--rate", "maximum rate",
                "maximum rate of deliveries to all consumers together", Unit::rate, delivery_rate,
                &AttributeChanges::rate, &Attributes::rate, ledger_format, 51},
    QueueNumber{"maxBurst", "--burst", "maximum burst",
                "number of deliveries that --rate allows at once, in place of one second's worth",
                Unit::limit, delivery_burst, &AttributeChanges::burst, &Attributes::burst,
                successor_format, 53},
    QueueNumber{"pauseSeconds", "", "", "", Unit::seconds, pause_length, &AttributeChanges::pause,
                &Attributes::pause, ledger_format, 52},
    QueueNumber{"retryDelaySeconds", "", "", "", Unit::seconds, retry_delay,
                &AttributeChanges::retry_delay, &Attributes::retry_delay, topic_format, 6},
    QueueNumber{"maxRetryDelaySeconds", "", "", "", Unit::seconds, retry_delay,
                &AttributeChanges::max_retry_delay, &Attributes::max_retry_delay, topic_format, 7},
};
inline constexpr std::size_t accepted_bytes_max = 512;
inline constexpr std::string_view accept_help =
    "findings that cmq doctor does not report here, such as no-consumer,paused, or '' for none";
inline constexpr std::array queue_texts{
    // It must name a queue, which limits its size. The API and the options have their own rules.
    QueueText{"deadLetterQueueName", "", "", "", SIZE_MAX, Secrecy::open,
              &AttributeChanges::dead_letters, &Attributes::dead_letters, topic_format, 11},
    QueueText{"acceptedFindings", "--accept", "accepted findings", accept_help, accepted_bytes_max,
              Secrecy::open, &AttributeChanges::accepted, &Attributes::accepted, successor_format,
              54},
};
inline constexpr std::array queue_booleans{
    QueueBoolean{"fifo", "", "", "", &AttributeChanges::fifo, &Attributes::fifo, topic_format, 12},
    QueueBoolean{"trace", "--trace", "", "record each message's history for cmq trace",
                 &AttributeChanges::trace, &Attributes::trace, oldest_format, 13},
    QueueBoolean{"dedupByContent", "--dedup-by-content", "",
                 "let SQS and SNS clients omit the deduplication id; messages are then "
                 "deduplicated by body",
                 &AttributeChanges::dedup_by_content, &Attributes::dedup_by_content, sqs_format,
                 14},
    QueueBoolean{"dedupByGroup", "--dedup-by-group", "",
                 "scope deduplication ids to the message group", &AttributeChanges::dedup_by_group,
                 &Attributes::dedup_by_group, sqs_format, 15},
    QueueBoolean{"priorities", "", "", "", &AttributeChanges::priorities, &Attributes::priorities,
                 jobs_format, 16},
    QueueBoolean{"fair", "", "", "", &AttributeChanges::fair, &Attributes::fair, jobs_format, 17},
    QueueBoolean{"sqsRedrive", "--sqs-redrive", "",
                 "as in SQS, a message that has reached --max-receives becomes a dead letter at "
                 "the next receive, not when its last attempt ends",
                 &AttributeChanges::sqs_redrive, &Attributes::sqs_redrive, amazon_format, 35},
    QueueBoolean{"sqsSizes", "--sqs-sizes", "takes 1 MiB from SQS and SNS",
                 "accept messages of up to 1 MiB from SQS and SNS clients, whatever the maximum "
                 "body size; setting --max-message-size alone turns it off",
                 &AttributeChanges::sqs_sizes, &Attributes::sqs_sizes, amazon_format, 30},
    QueueBoolean{"results", "--results", "results",
                 "let senders wait for their jobs and read the workers' output, with `cmq send "
                 "--results`; off deletes uncollected results",
                 &AttributeChanges::results, &Attributes::results, ledger_format, 36},
    QueueBoolean{"rewindAuto", "", "", "", &AttributeChanges::rewind_auto, &Attributes::rewind_auto,
                 format_22, 56},
};
inline constexpr QueueTable queue_table{oldest_format, queue_numbers, queue_texts, queue_booleans};

/// The same numbers with the ranges of the CMQ API.
inline constexpr auto cmq_queue_numbers = [] {
    auto rows = queue_numbers;
    for (auto& row : rows) {
        if (row.value == &Attributes::max_messages) row.range = cmq_max_messages;
        if (row.value == &Attributes::retention) row.range = cmq_retention;
        if (row.value == &Attributes::delay) row.range = cmq_delay;
        if (row.value == &Attributes::max_age) row.range = cmq_max_age;
    }
    return rows;
}();

/// A name that is not in `rows` does not compile.
consteval auto row_named(const auto& rows, std::string_view name) {
    return *std::ranges::find(rows, name, [](const auto& row) { return row.name; });
}

/// A topic is stored as a queue. These are the attributes that its clients can set.
inline constexpr std::array topic_numbers{row_named(queue_numbers, "maxMsgSize")};
inline constexpr std::array topic_booleans{row_named(queue_booleans, "trace"),
                                           row_named(queue_booleans, "dedupByContent"),
                                           row_named(queue_booleans, "sqsSizes")};
inline constexpr QueueTable topic_table{oldest_format, topic_numbers, {}, topic_booleans};

using SubscriptionTable = AttributeTable<SubscriptionAttributes, SubscriptionChanges>;
using SubscriptionNumber = NumberRow<SubscriptionAttributes, SubscriptionChanges>;
using SubscriptionText = TextRow<SubscriptionAttributes, SubscriptionChanges>;
using SubscriptionBoolean = BooleanRow<SubscriptionAttributes, SubscriptionChanges>;

inline constexpr std::array subscription_numbers{
    SubscriptionNumber{"parallel", "--parallel", "parallel pushes",
                       "number of messages pushed at the same time; order is kept only with 1",
                       Unit::count, parallel, &SubscriptionChanges::parallel,
                       &SubscriptionAttributes::parallel, topic_format, 0},
    SubscriptionNumber{"maxMsgHeapNum", "--max-messages", "max waiting messages",
                       "maximum number of waiting messages; beyond it the oldest are dropped",
                       Unit::count, backlog_messages, &SubscriptionChanges::max_messages,
                       &SubscriptionAttributes::max_messages, topic_format, 1},
    SubscriptionNumber{"maxMsgHeapBytes", "--max-size", "max waiting bytes",
                       "maximum total size of waiting messages; beyond it the oldest are dropped",
                       Unit::bytes, backlog_bytes, &SubscriptionChanges::max_bytes,
                       &SubscriptionAttributes::max_bytes, topic_format, 2},
    SubscriptionNumber{"maxReceiveCount", "--max-receives", "maximum receives",
                       "a message that was pushed or received this many times without success "
                       "becomes a dead letter; replaces the number of attempts of --retry",
                       Unit::count, max_receives, &SubscriptionChanges::max_receives,
                       &SubscriptionAttributes::max_receives, jobs_format, 3},
    SubscriptionNumber{"msgRetentionSeconds", "--retention", "retention",
                       "how long a message waits; then it becomes a dead letter, "
                       "or is dropped without --dead-letter",
                       Unit::seconds, backlog_retention, &SubscriptionChanges::retention,
                       &SubscriptionAttributes::retention, ledger_format, 6},
    SubscriptionNumber{"maxMsgPerHour", "--rate", "maximum rate",
                       "maximum rate of deliveries, including retries", Unit::rate, delivery_rate,
                       &SubscriptionChanges::rate, &SubscriptionAttributes::rate, ledger_format,
                       51},
    SubscriptionNumber{
        "maxBurst", "--burst", "maximum burst",
        "number of deliveries that --rate allows at once, in place of one second's worth",
        Unit::limit, delivery_burst, &SubscriptionChanges::burst, &SubscriptionAttributes::burst,
        successor_format, 53},
    SubscriptionNumber{"pauseSeconds", "", "", "", Unit::seconds, pause_length,
                       &SubscriptionChanges::pause, &SubscriptionAttributes::pause, ledger_format,
                       52},
    SubscriptionNumber{
        "rewindSeconds", "--rewind", "rewind",
        "how long a deleted message can be restored; auto: up to three days, as far "
        "as the disk has room; only for a subscription that is read with cmq receive",
        Unit::seconds, rewind, &SubscriptionChanges::rewind, &SubscriptionAttributes::rewind,
        format_20, 55},
};
inline constexpr std::array subscription_texts{
    SubscriptionText{"deadLetterQueueName", "--dead-letter", "dead letters go to",
                     "dead-letter queue, or '' for none; see --max-receives",
                     static_cast<std::size_t>(name_bytes_max), Secrecy::open,
                     &SubscriptionChanges::dead_letters, &SubscriptionAttributes::dead_letters,
                     jobs_format, 4},
    SubscriptionText{"headers", "--header-file", "",
                     "file with extra request headers for a webhook or function, one Name: value "
                     "per line, or '' for none",
                     webhook_header_bytes_max, Secrecy::secret, &SubscriptionChanges::headers,
                     &SubscriptionAttributes::headers, jobs_format, 10},
    SubscriptionText{"basicAuth", "--basic-auth-file", "",
                     "file with USER:PASSWORD for a webhook or function, or '' for none",
                     basic_auth_bytes_max, Secrecy::secret, &SubscriptionChanges::basic_auth,
                     &SubscriptionAttributes::basic_auth, jobs_format, 11},
    SubscriptionText{"contentType", "--content-type", "content type",
                     "Content-Type of the requests to a webhook or function, such as "
                     "application/xml, or '' for none; a webhook then gets text/plain",
                     content_type_bytes_max, Secrecy::open, &SubscriptionChanges::content_type,
                     &SubscriptionAttributes::content_type, jobs_format, 12},
    SubscriptionText{"snsKeptAttributes", "", "", "", sns_kept_bytes_max, Secrecy::open,
                     &SubscriptionChanges::kept, &SubscriptionAttributes::kept, amazon_format, 40},
    SubscriptionText{"snsConfirmation", "", "", "", sns_setting_bytes_max, Secrecy::open,
                     &SubscriptionChanges::confirmation, &SubscriptionAttributes::confirmation,
                     amazon_format, 45},
    SubscriptionText{"snsLinks", "", "", "", sns_setting_bytes_max, Secrecy::secret,
                     &SubscriptionChanges::links, &SubscriptionAttributes::links, amazon_format,
                     46},
    SubscriptionText{"snsRedrivePolicy", "", "", "", sns_setting_bytes_max, Secrecy::open,
                     &SubscriptionChanges::redrive_policy, &SubscriptionAttributes::redrive_policy,
                     amazon_format, 47},
    SubscriptionText{"snsRedriveQueueName", "", "", "", static_cast<std::size_t>(name_bytes_max),
                     Secrecy::open, &SubscriptionChanges::redrive_queue,
                     &SubscriptionAttributes::redrive_queue, amazon_format, 48},
    SubscriptionText{"snsRetryDelays", "", "", "", sns_setting_bytes_max, Secrecy::open,
                     &SubscriptionChanges::retry_delays, &SubscriptionAttributes::retry_delays,
                     ledger_format, 49},
    SubscriptionText{"acceptedFindings", "--accept", "accepted findings", accept_help,
                     accepted_bytes_max, Secrecy::open, &SubscriptionChanges::accepted,
                     &SubscriptionAttributes::accepted, successor_format, 54},
};
inline constexpr std::array subscription_booleans{
    SubscriptionBoolean{"final4xx", "--final-4xx", "4xx is final",
                        "do not retry a push that gets a 4xx status other than 407, 408 or 429: "
                        "the message becomes a dead letter, or is dropped without --dead-letter",
                        &SubscriptionChanges::final_4xx, &SubscriptionAttributes::final_4xx,
                        jobs_format, 5},
    SubscriptionBoolean{"snsRules", "--sns-rules", "rules of SNS",
                        "as in SNS, drop messages while the subscribed queue is missing, and "
                        "apply Amazon's rules for filter policies and raw delivery",
                        &SubscriptionChanges::sns_rules, &SubscriptionAttributes::sns_rules,
                        amazon_format, 30},
    SubscriptionBoolean{"rewindAuto", "", "", "", &SubscriptionChanges::rewind_auto,
                        &SubscriptionAttributes::rewind_auto, format_22, 56},
};
inline constexpr SubscriptionTable subscription_table{topic_format, subscription_numbers,
                                                      subscription_texts, subscription_booleans};

Attributes usual_attributes();
/// The same with the order of delivery that a new queue asks for, which `changed` never changes.
Attributes usual_attributes(std::string_view queue, const AttributeChanges& changes);
/// Whether the queue has priorities or is fair (broker/queue/ranking.h).
inline bool is_ranked(const Attributes& queue) { return queue.priorities || queue.fair; }
/// Returns the size limit of a queue or topic for messages from SQS and SNS clients.
inline std::int64_t sqs_message_bytes_max(const Attributes& queue) {
    return queue.sqs_sizes ? max_message_bytes.most : queue.max_message_bytes;
}

/// Returns `attributes` with `changes` applied. Does not check that the dead-letter queue exists.
/// errors  out_of_range with the wire name; rewind_beyond_retention; dead_letters.
tl::expected<Attributes, Refusal> changed(Attributes attributes, const AttributeChanges& changes);
/// The same for a subscription.
tl::expected<SubscriptionAttributes, Refusal> changed(SubscriptionAttributes attributes,
                                                      const SubscriptionChanges& changes);

/// Returns the rewind period of a queue with automatic history and this retention, in seconds.
constexpr std::int64_t auto_rewind_for(std::int64_t kept_for) {
    return std::min(auto_rewind, kept_for);
}
/// Below format_22, removes `rewind_auto` from `changes` if they name a period to use in its place,
/// or if it is false. A request for automatic history alone remains, and is refused as too new.
void drop_optional_rewind_auto(auto& changes, FormatVersion format) {
    if (format < format_22 && (changes.rewind || changes.rewind_auto == false))
        changes.rewind_auto.reset();
}

/// Whether `changes` have a number that is valid only with `any_range`.
bool exceeds_cmq_ranges(const AttributeChanges& changes);
/// Returns `attributes` as clients of the CMQ API see them: a number beyond its range there is
/// replaced by the nearest limit.
Attributes within_cmq_ranges(Attributes attributes);

/// Letters, digits, '-' and '_', then perhaps ".fifo"; at most 80 in all.
bool is_queue_name(std::string_view name);
/// The same, but at most 256 in all.
bool is_topic_name(std::string_view name);
/// The rule of the CMQ API, which subscriptions and schedules have, too: a letter, then letters,
/// digits, '-' and '_'; at most 64.
bool is_plain_name(std::string_view name);
/// 1 to 16 characters, none of them a control character: tags travel in HTTP headers.
bool is_tag(std::string_view text);
/// A queue with such a name is a FIFO queue.
inline bool is_fifo_name(std::string_view name) { return name.ends_with(".fifo"); }

/// Messages wait for a subscription in the queue "topic.name". No subscription is called "fifo".
struct SubscriptionName {
    std::string_view topic, name;
};
/// Nothing: `queue` is not the name of a subscription's queue.
std::optional<SubscriptionName> subscription_in(std::string_view queue);

/// Returns the oldest version of a row that can express `attributes`.
FormatVersion version_of(const Attributes& attributes);

/// Encodes or decodes the attributes with fixed positions that the versions `first` to `last`
/// introduced: numbers, texts, booleans, then labels.
void fixed_fields(auto&& visit, MaybeConst<Attributes> auto& attributes, FormatVersion first,
                  FormatVersion last) {
    constexpr QueueTable stored{oldest_format, by_tag<queue_numbers>, by_tag<queue_texts>,
                                by_tag<queue_booleans>};
    stored.for_each([&](const auto& row) {
        if (first <= row.since && row.since <= last) visit(attributes.*row.value);
    });
    if (first > sqs_format || last < sqs_format) return;
    Labels labels;
    if constexpr (reads<decltype(visit)>) {
        visit(labels);
        if (!labels.empty()) attributes.labels = std::make_shared<const Labels>(std::move(labels));
    } else {
        visit(attributes.labels ? *attributes.labels : labels);
    }
}

void fixed_fields(auto&& visit, MaybeConst<SubscriptionAttributes> auto& attributes) {
    for (const auto& row : by_tag<subscription_numbers>)
        if (!is_tagged(row)) visit(attributes.*row.value);
}

}  // namespace cmq::broker
