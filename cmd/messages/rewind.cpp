// `cmq rewind` brings deleted messages back.
#include <algorithm>
#include <chrono>
#include <utility>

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

/// Returns whether the broker has refused the time or the message that --to names.
bool is_out_of_reach(const Error& error) {
    return api::is(error, broker::Reason::rewind_time) ||
           api::is(error, broker::Reason::message_missing);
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
            "was raised or when automatic history had to make room, the command restores what is "
            "left, and exits with 10.");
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
        // A duration is taken as given, so that the hint does not depend on the time of a request.
        if (since_) needed_ = ago.value_or(client.broker_time() - *since_);
        auto done = is_message_id(to) ? restore_sent(client) : restore_deleted(client);
        if (!done) return explain_refusal(client, done.error());
        if (!is_dry) CMQ_TRY(add_new_gap(client, *done));
        print(context.out, sentence(*done), rewind_record(queue, *done), form);
        if (!is_dry && done->count > 0) warn_of_quota(context, client);
        const bool is_cut = done->complete_since > done->to;
        // A longer period would not have prevented a gap.
        if (done->count == 0)
            context.err << "cmq: " << in_quotes(queue) << " has no messages that were deleted "
                        << "since then" << (is_cut ? "" : reach(client)) << '\n';
        if (!is_cut) return {};
        const auto gap = "the history of " + in_quotes(queue) + " is complete only since " +
                         to_rfc3339(*done->complete_since) +
                         ". Earlier messages may be missing, because of " +
                         (settings_.rewind_auto ? "the size limit of automatic history, " : "") +
                         "a shorter rewind period or retention, a purge, a repair or a nearly "
                         "full disk";
        if (!is_dry && to != "oldest")
            return fail(Code::partial, gap + ". Repeating the command restores nothing more");
        context.err << "cmq: warning: " << gap << '\n';
        return {};
    }

private:
    using Rewound = Result<client::RewindPeeked>;
    std::optional<Stamp> since_;           // empty for a message id, and for all that is kept
    std::chrono::milliseconds needed_{0};  // how long ago `since_` is
    broker::Attributes settings_;
    bool is_count_uncertain_ = false;  // History was lost after the messages were counted.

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

    /// Repeats the preview. Its start may have left the history meanwhile; then any gap counts.
    Rewound peek_again(client::Client& client) const {
        auto peeked =
            is_message_id(to) ? client.peek_rewind(queue, to) : client.peek_restore(queue, since_);
        if (peeked || !is_out_of_reach(peeked.error())) return peeked;
        return client.peek_restore(queue, std::nullopt);
    }

    /// Adds to the preview `done` a gap that has opened since. The rewind itself reports none.
    Status add_new_gap(client::Client& client, client::RewindPeeked& done) {
        const auto later = peek_again(client);
        if (!later)
            return fail_in("rewound " + in_quotes(queue) +
                               ", but could not check whether messages are missing",
                           later.error());
        const auto since = later->complete_since;
        is_count_uncertain_ = since > std::max(later->to, done.to) && since > done.complete_since;
        if (is_count_uncertain_) done.complete_since = since;
        return {};
    }

    /// A rewind ignores quotas. A key that may not see its namespace gets no warning.
    static void warn_of_quota(const Context& context, client::Client& client) {
        const client::SkippingFaults skipping(client);
        const auto space = client.tenants().name_space();
        if (!space) return;
        const auto used = space->usage.stored_bytes;
        const auto quota = space->quotas.stored_bytes.value_or(broker::unlimited);
        if (quota == broker::unlimited || std::cmp_less_equal(used, quota)) return;
        context.err << "cmq: warning: namespace " << in_quotes(space->name) << " now stores "
                    << rounded_size(used) << ", and its quota is "
                    << rounded_size(static_cast<std::uint64_t>(quota))
                    << "; sends may be refused until enough is consumed\n";
    }

    /// The broker restores a large history in steps, and takes one such rewind at a time.
    Status await_restored(client::Client& client) const {
        constexpr std::chrono::milliseconds interval{50};
        while (CMQ_TRY(client.queue(queue)).is_restoring) system_scheduler().pause(interval);
        return {};
    }

    /// Returns the command that gives the queue or subscription another --rewind.
    std::string set_command(const std::string& value) const {
        const bool is_queue = !broker::subscription_in(queue);
        return (is_queue ? "cmq queue set " : "cmq subscription set ") + queue + " --rewind " +
               value;
    }

    /// Returns a sentence on the setting that would have reached the time, if there is one.
    std::string advice() const {
        using std::chrono::ceil, std::chrono::hours, std::chrono::minutes, std::chrono::seconds;
        const seconds with_auto{broker::auto_rewind_for(settings_.retention)};
        const bool helps_auto = with_auto > period() && with_auto >= needed_;
        if (needed_ <= period())
            return helps_auto ? ". To keep more in future: " + set_command("auto") : "";
        const auto enough =
            needed_ > hours{3} ? seconds{ceil<hours>(needed_)} : seconds{ceil<minutes>(needed_)};
        if (const seconds most{broker::rewind.most}; enough > most)
            return ". No queue keeps one longer than " + config::format_duration(most);
        const auto text = config::format_duration(enough);
        return ". To reach that far in future" +
               std::string(helps_auto ? ", use --rewind auto, or: " : ": ") + set_command(text) +
               (enough.count() > settings_.retention ? " --retention " + text : "");
    }

    /// Says how far back the queue can be rewound, and how it keeps more.
    std::string reach(const client::Client& client) const {
        return "; it keeps a message for " + std::string(settings_.rewind_auto ? "up to " : "") +
               config::format_duration(period()) +
               " after its deletion, so the earliest possible time is " +
               to_rfc3339(client.broker_time() - period()) + " (--to oldest)" + advice();
    }

    std::string sentence(const client::RewindPeeked& peeked) const {
        const auto time = to_rfc3339(peeked.to);
        if (is_dry)
            return counted(peeked.count, "message") + " would come back to " + queue +
                   (is_message_id(to) ? ", sent from " : ", deleted from ") + time + " on";
        return "rewound " + queue + " to " + time + (is_count_uncertain_ ? ": at most " : ": ") +
               counted(peeked.count, "message") + " came back";
    }

    tl::unexpected<Error> explain_refusal(client::Client& client, const Error& error) const {
        if (api::is(error, broker::Reason::cannot_rewind) && broker::subscription_in(queue))
            return fail(error.code,
                        "rewind is off for " + in_quotes(queue) +
                            "; if it is read with cmq receive, enable it: " + set_command("auto"));
        auto refused =
            explained(client, "rewind", queue, api::about(error, Error::Subject::queue, queue));
        if (!is_out_of_reach(error)) return refused;
        auto& message = refused.value().message;
        if (is_message_id(to)) {
            message +=
                ". --to ID needs a message that is still kept, and was sent within the last " +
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
