// `cmq trace` tells what became of messages.
#include <algorithm>

#include "api/limits.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "config/times.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

const std::vector<Column> trace_columns{{"time", "TIME"},       {"id", "ID"},
                                        {"event", "EVENT"},     {"queue", "QUEUE"},
                                        {"detail", "DETAIL"},   {"client", "CLIENT", 0, true},
                                        {"key", "KEY", 0, true}};

struct Trace final : Command {
    Trace() : Command("trace", "Show the history of a message, or of a queue's messages") {}
    std::optional<std::string> id;
    std::string queue;
    std::string since = "1h";
    std::uint32_t count = 100;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Queues and topics record what happens to their messages while tracing is on (cmq "
            "queue set QUEUE --trace on). A message keeps its id as it moves, so its trace covers "
            "every queue and topic that it passes through. Traces are kept for three days.");
        arguments.optional("id", id, "message id, as printed by cmq send or cmq publish");
        arguments
            .option("--queue", queue,
                    "trace all messages of this queue, topic, or subscription (TOPIC.NAME)")
            .placeholder("QUEUE")
            .offers(Offer::queue);
        arguments
            .option("--since", since,
                    "with --queue: how far back to look: a duration, or a time such as 'yesterday "
                    "14:30'")
            .placeholder("TIME");
        arguments.option("--count", count, "show at most this many of the latest events",
                         count_within(broker::track_page));
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(trace_columns));
        arguments.connects_to_namespace();
        arguments.example("cmq trace 9007199254740993",
                          "show the history of one message, one event per line");
        arguments.example("cmq trace --queue orders --since 10m",
                          "show the queue's events from the last ten minutes");
    }

    Status run(Context& context) override {
        if (const auto parsed = amazon::parse_message_id(id.value_or("")))
            id = parsed->digits();
        else if (id)
            return fail(Code::invalid,
                        '"' + *id +
                            "\" is not a message id; for a queue or topic: cmq trace "
                            "--queue " +
                            *id);
        if (id.has_value() == !queue.empty())
            return fail(Code::invalid,
                        id ? "give the id of a message or --queue, not both"
                           : "give the id of a message, or --queue. See: cmq trace --help");
        const auto form = CMQ_TRY(context.form());
        const auto ago = config::parse_time_ago(since);
        const auto start = ago ? Stamp{}
                               : CMQ_TRY(config::parse_time("--since", since, context.err,
                                                            ", or a duration such as 10m"));
        auto client = CMQ_TRY(context.connect());
        const auto from = id ? Stamp{} : ago ? client.broker_time() - *ago : start;
        const auto most = static_cast<std::uint32_t>(broker::track_page.most);
        auto events = CMQ_TRY(client.admin().track(id.value_or(""), queue, from, most));
        if (events.empty()) return nothing(client);
        if (events.size() == most)
            context.err << "cmq: only the latest " << most << " events were read\n";
        events = folded(std::move(events));
        if (events.size() > count) {
            context.err << "cmq: " << events.size() - count << " earlier lines are left out; see "
                        << "--count\n";
            events.erase(events.begin(), events.end() - count);
        }
        Table table{"events", trace_columns, {}, trace_columns.size()};
        for (const auto& event : events)
            table.rows.push_back(
                {event.at, or_none(event.id), event.event, event.queue, or_none(event.detail),
                 or_none(client_address(event.client, form.format)), or_none(event.key)});
        print(context.out, table, form);
        return {};
    }

private:
    /// Merges successive extensions of a lease into the latest one.
    static std::vector<client::TrackEvent> folded(std::vector<client::TrackEvent> all) {
        std::vector<client::TrackEvent> kept;
        for (auto& event : all) {
            const bool goes_on = !kept.empty() && event.event == "extend" &&
                                 kept.back().event == "extend" && kept.back().id == event.id &&
                                 kept.back().queue == event.queue;
            if (goes_on) kept.pop_back();
            kept.push_back(std::move(event));
        }
        return kept;
    }

    Status nothing(client::Client& client) const {
        if (queue.empty())
            return fail(
                Code::empty,
                "nothing is known of message " + *id +
                    ": it never existed, or its queue had --trace off; see cmq queue set --trace");
        const auto details = client.queue(queue);
        if (!details && is_queue_missing(details.error()) && !client.topics().find(queue))
            return explained(client, "trace", queue, details.error());
        const bool is_off = details && !details->attributes.trace;
        return fail(Code::empty,
                    "nothing is known of \"" + queue + '"' +
                        (is_off ? "; --trace is off there: cmq queue set " + queue + " --trace on"
                                : (config::parse_duration(since) ? " in the last " : " since ") +
                                      since + "; see --since"));
    }
};

}  // namespace

MadeCommand make_trace() { return std::make_unique<Trace>(); }

}  // namespace cmq::cmd
