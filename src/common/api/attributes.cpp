#include "api/attributes.h"
#include "base/text.h"

#include <algorithm>
#include <utility>

namespace cmq::broker {
namespace {

bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool is_name_character(char c) {
    return is_letter(c) || (c >= '0' && c <= '9') || c == '-' || c == '_';
}

// Every field has a row, except the labels; in changes also sqs_ranges, any_range, and the two
// settings for transactions, which are attributes of another queue (Core::adapt_undecided).
static_assert(field_count<Attributes>() == queue_table.size() + 1, "a field has no row");
static_assert(field_count<AttributeChanges>() == queue_table.size() + 5, "a field has no row");
static_assert(field_count<SubscriptionAttributes>() == subscription_table.size(),
              "a field has no row");
static_assert(field_count<SubscriptionChanges>() == subscription_table.size(),
              "a field has no row");
static_assert(has_distinct_rows(queue_table) && has_distinct_rows(subscription_table));
static_assert(std::max(queue_table.newest(), subscription_table.newest()) <= latest_format);

constexpr std::size_t fixed_rows_in(const auto& table) {
    std::size_t count = 0;
    table.for_each([&count](const auto& row) { count += is_tagged(row) ? 0U : 1U; });
    return count;
}
static_assert(fixed_rows_in(queue_table) == 16 && fixed_rows_in(subscription_table) == 3,
              "a new attribute needs a version after last_fixed_format");

constexpr QueueTable cmq_queue_table{oldest_format, cmq_queue_numbers, queue_texts, queue_booleans};

/// A dead-letter queue needs max_receives or max_age, and these need a dead-letter queue.
std::optional<Refusal> change_dead_letters(Attributes& attributes,
                                           const AttributeChanges& changes) {
    if (changes.dead_letters && attributes.dead_letters.empty())
        attributes.max_receives = attributes.max_age = 0;
    if (attributes.dead_letters.empty() && attributes.sqs_redrive)
        return Refusal{Reason::dead_letters, "deadLetterQueueName is missing"};
    const bool has_numbers = attributes.max_receives > 0 || attributes.max_age > 0;
    if (attributes.dead_letters.empty() && has_numbers)
        return Refusal{Reason::dead_letters, "deadLetterQueueName is missing"};
    if (!attributes.dead_letters.empty() && !has_numbers)
        return Refusal{Reason::dead_letters, "maxReceiveCount or maxTimeToLive is missing"};
    if (changes.any_range && attributes.max_age > attributes.retention)
        return Refusal{Reason::dead_letters,
                       "maxTimeToLive cannot be greater than msgRetentionSeconds"};
    if (!changes.any_range && (changes.max_age || changes.retention) &&
        attributes.max_age >= attributes.retention)
        return Refusal{Reason::dead_letters, "maxTimeToLive is not below msgRetentionSeconds"};
    return std::nullopt;
}

/// A burst needs a rate, and is removed with it. Clients see the reason as a parameter error.
std::optional<Refusal> change_burst(auto& attributes, const auto& changes) {
    if (attributes.rate > 0) return std::nullopt;
    if (changes.burst > 0) return Refusal{Reason::dead_letters, "maxBurst needs maxMsgPerHour"};
    attributes.burst = 0;
    return std::nullopt;
}

/// Returns whether `attributes` have automatic history, of `period` seconds, after `changes`.
/// Clients write back the period that they have read, or fit it to a new retention. That must not
/// turn automatic history into a promise.
bool has_auto_after(const auto& attributes, const auto& changes, std::int64_t period) {
    const auto named = changes.rewind.value_or(period);
    return changes.rewind_auto.value_or(attributes.rewind_auto &&
                                        (named == period || named == attributes.rewind));
}

/// The findings about one queue or subscription. Replicas must agree on this list, so another kind
/// needs another format version.
std::optional<Refusal> check_accepted(std::string_view kinds) {
    constexpr std::string_view known =
        "consumers-behind dead-letter-queue-full dead-letter-queue-missing dead-letters "
        "group-blocked message-fails messages-dropped messages-refused no-consumer no-progress "
        "outbox-blocked paused queue-full requests-refused rewind-holds-space subscription-fails";
    if (kinds.empty()) return std::nullopt;
    for (const auto kind : split(kinds, ','))
        if (std::ranges::count(split(known, ' '), kind) == 0)
            return Refusal{
                Reason::dead_letters,
                "acceptedFindings takes only these, separated by commas: " + std::string(known)};
    return std::nullopt;
}

std::optional<Refusal> change_labels(Attributes& attributes, const AttributeChanges& changes) {
    if (changes.labels.empty()) return std::nullopt;
    auto labels = attributes.labels ? *attributes.labels : Labels{};
    for (const auto& [name, value] : changes.labels)
        if (value) {
            labels[std::string(name)] = *value;
        } else {
            labels.erase(std::string(name));
        }
    std::size_t bytes = 0;
    for (const auto& [name, value] : labels) bytes += name.size() + value.size();
    if (labels.size() > labels_max || bytes > label_bytes_max)
        return Refusal{Reason::out_of_range, "labels"};
    attributes.labels =
        labels.empty() ? nullptr : std::make_shared<const Labels>(std::move(labels));
    return std::nullopt;
}

/// The order of delivery is fixed at creation, and a FIFO queue has no other.
std::optional<Refusal> check_delivery_order(const Attributes& attributes,
                                            const AttributeChanges& changes) {
    for (const auto& row :
         {row_named(queue_booleans, "priorities"), row_named(queue_booleans, "fair")}) {
        const bool is_on = attributes.*row.value;
        if ((changes.*row.change).value_or(is_on) != is_on || (is_on && attributes.fifo))
            return Refusal{Reason::out_of_range, std::string(row.name)};
    }
    return std::nullopt;
}

}  // namespace

Attributes usual_attributes(std::string_view queue, const AttributeChanges& changes) {
    auto attributes = usual_attributes();
    attributes.fifo = is_fifo_name(queue) || changes.fifo.value_or(false);
    attributes.priorities = changes.priorities.value_or(false);
    attributes.fair = changes.fair.value_or(false);
    return attributes;
}

Attributes usual_attributes() {
    Attributes attributes;
    for (const auto& row : queue_numbers) attributes.*row.value = row.range.usual;
    return attributes;
}

tl::expected<Attributes, Refusal> changed(Attributes attributes, const AttributeChanges& changes) {
    if (auto refusal = check_delivery_order(attributes, changes))
        return tl::unexpected(std::move(*refusal));
    const bool is_fifo = attributes.fifo;
    auto others = changes;
    const auto auto_period = auto_rewind_for(changes.retention.value_or(attributes.retention));
    others.rewind_auto = has_auto_after(attributes, changes, auto_period);
    // Another dead-letter queue makes it a new policy, which does not inherit the rules of SQS.
    if (changes.dead_letters && *changes.dead_letters != attributes.dead_letters)
        attributes.sqs_redrive = false;
    if ((changes.sqs_ranges || changes.any_range) && changes.visibility_timeout == 0) {
        attributes.visibility_timeout = 0;
        others.visibility_timeout.reset();
    }
    if (auto refusal =
            change(changes.any_range ? queue_table : cmq_queue_table, attributes, others))
        return tl::unexpected(std::move(*refusal));
    if (attributes.rewind_auto) attributes.rewind = auto_period;
    if (changes.max_message_bytes && !changes.sqs_sizes.has_value()) attributes.sqs_sizes = false;
    if (attributes.retention > finite_retention_max && attributes.retention != forever)
        return tl::unexpected(Refusal{Reason::out_of_range, "msgRetentionSeconds"});
    if (!query_interval.holds(changes.query_interval.value_or(query_interval.usual)))
        return tl::unexpected(Refusal{Reason::out_of_range, "firstQueryInterval"});
    if (const auto limit = changes.max_queries.value_or(no_query_limit);
        limit != no_query_limit && !max_queries.holds(limit))
        return tl::unexpected(Refusal{Reason::out_of_range, "maxQueryCount"});
    if (attributes.rewind > attributes.retention) {
        return tl::unexpected(Refusal{Reason::rewind_beyond_retention, "rewindSeconds"});
    }
    if (attributes.fifo != is_fifo) return tl::unexpected(Refusal{Reason::out_of_range, "fifo"});
    if (changes.max_retry_delay.value_or(INT64_MAX) < attributes.retry_delay ||
        (attributes.retry_delay == 0 && changes.max_retry_delay.value_or(0) > 0))
        return tl::unexpected(Refusal{Reason::out_of_range, "maxRetryDelaySeconds"});
    if (attributes.retry_delay == 0) attributes.max_retry_delay = 0;
    attributes.max_retry_delay = std::max(attributes.max_retry_delay, attributes.retry_delay);
    if (auto refusal = change_dead_letters(attributes, changes))
        return tl::unexpected(std::move(*refusal));
    if (auto refusal = change_burst(attributes, changes))
        return tl::unexpected(std::move(*refusal));
    if (auto refusal = check_accepted(attributes.accepted))
        return tl::unexpected(std::move(*refusal));
    if (auto refusal = change_labels(attributes, changes))
        return tl::unexpected(std::move(*refusal));
    return attributes;
}

tl::expected<SubscriptionAttributes, Refusal> changed(SubscriptionAttributes attributes,
                                                      const SubscriptionChanges& changes) {
    if (changes.dead_letters == "") attributes.max_receives = 0;
    auto others = changes;
    others.rewind_auto = has_auto_after(attributes, changes, auto_rewind);
    if (changes.max_messages == no_backlog_limit)
        attributes.max_messages = *std::exchange(others.max_messages, std::nullopt);
    if (changes.max_bytes == no_backlog_limit)
        attributes.max_bytes = *std::exchange(others.max_bytes, std::nullopt);
    if (auto refusal = change(subscription_table, attributes, others))
        return tl::unexpected(std::move(*refusal));
    if (attributes.rewind_auto) attributes.rewind = auto_rewind;
    if (attributes.retention > finite_retention_max && attributes.retention != forever)
        return tl::unexpected(Refusal{Reason::out_of_range, "msgRetentionSeconds"});
    if (auto refusal = change_burst(attributes, changes))
        return tl::unexpected(std::move(*refusal));
    if (auto refusal = check_accepted(attributes.accepted))
        return tl::unexpected(std::move(*refusal));
    if (attributes.dead_letters.empty() && attributes.max_receives > 0)
        return tl::unexpected(Refusal{Reason::dead_letters, "deadLetterQueueName is missing"});
    if (!attributes.dead_letters.empty() && attributes.max_receives == 0)
        return tl::unexpected(Refusal{Reason::dead_letters, "maxReceiveCount is missing"});
    return attributes;
}

bool exceeds_cmq_ranges(const AttributeChanges& changes) {
    for (std::size_t at = 0; at < queue_numbers.size(); ++at) {
        const auto& wanted = changes.*queue_numbers[at].change;
        if (wanted && queue_numbers[at].range.takes(*wanted) &&
            !cmq_queue_numbers[at].range.takes(*wanted))
            return true;
    }
    return changes.max_queries == no_query_limit || changes.visibility_timeout == 0;
}

std::int64_t query_limit(std::int64_t named, const Attributes& queue) {
    if (named != no_query_limit) return named;
    return queue.retention == forever && queue.dead_letters.empty() ? 0 : max_queries.usual;
}

Attributes within_cmq_ranges(Attributes attributes) {
    for (const auto& row : cmq_queue_numbers) {
        auto& value = attributes.*row.value;
        if (value != 0) value = std::clamp(value, row.range.least, row.range.most);  // 0: none
    }
    return attributes;
}

bool is_queue_name(std::string_view name) {
    return std::ssize(name) <= name_bytes_max && is_topic_name(name);
}

bool is_topic_name(std::string_view name) {
    const auto stem = is_fifo_name(name) ? name.substr(0, name.rfind('.')) : name;
    return !stem.empty() && std::ssize(name) <= topic_name_bytes_max &&
           std::ranges::all_of(stem, is_name_character);
}

bool is_plain_name(std::string_view name) {
    return !name.empty() && name.size() <= static_cast<std::size_t>(plain_name_bytes_max) &&
           is_letter(name.front()) && std::ranges::all_of(name, is_name_character);
}

bool is_tag(std::string_view text) {
    return !text.empty() && characters_in(text) <= tag_characters_max && is_utf8(text) &&
           !has_control_characters(text);
}

std::optional<SubscriptionName> subscription_in(std::string_view queue) {
    const auto dot = queue.rfind('.');
    if (dot == queue.npos || is_fifo_name(queue)) return std::nullopt;
    return SubscriptionName{queue.substr(0, dot), queue.substr(dot + 1)};
}

bool is_move_note(const AttributeChanges& changes) {
    const auto is_note = [](const auto& label) {
        return label.first.starts_with(move_task_label) || label.first == cancelled_move_label;
    };
    return !changes.labels.empty() && std::ranges::all_of(changes.labels, is_note) &&
           !names_any(queue_table, changes) && !changes.query_interval && !changes.max_queries;
}

FormatVersion version_of(const Attributes& attributes) {
    return std::max(version_in(queue_table, attributes),
                    attributes.labels ? sqs_format : oldest_format);
}

FormatVersion version_of(const AttributeChanges& changes) {
    const bool has_queries = changes.query_interval || changes.max_queries;
    const bool is_for_sqs = !changes.labels.empty() || changes.sqs_ranges;
    return std::max(
        {version_in(queue_table, changes), has_queries ? transaction_format : oldest_format,
         is_for_sqs ? sqs_format : oldest_format, changes.any_range ? jobs_format : oldest_format});
}

FormatVersion version_of(const SubscriptionChanges& changes) {
    return version_in(subscription_table, changes);
}

}  // namespace cmq::broker
