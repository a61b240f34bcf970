// `cmq receive` takes messages out of a queue.
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

#include "base/clock.h"
#include "base/text.h"
#include "cli/attributes.h"
#include "cli/errors.h"
#include "cmd/commands.h"
#include "flow/delivery.h"
#include "flow/execution.h"
#include "flow/observing.h"
#include "flow/receiving.h"

namespace cmq::cmd {
namespace {

using std::chrono::milliseconds;

constexpr broker::Range programs_at_once{1, 256, 1};

bool is_reader_gone() {
    pollfd watched{STDOUT_FILENO, 0, 0};
    return ::poll(&watched, 1, 0) > 0 && (watched.revents & POLLERR) != 0;
}

bool is_pipe(int descriptor) {
    struct stat about {};
    return ::fstat(descriptor, &about) == 0 && (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode));
}

/// The common part of `receive` and `subscribe`: prints messages, or runs a program for each.
struct Taking : Command {
    using Command::Command;
    std::string queue;
    std::optional<std::uint32_t> count;
    std::optional<milliseconds> wait;
    std::optional<std::chrono::seconds> hides_for;
    bool drains = false, follows = false, keeps = false, is_base64 = false, has_nuls = false;
    std::optional<std::string> program;
    std::uint32_t parallel = 1;
    std::vector<std::string> words;

    void describe_output(Arguments& arguments) {
        arguments.about(
            "A program given after -- is run for each message in turn, with the body on its "
            "standard input. The body is passed exactly as it was sent, usually without a trailing "
            "newline, so in a shell use $(cat) rather than read. No shell is involved unless you "
            "name one.\n\n"
            "The program's environment has CMQ_QUEUE, CMQ_MESSAGE_ID, CMQ_MESSAGE_HANDLE, "
            "CMQ_MESSAGE_ENQUEUED, CMQ_MESSAGE_RECEIVES, CMQ_MESSAGE_GROUP, CMQ_MESSAGE_TAGS and, "
            "for a dead letter, CMQ_DEAD_LETTER_FROM. A message attribute such as order-id becomes "
            "CMQ_ATTRIBUTE_ORDER_ID.\n\n"
            "The message stays hidden from other consumers while the program runs. It is deleted "
            "if the program exits with 0. Otherwise it is released when cmq exits or, with "
            "--follow, immediately; repeated failures delay redelivery by the queue's "
            "--retry-delay, or by up to its visibility timeout. The exit status is 1 if the "
            "program failed for every message, and 10 if it failed for some.\n\n"
            "After SIGINT or SIGTERM, cmq lets the running program finish (Ctrl-C on a terminal "
            "also reaches the program), deletes or releases its message, and exits with 130. A "
            "second signal stops cmq immediately.");
        arguments.words_behind(
            "program", words,
            "program to run for each message, and its arguments; with --exec, only the arguments");
        arguments
            .option("--exec", program, "run this program for each message instead of printing it")
            .placeholder("PROGRAM")
            .offers(Offer::file);
        arguments.flag("--base64", is_base64, "decode bodies that were sent with --base64");
        arguments.flag("--null", has_nuls, "end each body with NUL instead of a newline");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson, Format::raw},
                         message_keys());
        arguments.connects();
    }

    Status take_messages(Context& context) {
        name_program();
        CMQ_TRY(check(context));
        auto form = CMQ_TRY(context.form());
        if (has_nuls && (form.format == Format::json || form.format == Format::ndjson))
            return fail(Code::invalid,
                        "--null separates bodies, and JSON needs none: leave it out");
        const auto broker = CMQ_TRY(context.client_options());
        std::vector<client::Client> clients;
        for (std::uint32_t at = 0; at < parallel; ++at)
            clients.push_back(CMQ_TRY(client::Client::open(broker)));
        const auto cancel = [&clients] {
            for (auto& client : clients) client.cancel();
        };
        const auto details = CMQ_TRY(ask_details(clients.front()));
        const Interrupt interrupt(cancel, program ? -1 : STDOUT_FILENO);
        Progress progress(context.err, context.progress_beside_results(), "received");
        ExecutionAccount account;
        std::unique_ptr<Leases> leases;
        if (program) leases = CMQ_TRY(make_leases(broker, details));
        std::vector<std::unique_ptr<Sink>> sinks;
        for (auto& client : clients)
            sinks.push_back(program
                                ? make_execution(client, *leases, progress, account, details)
                                : make_delivery(client, progress, printer(context, std::move(form)),
                                                details, broker));
        auto options = plan(details, broker.deadline);
        options.timeout = CMQ_TRY(context.timeout());
        options.each_round = each_round(clients.front());
        std::vector<std::unique_ptr<Receiving>> all;
        for (auto& client : clients)
            all.push_back(std::make_unique<Receiving>(client, interrupt, progress, options));
        const auto received = run_all(all, sinks, *options.quota, cancel);
        Status finished;
        for (const auto& sink : sinks)
            if (auto ended = sink->finish(); !ended) finished = std::move(ended);
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        return verdict(context, *sinks.front(), received, finished);
    }

    /// Before each request.
    virtual std::function<void()> each_round(client::Client&) {
        return [] {};
    }

