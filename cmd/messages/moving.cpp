// `cmq queue redrive`, `queue drain` and `queue copy`: messages go on to other queues.
#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "api/attributes.h"
#include "base/text.h"
#include "cli/arguments.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "flow/inspect/selection.h"
#include "flow/transfer/transfer.h"

namespace cmq::cmd {
namespace {

void describe_rate(Arguments& arguments, Rate& rate) {
    arguments.option("--rate", rate.limit, "maximum rate of messages, as N[/s|/m|/h]",
                     rate_within(broker::delivery_rate));
}

Record moving_record(const std::string& queue, const client::Moved& moved) {
    return {{{{"queue", "QUEUE"}, queue},
             {{"moved", "MOVED"}, moved.count},
             {{"left", "LEFT"}, moved.left_alone}}};
}

Record redrive_record(const std::string& queue, const client::Moved& moved) {
    auto record = moving_record(queue, moved);
    record.fields.push_back({{"uncommitted", "UNCOMMITTED"}, moved.skipped_transactions});
    return record;
}

struct QueueRedrive final : Command {
    QueueRedrive() : Command("queue redrive", "Move dead letters back to their source queues") {}
    std::string queue;
    Rate rate;
    Selection selection;
    bool is_dry = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Appends each dead letter to the queue it came from, and resets its receive count. "
            "Messages that were sent directly to this queue stay; to move all messages to one "
            "queue, use cmq queue drain. If a queue is full, the command stops without losing "
            "messages; make room and run it again.");
        arguments.about(
            "A pending transaction also becomes a dead letter if no producer commits it or rolls "
            "it back when the broker asks. It was never committed, so it stays "
            "unless --id names it. If the command skips one, it exits with 10.");
        arguments.about(
            "With --id or --match, only the selected dead letters move, even if they are in flight "
            "or wait behind others of their group. If an id is not found, the exit status is 3, or "
            "10 if other messages were moved. With TOPIC.SUBSCRIPTION, the dead letters of that "
            "subscription move back to it from its dead-letter queue.");
        arguments.queue(queue).help = "dead-letter queue, or TOPIC.SUBSCRIPTION";
        selection.describe(arguments);
        describe_rate(arguments, rate);
        arguments.flag("--dry-run", is_dry,
                       "show how many messages would go to each queue, without moving any");
        arguments.output({Format::plain, Format::json},
                         keys_of(redrive_record({}, client::Moved{})));
        arguments.connects_to_namespace();
        arguments.example("cmq queue redrive failed --dry-run", "preview the redrive");
        arguments.example("cmq queue redrive failed --rate 100",
                          "move at most 100 messages per second");
        arguments.example("cmq queue redrive failed --match '/customer == 42'",
                          "move only the dead letters of one customer");
    }

