// `cmq receive` takes messages out of a queue.
#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "base/text.h"
#include "cli/access.h"
#include "cli/attributes.h"
#include "cli/errors.h"
#include "cli/webhook.h"
#include "cmd/commands.h"
#include "config/values.h"
#include "flow/inspect/observing.h"
#include "flow/process/process_tree.h"
#include "flow/receive/consumer.h"
#include "flow/receive/printer.h"
#include "flow/send/outgoing.h"

namespace cmq::cmd {
namespace {

using std::chrono::milliseconds;

constexpr broker::Range failing_exit_statuses{1, 255, 1};
constexpr broker::Range lambda_batch{1, 10, 10}, plain_batch{1, 1'000, 1};
/// The default limits of a watcher's backlog. A watcher is a `cmq subscribe` that prints.
constexpr std::int64_t watcher_messages = 10'000, watcher_bytes = std::int64_t{16} << 20;

bool is_runnable(const std::string& name) { return check_program(name).has_value(); }

/// The common part of `receive` and `subscribe`: prints messages, or runs a program for each.
struct Taking : Command {
    using Command::Command;
    std::string queue, worker_name;
    std::optional<std::uint32_t> count;
    std::optional<milliseconds> wait, idle;
    std::optional<std::chrono::seconds> hides_for;
    bool drains = false, follows = false, keeps = false, is_base64 = false, has_nuls = false;
    bool empties = false, awaits_reader = false, ignores_reader = false;
    bool has_abandoned_broker = false;  // set by take_messages
    JobRules rules;
    std::optional<std::string> together, runtime;
    std::uint32_t parallel = 1;
    std::vector<std::string> program;                 // with its arguments
    std::function<void(client::Client&)> keep_alive;  // as in Consumer::Options
    std::optional<receiving::MissedMessages> missed;  // of a watcher

    bool has_program() const { return !program.empty(); }

    void describe_output(Arguments& arguments) {
        arguments.about(
            "A program given after -- is run for each message in turn, with the body on its "
            "standard input. Text without a final newline gets one, unless --exact or --base64 is "
            "given. No shell is involved unless you name one.\n\n"
            "The program's environment has CMQ_QUEUE, CMQ_MESSAGE_ID, CMQ_MESSAGE_HANDLE, "
            "CMQ_MESSAGE_ENQUEUED, CMQ_MESSAGE_RECEIVES, CMQ_MESSAGE_GROUP, CMQ_MESSAGE_PRIORITY, "
            "CMQ_MESSAGE_TAGS and, for a dead letter, CMQ_DEAD_LETTER_FROM. A message attribute "
            "such as order-id becomes CMQ_ATTRIBUTE_ORDER_ID. The program's own cmq commands "
            "inherit --namespace if they use the same endpoint and key.\n\n"
            "The message stays hidden from other consumers while the program runs. It is deleted "
            "if the program exits with 0. Otherwise it is released when cmq exits or, with "
            "--follow, immediately; repeated failures delay redelivery by the queue's "
            "--retry-delay, or by up to its visibility timeout. The exit status is 1 if the "
            "program failed for every message, and 10 if it failed for some.\n\n"
            "After SIGINT or SIGTERM, cmq lets the running program finish, deletes or releases "
            "its message, and exits with 130. A run that fails after the signal uses up no "
            "attempt. Ctrl-C on a terminal also reaches the program, so its message is released "
            "even if it exits with 0. A second signal kills the program with its descendants.");
        arguments
            .words_behind("program", program, "program to run for each message, and its arguments")
            .excludes({"--output", "--null"});
        arguments.flag(
            "--arg", rules.body_as_argument,
            "pass the body as the last argument, or in place of each argument that is exactly {}");
        arguments.flag("--replace", rules.placeholders.is_on,
                       "like --arg, but also inside arguments, and with {.} (no extension), {/} "
                       "(base name), {//} (directory), {/.}, {#} (job number) and {%} (slot)");
        arguments
            .option("--colsep", rules.placeholders.separator,
                    "with --replace, split the body at this regular expression into {1}, {2}, ...")
            .placeholder("REGEX");
        arguments.flag("--csv", rules.placeholders.is_csv,
                       "with --replace, read the body as a row of CSV, as cmq send --csv sends it");
        arguments.flag("--base64", is_base64, "decode bodies that were sent with --base64");
        arguments.flag(
            "--exact", rules.is_exact,
            "print or pass bodies byte for byte, without adding a newline; with --colsep, "
            "keep the quotes of cells");
        arguments.flag("--null", has_nuls, "end each body with NUL instead of a newline")
            .excludes({"--exact"});
        arguments.flag("--await-reader", awaits_reader,
                       "delete a message only once it was read from the pipe (the default)");
        arguments
            .flag("--no-await-reader", ignores_reader,
                  "delete a message once it is written, even if it is never read")
            .excludes({"--await-reader"});
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson, Format::raw},
                         receiving::message_keys());
        arguments.connects_to_namespace();
    }

