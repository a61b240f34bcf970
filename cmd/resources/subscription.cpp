// `cmq subscription ...` shows, changes and deletes subscriptions; `cmq subscribe` creates them.
// Pausing a subscription and pausing a queue are one command.
#include "api/webhook.h"
#include "cli/attributes.h"
#include "cli/consent.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/webhook.h"
#include "cmd/commands.h"
#include "cmd/resources/outbox_notice.h"

namespace cmq::cmd {
namespace {

Record subscription_record(const std::string& topic, const std::string& subscription) {
    return {{{{"topic", "TOPIC"}, topic}, {{"subscription", "SUBSCRIPTION"}, subscription}}};
}

Record details_record(const client::SubscriptionDetails& subscription, Format format) {
    const auto& counts = subscription.counts;
    const auto& delays = subscription.attributes.retry_delays;
    Record record{{
        {{"subscription", "subscription"}, subscription.name},
        {{"id", "id"}, subscription.id},
        {{"to", "delivers to"}, or_none(subscription.to)},
        {{"tags", "tags"}, or_none(subscription.tags)},
        {{"binding_keys", "binding keys"}, or_none(subscription.bindings)},
        {{"filter_policy", "filter policy"}, or_none(subscription.policy)},
        {{"filter_scope", "filter scope"},
         subscription.policy.empty() ? Value{} : Value{subscription.scope}},
        {{"waiting", "waiting"}, subscription.waiting},
        {{"delivered", "delivered"}, counts ? Value{counts->delivered} : Value{}},
        {{"dead_lettered", "dead-lettered"}, counts ? Value{counts->dead_lettered} : Value{}},
        {{"dropped", "dropped"}, subscription.dropped},
        {{"dropped_by_reason", "dropped because of"}, counts ? or_none(counts->drops) : Value{}},
        {{"retry", "retry"}, delays.empty() ? subscription.retry : std::string("policy")},
        {{"content", "content"}, subscription.content},
        {{"secret", "secret"}, or_none(subscription.secret)},
        {{"old_secret_expires", "old secret expires"}, or_none(subscription.old_secret_expires)},
        {{"headers", "headers"}, or_none(subscription.header_names)},
        {{"basic_auth", "basic authentication"}, !subscription.basic_auth_digest.empty()},
        {{"failure", "last error"}, or_none(subscription.failure)},
        {{"failing_since", "failing since"}, or_none(subscription.failed_at)},
        {{"failed_attempts", "failed attempts"}, std::uint64_t{subscription.failed}},
        {{"next_attempt", "next attempt"}, or_none(subscription.next_attempt)},
        {{"created", "created"}, subscription.created},
        {{"modified", "modified"}, subscription.modified},
    }};
    show_attributes(record, broker::subscription_table, subscription.attributes);
    show_pause(record, subscription.attributes.pause);
    record.fields.push_back({{"retry_delays", "retry delays, seconds"}, or_none(delays)});
    record.fields.push_back(
        {{"deleted", "deleted, can be rewound"}, subscription.queue.rewindable});
    show_history(record, subscription.queue, subscription.attributes.rewind_auto, format);
    return record;
}

struct SubscriptionCommand : Command {
    using Command::Command;
    std::string topic, name;

    void describe_names(Arguments& arguments) {
        arguments.required("topic", topic, "topic name");
        arguments.optional("name", name,
                           "subscription name; omit it if TOPIC is given as topic.name");
    }
    /// Also accepts `news.audit` as one word, as output has it. errors  invalid: there is no name.
    Status check_names() {
        if (const auto parts = broker::subscription_in(topic); parts && name.empty()) {
            name = parts->name;
            topic.resize(parts->topic.size());
        }
        if (!name.empty()) return {};
        return fail(Code::invalid, "which subscription of \"" + topic +
                                       "\"? To see them: cmq subscription list " + topic);
    }
    void describe_result(Arguments& arguments) {
        arguments.output({Format::plain, Format::json}, keys_of(subscription_record({}, {})));
        arguments.connects_to_namespace();
    }
    std::string full_name() const { return topic + '.' + name; }
};

struct SubscriptionShow final : SubscriptionCommand {
    SubscriptionShow()
        : SubscriptionCommand("subscription show", "Show a subscription and its backlog") {}
    bool reveals = false;