    Status run(Context& context) override {
        CMQ_TRY(selection.check());
        const auto form = CMQ_TRY(context.form());
        auto options = CMQ_TRY(context.client_options());
        rate.deadline = options.deadline;
        auto client = CMQ_TRY(client::Client::open(std::move(options)));
        const auto details = CMQ_TRY(explain(client, "redrive", queue, client.queue(queue)));
        const Interrupt interrupt([&client] { client.cancel(); });
        const bool is_subscription = broker::subscription_in(queue).has_value();
        const bool selects = is_dry || is_subscription || selection.is_given();
        Progress progress(context.err, context.progress(), selects ? "checked" : "moved");
        if (selects) {
            SelectionPass pass{
                client, {system_scheduler(), interrupt, progress}, selection, queue, "redrive"};
            pass.batch_size = rate.at_once(broker::selected_max);
            pass.skips_uncommitted = selection.ids.empty();
            if (is_subscription) {
                pass.origin = std::exchange(pass.queue, details.attributes.dead_letters);
                if (pass.queue.empty())
                    return fail(Code::invalid, in_quotes(queue) + " has no dead-letter queue");
            }
            return is_dry ? look(context, pass, form) : move_selected(context, pass, form);
        }
        const Moving moving{client,
                            {system_scheduler(), interrupt, progress},
                            rate,
                            queue,
                            {},
                            details.ready,
                            "cmq " + path + ' ' + queue};
        client::Moved all;
        const auto ended = moving.run(all);
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        if (!ended && all.count == 0) return ended;
        const auto& below = details.attributes.dead_letters;
        print(context.out,
              "moved " + counted(all.count, "message") + stayed(context, all) +
                  (all.count > 0 || below.empty()
                       ? ""
                       : "; its own dead letters are in \"" + below + "\": cmq queue redrive " +
                             below + context.namespace_option()),
              redrive_record(queue, all), form);
        if (!ended || interrupt.happened()) return ended;
        return check_none_skipped(all.skipped_transactions, queue);
    }

private:
    std::string stayed(const Context& context, const client::Moved& moved) const {
        std::string text;
        if (moved.skipped_transactions > 0)
            text = "; skipped " + counted(moved.skipped_transactions, "uncommitted transaction") +
                   " (to deliver one, give its --id)";
        if (moved.left_alone == 0) return text;
        return text + "; " + counted(moved.left_alone, "message") +
               " left: sent here directly, or their queue no longer exists, or this key may not "
               "send to it. To move them: cmq queue drain " +
               queue + " QUEUE" + context.namespace_option();
    }

    Status move_selected(Context& context, const SelectionPass& pass, const Form& form) const {
        const auto& environment = pass.environment;
        const auto begun = environment.scheduler.steady();
        client::Moved all;
        const auto result = pass.run([&](const SelectedBatch& batch) -> Status {
            rate.keep(environment, begun, all.count);
            if (environment.interrupt.happened()) return {};
            auto moved = pass.client.redrive_selected(pass.queue, batch.messages);
            if (!moved) return pass.failed(std::move(moved).error());
            all.count += moved->count;
            all.left_alone += moved->left_alone;
            if (!moved->full.empty())
                return fail(all.count > 0 ? Code::partial : Code::exists,
                            in_quotes(moved->full) + " is full; make room, and run this again");
            CMQ_TRY(check_arrival(*moved, all.count));
            return {};
        });
        environment.progress.clear();
        if (environment.interrupt.happened()) context.status = exit_code::interrupted;
        if (!result && all.count == 0) return tl::unexpected(result.error());
        if (result) all.skipped_transactions = result->skipped_transactions;
        print(context.out, "moved " + counted(all.count, "message") + stayed(context, all),
              redrive_record(queue, all), form);
        if (!result) return tl::unexpected(result.error());
        CMQ_TRY(pass.verdict(*result, all.count, context.err));
        if (environment.interrupt.happened()) return {};
        return check_none_skipped(all.skipped_transactions, queue);
    }

    Status look(Context& context, const SelectionPass& pass, const Form& form) const {
        std::map<std::string, std::uint64_t> origins;
        client::Moved all;
        const auto note = [&](const SelectedBatch& batch) -> Status {
            for (const auto& origin : batch.origins) ++origins[origin];
            return {};
        };
        const auto result = CMQ_TRY(pass.run(note));
        pass.environment.progress.clear();
        if (pass.environment.interrupt.happened()) {
            context.status = exit_code::interrupted;
            return {};
        }
        all.skipped_transactions = result.skipped_transactions;
        std::string where;
        for (const auto& [name, count] : origins) {
            const auto target = name.empty()
                                    ? Result<client::QueueDetails>(fail(Code::not_found, ""))
                                    : pass.client.queue(name);
            if (!target && !name.empty() && !is_queue_missing(target.error()) &&
                target.error().code != Code::forbidden)
                return tl::unexpected(target.error());
            (target ? all.count : all.left_alone) += count;
            if (target) where += "; " + std::to_string(count) + " to " + name;
        }
        print(context.out,
              "would move " + counted(all.count, "message") + where + stayed(context, all),
              redrive_record(queue, all), form);
        return pass.verdict(result, all.count, context.err);
    }
};

