// `cmq queue redrive`, `queue drain` and `queue copy`: messages go on to other queues.
//
// Within a broker a move is one command there. To another broker the messages are received, sent
// and deleted, in this order: after a crash some may be in both queues, but none is lost.
#include <algorithm>
#include <map>
#include <string>
#include <tuple>

#include "base/clock.h"
#include "base/hash.h"
#include "base/text.h"
#include "broker/limits.h"
#include "broker/trace_context.h"
#include "cli/arguments.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "flow/leases.h"
#include "flow/observing.h"
#include "flow/outgoing.h"
#include "flow/receiving.h"

namespace cmq::cmd {
namespace {

using Time = std::chrono::steady_clock::time_point;

/// A stream outlives the election of a leader, a restart, and a limit of requests.
constexpr std::chrono::seconds stream_timeout{60};

/// Shorter leases may end before the first renewal of all messages that are on their way.
constexpr std::chrono::seconds short_lease{10};

/// `--rate`.
class Rate {
public:
    void describe(Arguments& arguments) {
        arguments.option("--rate", rate_, "maximum messages per second",
                         count_within({1, 1'000'000, 1}));
    }
    bool is_given() const { return rate_.has_value(); }
    std::uint32_t at_once(std::uint32_t most) const {
        return rate_ ? std::clamp<std::uint32_t>(*rate_ / 10, 1, most) : most;
    }
    /// Waits until the rate allows that `gone` messages went since `begun`.
    void keep(const Interrupt& interrupt, Time begun, std::uint64_t gone) const {
        if (!rate_) return;
        const std::chrono::duration<double> due{static_cast<double>(gone) / *rate_};
        const auto left = due - (std::chrono::steady_clock::now() - begun);
        const auto pause = std::chrono::ceil<std::chrono::milliseconds>(left);
        if (pause.count() > 0) (void)interrupt.wait_for(pause);
    }

private:
    std::optional<std::uint32_t> rate_;
};

Record moving_record(const std::string& queue, const client::Moved& moved) {
    return {{{{"queue", "QUEUE"}, queue},
             {{"moved", "MOVED"}, moved.count},
             {{"left", "LEFT"}, moved.left_alone}}};
}

/// Ready messages of a queue go on within the broker.
struct Moving {
    client::Client& client;
    const Interrupt& interrupt;
    Progress& progress;
    const Rate& rate;
    std::string queue, to;  // `to` empty: each goes back to where it came from
    std::uint64_t target;   // messages at the start; what comes later stays
    std::string again;      // the command that continues after an error