private:
    MessagePrinter printer(Context& context, Form form) const {
        return {context.out, std::move(form), has_nuls ? Separator::nul : Separator::line};
    }

    /// Returns the first error. When one of them cannot go on, the others end, too. They are
    /// cancelled repeatedly, since their next request may only be starting.
    static Status run_all(const std::vector<std::unique_ptr<Receiving>>& all,
                          const std::vector<std::unique_ptr<Sink>>& sinks, const Quota& quota,
                          const std::function<void()>& cancel) {
        constexpr int pause = 50;  // ms
        std::vector<Status> ends(all.size());
        std::atomic<std::size_t> running = all.size();
        const auto run = [&](std::size_t at) {
            ends[at] = all[at]->run(*sinks[at]);
            --running;
            for (; quota.is_closed() && running > 0; ::poll(nullptr, 0, pause)) cancel();
        };
        std::vector<std::thread> others;
        for (std::size_t at = 1; at < all.size(); ++at) others.emplace_back(run, at);
        run(0);
        for (auto& other : others) other.join();
        const auto bad = std::ranges::find_if(ends, [](const Status& end) { return !end; });
        return bad == ends.end() ? Status{} : *bad;
    }

    /// So many that it is worth asking for the next ones before these are dealt with.
    bool wants_many() const { return count.value_or(1) > 4 * broker::batch.most; }

    /// Empty when the details are not needed, which saves a request.
    Result<client::QueueDetails> ask_details(client::Client& client) const {
        if (!drains && !program && !wants_many()) return client::QueueDetails{};
        return explain(client, "receive from", queue, client.queue(queue), Advice::create);
    }

    Receiving::Options plan(const client::QueueDetails& details,
                            std::optional<Receiving::Time> deadline) const {
        Receiving::Options options{queue};
        options.until = drains ? Until::drained : follows ? Until::interrupted : Until::counted;
        options.target = drains ? details.ready : count.value_or(1);
        options.quota = std::make_shared<Quota>(follows ? UINT64_MAX : options.target, parallel);
        options.wait = wait;
        options.deadline = deadline;
        options.hides_for = hides_for;
        // Until --visibility-timeout is applied to a message, the queue's own timeout counts.
        const std::chrono::seconds own{details.attributes.visibility_timeout};
        if (goes_ahead(details)) options.ahead = std::min(lease(details), own);
        if (drains && keeps) options.comes_again = lease(details);
        if (!program) options.is_reader_gone = is_reader_gone;
        return options;
    }

    Status verdict(const Context& context, const Sink& sink, const Status& received,
                   const Status& finished) const {
        if (context.status != exit_code::done) return {};
        if (!received && received.error().code == Code::io) return received;
        CMQ_TRY(received);
        CMQ_TRY(finished);
        if (sink.taken() == 0) return fail(Code::empty, "no message in \"" + queue + '"');
        return {};
    }

    Status check(const Context& context) const {
        if (int{drains} + int{follows} + int{count.has_value()} > 1)
            return fail(Code::invalid, "give one of --count, --drain and --follow only");
        if (count && *count == 0) return fail(Code::invalid, "--count must be 1 or more");
        if (drains && wait) return fail(Code::invalid, "--drain does not wait; leave out --wait");
        if (program) return check_program(context);
        if (parallel > 1) return fail(Code::invalid, "--parallel is for the programs of --exec");
        return {};
    }

    /// `cmq receive orders -- jq .id` runs jq.
    void name_program() {
        if (program || words.empty()) return;
        program = words.front();
        words.erase(words.begin());
    }

    Status check_program(const Context& context) const {
        if (keeps || has_nuls || context.has_given(config::setting::output))
            return fail(
                Code::invalid,
                "--exec neither prints messages nor keeps them: leave out -o, --null and --no-ack");
        auto found = cmd::check_program(*program);
        if (!found && program->find(' ') != program->npos)
            found.error().message += "; there is no shell: give its arguments after --";
        return found;
    }

    Coding coding() const { return is_base64 ? Coding::base64 : Coding::none; }

    Result<std::unique_ptr<Leases>> make_leases(const client::Options& broker,
                                                const client::QueueDetails& details) const {
        return std::make_unique<Leases>(CMQ_TRY(client::Client::open(renewing(broker))), queue,
                                        lease(details));
    }

    /// Returns nothing if the broker does not answer.
    std::unique_ptr<Leases> leases_for_waiting(const client::Options& broker) const {
        auto client = client::Client::open(renewing(broker));
        const auto details = client ? client->queue(queue) : tl::unexpected(client.error());
        auto leases = details ? make_leases(broker, *details) : tl::unexpected(details.error());
        return leases ? *std::move(leases) : nullptr;
    }

    std::chrono::seconds lease(const client::QueueDetails& details) const {
        return hides_for.value_or(std::chrono::seconds{details.attributes.visibility_timeout});
    }

    std::unique_ptr<Sink> make_execution(client::Client& client, Leases& leases, Progress& progress,
                                         ExecutionAccount& account,
                                         const client::QueueDetails& details) const {
        Execution::Options options{queue, {*program}};
        options.words.insert(options.words.end(), words.begin(), words.end());
        options.pause_max = lease(details);
        options.release = follows ? Execution::Release::at_failure : Execution::Release::at_end;
        options.dead_letters = details.attributes.dead_letters;
        // With --max-age or --follow nobody knows which failed messages became dead letters.
        if (details.attributes.max_age == 0 && !follows)
            options.max_receives = static_cast<std::uint64_t>(details.attributes.max_receives);
        options.queue_retries = details.attributes.retry_delay > 0;
        options.coding = coding();
        return std::make_unique<Execution>(client, leases, progress, account, std::move(options));
    }

    /// In a queue that keeps the order, nothing of a group comes before the deletes are done.
    bool goes_ahead(const client::QueueDetails& details) const {
        return (drains || wants_many()) && !program && !details.attributes.fifo;
    }

    std::unique_ptr<Sink> make_delivery(client::Client& client, Progress& progress,
                                        MessagePrinter printer, const client::QueueDetails& details,
                                        const client::Options& broker) const {
        const auto reader = is_pipe(STDOUT_FILENO) ? is_reader_gone : std::function<bool()>();
        const auto after = keeps ? After::keep : After::remove;
        return std::make_unique<Delivery>(
            client, std::move(printer), progress,
            Delivery::Options{queue, after, coding(), reader, goes_ahead(details), follows,
                              keeps ? std::function<std::unique_ptr<Leases>()>()
                                    : [this, broker] { return leases_for_waiting(broker); },
                              broker.deadline});
    }
};