    void describe(Arguments& arguments) override {
        describe_names(arguments);
        arguments.flag("--reveal", reveals, "include the signing secret");
        arguments.output({Format::table, Format::plain, Format::json},
                         keys_of(details_record(client::SubscriptionDetails{}, Format::json)));
        arguments.connects_to_namespace();
        arguments.example("cmq subscription show news audit",
                          "show its settings and how many messages are waiting");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_names());
        const auto form = CMQ_TRY(context.form());
        bool prints_secret = false;
        (void)form.pattern.fill([&prints_secret](const std::string& key, Template::Shape) {
            prints_secret |= key == "secret";
            return std::string();
        });
        if (prints_secret && !reveals) return fail(Code::invalid, "{secret} needs --reveal");
        auto client = CMQ_TRY(context.connect());
        auto details = CMQ_TRY(
            explain(client, "show", full_name(), client.topics().subscription(topic, name)));
        if (reveals && details.secret == broker::redacted)
            return fail(Code::forbidden, "--reveal needs the right manage:" + topic);
        if (!reveals && !details.secret.empty()) details.secret = broker::redacted;
        auto record = details_record(details, form.format);
        if (!reveals && form.format == Format::json)
            std::erase_if(record.fields, [](const auto& one) { return one.first.key == "secret"; });
        print(context.out, record, form);
        return {};
    }
};

struct SubscriptionSet final : SubscriptionCommand {
    SubscriptionSet()
        : SubscriptionCommand("subscription set",
                              "Change a subscription's filter, target or limits") {}
    SubscribeOptions given;
    Consent consent;
    bool wants_all = false;
    std::optional<std::chrono::seconds> keep_old_secret;

    void describe(Arguments& arguments) override {
        arguments.about(
            "New filters apply to messages published from now on; a new target and its options "
            "also apply to messages that are already waiting. A change that would drop messages "
            "asks first; without a terminal it needs --yes, or the exit status is 7.");
        describe_names(arguments);
        describe_filter(arguments, given.tags, given.bindings);
        arguments.flag("--all-tags", wants_all, "remove the tag filter");
        describe_target(arguments, given);
        arguments.option("--keep-old-secret", keep_old_secret,
                         "also sign a webhook's pushes with its previous secret for this long; 0s "
                         "stops using the previous secret",
                         seconds_within({0, broker::rotation_grace.most, 0}));
        consent.describe(arguments);
        describe_result(arguments);
        arguments.example("cmq subscription set news audit --tag sport --tag money",
                          "select messages that have either tag");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_names());
        const auto present = CMQ_TRY(url_to_compare(context));
        auto options = CMQ_TRY(checked(given, present));
        options.keep_old_secret = keep_old_secret;
        warn_of_secret(options.secret, given, context.err);
        if (take_empty_tag(options))
            return fail(Code::invalid, "--tag is empty; to select every message, write --all-tags");
        if (wants_all && !(options.tags.empty() && options.bindings.empty()))
            return fail(Code::invalid, "--all-tags cannot be used with --tag or --binding-key");
        if (!wants_all && options == client::SubscribeOptions{})
            return fail(Code::invalid, "nothing to change. See: cmq subscription set --help");
        if (options.to == present) options.to.clear();
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (!options.tags.empty() || !options.bindings.empty())
            options = CMQ_TRY(suited(client, topic, std::move(options)));
        if (keep_old_secret)
            options.secret = CMQ_TRY(
                explain(client, "change", full_name(), secret_to_send(client, options.secret)));
        std::string type_notice;
        if (!options.to.empty() || !options.content.empty()) {
            const auto before = CMQ_TRY(
                explain(client, "change", full_name(), client.topics().subscription(topic, name)));
            const bool names_type = options.attributes.content_type.has_value();
            options = with_content_type(before, std::move(options));
            if (!names_type) type_notice = content_type_notice(before, changed(before, options));
        }
        if (const auto done = consent.change(context, client, topic, name, options); !done)
            return explained(client, "change", full_name(), options, done.error());
        context.err << type_notice;
        if (wants_all)
            CMQ_TRY(
                explain(client, "change", full_name(), client.topics().clear_tags(topic, name)));
        print(context.out, "changed " + full_name(), subscription_record(topic, name), form);
        return {};
    }

private:
    /// Returns the present target if --to is redacted, which the broker would take literally.
    Result<std::string> url_to_compare(Context& context) const {
        if (!broker::is_redacted_url(given.to)) return std::string();
        auto client = CMQ_TRY(context.connect());
        return CMQ_TRY(explain(client, "change", full_name(),
                               client.topics().subscription(topic, name)))
            .to;
    }