    Status run(client::Moved& all) const {
        const auto begun = std::chrono::steady_clock::now();
        const auto at_once = rate.at_once(broker::redrive.most);
        for (auto from = std::optional<std::uint64_t>(0); from && !interrupt.happened();) {
            const auto left = target - std::min(target, all.count + all.left_alone);
            const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(at_once, left));
            if (count == 0) return {};
            const auto moved = CMQ_TRY(explain(client, "move messages from", queue,
                                               client.move_messages(queue, to, *from, count)));
            all.count += moved.count;
            all.left_alone += moved.left_alone;
            if (!moved.full.empty())
                return fail(
                    all.count > 0 ? Code::partial : Code::exists,
                    "queue \"" + moved.full + "\" is full; make room, and go on with: " + again);
            from = moved.next;
            progress.show(all.count, share_of(all.count, target));
            rate.keep(interrupt, begun, all.count);
        }
        return {};
    }
};

struct QueueRedrive final : Command {
    QueueRedrive() : Command("queue redrive", "Move dead letters back to their source queues") {}
    std::string queue;
    Rate rate;
    bool is_dry = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Appends each dead letter to the queue it came from, and resets its receive count. "
            "Messages that were sent directly to this queue stay; to move all messages to one "
            "queue, use cmq queue drain. If a queue is full, the command stops without losing "
            "messages; make room and run it again.");
        arguments.about(
            "A transaction whose producers were queried but never committed or rolled it back also "
            "becomes a dead letter. Redriving it delivers the message, although it was never "
            "committed.");
        arguments.queue(queue);
        rate.describe(arguments);
        arguments.flag("--dry-run", is_dry,
                       "show how many messages would go to each queue, without moving any");
        arguments.output({Format::plain, Format::json},
                         keys_of(moving_record({}, client::Moved{})));
        arguments.connects();
        arguments.example("cmq queue redrive failed --dry-run", "preview the redrive");
        arguments.example("cmq queue redrive failed --rate 100",
                          "move at most 100 messages per second");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto details = CMQ_TRY(explain(client, "redrive", queue, client.queue(queue)));
        const Interrupt interrupt([&client] { client.cancel(); });
        Progress progress(context.err, context.progress(), "moved");
        const Moving moving{client, interrupt, progress,      rate,
                            queue,  {},        details.ready, "cmq " + path + ' ' + queue};
        if (is_dry) return look(context, moving, form);
        client::Moved all;
        const auto ended = moving.run(all);
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        if (!ended && all.count == 0) return ended;
        const auto& below = details.attributes.dead_letters;
        print(context.out,
              "moved " + counted(all.count, "message") + stayed(all) +
                  (all.count > 0 || below.empty() ? ""
                                                  : "; its own dead letters are in \"" + below +
                                                        "\": cmq queue redrive " + below),
              moving_record(queue, all), form);
        return ended;
    }

private:
    std::string stayed(const client::Moved& moved) const {
        if (moved.left_alone == 0) return {};
        return "; " + counted(moved.left_alone, "message") +
               " left: sent here directly, or their queue no longer exists. To move them: cmq "
               "queue "
               "drain " +
               queue + " QUEUE";
    }

    Status look(Context& context, const Moving& moving, const Form& form) const {
        std::map<std::string, std::uint64_t> origins;
        std::uint64_t seen = 0, next = 0;
        const auto note = [&](const client::PeekedMessage& message) -> Result<bool> {
            ++origins[message.origin ? message.origin->queue : ""];
            ++seen;
            moving.progress.show(seen, share_of(seen, moving.target));
            return !moving.interrupt.happened();
        };
        CMQ_TRY(look_through(moving.client, queue, "ready", next, note));
        if (moving.interrupt.happened()) {
            context.status = exit_code::interrupted;
            return {};
        }
        moving.progress.clear();
        client::Moved all;
        std::string where;
        for (const auto& [name, count] : origins) {
            const auto target = name.empty()
                                    ? Result<client::QueueDetails>(fail(Code::not_found, ""))
                                    : moving.client.queue(name);
            if (!target && !name.empty() && !is_queue_missing(target.error()))
                return tl::unexpected(target.error());
            (target ? all.count : all.left_alone) += count;
            if (target) where += "; " + std::to_string(count) + " to " + name;
        }
        print(context.out, "would move " + counted(all.count, "message") + where + stayed(all),
              moving_record(queue, all), form);
        return {};
    }
};

/// The queue that messages go to, here or at the broker of a context.
struct Destination {
    std::string queue;    // empty: the same name
    std::string context;  // empty: the same broker

    void describe(Arguments& arguments) {
        arguments
            .optional("to", queue,
                      "destination queue; with --to-context, defaults to the same name")
            .offers(Offer::queue);
        arguments
            .option("--to-context", context,
                    "context of the destination broker; see cmq context list")
            .placeholder("NAME")
            .offers(Offer::context);
    }

    /// errors  invalid: neither a queue nor a context is given.
    Status check(const std::string& source) {
        if (queue.empty() && context.empty())
            return fail(Code::invalid, "TO is missing: the queue that gets the messages");
        if (queue.empty()) queue = source;
        return {};
    }