    Status take_messages(Context& context) {
        CMQ_TRY(rules.placeholders.check(program, is_runnable));
        if (rules.placeholders.is_on) rules.body_as_argument = true;
        rules.placeholders.keeps_quotes =
            rules.is_exact && rules.placeholders.separator && !rules.placeholders.is_csv;
        CMQ_TRY(check());
        const auto body_in = !rules.body_as_argument ? BodyIn::input
                             : rules.batch_size > 1U ? BodyIn::batch_arguments
                                                     : BodyIn::arguments;
        if (!rules.lambda) CMQ_TRY(rules.placeholders.check_script(program, body_in));
        auto form = CMQ_TRY(context.form());
        if (rules.is_exact && !has_program()) {
            if (context.has_given(config::setting::output) && form.format != Format::raw)
                return fail(Code::invalid, "--exact prints only the bodies: leave out -o");
            form.format = Format::raw;
        }
        if (has_nuls && (form.format == Format::json || form.format == Format::ndjson))
            return fail(Code::invalid,
                        "--null separates bodies, and JSON needs no separator: leave out --null");
        rules.together = kept_together();
        rules.has_one_output = is_same_file(STDOUT_FILENO, STDERR_FILENO);
        rules.has_terminal = context.reader_of_err() == Reader::terminal;
        CMQ_TRY(check_braces(context));
        reserve_open_files(parallel, rules, context.err);
        auto options = CMQ_TRY(consumer_options(context));
        const auto output = monitor_standard_output();
        options.rules.awaits_reader =
            output->is_pipe() && !ignores_reader && !rules.lambda && rules.output_to.empty();
        if (options.rules.awaits_reader) options.job_output = output.get();
        auto consumer = CMQ_TRY(Consumer::open(std::move(options)));
        const Interrupt interrupt([&consumer] { consumer.cancel(); },
                                  has_program() ? -1 : STDOUT_FILENO,
                                  has_program() ? kill_children : nullptr);
        const bool shares_output = rules.together == Together::none && rules.output_to.empty();
        Progress progress(context.err,
                          shares_output ? context.progress_beside_results() : context.progress(),
                          has_program() ? "done" : "received");
        const Environment environment{system_scheduler(), interrupt, progress};
        auto consumed =
            has_program() ? consumer.execute(environment)
                          : consumer.print(environment, *output, printer(context, std::move(form)));
        const bool is_cut_short = interrupt.happened() || (!consumed && output->is_reader_gone());
        if (is_cut_short && output->is_pipe()) offer_rewind(context, consumer, progress);
        has_abandoned_broker = consumer.has_abandoned_broker();
        if (!interrupt.happened() && !is_quietly_empty(context, consumed)) return consumed;
        context.status = interrupt.happened() ? exit_code::interrupted : exit_code::empty;
        return {};
    }

    /// Call it before a client starts its threads.
    Status prepare_for_programs(const Context& context) {
        context.pass_namespace_to_jobs();
        return has_program() ? leave_process_one() : Status{};
    }

private:
    /// An empty queue is no news for a worker or a drain, and cron would mail the line.
    bool is_quietly_empty(const Context& context, const Status& consumed) const {
        return !consumed && consumed.error().code == Code::empty && (has_program() || drains) &&
               context.reader_of_err() != Reader::terminal;
    }

    /// Unread messages that are kept are not lost, so only --follow waits for them without a limit.
    ReaderWait::Mode reader_mode() const {
        if (ignores_reader) return ReaderWait::Mode::never;
        return keeps && !follows && !awaits_reader ? ReaderWait::Mode::until_stalled
                                                   : ReaderWait::Mode::always;
    }