    /// A repeated rotation sends no secret, or the new one would take the place of the old one.
    Result<std::string> secret_to_send(client::Client& client, const std::string& secret) const {
        const auto present = CMQ_TRY(client.topics().subscription(topic, name));
        if (secret.empty() && !present.old_secret_expires &&
            keep_old_secret != std::chrono::seconds{0})
            return fail(Code::invalid, "it has no old secret; give the new one with --secret-file");
        return secret == present.secret ? std::string() : secret;
    }
};

struct SubscriptionTest final : SubscriptionCommand {
    SubscriptionTest()
        : SubscriptionCommand("subscription test",
                              "Push a test message and show the request and response") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "The broker pushes a test message to the endpoint, bypassing the backlog. The exit "
            "status is 9 if the endpoint does not accept it.");
        describe_names(arguments);
        arguments.output({Format::plain, Format::json}, keys_of(subscription_record({})));
        arguments.connects_to_namespace();
        arguments.example("cmq subscription test news web", "check that the webhook responds");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_names());
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto test = CMQ_TRY(
            explain(client, "test", full_name(), client.topics().test_subscription(topic, name)));
        if (form.format != Format::plain) {
            print(context.out, subscription_record(test), form);
        } else {
            context.out << printable(test.request, Layout::kept) << '\n'
                        << printable(test.body, Layout::kept) << (test.body.empty() ? "" : "\n\n");
            if (test.status != 0)
                context.out << "status " << test.status << " after " << test.took.count() << " ms\n"
                            << printable(test.answer, Layout::kept)
                            << (test.answer.empty() ? "" : "\n");
        }
        if (test.failure.empty()) return {};
        return fail(Code::unreachable, "the endpoint did not accept the message: " + test.failure);
    }

private:
    static Record subscription_record(const client::SubscriptionTest& test) {
        return {{{{"request", "request"}, test.request},
                 {{"body", "body"}, test.body},
                 {{"status", "status"}, test.status == 0 ? Value{} : Value{test.status}},
                 {{"answer", "answer"}, or_none(test.answer)},
                 {{"failure", "failure"}, or_none(test.failure)},
                 {{"milliseconds", "milliseconds"}, std::int64_t{test.took.count()}}}};
    }
};

struct SubscriptionDelete final : SubscriptionCommand {
    SubscriptionDelete()
        : SubscriptionCommand("subscription delete", "Delete a subscription and its backlog") {}
    bool is_sure = false;

    Status ask(const Context& context, client::Client& client) const {
        const auto details = CMQ_TRY(
            explain(client, "delete", full_name(), client.topics().subscription(topic, name)));
        if (details.waiting == 0) return {};
        const bool has_link =
            details.to.starts_with("queue:") || !details.attributes.dead_letters.empty();
        return context.confirm("Delete subscription \"" + full_name() + "\" and " +
                               counted(details.waiting, "waiting message") + '?' +
                               (has_link ? outbox_notice(client, full_name()) : ""));
    }

    void describe(Arguments& arguments) override {
        describe_names(arguments);
        arguments.flag("--yes", is_sure,
                       "do not ask for confirmation, even if messages are waiting");
        describe_result(arguments);
        arguments.example("cmq subscription delete news audit", "unsubscribe audit from news");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_names());
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (!is_sure) CMQ_TRY(ask(context, client));
        CMQ_TRY(explain(client, "delete", full_name(), client.topics().unsubscribe(topic, name)));
        print(context.out, "deleted " + full_name(), subscription_record(topic, name), form);
        return {};
    }
};

/// `pause` and `resume`, of `queue` and of `subscription`.
struct Pausing final : SubscriptionCommand {
    using SubscriptionCommand::SubscriptionCommand;
    const bool pauses = path.ends_with("pause"), is_queue = path.starts_with("queue");
    std::string queue;
    std::optional<std::chrono::seconds> length;