    /// `here` is how the source is reached.
    Result<client::Options> options(const Context& around, const client::Options& here) const {
        auto options = here;
        if (!context.empty()) {
            Context there(around.out, around.err, around.in, around.commands);
            there.take(GivenSettings{{std::string(config::setting::context), context}});
            auto known = there.client_options();
            if (!known) return fail(known.error().code, "--to-context: " + known.error().message);
            options = *std::move(known);
            options.deadline = here.deadline;
        }
        options.patience = stream_timeout;
        return options;
    }

    /// As people see it: "orders" at prod.
    std::string text() const {
        return '"' + queue + '"' + (context.empty() ? "" : " at " + context);
    }
};

/// errors  invalid: a message is larger than `queue` takes.
Status check_sizes(const client::QueueDetails& queue, const std::string& context_option,
                   std::span<const std::string> bodies, const client::SendOptions& options) {
    const auto most = static_cast<std::size_t>(queue.attributes.max_message_bytes);
    std::size_t beside = 0;
    for (const auto& [name, value] : options.attributes)
        if (!broker::is_trace_context(name, value)) beside += name.size() + value.size();
    // The attributes of SQS have their own rules, which are left to the broker.
    const auto is_note = [](const auto& one) { return one.first.starts_with(broker::note_prefix); };
    if (std::ranges::any_of(options.attributes, is_note)) beside = 0;
    for (const auto& body : bodies) {
        const auto bytes = body.size() + beside;
        if (bytes <= most) continue;
        return fail(Code::invalid, "it has " + std::to_string(bytes) + " bytes, and \"" +
                                       queue.name + "\" takes " + std::to_string(most) +
                                       " at most. To change that: cmq queue set " + queue.name +
                                       " --max-message-size " +
                                       std::to_string((bytes + 1023) / 1024) + "KiB" +
                                       context_option);
    }
    return {};
}

/// Both ends, with the queues as they are at the start.
struct Ends {
    client::Options here, there;
    client::Client source, target;
    client::QueueDetails from, to;
    std::string context_option;  // leads to the target: " --context prod"

    static Result<Ends> open(const Context& context, const std::string& attempt,
                             const std::string& queue, const Destination& destination) {
        auto here = CMQ_TRY(context.client_options());
        auto there = CMQ_TRY(destination.options(context, here));
        if (here.endpoints == there.endpoints && queue == destination.queue)
            return fail(Code::invalid, "\"" + queue +
                                           "\" is both source and target; name another queue, or "
                                           "another broker with --to-context");
        auto source = CMQ_TRY(client::Client::open(here));
        auto target = CMQ_TRY(client::Client::open(there));
        auto from = CMQ_TRY(explain(source, attempt, queue, source.queue(queue)));
        auto to = explain(target, attempt + " to", destination.queue,
                          target.queue(destination.queue), Advice::create);
        const auto context_option =
            destination.context.empty() ? "" : " --context " + shell_word(destination.context);
        if (!to && is_about_creating(to.error())) to.error().message += context_option;
        if (!to) return tl::unexpected(std::move(to).error());
        return Ends{std::move(here), std::move(there), std::move(source), std::move(target),
                    std::move(from), *std::move(to),   context_option};
    }

    bool is_one_broker() const { return here.endpoints == there.endpoints; }
    Outbox::Pace pace() const {
        return to.attributes.fifo ? Outbox::Pace::single : Outbox::Pace::ahead;
    }
    /// Must not outlive the ends.
    Outbox::Target as_target(std::string attempt, const Interrupt& interrupt) const {
        Outbox::Target made{to.name, std::move(attempt),
                            [this](auto bodies, const auto& options) -> Result<client::Call> {
                                CMQ_TRY(check_sizes(to, context_option, bodies, options));
                                return client::sending(to.name, bodies, options);
                            }};
        made.gives_up = [&interrupt] { return interrupt.is_urgent(); };
        return made;
    }

private:
    static bool is_about_creating(const Error& error) {
        return error.message.find("cmq queue create") != std::string::npos;
    }
};