    /// Printed messages may have been lost in the buffers of a pipeline. Jobs would run again.
    void offer_rewind(const Context& context, Consumer& consumer, Progress& progress) const {
        const bool is_temporary = keep_alive != nullptr;
        if (is_temporary || has_program()) return;
        if (const auto to = consumer.rewind_target())
            progress.say(
                "to restore what any consumer deleted since this command began: cmq rewind " +
                queue + " --to " + *to + context.namespace_option());
    }

    Together kept_together() const {
        if (together)
            return together == "lines"  ? Together::lines
                   : together == "jobs" ? Together::jobs
                                        : Together::none;
        return parallel > 1 ? Together::lines : Together::none;
    }

    Status check_braces(const Context& context) const {
        if (rules.lambda) return {};  // {} is a handler's usual response
        auto unfilled = program;
        if (rules.body_as_argument) {
            if (const auto warning = rules.placeholders.code_warning(unfilled))
                context.err << "cmq: warning: " << *warning << '\n';
            std::erase(unfilled, "{}");
        }
        if (!rules.placeholders.is_on && has_brace_syntax(program)) return {};
        CMQ_TRY(rules.placeholders.check_unfilled(unfilled));
        for (const auto& warning : rules.placeholders.warnings(unfilled))
            context.err << "cmq: warning: " << warning << '\n';
        return {};
    }

    MessagePrinter printer(Context& context, Form form) const {
        const auto line = line_separator(chosen_end(false).count == 1, is_base64);
        return {context.out, std::move(form), has_nuls ? Separator::nul : line};
    }

    receiving::End chosen_end(bool has_timeout) const {
        using receiving::End;
        if (follows) return End::never();
        if (drains) return End::when_drained(0);
        if (empties || idle) return End::when_empty(idle.value_or(milliseconds{0}), wait);
        const auto batch = rules.lambda ? rules.lambda->batch_size : rules.batch_size;
        auto end = End::after(count.value_or(batch.value_or(1)),
                              !wait && has_timeout ? receiving::forever : wait);
        end.is_one_batch = batch && !count;
        return end;
    }

    Result<Consumer::Options> consumer_options(const Context& context) {
        Consumer::Options options{queue};
        options.timeout = CMQ_TRY(context.timeout());
        options.end = chosen_end(options.timeout.has_value());
        options.hides_for = hides_for;
        options.keeps = keeps;
        options.reader = reader_mode();
        options.coding = is_base64 ? Coding::base64 : Coding::none;
        options.program = program;
        options.parallel = parallel;
        options.rules = rules;
        options.broker = CMQ_TRY(context.client_options());
        auto& label = options.broker.signer.label;
        // Without their process ids, the commands of a shell loop count as one consumer.
        const bool is_brief = has_program() ? options.end.count == 1 : !follows;
        label = {"cmq[" + (is_brief ? "once" : std::to_string(::getpid())) + ']', worker_name};
        if (has_program())
            label.program += ' ' + to_utf8_lossy(program[0].substr(program[0].rfind('/') + 1));
        options.keep_alive = keep_alive;
        if (missed) options.missed = &*missed;
        return options;
    }

    Status check() const {
        const std::string until = idle ? "--until-idle" : "--until-empty";
        if ((empties || idle) && keeps)
            return fail(
                Code::invalid,
                "with --no-ack the queue never gets empty; use --drain instead of " + until);
        if (worker_name.size() > broker::consumer_label_bytes_max || !is_utf8(worker_name))
            return fail(Code::invalid, "--name takes up to 128 bytes of UTF-8");
        if (count && *count == 0) return fail(Code::invalid, "--count must be 1 or more");
        if (has_program()) return check_program();
        if (rules.batch_size)
            return fail(
                Code::invalid,
                "--batch-size needs a program after --; to print several messages, use --count");
        if (parallel > 1) return fail(Code::invalid, "--parallel needs a program after --");
        if (rules.body_as_argument) return fail(Code::invalid, "--arg needs a program after --");
        return {};
    }

