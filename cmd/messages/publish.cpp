// `cmq publish` puts messages into a topic, and `cmq topic match` says who would get them.
#include <algorithm>

#include "api/attributes.h"
#include "cli/access.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "client/retry.h"
#include "cmd/commands.h"
#include "cmd/messages/misreading.h"
#include "cmd/messages/putting.h"
#include "flow/inspect/queue_watch.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

struct Publish final : Putting {
    bool is_sns = false;
    bool needs_dedup_id = false;  // as far as `pace` could find out
    /// Whether a message gets an envelope without --sns if a subscription wants one. Set by `pace`.
    Result<bool> may_wrap = false;
    client::Client* connected = nullptr;  // set by `pace`

    Publish()
        : Putting("publish", "Publish messages to a topic and print their ids",
                  R"({"body":..., "tags":[...], "dedup_id":..., )"
                  R"("attributes":{"name":"value"}})") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "Each message is delivered to every subscription whose tags or binding keys match. If "
            "none matches, that message is not stored; if no message is stored, the exit status is "
            "3.");
        arguments.required("topic", target, "topic name");
        describe_input(arguments);
        arguments.option("--tag", common.tags, "tag each message; repeat for up to 5 tags");
        arguments.option(
            "--routing-key", common.routing_key,
            "routing key (dot-separated words), for a topic created with --by-routing-key");
        arguments.flag("--sns", is_sns,
                       "publish as SNS does: subscriptions with --content envelope get the message "
                       "in an envelope; on a development broker, such a subscription implies this");
        arguments.example("cmq publish news --tag sport 'home team wins'",
                          "publish to subscriptions that select the tag sport or have no filter");
    }

    Status find(client::Client& client) const override {
        CMQ_TRY(
            explain(client, "publish to", target, client.topics().find(target), Advice::create));
        return {};
    }

    Outbox::Target to() const override {
        const auto call = [this](auto bodies, const auto& options) {
            return call_for(bodies, options);
        };
        return {.name = target,
                .attempt = "publish to",
                .call = call,
                .kind = Error::Subject::topic,
                .batch_max = is_sns || may_wrap.value_or(false) ? 1 : broker::batch.most,
                .deduplicates = is_sns && broker::is_fifo_name(target)};
    }

    Outbox::Pace pace(Context&, client::Client& client) override {
        const client::SkippingFaults skipping(client);
        connected = &client;
        if (!is_sns) may_wrap = may_need_envelopes(client);
        if (is_sns && broker::is_fifo_name(target) && common.dedup_id.empty())
            if (const auto topic = client.topics().find(target))  // The broker checks it, too.
                needs_dedup_id = !topic->attributes.dedup_by_content;
        return Outbox::Pace::ahead;
    }

    Result<client::Call> notifying(std::span<const std::string> bodies,
                                   const client::SendOptions& options) const {
        if (!options.tags.empty() || !options.routing_key.empty())
            return fail(Code::invalid, "with --sns a message has no tags and no routing key");
        if (!amazon::is_xml_text(bodies.front()))
            return fail(Code::invalid,
                        "SNS takes only UTF-8 text without control characters; try --base64");
        if (options.group.empty() && broker::is_fifo_name(target))
            return fail(Code::invalid, "with --sns a message for a FIFO topic needs --group");
        if (options.dedup_id.empty() && needs_dedup_id)
            return fail(Code::invalid,
                        "with --sns a message needs --dedup-id, unless the FIFO topic has "
                        "--dedup-by-content on");
        auto call = CMQ_TRY(client::publishing(target, bodies, options));
        call.action = "SnsPublishMessage";
        call.parameters.emplace_back("awsRegion", aws_region());
        return call;
    }

    /// Returns whether a message may reach a subscription with envelopes on a development broker.
    /// A stream asks in advance, so that it keeps its batches if there is no such subscription.
    Result<bool> may_need_envelopes(client::Client& client) const {
        const auto is_development = client.admin().is_development();
        if (!is_development) return false_unless_outage(is_development.error());
        if (!*is_development) return false;
        if (!is_stream()) return true;
        return has_envelopes(client, client.topics().subscriptions(target));
    }

    Result<bool> has_envelopes(client::Client& client,
                               const Result<std::vector<client::SubscriptionName>>& listed) const {
        if (!listed) return false_unless_outage(listed.error());
        return std::ranges::any_of(
            *listed, [&](const auto& one) { return delivers_envelopes(client, target, one); });
    }

    /// The key may lack the right to inspect the topic, and the publish reports other refusals.
    static Result<bool> false_unless_outage(const Error& error) {
        if (client::may_pass(error)) return tl::unexpected(error);
        return false;
    }

    Result<client::Call> call_for(std::span<const std::string> bodies,
                                  const client::SendOptions& options) const {
        if (is_sns) return notifying(bodies, options);
        if (!may_wrap) return tl::unexpected(may_wrap.error());
        if (!*may_wrap) return client::publishing(target, bodies, options);
        const client::SkippingFaults skipping(*connected);
        const auto reached = connected->topics().matching(target, options, bodies.front());
        if (!CMQ_TRY(has_envelopes(*connected, reached)))
            return client::publishing(target, bodies, options);
        auto call = notifying(bodies, options);
        if (call)
            call->parameters.emplace_back("compareContent", "true");
        else
            call.error().message += " (a subscription with content envelope implies --sns)";
        return call;
    }
};

struct TopicMatch final : Command {
    TopicMatch() : Command("topic match", "List the subscriptions that would get a message") {}
    std::string topic, body;
    client::SendOptions message;

    static std::vector<Column> columns() {
        return {{"subscription", "SUBSCRIPTION"}, {"id", "ID"}, {"to", "TO"}};
    }

    void describe(Arguments& arguments) override {
        arguments.about(
            "The broker applies tags, binding keys and filter policies as it does for `cmq "
            "publish`, "
            "but stores nothing. If no subscription matches, the list is empty and the exit status "
            "is 0.");
        arguments.required("topic", topic, "topic name");
        arguments.optional("body", body, "message body, for filter policies that examine it");
        arguments.option("--tag", message.tags, "tag of the message; repeat for up to 5 tags");
        arguments.option("--routing-key", message.routing_key,
                         "routing key, for a topic created with --by-routing-key");
        arguments.option("--attribute", message.attributes,
                         "message attribute, as for `cmq publish`; repeat for up to 10");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(columns()));
        arguments.connects_to_namespace();
        arguments.example("cmq topic match news --tag sport",
                          "see who gets messages with the tag sport");
    }

    Status run(Context& context) override {
        CMQ_TRY(check_no_file_as_body(context, body, "\"$(cat FILE)\""));
        CMQ_TRY(split_types(message.attributes));
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto found = CMQ_TRY(explain(client, "match a message in", topic,
                                           client.topics().matching(topic, message, body)));
        Table table{"subscriptions", columns(), {}};
        for (const auto& each : found) table.rows.push_back({each.name, each.id, or_none(each.to)});
        print(context.out, table, form);
        return {};
    }
};

}  // namespace

MadeCommand make_publish() { return std::make_unique<Publish>(); }

MadeCommand make_topic_match() { return std::make_unique<TopicMatch>(); }

}  // namespace cmq::cmd
