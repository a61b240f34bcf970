// cli/attributes.h: attributes of queues, topics and subscriptions as options and in tables.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/attributes.h"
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
    std::optional<std::int64_t> number() const;

private:
    void describe(Arguments& arguments, std::string_view name, std::string_view help,
                  broker::Unit unit, const broker::Range& range);

    std::optional<std::chrono::seconds> duration_;
    std::optional<Size> size_;
    std::optional<std::int64_t> count_;
};

/// The options of all attributes in `rows`.
template <const auto& rows>
class NumberOptions {
public:
    void describe(Arguments& arguments) {
        for (std::size_t at = 0; at < rows.size(); ++at)
            if (!rows[at].option.empty()) given_[at].describe(arguments, rows[at]);
    }
    bool are_given() const {
        return std::ranges::any_of(given_,
                                   [](const auto& one) { return one.number().has_value(); });
    }
    void put_into(auto& changes) const {
        for (std::size_t at = 0; at < rows.size(); ++at)
            changes.*rows[at].change = given_[at].number();
    }

private:
    std::array<NumberOption, rows.size()> given_;
};

std::string key_of(std::string_view option);  // in JSON

/// Puts options in place of the API's parameters: "--rewind cannot be greater than --retention".
/// `shown` says how each is written.
std::string in_words_of_options(std::string message, std::string (*shown)(std::string_view option));

Value value_of(std::int64_t number, broker::Unit unit);

/// Adds the attributes to `record`. A value outside its range means that there is none.
template <const auto& rows>
void show_numbers(Record& record, const auto& values) {
    for (const auto& row : rows) {
        if (row.option.empty()) continue;
        const auto number = values.*row.value;
        record.fields.push_back({{key_of(row.option), std::string(row.title)},
                                 row.range.holds(number) ? value_of(number, row.unit) : Value{}});
    }
}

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

/// An option that is `on` or `off`.
class Switch {
public:
    void describe(Arguments& arguments, const std::string& name, const std::string& help);
    std::optional<bool> value() const;

private:
    std::string text_;
};

/// The options of `queue create` and `queue set`.
class QueueAttributes {
public:
    void describe(Arguments& arguments);
    bool are_given() const {
        return numbers_.are_given() || dead_letter_ || retry_ || trace_.value() ||
               by_content_.value() || by_group_.value() || query_interval_ || max_queries_;
    }
    const std::optional<std::string>& dead_letter() const { return dead_letter_; }
    /// The result points into this object.
    /// unless_given  retention of a new queue without --retention; nothing: the queue exists.
    /// errors  invalid: options that contradict each other.
    Result<broker::AttributeChanges> changes(std::optional<std::int64_t> unless_given) const;

private:
    NumberOptions<broker::attribute_rows> numbers_;
    std::optional<std::string> dead_letter_;
    std::optional<RetryDelay> retry_;
    Switch trace_, by_content_, by_group_;
    std::optional<std::chrono::seconds> query_interval_;
    std::optional<std::int64_t> max_queries_;
};

/// The options of `topic create` and `topic set`.
class TopicAttributes {
public:
    void describe(Arguments& arguments);
    bool are_given() const { return max_message_size_ || trace_.value() || by_content_.value(); }
    broker::AttributeChanges changes() const;

private:
    std::optional<Size> max_message_size_;
    Switch trace_, by_content_;
};

/// The settings of a queue, topic or subscription as in a file for `cmq apply`: options with _ for
/// -, values in YAML. Those without a value are left out, and so are secrets.
Pairs settings_of(const broker::Attributes& queue,
                  const std::optional<broker::TransactionPolicy>& transactions);
Pairs settings_of(const client::TopicDetails& topic);
Pairs settings_of(const client::SubscriptionDetails& subscription);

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

/// The default --rewind of a new queue: for so many seconds deleted messages can be brought back.
std::int64_t new_rewind(std::int64_t retention);
/// A shorter retention shortens the rewind time, unless that is given, too.
broker::AttributeChanges fitted(broker::AttributeChanges changes,
                                const broker::Attributes& present);

/// The error of a refused create or set. Names the options in place of the API's parameters.
tl::unexpected<Error> explained(client::Client& client, std::string_view attempt,
                                const std::string& queue, const QueueAttributes& given,
                                Error error);

struct SubscribeOptions : client::SubscribeOptions {
    NumberOptions<broker::subscription_rows> numbers;  // as typed; `checked` converts them
    std::optional<std::filesystem::path> secret_file;
};

/// Options that select the messages of a subscription.
void describe_filter(Arguments& arguments, Words& tags, Words& bindings);
/// Options for where the messages go, and how.
void describe_target(Arguments& arguments, SubscribeOptions& options);

/// Whether an option is given that is for pushed messages only.
bool is_pushed(const client::SubscribeOptions& options);

/// Checks the options and returns the parameters of the request.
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