    Status check_program() const {
        if (rules.batch_size && std::ranges::any_of(program, names_message_variable))
            return fail(Code::invalid,
                        "a batch has only CMQ_QUEUE and the CMQ_MESSAGE_ID of its first message: "
                        "take the other variables out of the command, or leave out --batch-size");
        const bool is_for_newlines = rules.is_exact && !rules.placeholders.keeps_quotes;
        if (is_for_newlines && rules.body_as_argument && rules.output_to.empty())
            return fail(Code::invalid, "an argument never gets a newline: leave out --exact");
        if (is_for_newlines && rules.sends_lines)
            return fail(Code::invalid, "--lines takes the newlines off: leave out --exact");
        if (broker::subscription_in(rules.output_to))
            return fail(Code::invalid, "--output-to takes a queue, not a subscription");
        if (rules.timeout == milliseconds{0})
            return fail(Code::invalid,
                        "--job-timeout must be more than 0; for no limit, leave it out");
        if (const auto listed = rules.timeout ? ProcessTree::check_available() : Status{}; !listed)
            return fail(Code::invalid, "--job-timeout could not find a program's children: " +
                                           listed.error().message);
        auto found = cmd::check_program(program[0]);
        if (!found && program[0].find(' ') != std::string::npos)
            found.error().message += "; there is no shell: give each word after -- separately";
        return found;
    }
};

struct Receive final : Taking {
    Receive() : Taking("receive", "Receive, print and delete messages") {}
    bool is_lambda = false, is_sns = false, has_timing = false;
    std::optional<std::uint32_t> batch_size;

    void describe_lambda(Arguments& arguments) {
        arguments.about(
            "With --lambda-event the program gets a batch of messages on its standard input, as "
            "the "
            "JSON event that AWS Lambda makes for SQS. Its output must be empty or end with a JSON "
            "response. Messages listed in the response's batchItemFailures fail, and the others "
            "are "
            "deleted; an invalid response, or an exit status other than 0, fails the whole batch. "
            "The program must read the whole event. Without --count, --drain, --follow or "
            "--until-empty, one batch is processed.");
        arguments.about(
            "With --runtime the program keeps running, and fetches such batches from the runtime "
            "API of AWS Lambda, or CMQ events from the runtime API of Tencent's SCF, on a loopback "
            "port. It is restarted after an exit or a timeout. If it fails before it fetches its "
            "first event, cmq releases the batch and exits with 1.");
        Words unfit{"--arg",       "--replace",      "--base64",         "--exact",
                    "--output-to", "--await-reader", "--no-await-reader"};
        arguments
            .option("--runtime", runtime, "run the program as a function, with this runtime API")
            .one_of({"lambda", "scf"})
            .goes_with("program")
            .excludes(unfit);
        unfit.emplace_back("--runtime");
        arguments
            .flag("--lambda-event", is_lambda,
                  "give the program a batch as the SQS event of AWS Lambda")
            .goes_with("program")
            .excludes(unfit);
        arguments.flag(
            "--sns-event", is_sns,
            "give a Lambda function an SNS event, with one message, instead of an SQS event");
        arguments.flag("--lambda-timing", has_timing,
                       "retry a failed message when Lambda would: after its visibility timeout, or "
                       "with --sns-event after one minute and then two");
    }

    void describe_batches(Arguments& arguments) {
        arguments.about(
            "With --batch-size, one run gets several bodies as lines, or with --arg as arguments, "
            "and the CMQ_MESSAGE_ID of the first. Exit status 0 deletes them all, and any other "
            "fails them all. So does input that was read only in part; if none was read, cmq "
            "releases the batch and exits with 2. These run in a batch of one: a message that was "
            "delivered before or is on its "
            "last attempt, a job with a result, and a body that cannot be one line or one "
            "argument. In a larger batch, --dead-letter-exit is an ordinary failure. Without "
            "--count, --drain, --follow or --until-empty, one batch is processed. A function's "
            "event has up to 10 messages; the default is 10, or 1 for scf.");
        arguments
            .option("--batch-size", batch_size,
                    "maximum bodies for one run, as lines or with --arg as arguments "
                    "(default: 10, but only for Lambda; otherwise 1)",
                    count_within(plain_batch))
            .excludes({"--replace", "--exact", "--output-to"});
    }