struct Receive final : Taking {
    Receive() : Taking("receive", "Receive, print and delete messages") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "A message is deleted only after it has been written to standard output without error "
            "and, if that is a pipe, read from it. Messages that were received but not printed or "
            "not read are released immediately; after `kill -9` they are redelivered when their "
            "visibility timeout expires. A program such as head may read more than it prints, so "
            "use --count to take an exact number of messages.");
        arguments.about(
            "--wait is how long the broker may hold a request while the queue is empty; it "
            "defaults to the queue's --polling-wait or, if --timeout is given, to all of that "
            "time. --timeout limits the whole command, but a running program is allowed to finish. "
            "The exit status is 4 if no message arrived, and 5 if --timeout expired first.");
        arguments.about(
            "With --follow, if the broker becomes unreachable, cmq reports that on standard error "
            "and waits for it to return; a broker that is unreachable at the start is an error. "
            "--follow and --drain also wait while the broker throttles receives.");
        arguments.about(
            "Read the output while the command runs, or redirect it to a file. If nothing reads "
            "the pipe, --follow prints one message and waits; --drain and --count continue, and "
            "delete the printed messages when they finish.");
        arguments.queue(queue);
        arguments.option("--count", count, "number of messages to receive (default: 1)");
        arguments.option("--wait", wait, "how long to wait for the next message");
        arguments.flag("--drain", drains, "receive as many messages as are ready at the start");
        arguments.flag("--follow", follows, "keep receiving until interrupted");
        describe_output(arguments);
        arguments.option("--parallel", parallel,
                         "number of programs to run at once (one per group in a FIFO queue)",
                         count_within(programs_at_once));
        arguments.flag("--no-ack", keeps,
                       "do not delete messages; they are redelivered after the visibility timeout");
        arguments.option("--visibility-timeout", hides_for,
                         "override the queue's visibility timeout",
                         seconds_within(broker::visibility_timeout));
        arguments.example("cmq receive orders --wait 5s",
                          "print the next message, or exit with 4 if none arrives in 5 seconds");
        arguments.example("cmq receive orders --follow -o 'template={id} {body:json}'",
                          "print each message on one line as it arrives");
        arguments.example("cmq receive orders -- sh -c 'order=$(cat); echo \"got $order\"'",
                          "process the next message with a shell script");
        arguments.example("cmq receive orders -- sh -c 'cat > $CMQ_MESSAGE_ID'",
                          "save the next message to a file, then delete it from the queue");
    }

    Status run(Context& context) override { return take_messages(context); }
};

