#include "cmd/plan/defaults.h"

#include <string_view>
#include <utility>

#include "api/attributes.h"
#include "api/limits.h"
#include "cli/attributes.h"
#include "cli/webhook.h"

namespace cmq::cmd {
namespace {

template <class Changes, class Values>
Defaulted<Changes> table_defaults(const broker::AttributeTable<Values, Changes>& table,
                                  const Changes& given, const Values& present,
                                  const Values& usual) {
    Defaulted<Changes> all{given};
    table.for_each([&](const auto& row) {
        auto& wanted = all.changes.*row.change;
        if (row.option.empty() || wanted || present.*row.value == usual.*row.value) return;
        if constexpr (requires { row.bytes_max; }) {
            wanted = std::string_view();  // must not point into `usual`
        } else {
            wanted = usual.*row.value;
        }
        all.keys.push_back(key_of(row.option));
    });
    return all;
}

/// The same for a table with --rewind. If the default is `auto`, then `usual.rewind` is the period
/// that takes its place below format 22, and `present` may have either.
template <class Changes, class Values>
Defaulted<Changes> defaults_with_rewind(const broker::AttributeTable<Values, Changes>& table,
                                        const Changes& given, Values present, const Values& usual) {
    if (given.rewind_auto.value_or(present.rewind_auto && usual.rewind_auto))
        present.rewind = usual.rewind;
    auto all = table_defaults(table, given, present, usual);
    if (all.changes.rewind && !given.rewind) all.changes.rewind_auto = usual.rewind_auto;
    return all;
}

}  // namespace

broker::Attributes new_queue(const QueueWish& queue, std::optional<std::int64_t> retention) {
    auto usual = broker::usual_attributes();
    (void)broker::change(broker::queue_table, usual, with_queue_defaults({}));  // all are in range
    if (queue.has_amazon_rules) usual.retention = broker::retention.usual;
    usual.rewind = queue.has_amazon_rules ? 0 : new_rewind(retention.value_or(usual.retention));
    usual.rewind_auto = !queue.has_amazon_rules;
    return usual;
}

client::TopicDetails new_topic() {
    client::TopicDetails usual;
    usual.attributes = broker::usual_attributes();
    // All defaults are in range.
    (void)broker::change(broker::topic_table, usual.attributes, with_topic_defaults({}));
    return usual;
}

client::SubscriptionDetails new_subscription(const SubscriptionWish& subscription) {
    client::SubscriptionDetails usual;
    usual.retry = "decay";
    usual.content = "json";
    if (subscription.has_amazon_rules) return usual;
    auto defaults = with_subscription_defaults({});
    if (!subscription.given.to.empty()) {
        defaults.attributes.rewind.reset();
        defaults.attributes.rewind_auto.reset();
    }
    return changed(std::move(usual), defaults);
}

Defaulted<broker::AttributeChanges> queue_defaults(
    const QueueWish& queue, const broker::AttributeChanges& given,
    const broker::Attributes& present,
    const std::optional<broker::TransactionPolicy>& transactions) {
    auto if_new = new_queue(queue, given.retention);
    // Amazon's rules accept `auto`, too, which a development broker gives to the queues of SQS.
    if (present.rewind_auto) if_new.rewind_auto = true;
    auto all = defaults_with_rewind(broker::queue_table, given, present, if_new);
    const auto reset = [&all](const char* key, auto& wanted, const auto& value, auto usual) {
        if (wanted || value == usual) return;
        wanted = usual;
        all.keys.emplace_back(key);
    };
    auto& its = all.changes;
    reset("dead_letter", its.dead_letters, present.dead_letters, std::string_view());
    reset("retry_delay", its.retry_delay, present.retry_delay, broker::retry_delay.usual);
    if (!transactions || present.fifo) return all;
    reset("query_interval", its.query_interval, transactions->query_interval,
          broker::query_interval.usual);
    reset("max_queries", its.max_queries, transactions->max_queries, broker::no_query_limit);
    return all;
}

Defaulted<broker::AttributeChanges> topic_defaults(const broker::AttributeChanges& given,
                                                   const broker::Attributes& present) {
    return table_defaults(broker::topic_table, given, present, new_topic().attributes);
}

Defaulted<client::SubscribeOptions> subscription_defaults(
    const client::SubscribeOptions& given, const client::SubscriptionDetails& present,
    const broker::SubscriptionAttributes& usual) {
    auto values = present.attributes;
    values.content_type.clear();  // The web server may depend on it, so only a named one changes.
    if (is_webhook_target(present.to)) {
        values.headers = present.headers_digest;
        values.basic_auth = present.basic_auth_digest;
    }
    auto rows = defaults_with_rewind(broker::subscription_table, given.attributes, values, usual);
    auto its = given;
    its.attributes = rows.changes;
    // The limit goes with the dead-letter queue.
    if (its.attributes.dead_letters == "")
        its.attributes.max_receives = given.attributes.max_receives;
    its.removes_target = given.to.empty() && !present.to.empty();
    if (its.removes_target) rows.keys.emplace_back("to");
    const auto reset = [&rows](const char* key, auto& wanted, const auto& value,
                               const auto& if_new) {
        if (!wanted.empty() || value.empty() || value == if_new) return;
        wanted = if_new;
        rows.keys.emplace_back(key);
    };
    reset("tag", its.tags, present.tags, Words{""});
    reset("binding_key", its.bindings, present.bindings, Words{"#"});
    reset("filter_policy", its.policy, present.policy, "{}");
    reset("filter_scope", its.scope, present.scope, "attributes");
    reset("retry", its.retry, present.retry, "decay");
    // Unless a message is pushed, only the envelope makes a difference.
    const bool is_to_queue = given.to.starts_with("queue:");
    if (present.content == "envelope" || (!given.to.empty() && !is_to_queue))
        reset("content", its.content, present.content, is_to_queue ? "body" : "json");
    return {std::move(its), std::move(rows.keys)};
}

}  // namespace cmq::cmd
