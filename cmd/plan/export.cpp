#include "cmd/plan/export.h"

#include <algorithm>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "api/webhook.h"
#include "base/text.h"
#include "cli/attributes.h"
#include "cli/text.h"
#include "cli/webhook.h"
#include "cmd/plan/plan.h"
#include "cmd/plan/planning.h"
#include "config/yaml.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {
namespace {

/// All settings, defaults too: so `--diff` finds what was changed since.
std::vector<Difference> in_full(Pairs settings, const Pairs& if_absent) {
    for (const auto& [key, nothing] : if_absent)
        if (std::ranges::find(settings, key, &Pairs::value_type::first) == settings.end())
            settings.emplace_back(key, nothing);
    std::vector<Difference> all;
    for (auto& [key, value] : settings) all.push_back({std::move(key), {}, std::move(value)});
    return all;
}

/// Adds the defaults of the tagged attributes in `table`, which `settings_of` leaves out.
Pairs with_defaults(Pairs if_absent, const auto& table) {
    for (const auto& row : table.numbers)
        if (row.unit == broker::Unit::limit || row.unit == broker::Unit::rate)
            if_absent.emplace_back(key_of(row.option), "0");
    for (const auto& row : table.texts)
        if (broker::is_tagged(row) && !row.option.empty() && row.secrecy == broker::Secrecy::open)
            if_absent.emplace_back(key_of(row.option), "''");
    for (const auto& row : table.booleans)
        if (broker::is_tagged(row) && !row.option.empty())
            if_absent.emplace_back(key_of(row.option), "off");
    return if_absent;
}

std::vector<Difference> in_full(const client::QueueDetails& details) {
    auto queue = details.attributes;
    if (details.has_zero_timeout) queue.visibility_timeout = 0;
    Pairs if_absent{{"retry_delay", "0s"}, {"dead_letter", "''"}};
    if (queue.fifo)
        if_absent.insert(if_absent.end(), {{"dedup_by_content", "off"}, {"dedup_by_group", "off"}});
    else
        if_absent.emplace_back("max_queries", "none");
    if_absent = with_defaults(if_absent, broker::queue_table);
    if (queue.dead_letters.empty())
        std::erase_if(if_absent, [](const auto& one) { return one.first == "sqs_redrive"; });
    return in_full(settings_of(queue, details.transactions), if_absent);
}

std::vector<Difference> in_full(const std::string& name, const client::TopicDetails& topic) {
    Pairs if_absent;
    if (broker::is_fifo_name(name)) if_absent.emplace_back("dedup_by_content", "off");
    return in_full(settings_of(topic), with_defaults(if_absent, broker::topic_table));
}

std::vector<Difference> in_full(const client::SubscriptionDetails& subscription) {
    auto settings = settings_of(subscription);
    if (subscription.to.empty() || subscription.to.starts_with("queue:"))
        std::erase_if(settings, [](const auto& one) {  // these are for what is pushed
            return one.first == "retry" || one.first == "parallel" ||
                   (one.first == "content" && one.second == "json");
        });
    Pairs if_absent{{"max_messages", "none"},
                    {"max_size", "none"},
                    {"content", "body"},
                    {"filter_policy", "'{}'"},
                    {"filter_scope", "attributes"}};
    if (subscription.bindings.empty()) if_absent.emplace_back("tag", "['']");
    if_absent = with_defaults(if_absent, broker::subscription_table);
    if (!is_webhook_target(subscription.to))
        std::erase_if(if_absent, [](const auto& one) { return one.first == "content_type"; });
    // The masks keep --defaults from removing what the file cannot carry.
    const auto mask = config::yaml_quoted(broker::redacted);
    if (!subscription.headers_digest.empty()) settings.emplace_back("header_file", mask);
    if (!subscription.basic_auth_digest.empty()) settings.emplace_back("basic_auth_file", mask);
    return in_full(std::move(settings), if_absent);
}

/// Spells ${ so that `cmq apply` never takes it for a variable. A value that has a $ is always
/// in double quotes.
std::string with_escaped_dollars(std::string value) {
    for (auto at = value.find("${"); at != value.npos; at = value.find("${", at))
        value.replace(at, 1, "\\x24");
    return value;
}

void write(std::ostream& out, std::size_t depth, const std::string& name,
           const std::vector<Difference>& settings, bool has_more = false) {
    const std::string indent(depth, ' ');
    out << indent << config::yaml_text(name) << (settings.empty() && !has_more ? ": {}\n" : ":\n");
    for (const auto& one : settings)
        out << indent << "  " << one.key << ": " << with_escaped_dollars(one.after) << '\n';
}

/// Names something that the export lacks, for its user and for whoever reads the file later.
void note_omission(Context& context, std::size_t depth, const std::string& text) {
    context.err << "cmq: warning: " << text << '\n';
    context.out << std::string(depth, ' ') << "# " << text << '\n';
}

/// Writes an entry that a file cannot say as a comment, after the reason `why`.
void write_as_comment(Context& context, std::size_t depth, const std::string& name,
                      const std::vector<Difference>& settings, const std::string& why) {
    note_omission(context, depth, why + "; it is exported as a comment");
    std::stringstream entry;
    write(entry, 0, name, settings);
    for (std::string line; std::getline(entry, line);)
        context.out << std::string(depth, ' ') << "# " << line << '\n';
}

/// The queues of a namespace, which other entries name as their targets.
struct Targets {
    client::Client& client;
    const std::vector<client::QueueName>& listed;  // sorted; a key may not see all queues

