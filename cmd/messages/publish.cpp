// `cmq publish` puts messages into a topic, and `cmq topic match` says who would get them.
#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "api/attributes.h"
#include "base/clock.h"
#include "cli/access.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "client/retry.h"
#include "cmd/commands.h"
#include "cmd/messages/misreading.h"
#include "cmd/messages/putting.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

/// The key may lack the right to inspect the topic, and the publish reports other refusals.
Result<bool> false_unless_outage(const Error& error) {
    if (client::may_pass(error)) return tl::unexpected(error);
    return false;
}

/// Finds out which messages reach a subscription that delivers SNS envelopes to a queue. It
/// remembers the broker's answers for a second, so that a stream does not ask for each message.
class EnvelopeRoutes {
public:
    EnvelopeRoutes(client::Client& client, std::string topic)
        : client_(client), topic_(std::move(topic)) {}

    /// Returns whether the topic has such a subscription.
    Result<bool> exist() {
        if (SystemClock().steady() < known_.until) return !known_.names.empty();
        const client::SkippingFaults skipping(client_);
        const auto listed = client_.topics().subscriptions(topic_);
        if (!listed) return false_unless_outage(listed.error());
        Known known;
        for (const auto& one : *listed) {
            if (!one.to.starts_with("queue:")) continue;
            const auto details = client_.topics().subscription(topic_, one.name);
            if (!details) CMQ_TRY(false_unless_outage(details.error()));
            if (!details || details->content != "envelope") continue;
            known.names.insert(one.name);
            known.reads_body |= details->policy_of_body && !details->policy.empty();
        }
        known.until = SystemClock().steady() + std::chrono::seconds{1};
        known_ = std::move(known);
        return !known_.names.empty();
    }

    Result<bool> take(const std::string& body, const client::SendOptions& options) {
        if (!CMQ_TRY(exist())) return false;
        auto key = key_of(options);
        if (const auto found = known_.answers.find(key); found != known_.answers.end())
            return found->second;
        const client::SkippingFaults skipping(client_);
        const auto reached = client_.topics().matching(topic_, options, body);
        // A refusal is not remembered, since its cause may be this body.
        if (!reached) return false_unless_outage(reached.error());
        const bool is_taken = std::ranges::any_of(
            *reached, [this](const auto& one) { return known_.names.contains(one.name); });
        const auto bytes = known_.bytes + key.size() + answer_bytes;
        if (known_.reads_body || bytes > bytes_max) return is_taken;
        known_.bytes = bytes;
        known_.answers.emplace(std::move(key), is_taken);
        return is_taken;
    }

private:
    static constexpr std::size_t bytes_max = 1 << 20;
    static constexpr std::size_t answer_bytes = 128;  // what an answer needs apart from its key

    struct Known {
        Steady until{};
        std::set<std::string> names;          // of the subscriptions with envelopes
        bool reads_body = false;              // the filter policy of one of them does
        std::map<std::string, bool> answers;  // of `take`, by key_of
        std::size_t bytes = 0;                // of `answers`
    };

    /// Returns all that filters can see of a message, except its body.
    static std::string key_of(const client::SendOptions& options) {
        const auto sized = [](const std::string& text) {
            return std::to_string(text.size()) + ':' + text;
        };
        auto key = sized(options.routing_key);
        for (const auto& tag : options.tags) key += '#' + sized(tag);
        for (const auto& [name, value] : options.attributes) key += sized(name) + sized(value);
        return key;
    }

    client::Client& client_;
    const std::string topic_;
    Known known_;
};

struct Publish final : Putting {
    bool is_sns = false;
    bool needs_dedup_id = false;  // as far as `pace` could find out
    /// Whether a message gets an envelope without --sns if a subscription wants one. Set by `pace`.
    Result<bool> may_wrap = false;
    std::unique_ptr<EnvelopeRoutes> routes;  // set by `pace`
    bool shares_envelopes = false;  // Messages with envelopes can share a request. Set by `pace`.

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

    bool has_envelopes() const { return is_sns || may_wrap.value_or(false); }

    Outbox::Target to() const override {
        const auto call = [this](auto bodies, const auto& options) {
            return call_for(bodies, options);
        };
        return {
            .name = target,
            .attempt = "publish to",
            .call = call,
            .kind = Error::Subject::topic,
            .batch_max = has_envelopes() ? 1 : broker::batch.most,
            .deduplicates = is_sns && broker::is_fifo_name(target),
            .checks_follows = shares_envelopes,
            .shares_requests = has_envelopes() ? std::optional(shares_envelopes) : std::nullopt};
    }

    Outbox::Pace pace(Context&, client::Client& client) override {
        const client::SkippingFaults skipping(client);
        routes = std::make_unique<EnvelopeRoutes>(client, target);
        if (!is_sns) may_wrap = may_need_envelopes(client);
        if (is_sns && broker::is_fifo_name(target) && common.dedup_id.empty())
            if (const auto topic = client.topics().find(target))  // The broker checks it, too.
                needs_dedup_id = !topic->attributes.dedup_by_content;
        if (has_envelopes() && input.is_stream()) {
            const auto format = client.format();
            shares_envelopes = format && *format >= broker::format_22;
            if (!format && client::may_pass(format.error()))
                may_wrap = tl::unexpected(format.error());
        }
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
        return routes->exist();
    }

    Result<client::Call> call_for(std::span<const std::string> bodies,
                                  const client::SendOptions& options) const {
        if (!may_wrap) return tl::unexpected(may_wrap.error());
        if (is_sns) return notifying(bodies, options);
        if (!*may_wrap || !CMQ_TRY(routes->take(bodies.front(), options)))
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
