// `cmq rewind` brings deleted messages back.
#include "api/attributes.h"
#include "api/errors.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "config/times.h"
#include "flow/environment.h"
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
    Rewind() : Command("rewind", "Restore the messages that were deleted since a time") {}
    std::string queue;
    std::string to;
    bool is_dry = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Messages that were deleted at or after the given time, to the second, become ready "
            "again at their original positions, however old they are. A queue or subscription "
            "keeps a message for its --rewind period after the deletion, unless the retention "
            "ends first. If it has not kept everything since the given time, as after --rewind "
            "was raised, the command restores what is left, and exits with 10.");
        arguments.about(
            "A message id selects by the send instead: it restores the deleted messages that were "
            "sent at or after the time of that message, which must be within the rewind period.");
        arguments.queue(queue).help = "queue name, or TOPIC.SUBSCRIPTION";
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
                          "replay the messages that were consumed in the last ten minutes");
        arguments.example("cmq rewind orders --to oldest",
                          "replay all messages that the queue has kept");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        if (const auto id = amazon::parse_message_id(to); id && id->value >= message_id_min)
            to = id->digits();
        const auto ago = config::parse_time_ago(to);
        if (!ago && to != "oldest" && !is_message_id(to))
            since_ = CMQ_TRY(
                config::parse_time("--to", to, context.err,
                                   ", a time ago (10m), Unix seconds, a message id or oldest"));
        auto client = CMQ_TRY(context.connect());
        settings_ = CMQ_TRY(explain(client, "rewind", queue, client.queue(queue))).attributes;
        // The start of the rewind period moves on while a request is under way.
        if (ago && *ago != period()) since_ = client.broker_time() - *ago;
        const auto done = is_message_id(to) ? restore_sent(client) : restore_deleted(client);
        if (!done) return explain_refusal(client, done.error());
        print(context.out, sentence(*done), rewind_record(queue, *done), form);
        const bool is_cut = done->complete_since > done->to;
        // A longer period would not have prevented a gap.
        if (done->count == 0)
            context.err << "cmq: " << in_quotes(queue) << " has no messages that were deleted "
                        << "since then" << (is_cut ? "" : reach(client)) << '\n';
        if (!is_cut) return {};
        const auto gap = "the history of " + in_quotes(queue) + " is complete only since " +
                         to_rfc3339(*done->complete_since) +
                         ". Earlier messages may be missing, because of a shorter rewind period or "
                         "retention, a purge, a repair or a nearly full disk";
        if (!is_dry && to != "oldest")
            return fail(Code::partial, gap + ". Repeating the command restores nothing more");
        context.err << "cmq: warning: " << gap << '\n';
        return {};
    }

private:
    using Rewound = Result<client::RewindPeeked>;
    std::optional<Stamp> since_;  // empty for a message id, and for all that is kept
    broker::Attributes settings_;

    std::chrono::seconds period() const { return std::chrono::seconds{settings_.rewind}; }

    Rewound restore_sent(client::Client& client) const {
        auto peeked = CMQ_TRY(client.peek_rewind(queue, to));
        if (!is_dry) CMQ_TRY(client.rewind_queue(queue, peeked.to));
        return peeked;
    }

    Rewound restore_deleted(client::Client& client) const {
        if (is_dry) return client.peek_restore(queue, since_);
        CMQ_TRY(await_restored(client));
        auto peeked = CMQ_TRY(client.peek_restore(queue, since_));
        CMQ_TRY(client.restore_messages(queue, since_));
        CMQ_TRY(await_restored(client));
        return peeked;
    }

    /// The broker restores a large history in steps, and takes one such rewind at a time.
    Status await_restored(client::Client& client) const {
        constexpr std::chrono::milliseconds interval{50};
        while (CMQ_TRY(client.queue(queue)).is_restoring) system_scheduler().pause(interval);
        return {};
    }

    /// Returns the command that gives the queue or subscription another rewind period.
    std::string set_command(std::int64_t seconds) const {
        const bool is_queue = !broker::subscription_in(queue);
        const auto text = config::format_duration(std::chrono::seconds{seconds});
        return (is_queue ? "cmq queue set " : "cmq subscription set ") + queue + " --rewind " +
               text + (seconds > settings_.retention ? " --retention " + text : "");
    }

    /// Says how far back the queue can be rewound, and how it keeps more.
    std::string reach(const client::Client& client) const {
        auto text = "; it keeps a message for " + config::format_duration(period()) +
                    " after its deletion, so the earliest possible time is " +
                    to_rfc3339(client.broker_time() - period()) + " (--to oldest)";
        if (settings_.rewind == broker::rewind.most) return text + ". No queue keeps one longer";
        return text + ". To keep more in future: " +
               set_command(std::min(2 * settings_.rewind, broker::rewind.most));
    }

    std::string sentence(const client::RewindPeeked& peeked) const {
        const auto time = to_rfc3339(peeked.to);
        if (is_dry)
            return counted(peeked.count, "message") + " would come back to " + queue +
                   (is_message_id(to) ? ", sent from " : ", deleted from ") + time + " on";
        return "rewound " + queue + " to " + time + ": " + counted(peeked.count, "message") +
               " came back";
    }

    tl::unexpected<Error> explain_refusal(client::Client& client, const Error& error) const {
        if (api::is(error, broker::Reason::cannot_rewind) && broker::subscription_in(queue))
            return fail(error.code, "rewind is off for " + in_quotes(queue) +
                                        "; if it is read with cmq receive, enable it: " +
                                        set_command(broker::usual_rewind));
        auto refused =
            explained(client, "rewind", queue, api::about(error, Error::Subject::queue, queue));
        if (!api::is(error, broker::Reason::rewind_time) &&
            !api::is(error, broker::Reason::message_missing))
            return refused;
        auto& message = refused.value().message;
        if (is_message_id(to)) {
            message += ". --to ID needs a message that was sent within the last " +
                       config::format_duration(period()) + "; for older ones, give a time";
        } else if (since_ > client.broker_time()) {
            message += ". " + to_rfc3339(*since_) + " is in the future";
        } else {
            message += ". The queue restores only recent deletions" + reach(client);
        }
        return refused;
    }
};

}  // namespace

MadeCommand make_rewind() { return std::make_unique<Rewind>(); }

}  // namespace cmq::cmd