    void describe_job_output(Arguments& arguments) {
        arguments.about(
            "With --output-to, the standard output of each successful run becomes one message, "
            "with "
            "the job's group, priority and attributes, and the job is deleted only once that "
            "message is stored. While the output queue is full, "
            "cmq waits. A single line loses its newline, unless --exact is given. The output of a "
            "job from `cmq send --results` goes to its sender instead "
            "of being printed.");
        arguments
            .option("--keep-together", together,
                    "print whole lines, or each job's whole output at its end (default: lines with "
                    "--parallel above 1, else none)")
            .one_of({"lines", "jobs", "none"})
            .goes_with("program");
        arguments.option("--log", rules.log, "append a JSON line for each run to this file")
            .placeholder("FILE")
            .offers(Offer::file)
            .goes_with("program");
        arguments.option("--output-to", rules.output_to, "send each job's output to this queue")
            .placeholder("QUEUE")
            .offers(Offer::queue)
            .goes_with("program")
            .excludes({"--await-reader", "--no-await-reader"})
            .never_empty();
        arguments
            .flag("--lines", rules.sends_lines,
                  "with --output-to, send each line of an output of up to 16 MiB as a message")
            .goes_with("--output-to");
    }

    static void describe_rules(Arguments& arguments) {
        arguments.about(
            "Takes one message, or more with --count, --drain, --until-empty, --until-idle or "
            "--follow. A "
            "program after -- gets each body on its standard input; the message is deleted if the "
            "program exits with 0, and is otherwise redelivered. The exit status is 4 if no "
            "message arrived, 1 if the program failed for every message, and 10 if it failed for "
            "some.");
        arguments.about(
            "A message is deleted only after it has been written to standard output without error "
            "and, if that is a pipe, read from it. Messages that were received but not printed or "
            "not read are released immediately; after `kill -9` they are redelivered when their "
            "visibility timeout expires.");
        arguments.about(
            "cmq cannot see what happens to a message after it was read. In `cmq receive q "
            "--follow "
            "| jq . | while read ...`, hundreds of deleted messages wait in buffers, and Ctrl-C "
            "loses them; cmq then prints the `cmq rewind` command that restores them. Run the work "
            "as `-- PROGRAM` instead. Likewise, head may read more than it "
            "prints, so use --count to take an exact number of messages.");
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
            "--until-empty works until no message is ready, in flight at any consumer, or waiting "
            "for a retry. It does not wait for messages that were sent with a delay. Failed "
            "messages are retried as with --follow, and only the last run of each message counts, "
            "unless another worker has made it. "
            "An empty queue is a success; with --wait, cmq waits that long for its first message, "
            "and exits with 4 if none comes.");
        arguments.about(
            "After --job-timeout, the program and all its descendants get SIGTERM, and five "
            "seconds later SIGKILL. The run counts as a failure. A dead letter shows why its last "
            "run failed: the exit status, the signal or the timeout. `cmq cancel --running` ends a "
            "program in the same way, unless its run has several messages.");
        arguments.about(
            "cmq waits for a reader that is late or has stalled, and says so. That also holds for "
            "the output of a program. A caller that reads only after cmq exits must redirect the "
            "output to a file, or pass --no-await-reader. With --no-ack, cmq stops waiting after "
            "ten seconds without a read, unless --follow or --await-reader is given.");
    }

    static void describe_headings(Arguments& arguments) {
        arguments.heading("Receiving", {"--count", "--wait", "--follow", "--drain", "--until-empty",
                                        "--until-idle", "--retry-for"});
        arguments.heading("Redelivery", {"--no-ack", "--visibility-timeout"});
        arguments.heading("Printing", {"--output", "--null", "--base64", "--exact",
                                       "--await-reader", "--no-await-reader"});
        arguments.heading("Running a program",
                          {"--parallel", "--job-timeout", "--dead-letter-exit", "--name"});
        arguments.heading("Program input",
                          {"--batch-size", "--arg", "--replace", "--colsep", "--csv"});
        arguments.heading("Program output", {"--keep-together", "--log", "--output-to", "--lines"});
        arguments.heading("Serverless functions",
                          {"--runtime", "--lambda-event", "--sns-event", "--lambda-timing"},
                          "man cmq-receive");
        arguments.show_defaults(
            {{"--wait", "all of --timeout if given, else the queue's --polling-wait"},
             {"--job-timeout", "no limit"}});
    }