OutgoingMessage outgoing(const client::KnownMessage& message) {
    OutgoingMessage made{message.body, {}, parse_digits(message.id).value_or(0)};
    made.options.group = message.group;
    made.options.attributes = message.attributes;
    made.options.tags = message.tags;
    made.options.routing_key = message.routing_key;
    return made;
}

/// Sends received messages to another broker, and deletes them here once they are stored there.
///
/// After a crash they are received here again, though they may be stored there already. The next
/// run must then send the same batches with the same deduplication ids. So the id of a batch is
/// made of the queue, the id and the time of the first receive of each message, which only a rewind
/// changes. A batch has only messages that were received equally often, and is deleted as a whole:
/// what a run leaves begins with a whole batch.
class Transfer final : public Sink {
public:
    Transfer(Ends& ends, Leases& leases, const Interrupt& interrupt, Progress& progress,
             const Rate& rate, std::ostream& err)
        : ends_(ends),
          leases_(leases),
          interrupt_(interrupt),
          rate_(rate),
          queue_(ends.from.id + ' ' + std::to_string(milliseconds_of(ends.from.created))),
          deletes_(ends.source, ends.from.name, progress, "moved"),
          outbox_(ends.target, ends.as_target("move messages to", interrupt), ends.pace(), err,
                  [this](auto messages, auto) { remove(messages); }) {}

    std::uint32_t most() const override { return rate_.at_once(broker::batch.most); }

    Status take(const std::vector<client::Message>& messages) override {
        std::vector<OutgoingMessage> all;
        for (const auto& message : messages) {
            leases_.hold(message);
            const auto id = parse_digits(message.id).value_or(0);
            if (const auto earlier = held_.find(id); earlier != held_.end()) {
                // Its lease ended while it was on its way; only the new handle deletes it.
                leases_.let_go(std::exchange(earlier->second.handle, message.handle));
                continue;
            }
            if (const auto stored = stored_.find(id);
                stored != stored_.end() && stored->second == identity_of(message)) {
                // Its lease ended before the delete, which therefore failed.
                leases_.let_go(message.handle);
                delete_here({message.handle});
                continue;
            }
            auto& one = all.emplace_back(outgoing(message));
            one.part = message.receives;
            one.origin = queue_ + ' ' + message.id + ' ' +
                         std::to_string(milliseconds_of(message.first_received));
            held_[one.number] = {message.handle, message.receives, identity_of(message)};
        }
        taken_ += all.size();
        for (auto& one : all) CMQ_TRY(outbox_.add(std::move(one)));
        // Nothing more of a FIFO group comes before these are deleted, and a pause for the rate may
        // be long.
        if (ends_.from.attributes.fifo || rate_.is_given()) CMQ_TRY(outbox_.send_waiting());
        rate_.keep(interrupt_, begun_, taken_);
        return {};
    }

    std::uint64_t taken() const override { return outbox_.sent(); }

    /// Releases here what was not stored there.
    Status finish() override {
        if (outbox_.stopped_at() == 0 && !interrupt_.happened()) (void)outbox_.send_waiting();
        auto sent = outbox_.finish();
        const auto undeleted = deletes_.finish();
        // What may be stored there keeps the time of its first receive, so that the next run sends
        // it under the same id. That counts as a failed receive, which must not be the last one.
        std::vector<std::string> unseen, maybe_sent;
        const auto most = static_cast<std::uint64_t>(ends_.from.attributes.max_receives);
        for (const auto& [id, held] : held_) {
            const bool may_fail = most == 0 || held.receives < most;
            const bool is_unknown = may_fail && outbox_.unknown().contains(id);
            (is_unknown ? maybe_sent : unseen).push_back(held.handle);
        }
        const auto& [source, name] = std::tie(ends_.source, ends_.from.name);
        (void)give_back(source, name, maybe_sent, Returned::failed, &leases_);
        (void)give_back(source, name, unseen, Returned::unseen, &leases_);
        if (!sent) return sent;
        if (undeleted == 0) return {};
        return fail(Code::partial, counted(undeleted, "message") + " moved but not deleted here");
    }

private:
    /// Tells apart messages that may share an id, such as dead letters of one publish. The time of
    /// the first receive would not do: releasing a message unseen resets it.
    static std::uint64_t identity_of(const client::Message& message) {
        const auto enqueued = static_cast<std::uint64_t>(milliseconds_of(message.enqueued));
        const std::string origin = message.origin ? message.origin->queue : "";
        return xxh3(message.body, xxh3(origin, enqueued));
    }

