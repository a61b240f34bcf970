// `cmq rewind` brings deleted messages back.
#include "api/errors.h"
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

constexpr std::uint64_t message_id_min = 1ull << 53;  // ids start there

bool is_message_id(const std::string& text) {
    return parse_digits(text).value_or(0) >= message_id_min;
}

Record rewind_record(const std::string& queue, const client::RewindPeeked& peeked) {
    return {{{{"queue", "QUEUE"}, queue},
             {{"to", "TO"}, peeked.to},
             {{"messages", "MESSAGES"}, peeked.count},
             {{"complete_since", "COMPLETE SINCE"}, or_none(peeked.complete_since)}}};
}

struct Rewind final : Command {
    Rewind() : Command("rewind", "Restore deleted messages that were sent since a time") {}
    std::string queue;
    std::string to;
    bool is_dry = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Deleted messages that were sent at or after the given time become ready again, oldest "
            "first. A message id stands for the time at which that message was sent. A queue keeps "
            "a deleted message for its --rewind period, which counts from the send. A message that "
            "waited longer than that cannot be restored once it is deleted. If the queue "
            "has not kept everything since the given time, as after --rewind was raised, the "
            "command warns and restores what is left.");
        arguments.queue(queue);
        arguments
            .option("--to", to,
                    "time to rewind to: a duration such as 10m (ago), a local time (today, "
                    "'yesterday 14:30', '2026-11-23 14:30'), 2026-11-23T10:00:00Z, Unix seconds, a "
                    "message id, or oldest for all that is kept")
            .placeholder("TIME")
            .is_required = true;
        arguments.flag("--dry-run", is_dry,
                       "show how many messages would be restored, without restoring any");
        arguments.output({Format::plain, Format::json}, keys_of(rewind_record({}, {})));
        arguments.connects_to_namespace();
        arguments.example("cmq rewind orders --to 10m --dry-run",
                          "count the messages that a rewind would restore");
        arguments.example("cmq rewind orders --to 10m",
                          "replay the messages sent in the last ten minutes");
        arguments.example("cmq rewind orders --to oldest",
                          "replay all messages that the queue has kept");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        if (const auto id = amazon::parse_message_id(to); id && id->value >= message_id_min)
            to = id->digits();
        const auto ago = config::parse_time_ago(to);
        std::variant<Stamp, std::string> target = to;
        if (!ago && to != "oldest" && !is_message_id(to))
            target = CMQ_TRY(
                config::parse_time("--to", to, context.err,
                                   ", a time ago (10m), Unix seconds, a message id or oldest"));
        auto client = CMQ_TRY(context.connect());
        settings_ = CMQ_TRY(explain(client, "rewind", queue, client.queue(queue))).attributes;
        if (ago) target = client.broker_time() - *ago;
        const auto done = to == "oldest" ? restore_all(client)
                                         : restore(client, client.peek_rewind(queue, target));
        if (const auto* time = std::get_if<Stamp>(&target);
            !done && api::is(done.error(), broker::Reason::rewind_time) && time &&
            *time > client.broker_time()) {
            auto refused = explained(client, "rewind", queue, done.error());
            refused.value().message += ". " + to_rfc3339(*time) + " is in the future";
            return refused;
        }
        if (!done) return explain_refusal(client, done.error());
        print(context.out, sentence(*done), rewind_record(queue, *done), form);
        if (done->complete_since > done->to)
            context.err << "cmq: warning: the history of " << in_quotes(queue)
                        << " is complete only since " << to_rfc3339(*done->complete_since)
                        << ". Earlier messages may be missing: since they were sent, the queue had "
                           "a shorter rewind period or retention, or was purged or repaired\n";
        if (done->count == 0)
            context.err << "cmq: " << in_quotes(queue)
                        << " has no deleted messages that were sent since then" << reach(client)
                        << '\n';
        return {};
    }

private:
    using Rewound = Result<client::RewindPeeked>;
    broker::Attributes settings_;

    Rewound restore(client::Client& client, Rewound peeked) const {
        if (peeked && !is_dry) CMQ_TRY(client.rewind_queue(queue, peeked->to));
        return peeked;
    }

    Stamp estimated_start(const client::Client& client) const {
        return client.broker_time() - std::chrono::seconds{settings_.rewind};
    }

    /// The earliest time moves on while a request is under way, so a retry leaves a margin.
    Rewound restore_all(client::Client& client) const {
        using namespace std::chrono_literals;
        for (auto margin = 0ms;; margin = 2 * margin + 50ms) {
            auto peeked = client.admin().oldest_rewind(queue);
            if (margin > 0ms)
                peeked = client.peek_rewind(
                    queue, (peeked ? peeked->to : estimated_start(client)) + margin);
            auto done = restore(client, std::move(peeked));
            if (done || margin > 5s || !api::is(done.error(), broker::Reason::rewind_time))
                return done;
        }
    }

    /// Says how far back the queue can be rewound, and how it keeps more.
    std::string reach(client::Client& client) const {
        const auto text_for = [](std::int64_t seconds) {
            return config::format_duration(std::chrono::seconds{seconds});
        };
        const auto oldest = client.admin().oldest_rewind(queue);
        auto text = "; it keeps them for " + text_for(settings_.rewind) +
                    " after they were sent, so the earliest possible time is " +
                    to_rfc3339(oldest ? oldest->to : estimated_start(client)) + " (--to oldest)";
        if (settings_.rewind == broker::rewind.most) return text + ". No queue keeps them longer";
        const bool has_room = settings_.rewind < settings_.retention;
        const auto longer = text_for(
            std::min(has_room ? settings_.retention : 2 * settings_.rewind, broker::rewind.most));
        return text + ". To keep more in future: cmq queue set " + queue + " --rewind " + longer +
               (has_room ? "" : " --retention " + longer);
    }

    std::string sentence(const client::RewindPeeked& peeked) const {
        const auto time = to_rfc3339(peeked.to);
        if (is_dry)
            return counted(peeked.count, "message") + " would come back to " + queue +
                   ", sent from " + time + " on";
        return "rewound " + queue + " to " + time + ": " + counted(peeked.count, "message") +
               " came back";
    }

    tl::unexpected<Error> explain_refusal(client::Client& client, const Error& error) const {
        auto explained_error =
            explained(client, "rewind", queue, api::about(error, Error::Subject::queue, queue));
        if (api::is(error, broker::Reason::rewind_time) ||
            api::is(error, broker::Reason::message_missing))
            explained_error.value().message +=
                ". The queue restores only recent messages" + reach(client);
        return explained_error;
    }
};

}  // namespace

MadeCommand make_rewind() { return std::make_unique<Rewind>(); }

}  // namespace cmq::cmd