    bool lack(const std::string& queue) const {
        if (queue.empty() ||
            std::ranges::binary_search(listed, queue, {}, &client::QueueName::name))
            return false;
        const auto found = client.queue(queue);
        return !found && found.error().code == Code::not_found;
    }
};

std::string missing(const std::string& queue) {
    return in_quotes(queue) + ", which does not exist";
}

/// Turns the `settings` of `what` that need the missing dead-letter queue `target` into comments.
void omit_dead_letters(Context& context, std::size_t depth, const std::string& what,
                       const std::string& target, std::vector<Difference>& settings) {
    note_omission(context, depth,
                  what + " sends its dead letters to " + missing(target) +
                      "; these settings are exported as comments");
    const Words keys{"dead_letter", "max_receives", "max_age", "sqs_redrive"};
    for (auto& one : settings)
        if (std::ranges::count(keys, one.key) > 0) one.key = "# " + one.key;
}

/// Returns why a file cannot have the subscription; empty if it can.
std::string obstacle_to(const client::SubscriptionDetails& details, const Targets& targets) {
    constexpr std::string_view to_queue = "queue:";
    if (!details.to.starts_with(to_queue)) return {};
    // For e-mail, SMS and Lambda, SNS keeps the protocol, and delivers to a queue (amazon/kept.h).
    const auto kept = nlohmann::json::parse(details.attributes.kept, nullptr, false);
    if (kept.contains("Protocol") && kept.contains("Endpoint"))
        return printable("delivers by " + kept["Protocol"].dump() + " to " +
                         kept["Endpoint"].dump() + ", which a file cannot set");
    const auto queue = details.to.substr(to_queue.size());
    return targets.lack(queue) ? "delivers to queue " + missing(queue) : "";
}

/// The recipe in man/shards.md runs the command that ends this note.
void note_pause(Context& context, std::size_t depth, const std::string& name, std::int64_t left) {
    if (left == 0) return;
    const auto length = left == broker::forever ? "" : "--for " + std::to_string(left) + "s ";
    note_omission(context, depth,
                  "a file cannot set a pause; run: cmq queue pause " + length +
                      (name.starts_with('-') ? "-- " : "") + shell_word(name));
}

void note_omissions(Context& context, const std::string& name,
                    const client::SubscriptionDetails& details, bool is_development) {
    const auto note = [&](bool has, const std::string& what) {
        if (has) note_omission(context, 6, "subscription " + in_quotes(name) + " has " + what);
    };
    const std::string left_out = ", which an export leaves out; ";
    note((!details.secret.empty() && is_webhook_target(details.to)) ||
             details.to.starts_with("cmq+"),
         "a secret" + left_out + "add secret_file");
    note(!details.headers_digest.empty(), "a list of headers" + left_out + "set header_file");
    note(!details.basic_auth_digest.empty(), "a password" + left_out + "set basic_auth_file");
    note(broker::is_redacted_url(details.to),
         "a URL whose path only a key with the right manage sees; complete it");
    const std::string of_sns = " of SNS, which a file cannot set";
    if (!details.attributes.confirmation.empty()) {
        note(details.content != "envelope", "the confirmation" + of_sns);
        note(details.content == "envelope" && !is_development,
             "the confirmation of SNS, which only a development broker takes from a file");
    }
    note(!details.attributes.redrive_queue.empty(), "a RedrivePolicy" + of_sns);
    note(!details.attributes.retry_delays.empty(), "the retries of a DeliveryPolicy" + of_sns);
    note_pause(context, 6, name, details.attributes.pause);
}

Status write_subscription(Context& context, const Targets& targets, const std::string& topic,
                          const std::string& name) {
    auto details = CMQ_TRY(targets.client.topics().subscription(topic, name));
    // A webhook from SNS's Subscribe stores the content json, but gets envelopes.
    const bool is_of_sns = !details.attributes.confirmation.empty();
    if (is_of_sns && details.content == "json") details.content = "envelope";
    const bool is_development = is_of_sns && CMQ_TRY(targets.client.admin().is_development());
    note_omissions(context, topic + '.' + name, details, is_development);
    const auto what = "subscription " + in_quotes(topic + '.' + name);
    auto settings = in_full(details);
    if (const auto& target = details.attributes.dead_letters; targets.lack(target))
        omit_dead_letters(context, 6, what, target, settings);
    if (const auto obstacle = obstacle_to(details, targets); !obstacle.empty())
        write_as_comment(context, 6, name, settings, what + ' ' + obstacle);
    else
        write(context.out, 6, name, settings);
    return {};
}

void write_keys(Context& context, const broker::KeyList& list) {
    std::map<std::string, Pairs> keys;
    for (const auto& view : list.keys) {
        const auto& key = view.key;
        if (view.is_from_file || !key.parent.empty()) continue;
        const auto& name = key.name.empty() ? key.id : key.name;
        const auto note = [&](const std::string& text) {
            note_omission(context, 0, "key " + in_quotes(name) + text);
        };
        if (key.is_rotated()) {
            note(std::string(key.origin.empty() ? " has an expiry and no name" : " was rotated") +
                 ", so an export leaves it out");
            continue;
        }
        auto shown = key;
        if (!view.unknown_rights.empty()) {
            note(
                " has rights that only a newer cmq knows, so an export leaves out all its "
                "rights: " +
                printable(joined(view.unknown_rights, ", ")));
            shown.rights = {};  // Applying some of them would take the others away.
        }
        keys[name] = settings_of(shown);
    }
    context.out << (keys.empty() ? "keys: {}\n" : "keys:\n");
    for (const auto& [name, settings] : keys)
        write(context.out, 2, name, differences({}, settings));
}

}  // namespace