    void remove(std::span<const OutgoingMessage> messages) {
        std::vector<std::string> handles;
        for (const auto& message : messages) {
            const auto held = held_.extract(message.number);
            leases_.let_go(held.mapped().handle);
            handles.push_back(held.mapped().handle);
            if (stored_.size() == remembered_max) stored_.erase(stored_.begin());
            stored_[message.number] = held.mapped().identity;
        }
        delete_here(std::move(handles));
    }

    void delete_here(std::vector<std::string> handles) {
        const bool is_ahead = !ends_.from.attributes.fifo;
        deletes_.add(std::move(handles), is_ahead ? Deletes::Pace::ahead : Deletes::Pace::single);
    }

    Ends& ends_;
    Leases& leases_;
    const Interrupt& interrupt_;
    const Rate& rate_;
    const Time begun_ = std::chrono::steady_clock::now();
    std::uint64_t taken_ = 0;
    const std::string queue_;  // identifies the queue among all brokers
    struct Held {
        std::string handle;
        std::uint64_t receives = 0;
        std::uint64_t identity = 0;
    };
    std::map<std::uint64_t, Held> held_;                   // by id; not stored there yet
    static constexpr std::size_t remembered_max = 10'000;  // far more than are on their way
    std::map<std::uint64_t, std::uint64_t> stored_;  // identities of the latest stored there, by id
    Deletes deletes_;
    Outbox outbox_;
};

struct QueueDrain final : Command {
    QueueDrain() : Command("queue drain", "Move all messages to another queue or broker") {}
    std::string queue;
    Destination to;
    Rate rate;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Moves the messages that are ready at the start, in order. In-flight and delayed "
            "messages stay. Within one broker, a message keeps its id and may exceed the "
            "destination's --max-message-size.");
        arguments.about(
            "With --to-context, a message is deleted from the source only after the other broker "
            "has stored it, and is hidden from other consumers in the meantime. If the command "
            "fails, nothing is lost: run it again soon, with the same --rate. After `kill -9`, up "
            "to 400 messages that were in transit may be stored twice.");
        arguments.queue(queue);
        to.describe(arguments);
        rate.describe(arguments);
        arguments.output({Format::plain, Format::json},
                         keys_of(moving_record({}, client::Moved{})));
        arguments.connects();
        arguments.example("cmq queue drain failed orders",
                          "move the messages in failed to orders, wherever they came from");
    }

    Status run(Context& context) override {
        CMQ_TRY(to.check(queue));
        const auto form = CMQ_TRY(context.form());
        auto ends = CMQ_TRY(Ends::open(context, "drain", queue, to));
        const Interrupt interrupt([&ends] {
            ends.source.cancel();
            ends.target.cancel();
        });
        Progress progress(context.err, context.progress(), "moved");
        client::Moved all;
        const auto ended = ends.is_one_broker() ? move(ends, interrupt, progress, all)
                                                : transfer(context, ends, interrupt, progress, all);
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        if (!ended && all.count == 0) return ended;
        const bool is_whole = ended && !interrupt.happened();
        const auto after = is_whole ? ends.source.queue(queue) : ends.from;
        all.left_alone = after ? after->undeleted() : 0;
        if (!is_whole) all.left_alone -= std::min(all.left_alone, all.count);
        print(context.out,
              "moved " + counted(all.count, "message") + " to " + to.text() +
                  left(all.left_alone, is_whole),
              moving_record(queue, all), form);
        return interrupt.happened() ? Status{} : ended;
    }