    void describe(Arguments& arguments) override {
        describe_rules(arguments);
        arguments.queue(queue);
        arguments.option("--count", count, "number of messages to receive (default: 1)");
        arguments.option("--wait", wait, "how long to wait for the next message");
        arguments
            .option("--name", worker_name,
                    "label for this worker in cmq queue consumers, up to 128 bytes")
            .placeholder("NAME")
            .never_empty();
        arguments.flag("--drain", drains, "receive the messages that are ready at the start")
            .excludes({"--count", "--wait"});
        arguments.flag("--follow", follows, "keep receiving until interrupted")
            .excludes({"--count", "--drain"});
        arguments
            .flag("--until-empty", empties,
                  "keep receiving until nothing is ready, in flight or waiting for a retry")
            .excludes({"--count", "--drain", "--follow"});
        arguments
            .option("--until-idle", idle,
                    "like --until-empty, but exit only once the queue has been empty for this long")
            .excludes({"--count", "--drain", "--follow", "--until-empty"});
        describe_output(arguments);
        arguments
            .option(
                "--job-timeout", rules.timeout,
                "stop a program and its children after this long, and count the run as a failure")
            .goes_with("program");
        arguments
            .option("--dead-letter-exit", rules.dead_letter_exit,
                    "exit status that makes a dead letter, or fails a job with a result, at once",
                    count_within(failing_exit_statuses))
            .placeholder("STATUS")
            .goes_with("program");
        arguments.option("--parallel", parallel,
                         "number of programs to run at once (one per group in a FIFO queue)",
                         count_within(programs_at_once));
        describe_batches(arguments);
        describe_job_output(arguments);
        describe_lambda(arguments);
        arguments
            .flag("--no-ack", keeps,
                  "do not delete messages; they are redelivered after the visibility timeout")
            .excludes({"program"});
        arguments.option("--visibility-timeout", hides_for,
                         "override the queue's visibility timeout",
                         seconds_within(broker::visibility_timeout));
        arguments.retries("forever with --follow, 5s with --drain, else --wait or 30s");
        describe_headings(arguments);
        arguments.example("cmq receive orders --wait 5s",
                          "print the next message, or exit with 4 if none arrives in 5 seconds");
        arguments.example("cmq receive orders --follow -o 'template={id} {body:json}'",
                          "print each message on one line as it arrives");
        arguments.example("cmq receive orders -- sh -c 'order=$(cat); echo \"got $order\"'",
                          "process the next message with a shell script");
        arguments.example("cmq receive orders -- sh -c 'cat > $CMQ_MESSAGE_ID'",
                          "save the next message to a file, then delete it from the queue");
    }

    Status run(Context& context) override {
        if (!is_lambda && !runtime) {
            rules.batch_size = batch_size;
        } else if (batch_size > lambda_batch.most) {
            return fail(Code::invalid, "--batch-size takes 1 to 10 for a function");
        }
        if ((is_sns || has_timing) && !is_lambda && runtime != "lambda")
            return fail(
                Code::invalid,
                "--sns-event and --lambda-timing are for --runtime lambda and --lambda-event");
        if (is_sns && batch_size > 1U)
            return fail(Code::invalid, "an SNS event has one message: leave out --batch-size");
        if (is_sns) batch_size = 1;
        if (runtime == "scf") {
            // A handler that reads only the first record would lose the others.
            rules.lambda = LambdaRules{batch_size.value_or(1), {}, Runtime::scf};
        } else if (is_lambda || runtime) {
            rules.lambda =
                LambdaRules{batch_size.value_or(static_cast<std::uint32_t>(lambda_batch.usual)),
                            aws_region(), runtime ? Runtime::lambda : Runtime::none};
            rules.lambda->is_sns = is_sns;
            rules.lambda->has_timing = has_timing;
            if (const char* id = std::getenv("CMQ_ACCOUNT_ID"); id && *id) {
                const auto parsed = config::parse_account_id(id);
                if (!parsed)
                    return fail(Code::invalid, "CMQ_ACCOUNT_ID: " + parsed.error().message);
                rules.lambda->account_id = *parsed;
            }
        }
        CMQ_TRY(prepare_for_programs(context));
        return take_messages(context);
    }
};

