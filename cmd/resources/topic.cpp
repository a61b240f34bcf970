// `cmq topic ...` makes, changes and shows topics.
#include "api/limits.h"
#include "cli/attributes.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "cmd/resources/name_search.h"

namespace cmq::cmd {
namespace {

Record topic_record(const std::string& topic) { return {{{{"topic", "TOPIC"}, topic}}}; }

Record topic_record(const client::TopicDetails& topic) {
    Record record{{
        {{"topic", "topic"}, topic.name},
        {{"id", "id"}, topic.id},
        {{"chooses_by", "filters by"}, std::string(topic.by_routing_key ? "routing key" : "tags")},
        {{"subscriptions", "subscriptions"}, topic.subscriptions},
        {{"waiting", "waiting"}, topic.waiting},
        {{"max_message_size", "largest body, bytes"}, topic.attributes.max_message_bytes},
        {{"dedup_by_content", "deduplication by content"}, topic.attributes.dedup_by_content},
        {{"trace", "keeps a track"}, topic.attributes.trace},
        {{"created", "created"}, topic.created},
        {{"modified", "modified"}, topic.modified},
    }};
    show_attributes(record, broker::topic_table, topic.attributes, broker::first_tagged_format);
    return record;
}

/// A command about one topic.
struct TopicCommand : Command {
    using Command::Command;
    std::string topic;
    TopicAttributes attributes;

    void describe_name(Arguments& arguments) { arguments.required("topic", topic, "topic name"); }
    void describe_result(Arguments& arguments) {
        arguments.output({Format::plain, Format::json}, keys_of(topic_record(std::string())));
        arguments.connects_to_namespace();
    }
    /// Runs `call`; `attempt` is for its error, `done` for the result.
    template <class Call>
    Status change(Context& context, const char* attempt, const char* done, Call call) {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        CMQ_TRY(explain(client, attempt, topic, call(client)));
        print(context.out, std::string(done) + ' ' + topic, topic_record(topic), form);
        return {};
    }
};

struct TopicCreate final : TopicCommand {
    TopicCreate() : TopicCommand("topic create", "Create a topic") {}
    bool by_routing_key = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "If the topic already exists with these attributes, nothing changes; if its attributes "
            "differ, the exit status is 7.");
        arguments.required("topic", topic,
                           "topic name: up to 256 letters, digits, '-' or '_'; may end in .fifo");
        arguments.flag("--by-routing-key", by_routing_key,
                       "filter by routing key instead of tags; cannot be changed later");
        attributes.describe(arguments);
        arguments.show_defaults(
            {{"--max-message-size", config::format_size(broker::new_message_bytes)}});
        describe_result(arguments);
        arguments.example("cmq topic create news",
                          "create a topic whose subscriptions can filter by tag");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto given = attributes.changes();
        const auto created =
            client.topics().create(topic, by_routing_key, with_topic_defaults(given));
        if (!created && created.error().code == Code::exists)
            if (const auto present = client.topics().find(topic))  // none: only the case differs
                return compare(context, *present, given, form);
        if (!created) return explained(client, "create", topic, created.error());
        print(context.out, "created " + topic, topic_record(topic), form);
        return {};
    }

    /// A script may create its topics each time that it runs.
    Status compare(Context& context, const client::TopicDetails& present,
                   const broker::AttributeChanges& given, const Form& form) const {
        if (by_routing_key && !present.by_routing_key)
            return fail(Code::exists, "topic \"" + topic +
                                          "\" already exists and filters by tag, which cannot be "
                                          "changed; choose another name");
        auto wanted = present;
        // As parsed, all are in range.
        (void)broker::change(broker::topic_table, wanted.attributes, given);
        CMQ_TRY(check_same("topic \"" + topic + '"', settings_of(present), settings_of(wanted),
                           "To change it: cmq topic set " + topic));
        print(context.out, "unchanged " + topic, topic_record(topic), form);
        return {};
    }
};

struct TopicSet final : TopicCommand {
    TopicSet() : TopicCommand("topic set", "Change the attributes of a topic") {}

    void describe(Arguments& arguments) override {
        describe_name(arguments);
        attributes.describe(arguments);
        describe_result(arguments);
        arguments.example("cmq topic set news --max-message-size 64KiB",
                          "refuse bodies of more than 64 KiB");
    }

    Status run(Context& context) override {
        if (!attributes.are_given())
            return fail(Code::invalid, "nothing to change. See: cmq topic set --help");
        return change(context, "change", "changed", [&](client::Client& client) {
            return client.topics().set(topic, attributes.changes());
        });
    }
};

struct TopicDelete final : TopicCommand {
    TopicDelete() : TopicCommand("topic delete", "Delete a topic that has no subscriptions") {}

    void describe(Arguments& arguments) override {
        describe_name(arguments);
        describe_result(arguments);
        arguments.example("cmq topic delete news",
                          "delete the topic once its subscriptions have been deleted");
    }

    Status run(Context& context) override {
        return change(context, "delete", "deleted",
                      [this](client::Client& client) { return client.topics().remove(topic); });
    }
};

struct TopicShow final : TopicCommand {
    TopicShow() : TopicCommand("topic show", "Show a topic and its backlog") {}

    void describe(Arguments& arguments) override {
        describe_name(arguments);
        arguments.output({Format::table, Format::plain, Format::json},
                         keys_of(topic_record(client::TopicDetails{})));
        arguments.connects_to_namespace();
        arguments.example("cmq topic show news -o json", "print one JSON object");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        print(context.out,
              topic_record(CMQ_TRY(explain(client, "show", topic, client.topics().find(topic)))),
              form);
        return {};
    }
};

const std::vector<Column> topic_columns{{"topic", "TOPIC"}, {"id", "ID"}};

struct TopicList final : Command {
    TopicList() : Command("topic list", "List topics") {}
    NameSearch search;

    void describe(Arguments& arguments) override {
        arguments.optional("search", search.text,
                           "list only topics whose name contains this text, or matches a pattern "
                           "such as 'test-*', ignoring case");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(topic_columns));
        arguments.connects_to_namespace();
        arguments.example("cmq topic list -o plain", "print one name per line");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        Table table{"topics", topic_columns, {}};
        for (const auto& topic : CMQ_TRY(client.topics().all(search.literal())))
            if (search.keeps(topic.name)) table.rows.push_back({topic.name, topic.id});
        print(context.out, table, form);
        return {};
    }
};

}  // namespace

MadeCommand make_topic_create() { return std::make_unique<TopicCreate>(); }
MadeCommand make_topic_list() { return std::make_unique<TopicList>(); }
MadeCommand make_topic_show() { return std::make_unique<TopicShow>(); }
MadeCommand make_topic_set() { return std::make_unique<TopicSet>(); }
MadeCommand make_topic_delete() { return std::make_unique<TopicDelete>(); }

}  // namespace cmq::cmd
