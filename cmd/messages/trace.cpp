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
#include "expect/flow_table.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

const std::vector<Column> trace_columns{{"time", "TIME"},       {"id", "ID"},
                                        {"event", "EVENT"},     {"queue", "QUEUE"},
                                        {"detail", "DETAIL"},   {"client", "CLIENT", 0, true},
                                        {"key", "KEY", 0, true}};

struct Trace final : Command {
    Trace() : Command("trace", "Show where messages went, or the history of one message") {}
    std::optional<std::string> id;
    std::string queue;
    static constexpr auto default_since = "1h";
    static constexpr std::uint32_t default_count = 100;
    std::string since = default_since;
    std::uint32_t count = default_count;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Without an id or --queue, the command shows how many messages each topic, "
            "subscription and queue has had, and why the latest one was rejected or failed.");
        arguments.about(
            "Queues and topics record what happens to their messages on a development broker, and "
            "while tracing is on (cmq queue set QUEUE --trace on). A message keeps its id as it "
            "moves, so its trace covers "
            "every queue and topic that it passes through. Traces are kept for three days, in up "
            "to a sixteenth of the disk.");
        arguments.optional("id", id,
                           "message id from cmq send or cmq publish, or a MessageId of SQS or SNS");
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
        arguments.example("cmq trace", "show where messages went, and which filters rejected them");
        arguments.example("cmq trace 9007199254740993",
                          "show the history of one message, one event per line");
        arguments.example("cmq trace --queue orders --since 10m",
                          "show the queue's events from the last ten minutes");
    }

    Status run(Context& context) override {
        if (id && !amazon::parse_message_id(*id) && !amazon::is_uuid(*id))
            return fail(Code::invalid,
                        '"' + *id +
                            "\" is not a message id; for a queue or topic: cmq trace "
                            "--queue " +
                            *id);
        if (id && !queue.empty())
            return fail(Code::invalid, "give the id of a message or --queue, not both");
        const auto form = CMQ_TRY(context.form());
        if (!id && queue.empty()) return print_flow(context, form.format);
        const auto ago = config::parse_time_ago(since);
        const auto start = ago ? Stamp{}
                               : CMQ_TRY(config::parse_time("--since", since, context.err,
                                                            ", or a duration such as 10m"));
        auto client = CMQ_TRY(context.connect());
        const auto from = ago && !id ? client.broker_time() - *ago : start;
        auto events =
            CMQ_TRY(id ? events_of_id(client) : client.admin().track({}, queue, from, most));
        const auto cut = take_cut(events);
        if (cut)
            context.err << "cmq: the trace is complete only after " << to_rfc3339(*cut)
                        << "; earlier events were deleted to make room\n";
        if (events.empty()) return nothing(client, cut.has_value());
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
    static constexpr auto most = static_cast<std::uint32_t>(broker::track_page.most);

    /// An SNS MessageId finds its publish, which has the id of the message if that was stored. It
    /// is random, so it can look like a MessageId of SQS, and is tried first.
    Result<std::vector<client::TrackEvent>> events_of_id(client::Client& client) const {
        const auto parsed = amazon::parse_message_id(*id);
        std::vector<client::TrackEvent> publishes;
        if (amazon::is_uuid(*id)) publishes = CMQ_TRY(client.admin().track(*id, {}, {}, most));
        const auto own_id = !publishes.empty() && publishes.back().event != "cut"
                                ? publishes.back().id
                            : parsed ? parsed->digits()
                                     : "";
        if (own_id.empty()) return publishes;
        return client.admin().track(own_id, {}, {}, most);
    }

    Status print_flow(Context& context, Format format) const {
        if ((format != Format::table && format != Format::plain) || since != default_since ||
            count != default_count)
            return fail(Code::invalid,
                        "--since, --count, and output as JSON or by a template need the id of a "
                        "message, or --queue");
        auto client = CMQ_TRY(context.connect());
        const auto table = expect::flow_totals(CMQ_TRY(client.admin().flow()));
        if (table.empty())
            return fail(Code::empty, "no message has arrived since the last restart or reset");
        context.out << table << '\n';
        return {};
    }

    /// Removes the marks of missing events, and returns the time of the latest.
    static std::optional<Stamp> take_cut(std::vector<client::TrackEvent>& events) {
        std::optional<Stamp> latest;
        std::erase_if(events, [&latest](const client::TrackEvent& event) {
            if (event.event == "cut") latest = std::max(latest, std::optional(event.at));
            return event.event == "cut";
        });
        return latest;
    }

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

    Status nothing(client::Client& client, bool is_cut) const {
        const bool traces_all = CMQ_TRY(client.admin().is_development());
        if (queue.empty())
            return fail(
                Code::empty,
                "nothing is known of message " + *id + ": it never existed" +
                    (is_cut ? ", or is older" : "") +
                    (traces_all ? ""
                                : ", or its queue had --trace off; see cmq queue set --trace"));
        const auto details = client.queue(queue);
        if (!details && is_queue_missing(details.error()) && !client.topics().find(queue))
            return explained(client, "trace", queue, details.error());
        const bool is_off = !traces_all && details && !details->attributes.trace;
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