    void describe(Arguments& arguments) override {
        if (is_queue) {
            arguments.queue(queue).help = "queue name, or TOPIC.SUBSCRIPTION";
        } else {
            describe_names(arguments);
        }
        if (pauses) {
            arguments.about(
                "New messages are still accepted, and consumers can finish the messages in flight. "
                "A receive waits as on an empty queue. Messages still expire if the retention is "
                "limited. A new pause replaces the one before.");
            arguments.option("--for", length, "resume after this time",
                             seconds_within({1, broker::year, 0}));
        }
        arguments.output({Format::plain, Format::json}, keys_of(record()));
        arguments.connects_to_namespace();
        arguments.example(
            "cmq " + path + (is_queue ? " orders" : " news audit") + (pauses ? " --for 10m" : ""),
            pauses ? "deliver nothing for ten minutes" : "end the pause now");
    }

    Status run(Context& context) override {
        if (!is_queue) {
            CMQ_TRY(check_names());
            queue = full_name();
        }
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        CMQ_TRY(explain(client, pauses ? "pause" : "resume", queue, change(client)));
        print(context.out,
              (pauses ? "paused " : "resumed ") + queue +
                  (length ? " for " + config::format_duration(*length) : ""),
              record(), form);
        return {};
    }

private:
    std::int64_t seconds() const { return length ? length->count() : pauses ? broker::forever : 0; }

    Record record() const {
        if (is_queue) return {{{{"queue", "QUEUE"}, queue}}};
        return subscription_record(topic, name);
    }

    Status change(client::Client& client) const {
        client::SubscribeOptions options;
        options.attributes.pause = seconds();
        if (!is_queue) return client.topics().set_subscription(topic, name, options);
        if (const auto parts = broker::subscription_in(queue))
            return client.topics().set_subscription(parts->topic, parts->name, options);
        return client.set_queue(queue, {.pause = options.attributes.pause});
    }
};

const std::vector<Column> subscription_columns{{"subscription", "SUBSCRIPTION"},
                                               {"id", "ID"},
                                               {"to", "TO"},
                                               {"waiting", "BACKLOG"},
                                               {"delivered", "DELIVERED"},
                                               {"dead_lettered", "DEAD"},
                                               {"dropped", "DROPPED"},
                                               {"failure", "LAST ERROR"},
                                               {"paused", ""}};

std::vector<Value> subscription_row(const client::SubscriptionName& subscription) {
    std::vector<Value> row{subscription.name, subscription.id, or_none(subscription.to)};
    if (const auto& counts = subscription.counts)
        row.insert(row.end(), {counts->waiting, counts->delivered, counts->dead_lettered,
                               counts->dropped, or_none(counts->failure)});
    row.resize(subscription_columns.size());
    row.back() = subscription.counts && subscription.counts->is_paused;
    return row;
}

struct SubscriptionList final : Command {
    SubscriptionList() : Command("subscription list", "List the subscriptions of a topic") {}
    std::string topic;

    void describe(Arguments& arguments) override {
        arguments.about(
            "BACKLOG is the number of messages waiting. DELIVERED, DEAD and DROPPED count the "
            "messages that were delivered, moved to the dead-letter queue, or dropped. LAST ERROR "
            "is that of the latest attempt. Plain output has only the names.");
        arguments.required("topic", topic, "topic name");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(subscription_columns));
        arguments.connects_to_namespace();
        arguments.example("cmq subscription list news", "list the subscriptions of news");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        Table table{"subscriptions", subscription_columns, {}};
        const auto all =
            CMQ_TRY(explain(client, "list", topic, client.topics().subscriptions(topic)));
        for (const auto& each : all) table.rows.push_back(subscription_row(each));
        print(context.out, with_pauses(std::move(table)), form);
        return {};
    }
};

}  // namespace

MadeCommand make_queue_pause() {
    return std::make_unique<Pausing>("queue pause", "Stop delivering a queue's messages");
}
MadeCommand make_queue_resume() {
    return std::make_unique<Pausing>("queue resume", "End the pause of a queue");
}
MadeCommand make_subscription_pause() {
    return std::make_unique<Pausing>("subscription pause",
                                     "Stop delivering a subscription's messages");
}
MadeCommand make_subscription_resume() {
    return std::make_unique<Pausing>("subscription resume", "End the pause of a subscription");
}
MadeCommand make_subscription_list() { return std::make_unique<SubscriptionList>(); }
MadeCommand make_subscription_show() { return std::make_unique<SubscriptionShow>(); }
MadeCommand make_subscription_test() { return std::make_unique<SubscriptionTest>(); }
MadeCommand make_subscription_set() { return std::make_unique<SubscriptionSet>(); }
MadeCommand make_subscription_delete() { return std::make_unique<SubscriptionDelete>(); }

}  // namespace cmq::cmd
