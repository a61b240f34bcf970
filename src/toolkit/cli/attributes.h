// cli/attributes.h: attributes of queues, topics and subscriptions as options and in tables.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "api/attributes.h"
#include "cli/arguments.h"
#include "cli/print.h"
#include "client/client.h"

namespace cmq::cmd {

/// One numeric attribute as an option.
class NumberOption {
public:
    void describe(Arguments& arguments, const auto& row) {
        describe(arguments, row.option, row.help, row.unit, row.range);
    }
    /// A limit of the backlog also takes `none`.
    void describe(Arguments& arguments, const broker::SubscriptionNumber& row);
    std::optional<std::int64_t> number() const;
    /// Returns whether --rewind is `auto`; nothing if it was not given, and for any other option.
    std::optional<bool> is_auto() const { return is_auto_; }

private:
    void describe_rewind(Arguments& arguments, const std::string& help);
    void describe(Arguments& arguments, std::string_view name, std::string_view help,
                  broker::Unit unit, const broker::Range& range);

    std::optional<std::chrono::seconds> duration_;
    std::optional<Size> size_;
    std::optional<Frequency> rate_;
    std::optional<std::int64_t> count_;
    std::optional<bool> is_auto_;
};

/// One boolean attribute as an option that is `on` or `off`.
class Switch {
public:
    void describe(Arguments& arguments, std::string_view name, std::string_view help);
    std::optional<bool> value() const;

private:
    std::string text_;
};

/// One text attribute as an option; '' empties it. The option of a secret names a file.
class TextOption {
public:
    void describe(Arguments& arguments, std::string_view name, std::string_view help,
                  std::size_t bytes_max, broker::Secrecy secrecy);
    /// The result points into this object.
    std::optional<std::string_view> value() const { return text_; }

private:
    std::optional<std::string> text_;
};

/// The options of all attributes in `table`.
template <const auto& table>
class TableOptions {
public:
    using Changes = typename std::remove_cvref_t<decltype(table)>::Changes;