private:
    std::string left(std::uint64_t count, bool is_whole) const {
        if (count == 0) return {};
        return "; " + std::to_string(count) + " left in \"" + queue + '"' +
               (is_whole ? ": in flight, delayed or new" : "; run it again");
    }

    Status move(Ends& ends, const Interrupt& interrupt, Progress& progress,
                client::Moved& all) const {
        const Moving moving{
            ends.source, interrupt, progress,        rate,
            queue,       to.queue,  ends.from.ready, "cmq " + path + ' ' + queue + ' ' + to.queue};
        return moving.run(all);
    }

    Status transfer(Context& context, Ends& ends, const Interrupt& interrupt, Progress& progress,
                    client::Moved& all) const {
        const std::chrono::seconds lease{ends.from.attributes.visibility_timeout};
        // An outage of the target lasts longer than some leases.
        Leases leases(CMQ_TRY(client::Client::open(renewing(ends.here))), queue,
                      std::max(lease, stream_timeout));
        Transfer sink(ends, leases, interrupt, progress, rate, context.err);
        Receiving::Options options{queue};
        options.until = Until::drained;
        options.target = ends.from.ready;
        options.quota = std::make_shared<Quota>(options.target);
        options.deadline = ends.here.deadline;
        options.timeout = CMQ_TRY(context.timeout());
        if (!ends.from.attributes.fifo && !rate.is_given()) options.ahead = lease;
        if (lease < short_lease) options.hides_for = stream_timeout;
        const auto received = Receiving(ends.source, interrupt, progress, options).run(sink);
        const auto finished = sink.finish();
        all.count = sink.taken();
        return finished ? received : finished;
    }
};

/// next  what --from takes to go on; empty: all were copied.
Record moving_record(const std::string& queue, std::uint64_t copied, const std::string& next) {
    return {{{{"queue", "QUEUE"}, queue},
             {{"copied", "COPIED"}, copied},
             {{"next", "NEXT"}, or_none(next)}}};
}

/// Where a copy begins: "960.17" is a sequence number, and the number of the run that it continues.
/// It sends the same batches with the same deduplication ids as that run, so that those without an
/// answer are not stored twice. A new run copies everything once more.
struct Place {
    std::uint64_t sequence = 0;
    std::uint64_t run = random_number();