/// The queue that messages go to, here or at the broker of a context.
struct Destination {
    std::string queue;    // empty: the same name
    std::string context;  // empty: the same broker
    std::chrono::milliseconds patience = stream_patience;

    void describe(Arguments& arguments) {
        arguments
            .optional("to", queue,
                      "destination queue; with --to-context, defaults to the same name")
            .never_empty()
            .offers(Offer::queue);
        arguments
            .option("--to-context", context,
                    "context of the destination broker; see cmq context list")
            .placeholder("NAME")
            .never_empty()
            .offers(Offer::context);
    }

    /// errors  invalid: neither a queue nor a context is given, or it names a subscription.
    Status check(const std::string& source) {
        if (queue.empty() && context.empty())
            return fail(Code::invalid, "TO is missing: the queue that gets the messages");
        if (queue.empty()) queue = source;
        if (broker::subscription_in(queue))
            return fail(Code::invalid, "TO must be a queue, and " + in_quotes(queue) +
                                           " is the name of a subscription");
        return {};
    }

    /// `here` is how the source is reached.
    Result<client::Options> options(const Context& around, const client::Options& here) const {
        auto options = here;
        if (!context.empty()) {
            const auto there = around.of_context(context);
            auto known = there.client_options();
            if (!known) return fail(known.error().code, "--to-context: " + known.error().message);
            options = *std::move(known);
            options.deadline = here.deadline;
            options.retry_for = here.retry_for;
        }
        options.patience = patience;
        return options;
    }

    /// As people see it: "orders" at prod.
    std::string text() const {
        return '"' + queue + '"' + (context.empty() ? "" : " at " + context);
    }
};

/// A context may name the same broker with the key of another namespace.
Result<bool> is_one_namespace(Ends& ends) {
    if (ends.here.endpoints != ends.there.endpoints) return false;
    const auto &ours = ends.here.signer, &theirs = ends.there.signer;
    if (ours.secret_id == theirs.secret_id && ours.space == theirs.space) return true;
    const auto source = CMQ_TRY(ends.source.tenants().name_space({}));
    return CMQ_TRY(ends.target.tenants().name_space({})).number == source.number;
}

Result<Ends> open_ends(const Context& context, const std::string& attempt, const std::string& queue,
                       const Destination& destination) {
    auto here = CMQ_TRY(context.client_options());
    auto there = CMQ_TRY(destination.options(context, here));
    auto source = CMQ_TRY(client::Client::open(here));
    auto target = CMQ_TRY(client::Client::open(there));
    auto from = CMQ_TRY(explain(source, attempt, queue, source.queue(queue)));
    auto to = explain(target, attempt + " to", destination.queue, target.queue(destination.queue),
                      Advice::create);
    const auto context_option =
        destination.context.empty() ? "" : " --context " + shell_word(destination.context);
    if (!to && to.error().cause == Error::Cause::missing) to.error().message += context_option;
    if (!to) return tl::unexpected(std::move(to).error());
    Ends ends{std::move(here), std::move(there), std::move(source), std::move(target),
              std::move(from), *std::move(to),   context_option,    queue};
    if (queue == destination.queue && CMQ_TRY(is_one_namespace(ends)))
        return fail(Code::invalid, "\"" + queue +
                                       "\" is both source and target; name another queue, or "
                                       "another broker with --to-context");
    return ends;
}