Status write_all(Context& context, client::Client& client) {
    auto& out = context.out;
    auto queues = CMQ_TRY(client.all_queues(""));
    auto topics = CMQ_TRY(client.topics().all(""));
    std::ranges::sort(queues, {}, &client::QueueName::name);
    std::ranges::sort(topics, {}, &client::QueueName::name);
    const Targets targets{client, queues};
    out << (queues.empty() ? "queues: {}\n" : "queues:\n");
    for (const auto& queue : queues) {
        const auto its = CMQ_TRY(client.queue(queue.name));
        auto settings = in_full(its);
        if (const auto& target = its.attributes.dead_letters; targets.lack(target))
            omit_dead_letters(context, 2, "queue " + in_quotes(queue.name), target, settings);
        note_pause(context, 2, queue.name, its.attributes.pause);
        write(out, 2, queue.name, settings);
    }
    out << (topics.empty() ? "topics: {}\n" : "topics:\n");
    for (const auto& topic : topics) {
        auto subscriptions = CMQ_TRY(client.topics().subscriptions(topic.name));
        std::erase_if(subscriptions,
                      [](const auto& one) { return LiveSubscription::is_name(one.name); });
        std::ranges::sort(subscriptions, {}, &client::SubscriptionName::name);
        const auto its = CMQ_TRY(client.topics().find(topic.name));
        if (its.attributes.retention != broker::topic_retention)
            note_omission(
                context, 2,
                "topic " + in_quotes(topic.name) + " has a retention of " +
                    config::format_duration(std::chrono::seconds{its.attributes.retention}) +
                    ", which a file cannot set");
        write(out, 2, topic.name, in_full(topic.name, its), !subscriptions.empty());
        if (!subscriptions.empty()) out << "    subscriptions:\n";
        for (const auto& one : subscriptions)
            CMQ_TRY(write_subscription(context, targets, topic.name, one.name));
    }
    auto schedules = CMQ_TRY(client.schedules());
    std::ranges::sort(schedules, {}, &client::Schedule::name);
    if (!schedules.empty()) out << "schedules:\n";
    for (const auto& one : schedules) {
        if (one.body.empty())
            note_omission(context, 2,
                          "schedule " + in_quotes(one.name) +
                              " has a body that only a key with the right peek sees; add body");
        const auto settings = differences({}, schedule_settings(one));
        if (targets.lack(one.queue))
            write_as_comment(context, 2, one.name, settings,
                             "schedule " + in_quotes(one.name) + " sends to " + missing(one.queue));
        else
            write(out, 2, one.name, settings);
    }
    return {};
}

Status write_namespaces(Context& context, client::Client& client) {
    const auto options = CMQ_TRY(context.client_options());
    const auto caller = CMQ_TRY(caller_of(client, options.signer.secret_id));
    if (caller.rights.role != broker::Role::cluster_operator)
        return fail(Code::forbidden, "--all-namespaces needs an operator's key");
    auto all = CMQ_TRY(client.tenants().namespaces());
    std::ranges::sort(all, {}, &broker::NamespaceView::name);
    context.out << "namespaces:\n";
    for (const auto& view : all) {
        auto visitor = CMQ_TRY(connect_to(options, view.name));
        const auto keys = CMQ_TRY(client.tenants().keys(view.name));
        std::stringstream text, warnings;
        Context inner(text, warnings, context.in, context.commands);
        if (view.quotas.is_suspended())
            note_omission(inner, 0, "it is suspended, which a file cannot set");
        write_keys(inner, keys);
        CMQ_TRY(write_all(inner, visitor));
        const auto alias = std::string(unnamed_namespace_prefix) + view.name;
        const bool is_unnamed = parse_digits(view.name) && !broker::namespace_among(all, alias);
        write(context.out, 2, is_unnamed ? alias : view.name,
              differences({}, quota_settings(view.quotas)));
        for (std::string line; std::getline(text, line);) context.out << "    " << line << '\n';
        for (std::string line; std::getline(warnings, line);)
            context.err << line << " (namespace " << view.name << ")\n";
    }
    return {};
}

}  // namespace cmq::cmd