    static Result<Place> parse(const std::string& text) {
        const auto dot = std::min(text.find('.'), text.size());
        const auto sequence = parse_digits(text.substr(0, dot));
        const auto run = dot == text.size() ? random_number() : parse_digits(text.substr(dot + 1));
        if (!sequence || !run)
            return fail(Code::invalid, "--from: \"" + text +
                                           "\" is neither a sequence number nor what an earlier "
                                           "copy said");
        return Place{*sequence, *run};
    }
    std::string text() const { return std::to_string(sequence) + '.' + std::to_string(run); }
};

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
            "may then be stored twice. It stops at a damaged message and prints how to skip it.");
        arguments.queue(queue);
        to.describe(arguments);
        arguments
            .option(
                "--from", from,
                "start at this sequence number, or at the position printed by an interrupted copy")
            .placeholder("PLACE");
        arguments.output({Format::plain, Format::json}, keys_of(moving_record({}, 0, {})));
        arguments.connects();
        arguments.example("cmq queue copy orders failed", "copy the messages in orders to failed");
        arguments.example("cmq queue copy orders failed --to-context dev",
                          "copy them to a queue on the broker of the context dev");
    }

    Status run(Context& context) override {
        CMQ_TRY(to.check(queue));
        auto place = CMQ_TRY(Place::parse(from));
        const auto form = CMQ_TRY(context.form());
        auto ends = CMQ_TRY(Ends::open(context, "copy", queue, to));
        const Interrupt interrupt([&ends] {
            ends.source.cancel();
            ends.target.cancel();
        });
        Progress progress(context.err, context.progress(), "copied");
        Outbox outbox(ends.target, ends.as_target("copy messages to", interrupt), ends.pace(),
                      context.err, [this](auto messages, auto) {
                          for (const auto& message : messages) sequences_.erase(message.number);
                      });
        const auto read = copy(ends, interrupt, progress, outbox, place);
        const auto finished = outbox.finish();
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        const bool is_certain = !finished && finished.error().code != Code::unknown_outcome;
        if (is_certain && outbox.sent() == 0) return finished;
        const auto at = sequences_.find(outbox.stopped_at());
        if (at != sequences_.end()) place.sequence = at->second;
        const bool is_all = read && *read && at == sequences_.end();
        const auto next = is_all ? "" : place.text();
        print(context.out,
              "copied " + counted(outbox.sent(), "message") + " to " + to.text() +
                  (is_all ? "" : "; for the rest, run it again with --from " + next),
              moving_record(queue, outbox.sent(), next), form);
        if (interrupt.happened()) return {};
        if (!finished) return finished;
        CMQ_TRY(read);
        return {};
    }

private:
    /// Copies from `place` on, and advances it. False: it was interrupted.
    Result<bool> copy(Ends& ends, const Interrupt& interrupt, Progress& progress, Outbox& outbox,
                      Place& place) {
        const auto all = ends.from.undeleted();
        for (std::uint64_t read = 0; !interrupt.happened();) {
            const auto page =
                explain(ends.source, "copy", queue,
                        ends.source.peek(queue, {peeked_at_once, "undeleted", place.sequence}));
            if (!page) {
                CMQ_TRY(outbox.send_waiting());
                return tl::unexpected(page.error());
            }
            for (const auto& message : page->messages) {
                if (read == all) break;
                if (message.phase == "damaged") {
                    CMQ_TRY(outbox.send_waiting());
                    return stop_at_damage(message, place);
                }
                ++read;
                place.sequence = message.sequence + 1;
                CMQ_TRY(outbox.add(copy_of(message, ends.source.broker_time(), place.run)));
            }
            progress.show(outbox.sent(), share_of(read, all));
            if (read == all || !page->next) {
                CMQ_TRY(outbox.send_waiting());
                return true;
            }
            place.sequence = *page->next;
        }
        CMQ_TRY(outbox.send_waiting());
        return false;
    }

    /// Later messages must not overtake it: a node that is away may still have its body.
    static Result<bool> stop_at_damage(const client::PeekedMessage& message, Place& place) {
        place.sequence = message.sequence;
        auto behind = place;
        ++behind.sequence;
        return fail(
            Code::partial,
            "message " + message.id +
                " is damaged; if a node is down, start it, wait ten seconds and use --from " +
                place.text() + "; to skip the message: --from " + behind.text());
    }

    OutgoingMessage copy_of(const client::PeekedMessage& message, Stamp now, std::uint64_t run) {
        auto made = outgoing(message);
        made.options.delay = delay_left(message, now).value_or(std::chrono::seconds{0});
        made.origin = std::to_string(run) + ' ' + message.id + ' ' +
                      std::to_string(made.options.delay.count());
        sequences_[made.number] = message.sequence;
        return made;
    }

    std::map<std::uint64_t, std::uint64_t> sequences_;  // by id, of what is not stored there yet
};

}  // namespace

MadeCommand make_queue_redrive() { return std::make_unique<QueueRedrive>(); }
MadeCommand make_queue_drain() { return std::make_unique<QueueDrain>(); }
MadeCommand make_queue_copy() { return std::make_unique<QueueCopy>(); }

}  // namespace cmq::cmd