struct Subscribe : Taking {
    using Taking::Taking;
    Subscribe() : Taking("subscribe", "Subscribe to a topic, or print what is published to it") {}
    std::string topic;
    std::optional<std::string> name;
    SubscribeOptions given;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Without NAME, prints messages published from now on, until interrupted. This "
            "temporary subscription is deleted on exit, or after five minutes without contact.");
        arguments.about(
            "While the output falls behind, the broker keeps the newest 10,000 messages for it, "
            "and at most 16 MiB; --max-messages and --max-size change these limits. cmq warns at "
            "each gap, and its exit status is then 12. The limits do not apply to a program.");
        arguments.about(
            "With NAME, creates a durable subscription. --to delivers its messages to a queue, or "
            "pushes them to an HTTP endpoint. Without --to, they are kept for `cmq "
            "receive TOPIC.NAME`. If the subscription already exists with these options, nothing "
            "changes; if its options differ, the exit status is 7.");
        arguments.required("topic", topic, "topic name");
        arguments.optional("name", name, "name of the durable subscription to create");
        describe_filter(arguments, given.tags, given.bindings);
        describe_target(arguments, given);
        show_subscription_defaults(arguments);
        describe_output(arguments);
        arguments.retries("forever");
        arguments.heading("Printing (without NAME)", {"--output", "--null", "--base64", "--exact",
                                                      "--await-reader", "--no-await-reader"});
        arguments.heading("Program input (without NAME)",
                          {"--arg", "--replace", "--colsep", "--csv"});
        arguments.example("cmq subscribe news --tag sport",
                          "print messages tagged sport as they are published");
        arguments.example("cmq subscribe news audit --to queue:audit",
                          "deliver a copy of every message to the queue \"audit\"");
        arguments.example("cmq subscribe news web --to https://example.com/hook",
                          "POST each message to a webhook, in order");
    }

    Status run(Context& context) override {
        auto options = CMQ_TRY(checked(given));
        warn_of_secret(options.secret, given, context.err);
        CMQ_TRY(name ? check_named(context, options) : check_unnamed(options));
        CMQ_TRY(prepare_for_programs(context));
        auto connection = CMQ_TRY(context.client_options());
        auto client = CMQ_TRY(client::Client::open(connection));
        if (name) {
            options = CMQ_TRY(suited(client, topic, std::move(options)));
            const auto subscribed =
                cmd::subscribe(client, topic, *name, with_subscription_defaults(options));
            if (!subscribed && subscribed.error().code == Code::exists)
                if (const auto present = client.topics().subscription(topic, *name))
                    return compare(context, client, *present, options);
            if (!subscribed) return subscribed;
            context.out << "subscribed " << topic << '.' << *name << '\n';
            if (options.to.empty()) warn_of_unfed_queue(context, client, *name);
            return {};
        }
        if (auto& limits = options.attributes; !has_program()) {
            limits.max_messages = limits.max_messages.value_or(watcher_messages);
            limits.max_bytes = limits.max_bytes.value_or(watcher_bytes);
        }
        live_ = CMQ_TRY(LiveSubscription::begin(
            client, topic, std::move(options),
            has_program() ? broker::live_worker_prefix : broker::watcher_prefix));
        queue = live_->queue();
        follows = true;
        if (!has_program()) missed.emplace(queue);
        keep_alive = [this](client::Client& with) { live_->renew(with); };
        const auto taken = take_messages(context);
        // The subscription expires by itself, so its deletion is not worth a long wait.
        if (std::exchange(connection.retry_for, {}))
            if (auto brief = client::Client::open(connection)) client = *std::move(brief);
        if (has_abandoned_broker || context.status == exit_code::interrupted)
            client.set_deadline(Steady::clock::now() +
                                std::chrono::seconds{has_abandoned_broker ? 0 : 3});
        if (const auto more = missed ? missed->at_end(client) : 0; more > 0)
            context.err << "cmq: " << receiving::gap_warning(more) << '\n';
        if (const auto ended = live_->end(client); taken && !ended)
            context.err << "cmq: " << ended.error().message << '\n';
        return with_gaps(context, taken);
    }