struct QueueDrain final : Command {
    QueueDrain() : Command("queue drain", "Move all messages to another queue or broker") {}
    std::string queue;
    Destination to;
    Rate rate;
    std::optional<std::int64_t> most;
    bool allows_oversize = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Moves the messages that are ready at the start, in order. In-flight and delayed "
            "messages stay. Within one broker, a message keeps its id. The command stops at a "
            "message that exceeds the destination's --max-message-size, unless it is a dead letter "
            "of that queue or you give --allow-oversize. It skips transactions that were never "
            "committed, and then exits with 10.");
        arguments.about(
            "With --to-context, a message is deleted from the source only after the other broker "
            "has stored it, and is hidden from other consumers in the meantime. If the command "
            "fails, nothing is lost: run it again soon, with the same --rate. After `kill -9`, up "
            "to 400 messages that were in transit may be stored twice.");
        arguments.queue(queue).help = "queue name, or TOPIC.SUBSCRIPTION";
        to.describe(arguments);
        arguments.option("--count", most, "move at most this many messages",
                         count_within({1, 1'000'000'000, 1}));
        describe_rate(arguments, rate);
        arguments.flag("--allow-oversize", allows_oversize,
                       "also move messages above the destination's --max-message-size");
        arguments.output({Format::plain, Format::json},
                         keys_of(moving_record({}, client::Moved{})));
        arguments.retries("10s, or 1m for another broker");
        arguments.connects_to_namespace();
        arguments.example("cmq queue drain failed orders",
                          "move the messages in failed to orders, wherever they came from");
    }

    Status run(Context& context) override {
        CMQ_TRY(to.check(queue));
        const auto form = CMQ_TRY(context.form());
        if (to.context.empty()) to.patience = client::Options{}.patience;  // There is no stream.
        auto ends = CMQ_TRY(open_ends(context, "drain", queue, to));
        const bool is_local = CMQ_TRY(is_one_namespace(ends));
        if (allows_oversize && !is_local)
            return fail(Code::invalid,
                        "--allow-oversize works only within one namespace of one broker; raise the "
                        "--max-message-size of " +
                            to.text() + " instead");
        rate.deadline = ends.here.deadline;
        if (most) ends.most = static_cast<std::uint64_t>(*most);
        const Interrupt interrupt([&ends] {
            ends.source.cancel();
            ends.target.cancel();
        });
        Progress progress(context.err, context.progress(), "moved");
        client::Moved all;
        const Environment environment{system_scheduler(), interrupt, progress};
        const auto ended =
            is_local ? move(ends, environment, all) : transfer(context, ends, environment, all);
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        if (all.uncommitted > 0)
            context.err << "cmq: warning: moved "
                        << counted(all.uncommitted, "uncommitted transaction") << '\n';
        if (!ended && all.count == 0 && !interrupt.happened()) return ended;
        const bool is_whole = ended && !interrupt.happened();
        const auto after = is_whole ? ends.source.queue(queue) : ends.from;
        all.left_alone = after ? after->undeleted() : 0;
        if (!is_whole) all.left_alone -= std::min(all.left_alone, all.count);
        print(context.out,
              "moved " + counted(all.count, "message") + " to " + to.text() + left(all, is_whole),
              moving_record(queue, all), form);
        if (interrupt.happened()) return {};
        return ended ? check_none_skipped(all.skipped_transactions, queue) : ended;
    }

private:
    std::string left(const client::Moved& moved, bool is_whole) const {
        if (moved.left_alone == 0) return {};
        auto text = "; " + std::to_string(moved.left_alone) + " left in " + in_quotes(queue);
        if (most || moved.skipped_transactions > 0) return text;
        return text + (is_whole ? ": in flight, delayed or new" : "; run it again");
    }

    Status move(Ends& ends, const Environment& environment, client::Moved& all) const {
        using Oversize = client::Client::Oversize;
        const Moving moving{ends.source,
                            environment,
                            rate,
                            queue,
                            to.queue,
                            ends.to_move(),
                            "cmq " + path + ' ' + queue + ' ' + to.queue +
                                (allows_oversize ? " --allow-oversize" : ""),
                            allows_oversize ? Oversize::allow : Oversize::refuse,
                            ends.here,
                            most.has_value()};
        CMQ_TRY(moving.run(all));
        // Between shards, a deleted target sends messages back after they were counted.
        const auto target = ends.source.queue(to.queue);
        if (target || !is_queue_missing(target.error())) return {};
        return fail(Code::partial,
                    to.text() +
                        " was deleted meanwhile; the messages that had not arrived are back in " +
                        in_quotes(queue));
    }

    Status transfer(Context& context, Ends& ends, const Environment& environment,
                    client::Moved& all) const {
        if (ends.from.attributes.pause > 0 && ends.from.ready > 0)
            return fail(Code::exists,
                        in_quotes(queue) +
                            " is paused, so nothing can be received for another broker. Resume it, "
                            "or drain it to another queue of this broker first");
        const auto timeout = CMQ_TRY(context.timeout());
        auto moved = transfer_messages(ends, environment, rate, timeout, context.err);
        all.count = moved.count;
        all.skipped_transactions = moved.skipped_transactions;
        return std::move(moved.ended);
    }
};

/// next  what --from takes to go on; empty: all were copied.
Record moving_record(const std::string& queue, std::uint64_t copied, const std::string& next) {
    return {{{{"queue", "QUEUE"}, queue},
             {{"copied", "COPIED"}, copied},
             {{"next", "NEXT"}, or_none(next)}}};
}

struct QueueCopy final : Command {
    QueueCopy() : Command("queue copy", "Copy messages to another queue or broker") {}
    std::string queue;
    Destination to;
    std::string from = "0";

    void describe(Arguments& arguments) override {
        arguments.about(
            "Copies the messages that are in the queue at the start, in order, including in-flight "
            "and delayed ones; copies keep the remaining delay. Consumers of QUEUE are not "
            "affected. If the command is interrupted, it prints how to resume; a delayed message "
            "may then be stored twice. It stops at a damaged message and prints how to skip it. "
            "Transactions that were never committed are skipped, and the exit status is then 10.");
        arguments.queue(queue);
        to.describe(arguments);
        arguments
            .option(
                "--from", from,
                "start at this sequence number, or at the position printed by an interrupted copy")
            .placeholder("PLACE");
        arguments.output({Format::plain, Format::json}, keys_of(moving_record({}, 0, {})));
        arguments.retries("10s, or 1m for the destination");
        arguments.connects_to_namespace();
        arguments.example("cmq queue copy orders failed", "copy the messages in orders to failed");
        arguments.example("cmq queue copy orders failed --to-context dev",
                          "copy them to a queue on the broker of the context dev");
    }

    Status run(Context& context) override {
        CMQ_TRY(to.check(queue));
        const auto place = CMQ_TRY(Place::parse(from));
        const auto form = CMQ_TRY(context.form());
        auto ends = CMQ_TRY(open_ends(context, "copy", queue, to));
        const Interrupt interrupt([&ends] {
            ends.source.cancel();
            ends.target.cancel();
        });
        Progress progress(context.err, context.progress(), "copied");
        const auto copied =
            Copying(ends, {system_scheduler(), interrupt, progress}, context.err).run(place);
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        const bool is_certain = !copied.sent && copied.sent.error().code != Code::unknown_outcome;
        if (is_certain && copied.count == 0 && !interrupt.happened()) return copied.sent;
        const auto next = copied.rest ? copied.rest->text() : "";
        print(context.out,
              "copied " + counted(copied.count, "message") + " to " + to.text() +
                  (copied.rest ? "; for the rest, run it again with --from " + next : ""),
              moving_record(queue, copied.count, next), form);
        if (interrupt.happened()) return {};
        CMQ_TRY(copied.sent);
        CMQ_TRY(copied.read);
        return check_none_skipped(copied.skipped_transactions, queue);
    }
};

}  // namespace

MadeCommand make_queue_redrive() { return std::make_unique<QueueRedrive>(); }
MadeCommand make_queue_drain() { return std::make_unique<QueueDrain>(); }
MadeCommand make_queue_copy() { return std::make_unique<QueueCopy>(); }

}  // namespace cmq::cmd