struct Subscribe final : Taking {
    Subscribe() : Taking("subscribe", "Subscribe to a topic, or print what is published to it") {}
    std::string topic;
    std::optional<std::string> name;
    SubscribeOptions given;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Without NAME, prints messages published from now on, until interrupted. This "
            "temporary subscription is deleted on exit, or after five minutes without contact.");
        arguments.about(
            "With NAME, creates a durable subscription. --to delivers its messages to a queue, or "
            "pushes them to an HTTP endpoint. Without --to, they are kept for up to a day for `cmq "
            "receive TOPIC.NAME`. If the subscription already exists with these options, nothing "
            "changes; if its options differ, the exit status is 7.");
        arguments.required("topic", topic, "topic name");
        arguments.optional("name", name, "name of the durable subscription to create");
        describe_filter(arguments, given.tags, given.bindings);
        describe_target(arguments, given);
        describe_output(arguments);
        arguments.example("cmq subscribe news --tag sport",
                          "print messages tagged sport as they are published");
        arguments.example("cmq subscribe news audit --to queue:audit",
                          "deliver a copy of every message to the queue \"audit\"");
        arguments.example("cmq subscribe news web --to https://example.com/hook",
                          "POST each message to a webhook, in order");
    }

    Status run(Context& context) override {
        auto options = CMQ_TRY(checked(given));
        if (!name &&
            options != client::SubscribeOptions{.tags = options.tags, .bindings = options.bindings})
            return fail(Code::invalid, "--to and what belongs to it need a NAME: cmq subscribe " +
                                           topic + " NAME ...");
        if (name) CMQ_TRY(check_named(context, options));
        auto client = CMQ_TRY(context.connect());
        if (name) {
            options = CMQ_TRY(suited(client, topic, std::move(options)));
            const auto subscribed = cmd::subscribe(client, topic, *name, options);
            if (!subscribed && subscribed.error().code == Code::exists)
                if (const auto present = client.topics().subscription(topic, *name))
                    return compare(context, *present, options);
            if (!subscribed) return subscribed;
            context.out << "subscribed " << topic << '.' << *name << '\n';
            return {};
        }
        live_ = CMQ_TRY(LiveSubscription::begin(client, topic, std::move(options)));
        queue = live_->queue();
        follows = true;
        const auto taken = take_messages(context);
        if (const auto ended = live_->end(client); taken && !ended)
            context.err << "cmq: " << ended.error().message << '\n';
        return taken;
    }

    std::function<void()> each_round(client::Client& client) override {
        return [this, &client] { live_->renew(client); };
    }

private:
    /// A script may subscribe each time that it runs.
    Status compare(Context& context, const client::SubscriptionDetails& present,
                   client::SubscribeOptions options) const {
        if (given.bindings.empty()) options.bindings.clear();  // `#` was not asked for
        const auto full_name = topic + '.' + *name;
        const auto advice = "To change it: cmq subscription set " + topic + ' ' + *name;
        CMQ_TRY(check_same("subscription \"" + full_name + '"', settings_of(present),
                           settings_of(changed(present, options)), advice));
        if (!options.secret.empty() && options.secret != present.secret)
            return fail(Code::exists, "subscription \"" + full_name +
                                          "\" exists already, and may have another secret. " +
                                          advice);
        context.out << "unchanged " << full_name << '\n';
        return {};
    }

    Status check_named(const Context& context, const client::SubscribeOptions& options) const {
        if (program || has_nuls || is_base64 || !words.empty() ||
            context.has_given(config::setting::output))
            return fail(Code::invalid,
                        "with a NAME nothing is printed: leave out --exec, -o, --null and "
                        "--base64; cmq receive " +
                            topic + '.' + *name + " has them");
        if (options.to.empty() && is_pushed(options))
            return fail(Code::invalid,
                        "--parallel, --retry, --content and --secret-file need --to and an "
                        "endpoint");
        return {};
    }

    std::optional<LiveSubscription> live_;  // without a NAME
};

}  // namespace

MadeCommand make_subscribe() { return std::make_unique<Subscribe>(); }

MadeCommand make_receive() { return std::make_unique<Receive>(); }

}  // namespace cmq::cmd