private:
    /// A signal or --timeout is the usual end of a watcher, so a gap takes the place of either.
    Status with_gaps(Context& context, const Status& taken) const {
        if (!missed || missed->total() == 0) return taken;
        if (!taken && taken.error().code != Code::timed_out) return taken;
        context.err << "cmq: the output lacks " << counted(missed->total(), "message")
                    << "; to keep more, raise --max-messages and --max-size, or give a NAME\n";
        context.status = exit_code::unavailable;
        return {};
    }

    Status check_unnamed(const client::SubscribeOptions& options) const {
        const auto& limits = options.attributes;
        client::SubscribeOptions allowed{.tags = options.tags, .bindings = options.bindings};
        allowed.attributes.max_messages = limits.max_messages;
        allowed.attributes.max_bytes = limits.max_bytes;
        const auto advice = " a NAME: cmq subscribe " + topic + " NAME ...";
        if (options != allowed)
            return fail(Code::invalid, "--to and its related options need" + advice);
        if (has_program() && (limits.max_messages || limits.max_bytes))
            return fail(Code::invalid,
                        "with a program, --max-messages and --max-size need" + advice);
        if (limits.max_messages == broker::no_backlog_limit ||
            limits.max_bytes == broker::no_backlog_limit)
            return fail(Code::invalid, "a backlog without a limit needs" + advice);
        return {};
    }

    /// NAME is easily taken for the target. A key that may not see the queue gets no warning.
    void warn_of_unfed_queue(const Context& context, client::Client& client,
                             const std::string& subscription) const {
        const client::SkippingFaults skipping(client);
        if (!client.queue(subscription)) return;
        context.err
            << "cmq: warning: the queue " << in_quotes(subscription)
            << " gets nothing from this subscription; to deliver there: cmq subscription set "
            << topic << ' ' << subscription << " --to queue:" << subscription
            << context.namespace_option() << '\n';
    }

    /// A script may subscribe each time that it runs.
    Status compare(Context& context, client::Client& client,
                   const client::SubscriptionDetails& present,
                   client::SubscribeOptions options) const {
        if (given.bindings.empty()) options.bindings.clear();  // `#` was not asked for
        const auto full_name = topic + '.' + *name;
        const auto advice = "To change it: cmq subscription set " + topic + ' ' + *name;
        CMQ_TRY(check_same("subscription \"" + full_name + '"', settings_of(present),
                           settings_of(changed(present, options)), advice));
        if (const auto others = secret_differences(present, options); !others.empty())
            return fail(Code::exists, "subscription \"" + full_name +
                                          "\" exists already, and its " + others.front().key +
                                          " differs. " + advice);
        if (!options.secret.empty() && options.secret != present.secret)
            return fail(Code::exists, "subscription \"" + full_name +
                                          "\" exists already, and may have another secret. " +
                                          advice);
        context.out << "unchanged " << full_name << '\n';
        if (present.to.empty()) warn_of_unfed_queue(context, client, present.name);
        return {};
    }

    Status check_named(const Context& context, const client::SubscribeOptions& options) const {
        CMQ_TRY(rules.placeholders.check(program, is_runnable));
        if (has_program() || has_nuls || is_base64 || rules.body_as_argument || rules.is_exact ||
            context.has_given(config::setting::output))
            return fail(Code::invalid,
                        "with a NAME nothing is printed: leave out the program, --arg, -o, --null, "
                        "--exact and "
                        "--base64; cmq receive " +
                            topic + '.' + *name + " accepts these options");
        if (awaits_reader || ignores_reader)
            return fail(
                Code::invalid,
                "with a NAME nothing is printed: leave out --await-reader and --no-await-reader");
        if (options.to.empty() && is_pushed(options))
            return fail(Code::invalid,
                        "--parallel, --retry, --content and --secret-file need --to and an "
                        "endpoint");
        return {};
    }

    std::optional<LiveSubscription> live_;  // without a NAME
};

struct SubscriptionCreate final : Subscribe {
    SubscriptionCreate() : Subscribe("subscription create", "Create a durable subscription") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "Does the same as `cmq subscribe TOPIC NAME`. Without --to, the messages are kept for "
            "`cmq receive TOPIC.NAME`.");
        arguments.required("topic", topic, "topic name");
        arguments.required("name", name, "subscription name");
        describe_filter(arguments, given.tags, given.bindings);
        describe_target(arguments, given);
        show_subscription_defaults(arguments);
        arguments.connects_to_namespace();
        arguments.example("cmq subscription create news audit --to queue:audit",
                          "deliver a copy of every message to the queue \"audit\"");
    }
};

}  // namespace

MadeCommand make_subscription_create() { return std::make_unique<SubscriptionCreate>(); }

MadeCommand make_subscribe() { return std::make_unique<Subscribe>(); }

MadeCommand make_receive() { return std::make_unique<Receive>(); }

}  // namespace cmq::cmd
