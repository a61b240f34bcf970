#include "cli/attributes.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "api/limits.h"
#include "api/webhook.h"
#include "base/clock.h"
#include "base/text.h"
#include "base/text_input.h"
#include "base/userinfo.h"
#include "cli/errors.h"
#include "cli/text.h"
#include "cli/webhook.h"
#include "config/files.h"
#include "config/yaml.h"

namespace cmq::cmd {
namespace {

constexpr std::string_view to_queue = "queue:", to_function = "function:", to_cluster = "cmq+";
constexpr std::string_view none = "none";  // shown in place of a setting that is left out

std::string text_of(std::int64_t number, broker::Unit unit) {
    switch (unit) {
        case broker::Unit::seconds:
            return to_text(std::chrono::seconds{number});
        case broker::Unit::bytes:
            return config::format_size(static_cast<std::uint64_t>(number));
        case broker::Unit::rate:
            return config::format_rate(number);
        case broker::Unit::count:
        case broker::Unit::limit:
            break;
    }
    return std::to_string(number);
}

/// Returns the attribute of `row` as its option takes it.
std::string option_text(const auto& row, const auto& values) {
    if (row.option == "--rewind" && values.rewind_auto) return "auto";
    return text_of(values.*row.value, row.unit);
}

Bounds or_zero(const Bounds& bounds) { return {0, bounds.most, bounds.text + ", or 0 for none"}; }

/// An option that takes a duration, or `forever`.
void describe_retention(Arguments& arguments, const std::string& name,
                        std::optional<std::chrono::seconds>& value, const std::string& help) {
    auto bounds = seconds_within(
        {broker::retention.least, broker::finite_retention_max, broker::retention.usual});
    bounds.text += ", or forever";
    auto& option = arguments.option(name, value, help, std::move(bounds));
    option.assign = [&value, finite = option.assign](const std::string& text) -> Status {
        if (text == "forever") {
            value = std::chrono::seconds{broker::forever};
            return {};
        }
        if (const auto duration = config::parse_duration(text); !duration)
            return fail(Code::invalid, duration.error().message + "; for no limit, write forever");
        return finite(text);
    };
}

/// Lets an option that takes a limit also take `none`, which calls `lift`.
void accept_none(Argument& option, std::function<void()> lift) {
    option.help += ", or none";
    option.assign = [lift = std::move(lift), limit = option.assign](const std::string& text) {
        if (text != none) return limit(text);
        lift();
        return Status{};
    };
}

/// Refuses tags and binding keys that the broker would refuse. errors  invalid.
Status check_filter(const client::SubscribeOptions& options) {
    const auto most = std::to_string(broker::filters_max);
    if (options.tags.size() > broker::filters_max)
        return fail(Code::invalid, "a subscription can have at most " + most + " tags, not " +
                                       std::to_string(options.tags.size()));
    for (const auto& tag : options.tags)
        if (!broker::is_tag(tag))
            return fail(Code::invalid, in_quotes(tag) + " is not a tag: 1 to " +
                                           std::to_string(broker::tag_characters_max) +
                                           " characters, no control characters");
    if (options.bindings.size() > broker::filters_max)
        return fail(Code::invalid, "a subscription can have at most " + most +
                                       " binding keys, not " +
                                       std::to_string(options.bindings.size()));
    for (const auto& key : options.bindings)
        if (key.empty() || key.size() > broker::routing_key_bytes_max ||
            std::ranges::count(key, '.') > broker::routing_key_dots_max)
            return fail(Code::invalid, in_quotes(key) + " is not a binding key: 1 to " +
                                           std::to_string(broker::routing_key_bytes_max) +
                                           " bytes, with up to " +
                                           std::to_string(broker::routing_key_dots_max) + " dots");
    return {};
}

/// The same for an address. errors  invalid.
Status check_address(std::string_view to) {
    if (to.empty() || to.starts_with(to_queue)) return {};
    for (const auto kind : {to_function, to_cluster})
        if (to.starts_with(kind)) to.remove_prefix(kind.size());
    if (const auto url = parse_url(to); !url)
        return fail(Code::invalid, "--to " + url.error().message);
    if (broker::is_redacted_url(to))
        return fail(Code::invalid,
                    "--to has *** in place of its path, which is hidden from keys without the "
                    "manage right; give the whole URL");
    if (to.size() <= broker::endpoint_bytes_max) return {};
    return fail(Code::invalid, "--to has an address of " + std::to_string(to.size()) +
                                   " bytes; the limit is " +
                                   std::to_string(broker::endpoint_bytes_max));
}

/// Returns the lines of a file. errors  as config::read_text; invalid: it is empty.
Result<std::string> read_secret_text(const std::string& file) {
    const auto bytes = config::read_text(file);
    // The word is not quoted if it looks like the secret itself.
    if (!bytes && file.find(':') != file.npos)
        return fail(bytes.error().code, "could not read the file; a path is expected, not a value");
    if (!bytes) return tl::unexpected(bytes.error());
    std::string text(bare_value(decode_text(*bytes)));
    if (text.empty()) return fail(Code::invalid, file + " is empty");
    return text;
}

/// Empties the lines that begin with #, so that errors still name the right line.
Result<std::string> without_comments(std::string headers) {
    if (headers.starts_with('#')) headers = with_lf_line_ends(headers);  // it may end with CR
    std::string text;
    for (std::size_t begin = 0; begin < headers.size();) {
        const auto end = std::min(headers.find('\n', begin), headers.size() - 1) + 1;
        const auto line = std::string_view(headers).substr(begin, end - begin);
        text += trimmed(line).starts_with('#') ? "\n" : line;
        begin = end;
    }
    if (text.find_first_not_of("\r\n") == text.npos)
        return fail(Code::invalid, "the file has only comments");
    return text;
}

/// A value outside its range means that there is none.
void add_numbers(Pairs& settings, const auto& table, const auto& values) {
    for (const auto& row : table.numbers)
        if (!row.option.empty() && row.range.holds(values.*row.value))
            settings.emplace_back(key_of(row.option), option_text(row, values));
}

void add_texts_and_booleans(Pairs& settings, const auto& table, const auto& values) {
    for (const auto& row : table.texts)
        if (const auto& text = values.*row.value;
            !row.option.empty() && !text.empty() && row.secrecy == broker::Secrecy::open)
            settings.emplace_back(key_of(row.option), config::yaml_quoted(text));
    for (const auto& row : table.booleans)
        if (!row.option.empty() && broker::is_listed(row, values))
            settings.emplace_back(key_of(row.option), values.*row.value ? "on" : "off");
}

void show_table_defaults(Arguments& arguments, const auto& table, const auto& values) {
    Pairs defaults;
    for (const auto& row : table.numbers)
        if (row.range.holds(values.*row.value))
            defaults.emplace_back(row.option, option_text(row, values));
    for (const auto& row : table.booleans)
        defaults.emplace_back(row.option, values.*row.value ? "on" : "off");
    arguments.show_defaults(defaults);
    arguments.show_defaults({{"--rate", "no limit"}, {"--max-in-flight", "no limit"}});
}

/// Unless --rewind was given, asks for automatic history, or for `period` below format 22.
void default_to_auto(auto& changes, std::int64_t period) {
    if (changes.rewind || changes.rewind_auto.has_value()) return;
    changes.rewind = period;
    changes.rewind_auto = true;
}

Result<std::int64_t> parse_quota(const std::string& text, bool is_size) {
    if (text == "unlimited") return broker::unlimited;
    const auto number = is_size ? config::parse_size(text) : config::parse_whole(text);
    if (!number)
        return fail(Code::invalid, number.error().message + "; for no limit, write unlimited");
    if (*number > INT64_MAX) return fail(Code::invalid, text + " is too large");
    return static_cast<std::int64_t>(*number);
}

}  // namespace

void NumberOption::describe_rewind(Arguments& arguments, const std::string& help) {
    auto bounds = seconds_within(broker::rewind);
    bounds.text += ", or auto";
    auto& option = arguments.option("--rewind", duration_, help, std::move(bounds));
    option.assign = [this, period = option.assign](const std::string& text) -> Status {
        is_auto_ = text == "auto";
        duration_.reset();
        if (text == "auto") return {};
        if (const auto duration = config::parse_duration(text); !duration)
            return fail(Code::invalid,
                        duration.error().message + "; to let the broker decide, write auto");
        return period(text);
    };
}

void NumberOption::describe(Arguments& arguments, std::string_view name, std::string_view help,
                            broker::Unit unit, const broker::Range& range) {
    const std::string option(name), text(help);
    switch (unit) {
        case broker::Unit::seconds:
            if (name == "--rewind") return describe_rewind(arguments, text);
            if (range.most == broker::forever)
                return describe_retention(arguments, option, duration_, text);
            arguments.option(option, duration_, text, seconds_within(range));
            break;
        case broker::Unit::bytes:
            arguments.option(option, size_, text, bytes_within(range));
            break;
        case broker::Unit::count:
            arguments.option(option, count_, text, count_within(range));
            break;
        case broker::Unit::limit:
            arguments.option(option, count_, text, or_zero(count_within(range)));
            break;
        case broker::Unit::rate:
            arguments.option(option, rate_, text + ", as N[/s|/m|/h]", or_zero(rate_within(range)));
            break;
    }
}

void NumberOption::describe(Arguments& arguments, const broker::SubscriptionNumber& row) {
    describe(arguments, row.option, row.help, row.unit, row.range);
    if (row.option != "--max-messages" && row.option != "--max-size") return;
    accept_none(arguments.all().back(), [this] {
        count_ = broker::no_backlog_limit;
        size_.reset();
    });
}

std::optional<std::int64_t> NumberOption::number() const {
    if (duration_) return duration_->count();
    if (size_) return number_in(*size_);
    if (rate_) return rate_->per_hour;
    return count_;
}

std::string in_words_of_options(std::string message, std::string (*shown)(std::string_view)) {
    const auto replace = [&](std::string_view name, std::string_view option) {
        const auto at = message.find(name);
        if (at != message.npos) message.replace(at, name.size(), shown(option));
    };
    replace("deadLetterQueueName", "--dead-letter");
    replace("acceptedFindings", "--accept");
    replace("final4xx", "--final-4xx");
    for (const auto& row : broker::queue_numbers)
        replace(row.name, row.option.empty() ? "--retry-delay" : row.option);
    return message;
}

Value value_of(std::int64_t number, broker::Unit unit) {
    if (unit == broker::Unit::rate) return config::format_rate(number);
    return unit == broker::Unit::seconds ? Value{std::chrono::seconds{number}} : Value{number};
}

void show_pause(Record& record, std::int64_t left) {
    const bool ends = left > 0 && left != broker::forever;
    record.fields.push_back({{"paused", "paused"}, left > 0});
    record.fields.push_back(
        {{"resumes_in", "resumes in"}, ends ? Value{std::chrono::seconds{left}} : Value{}});
}

void show_history(Record& record, const broker::QueueView& queue, bool is_auto, Format format) {
    const bool is_table = format == Format::table;
    for (auto& [column, value] : record.fields)
        if (is_table && is_auto && column.key == "rewind")
            value = "auto (up to " + to_text(value) + ')';
    if (!is_table) record.fields.push_back({{"rewind_auto", ""}, is_auto});
    record.fields.push_back(
        {{"history_since", "history complete since"}, or_none(queue.history_since)});
    Value size;
    if (const auto bytes = queue.history_bytes)
        size = is_table ? Value{rounded_size(*bytes)} : Value{*bytes};
    record.fields.push_back({{"history_bytes", "history size"}, std::move(size)});
}

Table with_pauses(Table table) {
    const auto is_paused = [](const std::vector<Value>& row) { return std::get<bool>(row.back()); };
    if (std::ranges::none_of(table.rows, is_paused)) return table;
    table.columns.push_back({"", "STATE"});
    for (auto& row : table.rows)
        row.push_back(is_paused(row) ? Value{std::string("paused")} : Value{});
    return table;
}

std::string retry_delay_of(const broker::Attributes& queue) {
    if (queue.retry_delay == 0) return {};
    return text_of(queue.retry_delay, broker::Unit::seconds) + ".." +
           text_of(queue.max_retry_delay, broker::Unit::seconds);
}

Status parse_value(const std::string& text, RetryDelay& value) {
    const auto dots = std::min(text.find(".."), text.size());
    if (dots == text.size() && text.find('-') != text.npos)
        return fail(Code::invalid, text + " is not MIN..MAX: write 1s..10m");
    value.least = CMQ_TRY(config::parse_seconds(text.substr(0, dots)));
    value.most = value.least;
    if (dots < text.size()) value.most = CMQ_TRY(config::parse_seconds(text.substr(dots + 2)));
    const auto is_good = [](std::chrono::seconds time) {
        return broker::retry_delay.takes(time.count());
    };
    if (is_good(value.least) && is_good(value.most) && value.least <= value.most) return {};
    return fail(Code::invalid, text + " is not MIN..MAX within " +
                                   seconds_within(broker::retry_delay).text + ", or 0 for none");
}

void TextOption::describe(Arguments& arguments, std::string_view name, std::string_view help,
                          std::size_t bytes_max, broker::Secrecy secrecy) {
    const bool is_file = secrecy == broker::Secrecy::secret;
    auto& option = arguments.option(std::string(name), text_, std::string(help));
    if (is_file) option.placeholder("PATH").offers(Offer::file);
    option.assign = [this, is_file, bytes_max,
                     has_comments = name == "--header-file"](const std::string& word) -> Status {
        auto text = word;
        if (is_file && !word.empty() && word != broker::redacted)  // An export writes that mask.
            text = CMQ_TRY(read_secret_text(word));
        if (has_comments && !word.empty()) text = CMQ_TRY(without_comments(text));
        if (text.size() > bytes_max)
            return fail(Code::invalid, "the value has " + std::to_string(text.size()) +
                                           " bytes; the limit is " + std::to_string(bytes_max));
        text_ = std::move(text);
        return {};
    };
}

void Switch::describe(Arguments& arguments, std::string_view name, std::string_view help) {
    arguments.option(std::string(name), text_, std::string(help)).one_of({"on", "off"});
}

std::optional<bool> Switch::value() const {
    if (text_.empty()) return {};
    return text_ == "on";
}

void QueueAttributes::describe(Arguments& arguments) {
    rows_.describe_numbers(arguments);
    arguments
        .option("--dead-letter", dead_letter_,
                "dead-letter queue, or '' for none; see --max-receives and --max-age")
        .placeholder("QUEUE")
        .offers(Offer::queue);
    arguments.option("--retry-delay", retry_,
                     "delay before redelivering a message that was received but not deleted; "
                     "starts at MIN and doubles each time up to MAX; 0 for none");
    rows_.describe_texts_and_booleans(arguments);
    arguments.option("--query-interval", query_interval_,
                     "interval at which the producer is queried about a pending transaction",
                     seconds_within(broker::query_interval));
    auto& queries = arguments.option(
        "--max-queries", max_queries_,
        "number of queries after which a pending transaction is dropped or dead-lettered",
        count_within(broker::max_queries));
    accept_none(queries, [this] { max_queries_ = broker::no_query_limit; });
    queries.help += "; none means " + std::to_string(broker::max_queries.usual) +
                    ", but no limit if the retention is forever and there is no dead-letter queue";
    arguments.heading("Delivery", {"--visibility-timeout", "--polling-wait", "--delay",
                                   "--max-in-flight", "--rate", "--burst"});
    arguments.heading("Storage", {"--retention", "--rewind", "--max-message-size", "--max-messages",
                                  "--yes", "--refuse-loss"});
    arguments.heading("Retries and dead letters",
                      {"--retry-delay", "--dead-letter", "--max-receives", "--max-age"});
    arguments.heading("Order and deduplication", {"--fifo", "--priorities", "--fair",
                                                  "--dedup-by-content", "--dedup-by-group"});
    arguments.heading("Jobs and transactions", {"--results", "--query-interval", "--max-queries"});
    arguments.heading("SQS compatibility", {"--sqs-redrive", "--sqs-sizes"});
    arguments.heading("Diagnostics", {"--trace", "--accept"});
}

void show_queue_defaults(Arguments& arguments) {
    auto usual = broker::usual_attributes();
    (void)broker::change(broker::queue_table, usual, with_queue_defaults({}));  // all are in range
    show_table_defaults(arguments, broker::queue_table, usual);
    arguments.show_defaults({{"--retry-delay", "0"}, {"--max-queries", std::string(none)}});
}

void show_subscription_defaults(Arguments& arguments) {
    show_table_defaults(
        arguments, broker::subscription_table,
        broker::SubscriptionAttributes{.retention = broker::new_retention, .rewind_auto = true});
    arguments.show_defaults({{"--max-messages", std::string(none)},
                             {"--max-size", std::string(none)},
                             {"--retry", "decay"},
                             {"--filter-scope", "attributes"},
                             {"--content", "json for a webhook, body for a queue"}});
}

Result<broker::AttributeChanges> QueueAttributes::changes(
    std::optional<std::int64_t> unless_given) const {
    auto changes = rows_.changes();
    changes.any_range = true;
    if (query_interval_) changes.query_interval = query_interval_->count();
    changes.max_queries = max_queries_;
    if (dead_letter_) changes.dead_letters = *dead_letter_;  // a view into this object
    if (retry_) {
        changes.retry_delay = retry_->least.count();
        changes.max_retry_delay = retry_->most.count();
    }
    const bool has_limit = changes.max_receives || changes.max_age;
    const bool is_new = unless_given.has_value();
    if (is_new && changes.dead_letters.value_or("").empty() == has_limit)
        return fail(Code::invalid,
                    has_limit ? "--max-receives and --max-age need --dead-letter QUEUE"
                              : "--dead-letter needs --max-receives N, or --max-age DURATION");
    const auto kept = changes.retention ? changes.retention : unless_given;
    if (!changes.rewind || !kept || *changes.rewind <= *kept) return changes;
    const auto rewind = config::format_duration(std::chrono::seconds{*changes.rewind});
    return fail(Code::invalid, "--rewind " + rewind + " is longer than the retention of " +
                                   config::format_duration(std::chrono::seconds{*kept}) +
                                   "; to raise the retention, add --retention " + rewind);
}

Pairs settings_of(const broker::Attributes& queue,
                  const std::optional<broker::TransactionPolicy>& transactions) {
    Pairs settings;
    if (queue.visibility_timeout == 0) settings.emplace_back("visibility_timeout", "0s");
    add_numbers(settings, broker::queue_table, queue);
    if (const auto retry = retry_delay_of(queue); !retry.empty())
        settings.emplace_back("retry_delay", retry);
    if (const auto& to = queue.dead_letters; !to.empty())  // a queue may be called none
        settings.emplace_back("dead_letter",
                              to == none ? config::yaml_quoted(to) : config::yaml_text(to));
    settings.emplace_back("fifo", queue.fifo ? "true" : "false");
    if (queue.priorities) settings.emplace_back("priorities", "true");
    if (queue.fair) settings.emplace_back("fair", "true");
    add_texts_and_booleans(settings, broker::queue_table, queue);
    if (!transactions || queue.fifo) return settings;
    settings.emplace_back("query_interval",
                          text_of(transactions->query_interval, broker::Unit::seconds));
    if (broker::max_queries.holds(transactions->max_queries))
        settings.emplace_back("max_queries", std::to_string(transactions->max_queries));
    return settings;
}

Pairs settings_of(const client::TopicDetails& topic) {
    Pairs settings;
    add_numbers(settings, broker::topic_table, topic.attributes);
    settings.emplace_back("by_routing_key", topic.by_routing_key ? "true" : "false");
    add_texts_and_booleans(settings, broker::topic_table, topic.attributes);
    return settings;
}

Pairs settings_of(const client::SubscriptionDetails& subscription) {
    Pairs settings;
    const auto list = [&](const char* key, const Words& texts) {
        std::string all;
        for (const auto& text : texts) all += (all.empty() ? "" : ", ") + config::yaml_text(text);
        if (!texts.empty()) settings.emplace_back(key, '[' + all + ']');
    };
    const auto& to = subscription.to;
    if (!to.empty()) settings.emplace_back("to", config::yaml_text(to));
    list("tag", subscription.tags);
    list("binding_key", subscription.bindings);
    settings.emplace_back("retry", subscription.retry);
    if (!subscription.policy.empty())
        settings.emplace_back("filter_policy", config::yaml_quoted(subscription.policy));
    if (subscription.scope == "body") settings.emplace_back("filter_scope", subscription.scope);
    // A queue gets the bare message, unless it wants the envelope.
    const bool is_pushed = !to.empty() && !to.starts_with(to_queue);
    settings.emplace_back(
        "content", is_pushed || subscription.content == "envelope" ? subscription.content : "json");
    add_numbers(settings, broker::subscription_table, subscription.attributes);
    add_texts_and_booleans(settings, broker::subscription_table, subscription.attributes);
    if (!to.empty()) std::erase(settings, Pairs::value_type{"rewind", "0s"});  // it cannot be on
    return settings;
}

Pairs settings_of(const broker::KeyDefinition& key) {
    Pairs settings;
    if (key.rights.role != broker::Role::none)
        settings.emplace_back("role", broker::name_of(key.rights.role));
    Words grants;
    for (const auto& grant : key.rights.grants)
        grants.push_back(config::yaml_quoted(broker::to_text(grant)));
    std::ranges::sort(grants);
    if (!grants.empty()) settings.emplace_back("allow", '[' + joined(grants, ", ") + ']');
    if (!key.description.empty())
        settings.emplace_back("description", config::yaml_quoted(key.description));
    if (key.expires)
        settings.emplace_back("expires", config::yaml_quoted(to_rfc3339(*key.expires)));
    if (!key.enabled) settings.emplace_back("enabled", "false");
    return settings;
}

void describe_quotas(Arguments& arguments, broker::Quotas& quotas) {
    for (const auto& row : broker::quota_rows) {
        const bool is_size = row.limit == &broker::Quotas::stored_bytes;
        auto& limit = quotas.*row.limit;
        auto& option = arguments.option(std::string(row.option), limit,
                                        std::string(row.help) + ", or unlimited");
        option.placeholder(is_size ? "SIZE" : "N");
        option.assign = [&limit, is_size](const std::string& text) -> Status {
            limit = CMQ_TRY(parse_quota(text, is_size));
            return {};
        };
    }
    arguments
        .option(
            "--quota-scope", quotas.scope,
            "apply count and byte quotas to each shard (shard) or to all shards together (cluster)")
        .placeholder("SCOPE");
}

std::vector<Difference> differences(const Pairs& before, const Pairs& after) {
    const auto value_in = [](const Pairs& settings, const std::string& key) {
        const auto found = std::ranges::find(settings, key, &Pairs::value_type::first);
        return found == settings.end() ? std::string(none) : found->second;
    };
    std::vector<Difference> all;
    for (const auto& [key, value] : after)
        if (const auto old = value_in(before, key); old != value) all.push_back({key, old, value});
    for (const auto& [key, value] : before)
        if (value_in(after, key) == none) all.push_back({key, value, std::string(none)});
    return all;
}

Status check_same(const std::string& what, const Pairs& present, const Pairs& wanted,
                  const std::string& advice) {
    const auto all = differences(present, wanted);
    if (all.empty()) return {};
    return fail(Code::exists, what + " already exists with " + all[0].key + ' ' + all[0].before +
                                  ", not " + all[0].after + ". " + advice);
}

client::SubscriptionDetails changed(client::SubscriptionDetails details,
                                    const client::SubscribeOptions& options) {
    const auto set = [](auto& value, const auto& given) {
        if (!given.empty()) value = given;
    };
    set(details.to, options.to);
    if (options.removes_target) details.to.clear();
    if (!details.to.empty()) {
        details.attributes.rewind = 0;
        details.attributes.rewind_auto = false;
    }
    set(details.tags, options.tags);
    set(details.bindings, options.bindings);
    set(details.retry, options.retry);
    if (details.content == "scf" && !details.to.starts_with(to_function)) details.content = "json";
    if (!is_webhook_target(details.to)) details.attributes.content_type.clear();
    set(details.content, options.content);
    set(details.policy, options.policy);
    if (details.policy == "{}") details.policy.clear();
    set(details.scope, options.scope);
    if (options.attributes.dead_letters == "") details.attributes.max_receives = 0;
    if (options.attributes.rate == 0) details.attributes.burst = 0;
    broker::for_each_set(
        broker::subscription_table, options.attributes,
        [&](const auto& row, auto value) { details.attributes.*row.value = value; });
    return details;
}

std::optional<broker::TransactionPolicy> changed(std::optional<broker::TransactionPolicy> policy,
                                                 const broker::AttributeChanges& changes) {
    const auto limit = changes.max_queries.value_or(broker::no_query_limit);
    if (!policy && !changes.query_interval && limit == broker::no_query_limit) return policy;
    if (!policy) policy = {broker::query_interval.usual, broker::no_query_limit};
    return broker::TransactionPolicy{changes.query_interval.value_or(policy->query_interval),
                                     changes.max_queries.value_or(policy->max_queries)};
}

Status check_transactions(const broker::Attributes& queue,
                          const broker::AttributeChanges& changes) {
    if (!queue.fifo || (!changes.query_interval && !changes.max_queries)) return {};
    return fail(Code::invalid,
                "--query-interval and --max-queries are for transactions, which a FIFO queue does "
                "not support");
}

broker::AttributeChanges with_queue_defaults(broker::AttributeChanges given) {
    if (!given.retention) given.retention = broker::new_retention;
    default_to_auto(given, new_rewind(*given.retention));
    return with_topic_defaults(std::move(given));
}

broker::AttributeChanges with_topic_defaults(broker::AttributeChanges given) {
    if (!given.max_message_bytes) given.max_message_bytes = broker::new_message_bytes;
    return given;
}

client::SubscribeOptions with_subscription_defaults(client::SubscribeOptions given) {
    auto& attributes = given.attributes;
    if (!attributes.retention) attributes.retention = broker::new_retention;
    if (!attributes.max_messages) attributes.max_messages = broker::no_backlog_limit;
    if (!attributes.max_bytes) attributes.max_bytes = broker::no_backlog_limit;
    if (given.to.empty()) default_to_auto(attributes, broker::usual_rewind);
    client::SubscriptionDetails absent;
    absent.content = "json";
    return with_content_type(absent, std::move(given));
}

std::int64_t new_rewind(std::int64_t retention) {
    return std::min(broker::usual_rewind, retention);
}

broker::AttributeChanges fitted(broker::AttributeChanges changes,
                                const broker::Attributes& present) {
    if (changes.rewind_auto.value_or(present.rewind_auto)) return changes;  // The broker fits it.
    if (changes.retention && !changes.rewind && present.rewind > *changes.retention)
        changes.rewind = changes.retention;
    return changes;
}

tl::unexpected<Error> explained(client::Client& client, std::string_view attempt,
                                const std::string& queue, const QueueAttributes& given,
                                Error error) {
    const auto& to = given.dead_letter();
    if (to && !to->empty() && *to != queue && !is_queue_missing(error))
        if (const auto target = client.queue(*to); !target && is_queue_missing(target.error()))
            return explained(client, "send dead letters to", *to, target.error(), Advice::create);
    error.message = in_words_of_options(
        std::move(error.message), [](std::string_view option) { return std::string(option); });
    return explained(client, attempt, queue, std::move(error));
}

bool is_pushed(const client::SubscribeOptions& options) {
    return options.attributes.parallel || !options.retry.empty() || !options.content.empty() ||
           !options.secret.empty();
}

void describe_filter(Arguments& arguments, Words& tags, Words& bindings) {
    arguments.option("--tag", tags, "select messages with this tag; repeat for up to 5 tags");
    arguments.option("--binding-key", bindings,
                     "select messages whose routing key matches this pattern; * matches one word, "
                     "# any number of words");
}

void describe_target(Arguments& arguments, SubscribeOptions& options) {
    arguments.heading(
        "Filters", {"--tag", "--all-tags", "--binding-key", "--filter-policy", "--filter-scope"});
    arguments.heading("Delivery",
                      {"--to", "--content", "--parallel", "--rate", "--burst", "--sns-rules"});
    arguments.heading("Webhooks and functions",
                      {"--secret-file", "--keep-old-secret", "--header-file", "--basic-auth-file",
                       "--content-type"});
    arguments.heading("Retries and dead letters",
                      {"--retry", "--max-receives", "--dead-letter", "--final-4xx"});
    arguments.heading("Backlog", {"--retention", "--rewind", "--max-messages", "--max-size",
                                  "--yes", "--refuse-loss"});
    auto& to = arguments.option(
        "--to", options.to,
        "delivery target: queue:NAME, https://HOST/PATH (a webhook), function:URL (a serverless "
        "function), or cmq+https://HOST/QUEUE (a queue in another cluster); http:// also works");
    to.placeholder("TARGET");
    to.assign = [&options](const std::string& text) -> Status {
        if (text.empty())
            return fail(Code::invalid,
                        "a target is needed. Messages of a subscription without "
                        "--to are kept until they are received");
        options.to = text;
        return {};
    };
    arguments
        .option("--retry", options.retry,
                "retry policy for failed pushes: decay retries after 1, 2, 4 ... 512 seconds, "
                "until the retention ends; backoff retries three times, 10 to 20 seconds apart")
        .one_of({"decay", "backoff"});
    arguments
        .option("--content", options.content,
                "payload format. A webhook gets an object with names and timestamps (json) or the "
                "bare message (body). A queue gets the body, or an SNS notification (envelope), as "
                "can a webhook of a development broker. A function gets an event; with scf, its "
                "msgTag is a comma-separated string")
        .one_of({"json", "body", "envelope", "scf"});
    arguments
        .option("--filter-policy", options.policy,
                "select messages that match this SNS filter policy; {} for none")
        .placeholder("JSON")
        .never_empty();
    arguments
        .option("--filter-scope", options.scope,
                "part of the message that the filter policy applies to")
        .one_of({"attributes", "body"});
    arguments.option("--secret-file", options.secret_file,
                     "file containing the signing secret for a webhook or function, or a key for "
                     "the other cluster as ID:SECRET");
    options.rows.describe(arguments);
}

Result<client::SubscribeOptions> checked(const SubscribeOptions& options,
                                         const std::string& present) {
    const auto is = [&](std::string_view kind) { return options.to.starts_with(kind); };
    const bool is_known = options.to.empty() || is("queue:") || is("function:http") ||
                          is("https://") || is("http://") || is("cmq+http");
    if (!is_known)
        return fail(Code::invalid, "--to \"" + without_userinfo(options.to) +
                                       "\" is not queue:NAME, https://HOST/PATH, function:URL or "
                                       "cmq+https://HOST/QUEUE");
    const bool keeps_url =
        broker::is_redacted_url(options.to) && broker::redact_url(present) == options.to;
    if (!keeps_url) CMQ_TRY(check_address(options.to));
    if (options.content == "scf" && !options.to.empty() && !is(to_function))
        return fail(Code::invalid, "--content scf is for --to function:URL");
    client::SubscribeOptions all = options;
    if (keeps_url) all.to = present;
    all.attributes = options.rows.changes();
    const bool keeps_history =
        all.attributes.rewind > 0 || all.attributes.rewind_auto.value_or(false);
    if (keeps_history && !options.to.empty())
        return fail(Code::invalid,
                    "--rewind is for a subscription that is read with cmq receive: leave out --to");
    if (options.secret_file) all.secret = CMQ_TRY(config::read_secret(*options.secret_file));
    if (all.secret.starts_with("whsec_") && !is(to_function))
        all.secret = std::string(trimmed(all.secret));
    if (all.secret.size() > broker::secret_bytes_max)
        return fail(Code::invalid, "--secret-file holds " + std::to_string(all.secret.size()) +
                                       " bytes; the limit is " +
                                       std::to_string(broker::secret_bytes_max));
    const bool keeps_secret = all.secret.empty() && options.to == present;
    if (is("cmq+") && !keeps_secret && all.secret.find(':') == std::string::npos)
        return fail(Code::invalid, "--to " + options.to +
                                       " needs a key of that cluster: --secret-file with a line "
                                       "ID:SECRET");
    auto for_endpoints = all;
    if (all.content != "json") for_endpoints.content.clear();
    if (is("queue:") && is_pushed(for_endpoints))
        return fail(Code::invalid,
                    "--parallel, --retry, --content json and --secret-file apply only to pushes to "
                    "an endpoint, not to --to " +
                        options.to);
    return all;
}

Result<client::SubscribeOptions> suited(client::Client& client, const std::string& topic,
                                        client::SubscribeOptions options) {
    const auto details = CMQ_TRY(
        explain(client, "subscribe to", topic, client.topics().find(topic), Advice::create));
    return suited(details.by_routing_key, topic, std::move(options));
}

Result<client::SubscribeOptions> suited(bool by_routing_key, const std::string& topic,
                                        client::SubscribeOptions options) {
    if (by_routing_key && !options.tags.empty())
        return fail(Code::invalid, '"' + topic +
                                       "\" filters by routing key: give --binding-key "
                                       "instead of --tag");
    if (!by_routing_key && !options.bindings.empty())
        return fail(Code::invalid, '"' + topic +
                                       "\" filters by tag: give --tag instead of "
                                       "--binding-key, or make a topic with "
                                       "--by-routing-key");
    CMQ_TRY(check_filter(options));
    if (by_routing_key && options.bindings.empty()) options.bindings = {"#"};
    return options;
}

bool take_empty_tag(client::SubscribeOptions& options) {
    if (options.tags != Words{""}) return false;
    options.tags.clear();
    return true;
}

Status subscribe(client::Client& client, const std::string& topic, const std::string& name,
                 client::SubscribeOptions options) {
    if (options.to.starts_with("function:") && options.secret.empty())
        options.secret = hex_encode(random_bytes(16));
    const auto done = client.topics().subscribe(topic, name, options);
    if (!done) return explained(client, "subscribe to", topic, options, done.error());
    return {};
}

tl::unexpected<Error> explained(client::Client& client, std::string_view attempt,
                                const std::string& name, const client::SubscribeOptions& options,
                                Error error) {
    if (is_queue_missing(error) && options.to.starts_with(to_queue))
        return explained(client, "send messages to", options.to.substr(to_queue.size()),
                         std::move(error), Advice::create);
    const std::string to(options.attributes.dead_letters.value_or(""));
    if (!to.empty() && error.code == Code::invalid)
        if (const auto target = client.queue(to); !target && is_queue_missing(target.error()))
            return explained(client, "send dead letters to", to, target.error(), Advice::create);
    error.message = in_words_of_options(
        std::move(error.message), [](std::string_view option) { return std::string(option); });
    return explained(client, attempt, name, std::move(error), Advice::create);
}

}  // namespace cmq::cmd