    void describe(Arguments& arguments) {
        describe_numbers(arguments);
        describe_texts_and_booleans(arguments);
    }
    void describe_numbers(Arguments& arguments) {
        for (auto given = numbers_.begin(); const auto& row : table.numbers) {
            if (!row.option.empty()) given->describe(arguments, row);
            ++given;
        }
    }
    void describe_texts_and_booleans(Arguments& arguments) {
        for (auto given = texts_.begin(); const auto& row : table.texts) {
            if (!row.option.empty())
                given->describe(arguments, row.option, row.help, row.bytes_max, row.secrecy);
            ++given;
        }
        for (auto given = booleans_.begin(); const auto& row : table.booleans) {
            if (!row.option.empty()) given->describe(arguments, row.option, row.help);
            ++given;
        }
    }
    bool are_given() const { return names_any(table, changes()); }
    /// The result points into this object.
    Changes changes() const {
        Changes all;
        for (auto given = numbers_.begin(); const auto& row : table.numbers)
            all.*row.change = (given++)->number();
        for (auto given = texts_.begin(); const auto& row : table.texts)
            all.*row.change = (given++)->value();
        for (auto given = booleans_.begin(); const auto& row : table.booleans)
            all.*row.change = (given++)->value();
        for (const auto& given : numbers_)
            if (given.is_auto().has_value()) all.rewind_auto = given.is_auto();
        return all;
    }

private:
    std::array<NumberOption, table.numbers.size()> numbers_;
    std::array<TextOption, table.texts.size()> texts_;
    std::array<Switch, table.booleans.size()> booleans_;
};

/// Puts options in place of the API's parameters: "--rewind cannot be greater than --retention".
/// `shown` says how each is written.
std::string in_words_of_options(std::string message, std::string (*shown)(std::string_view option));

Value value_of(std::int64_t number, broker::Unit unit);

/// Adds the attributes that have an option and a title to `record`, except secrets and those older
/// than `since`. A number outside its range means that there is none.
void show_attributes(Record& record, const auto& table, const auto& values,
                     broker::FormatVersion since = broker::oldest_format) {
    const auto add = [&](const auto& row, Value value) {
        if (row.option.empty() || row.title.empty() || row.since < since) return;
        record.fields.push_back({{key_of(row.option), std::string(row.title)}, std::move(value)});
    };
    for (const auto& row : table.numbers) {
        const auto number = values.*row.value;
        add(row, row.range.holds(number) ? value_of(number, row.unit) : Value{});
    }
    for (const auto& row : table.texts)
        if (row.secrecy == broker::Secrecy::open) add(row, or_none(values.*row.value));
    for (const auto& row : table.booleans) add(row, values.*row.value);
}

/// Adds whether deliveries are paused, and for how long. `left` is an Attributes::pause.
void show_pause(Record& record, std::int64_t left);
/// Adds how far back `queue` can be rewound. For a table, it also rewords the field `rewind`, which
/// programs get as a number of seconds.
void show_history(Record& record, const broker::QueueView& queue, bool is_auto, Format format);
/// The last column of `table` tells programs what is paused. If anything is, adds one for people.
Table with_pauses(Table table);

/// "1s..10m"; empty: it has none.
std::string retry_delay_of(const broker::Attributes& queue);

/// `1s..10m`: the pause after the first failure, and the longest one.
struct RetryDelay {
    std::chrono::seconds least{0}, most{0};
};
Status parse_value(const std::string& text, RetryDelay& value);
inline std::string show_value(const RetryDelay&) { return {}; }
template <>
struct Placeholder<RetryDelay> {
    static constexpr auto text = "MIN..MAX";
};

/// The options of `queue create` and `queue set`.
class QueueAttributes {
public:
    void describe(Arguments& arguments);
    bool are_given() const {
        return rows_.are_given() || dead_letter_ || retry_ || query_interval_ || max_queries_;
    }
    const std::optional<std::string>& dead_letter() const { return dead_letter_; }
    /// The result points into this object.
    /// unless_given  retention of a new queue without --retention; nothing: the queue exists.
    /// errors  invalid: options that contradict each other.
    Result<broker::AttributeChanges> changes(std::optional<std::int64_t> unless_given) const;

private:
    TableOptions<broker::queue_table> rows_;
    std::optional<std::string> dead_letter_;
    std::optional<RetryDelay> retry_;
    std::optional<std::chrono::seconds> query_interval_;
    std::optional<std::int64_t> max_queries_;
};

/// Shows in the help what a new queue or subscription gets for the options that are omitted.
void show_queue_defaults(Arguments& arguments);
void show_subscription_defaults(Arguments& arguments);

/// The options of `topic create` and `topic set`.
using TopicAttributes = TableOptions<broker::topic_table>;

/// The settings of a queue, topic or subscription as in a file for `cmq apply`: options with _ for
/// -, values in YAML. Those without a value are left out, and so are secrets.
Pairs settings_of(const broker::Attributes& queue,
                  const std::optional<broker::TransactionPolicy>& transactions);
Pairs settings_of(const client::TopicDetails& topic);
Pairs settings_of(const client::SubscriptionDetails& subscription);
Pairs settings_of(const broker::KeyDefinition& key);  // without its id and name

/// The options of `namespace create` and `namespace set`.
void describe_quotas(Arguments& arguments, broker::Quotas& quotas);

struct Difference {
    std::string key, before, after;  // "none" where it is left out
};
std::vector<Difference> differences(const Pairs& before, const Pairs& after);

/// For `create` when the thing exists already. errors  exists: a setting of `what` differs from
/// what is wanted; the message ends with `advice`.
Status check_same(const std::string& what, const Pairs& present, const Pairs& wanted,
                  const std::string& advice);

/// What `details` become with these options.
client::SubscriptionDetails changed(client::SubscriptionDetails details,
                                    const client::SubscribeOptions& options);

/// Returns the transaction settings of a queue after these changes.
std::optional<broker::TransactionPolicy> changed(std::optional<broker::TransactionPolicy> policy,
                                                 const broker::AttributeChanges& changes);
/// errors  invalid: the changes have transaction settings, and the queue is a FIFO queue.
Status check_transactions(const broker::Attributes& queue, const broker::AttributeChanges& changes);

// These add the defaults of `cmq` commands to the settings that the user gave for a new object. The
// broker's own defaults are those of the CMQ API.
broker::AttributeChanges with_queue_defaults(broker::AttributeChanges given);
broker::AttributeChanges with_topic_defaults(broker::AttributeChanges given);
/// For a durable subscription.
client::SubscribeOptions with_subscription_defaults(client::SubscribeOptions given);

/// Returns the period, in seconds, that a new queue gets in place of `auto` below format 22.
std::int64_t new_rewind(std::int64_t retention);
/// A shorter retention shortens a named rewind period, unless --rewind is given, too.
broker::AttributeChanges fitted(broker::AttributeChanges changes,
                                const broker::Attributes& present);

/// The error of a refused create or set. Names the options in place of the API's parameters.
tl::unexpected<Error> explained(client::Client& client, std::string_view attempt,
                                const std::string& queue, const QueueAttributes& given,
                                Error error);

struct SubscribeOptions : client::SubscribeOptions {
    TableOptions<broker::subscription_table> rows;  // as typed; `checked` converts them
    std::optional<std::filesystem::path> secret_file;
};

/// Options that select the messages of a subscription.
void describe_filter(Arguments& arguments, Words& tags, Words& bindings);
/// Options for where the messages go, and how.
void describe_target(Arguments& arguments, SubscribeOptions& options);

/// Whether an option is given that is for pushed messages only.
bool is_pushed(const client::SubscribeOptions& options);

/// Checks the options and returns the parameters of the request, which point into `options`.
/// errors  invalid: --to is not a valid target, or does not fit the other options.
/// `present`: where the subscription delivers now; it keeps its secret if that stays.
Result<client::SubscribeOptions> checked(const SubscribeOptions& options,
                                         const std::string& present = {});

/// Adapts the options to the topic: if it filters by routing key, a subscription without a binding
/// key gets `#`. errors  invalid: tags for such a topic, or binding keys for one that filters by
/// tag; a tag or a key that the broker would refuse.
Result<client::SubscribeOptions> suited(client::Client& client, const std::string& topic,
                                        client::SubscribeOptions options);
Result<client::SubscribeOptions> suited(bool by_routing_key, const std::string& topic,
                                        client::SubscribeOptions options);

/// Whether `--tag ''` was given alone, which means no tags. Removes it from the options.
bool take_empty_tag(client::SubscribeOptions& options);

/// Makes the subscription. Messages to a function are signed; without a secret, a new one is made.
Status subscribe(client::Client& client, const std::string& topic, const std::string& name,
                 client::SubscribeOptions options);

/// The error of a refused subscription, with advice; the missing queue may be that of --to.
tl::unexpected<Error> explained(client::Client& client, std::string_view attempt,
                                const std::string& name, const client::SubscribeOptions& options,
                                Error error);

}  // namespace cmq::cmd
