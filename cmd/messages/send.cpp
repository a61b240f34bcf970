// `cmq send` and `cmq import` put messages into a queue.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <set>

#include "api/errors.h"
#include "api/format_version.h"
#include "api/limits.h"
#include "api/trace_context.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "cmd/messages/putting.h"
#include "config/times.h"
#include "flow/inspect/observing.h"
#include "flow/send/batch_sender.h"
#include "flow/send/ndjson.h"

namespace cmq::cmd {
namespace {

struct Send : Putting {
    std::optional<std::string> at;
    bool wants_results = false, reruns = false, resumes = false, supersedes = false;
    ResultOptions result_options;
    broker::Attributes settings;  // of the queue, if `pace` could read them

    using Putting::Putting;
    Send();

    void describe(Arguments& arguments) override;
    Status run(Context& context) override;
    Outbox::Target to() const override;
    Status find(client::Client& client) const override;
    /// Warns when the queue ignores groups or priorities.
    Outbox::Pace pace(Context& context, client::Client& client) override;
    Status deliver(Context& context, Form form) override;

private:
    void describe_table(Arguments& arguments);
    void describe_ticket(Arguments& arguments);
    Status imply_results();
    Status check_ticket() const;
    Status supersede(Context& context, Form form);
    /// Sends the input as jobs, and prints their results.
    Status send_jobs(Context& context, Form form, client::Client& client,
                     const Interrupt& interrupt);
    /// Returns what the ticket has from earlier commands, unless that is to be replaced.
    Result<broker::TicketCounts> prepare_ticket(Context& context, client::Client& client);
    Status send_named(Context& context, client::Client& client, const Interrupt& interrupt,
                      ResultCollector& results);
    Status read_jobs(Context& context, ResultCollector& results, BatchSender& sender);
    Status add_job(const Context& context, BatchSender& sender, OutgoingMessage job);
    bool has_own_attributes(const OutgoingMessage& job) const;

    std::optional<JobMatcher> matcher_;  // with --resume, it sees each line
};

tl::unexpected<Error> refuse_old_results(const broker::TicketCounts& old, const std::string& why) {
    return nothing_ran(old.name, why, std::chrono::seconds{old.unchanged_for.value_or(old.age)});
}

Send::Send()
    : Putting("send", "Send messages to a queue and print their ids",
              R"({"body":..., "delay":"5s", "dedup_id":..., "group":..., "priority":5, )"
              R"("attributes":{"name":"value"}})") {}

void Send::describe_table(Arguments& arguments) {
    arguments.flag("--csv", input.has_rows,
                   "send each row of a table of up to 16 MiB as a message, for cmq receive "
                   "--replace --csv; nothing is sent if a row is malformed");
    arguments.flag("--skip-header", input.csv.skips_header, "with --csv, do not send the first row")
        .goes_with("--csv");
    arguments
        .option("--colsep", input.csv.separator,
                "with --csv, the regular expression between the table's columns, such as ';' "
                "or '\\t' (default: the comma, semicolon, tab or bar that fits every row)")
        .placeholder("REGEX")
        .goes_with("--csv");
}

void Send::describe_ticket(Arguments& arguments) {
    arguments
        .option(
            "--ticket", common.ticket,
            "name the batch, and keep its inputs and results; until it has ended, repeating the "
            "command sends only the missing jobs; see cmq-jobs(7)")
        .placeholder("NAME")
        .never_empty()
        .excludes({"--dedup-id"});
    arguments
        .flag("--resume", resumes,
              "send only the lines that the batch lacks, matched by content, and print the results "
              "of this input")
        .goes_with("--ticket");
    arguments
        .flag("--rerun", reruns,
              "start the batch afresh if its input and all its jobs have ended, even if nobody "
              "has read the results; otherwise continue it")
        .goes_with("--ticket")
        .excludes({"--resume"});
    arguments
        .flag("--detach", result_options.is_detached,
              "only send the jobs; cmq results prints their results")
        .goes_with("--ticket");
    arguments.heading("Named batches", {"--ticket", "--resume", "--rerun", "--detach"});
}

void Send::describe(Arguments& arguments) {
    arguments.queue(target);
    describe_input(arguments, result_keys());
    describe_table(arguments);
    arguments.option("--delay", common.delay, "delay delivery by this long",
                     seconds_within(broker::delay));
    arguments
        .option("--at", at,
                "deliver at this time, up to a year ahead: local ('tomorrow 09:00'), RFC 3339 "
                "(2030-01-31T09:00:00+01:00) or Unix seconds; a time in the past means at once")
        .placeholder("TIME")
        .excludes({"--transaction"});
    arguments
        .flag("--transaction", common.in_transaction,
              "hide the message from consumers until `cmq transaction commit`; it may stay pending "
              "for the queue's retention, and at least 15 days; cannot be used with --delay or a "
              "FIFO queue")
        .excludes({"--results", "--ticket", "--halt", "--attempts"});
    arguments.flag("--results", wants_results,
                   "wait until workers have processed the messages, and print their outputs in "
                   "the order of the input, instead of ids; the queue needs --results on; "
                   "implied by --ticket, --detach, --halt and --attempts");
    arguments.option("--attempts", common.attempts,
                     "number of runs after which a job fails permanently, in a queue without a "
                     "dead-letter queue",
                     count_within(broker::job_attempts));
    arguments.option("--redeliveries", common.redeliveries,
                     "how many times a job may be redelivered without using an attempt when no "
                     "worker reports a run, for example because a worker or broker dies",
                     count_within(broker::job_redeliveries));
    arguments
        .flag("--supersede", supersedes,
              "then cancel the older messages of this --group; a running one finishes, but is not "
              "retried; needs a FIFO queue")
        .excludes({"--lines", "--null", "--ndjson", "--csv", "--dedup-id", "--results", "--ticket",
                   "--halt", "--attempts"});
    result_options.describe(arguments);
    arguments.heading("Delivery time", {"--delay", "--at", "--transaction", "--supersede"});
    arguments.heading("Jobs and results", {"--results", "--attempts", "--redeliveries", "--halt",
                                           "--unordered", "--await-reader", "--no-await-reader"});
    describe_ticket(arguments);
    arguments.show_defaults({{"--attempts", std::to_string(broker::job_attempts.usual)},
                             {"--redeliveries", std::to_string(broker::job_redeliveries.usual)}});
    arguments.example("echo hello | cmq send orders", "send standard input as one message");
    arguments.example("seq 100 | cmq send orders --lines --delay 5s",
                      "send 100 messages, to be delivered in five seconds");
}

Outbox::Pace Send::pace(Context& context, client::Client& client) {
    if (!input.is_stream() && common.group.empty() && common.priority == 0)
        return Outbox::Pace::single;
    const auto queue = client.queue(target);  // an error comes again with the first message
    if (queue) settings = queue->attributes;
    if (queue) input.csv.row_bytes_max = static_cast<std::size_t>(settings.max_message_bytes);
    const bool is_fifo = queue && queue->attributes.fifo;
    if (queue && !is_fifo && !queue->attributes.fair && !common.group.empty())
        context.err << "cmq: \"" << printable(target)
                    << "\" keeps no order by group; only a queue made with --fifo does\n";
    if (queue && !queue->attributes.priorities && common.priority != 0)
        context.err
            << "cmq: \"" << printable(target)
            << "\" does not deliver by priority; only a queue made with --priorities does\n";
    // At a full queue, a batch could overtake one that has not fit.
    constexpr std::uint64_t ample_room = 1'000'000;
    if (queue && (is_fifo || context.retry_for()) &&
        std::cmp_less(settings.max_messages, queue->undeleted() + ample_room))
        return Outbox::Pace::single;
    // Results come in the order in which their jobs were stored.
    if (wants_results) return Outbox::Pace::single;
    return is_fifo || !queue ? Outbox::Pace::by_group : Outbox::Pace::ahead;
}

Status Send::find(client::Client& client) const {
    const auto queue =
        CMQ_TRY(explain(client, "send to", target, client.queue(target), Advice::create));
    if (wants_results && !queue.attributes.results)
        return fail(Code::invalid, "results are off for " + in_quotes(target) +
                                       "; enable them: cmq queue set " + target + " --results on");
    if ((common.attempts || common.redeliveries) && !queue.attributes.dead_letters.empty())
        return fail(Code::invalid, in_quotes(target) +
                                       " has a dead-letter queue, so its --max-receives "
                                       "applies; leave out " +
                                       (common.attempts ? "--attempts" : "--redeliveries"));
    return {};
}

Status Send::run(Context& context) {
    if (at)
        common.at = CMQ_TRY(config::parse_time("--at", *at, context.err,
                                               ", or Unix seconds; for a duration use --delay"));
    CMQ_TRY(imply_results());
    CMQ_TRY(check_ticket());
    if (wants_results && common.ticket.empty())
        common.ticket = hex_encode(random_bytes(broker::ticket_digits / 2));
    return Putting::run(context);
}

Outbox::Target Send::to() const {
    const auto call = [this](auto bodies, const auto& options) {
        return client::sending(target, bodies, options);
    };
    return {.name = target,
            .attempt = "send to",
            .call = call,
            .batch_max = broker::long_batch.most,
            .checks_follows = input.is_stream()};
}

Status Send::deliver(Context& context, Form form) {
    if (supersedes) return supersede(context, std::move(form));
    if (common.ticket.empty()) return Putting::deliver(context, std::move(form));
    CMQ_TRY(result_options.check(form, common.ticket));
    result_options.reader_time = TimeLimit::ReaderTime::excused;
    auto client = CMQ_TRY(connect(context));
    const Interrupt interrupt([&client] { client.cancel(); });
    return send_jobs(context, std::move(form), client, interrupt);
}

/// Turns on --results for the options that imply it, and refuses those that lack it.
Status Send::imply_results() {
    if (!common.ticket.empty() || result_options.halt || common.attempts) wants_results = true;
    if (wants_results) return {};
    if (common.redeliveries) return fail(Code::invalid, "--redeliveries goes with --results");
    if (result_options.is_unordered) return fail(Code::invalid, "--unordered goes with --results");
    if (result_options.awaits_reader)
        return fail(Code::invalid, "--await-reader goes with --results");
    if (result_options.ignores_reader)
        return fail(Code::invalid, "--no-await-reader goes with --results");
    return {};
}

Status Send::check_ticket() const {
    if (common.ticket.empty()) return {};
    if (!broker::is_ticket_name(common.ticket))
        return fail(Code::invalid,
                    "--ticket: a name has up to 64 letters, digits, '_', '.' and '-', begins "
                    "with a letter or digit, and is not 32 hexadecimal digits");
    return {};
}

/// Stores first, and cancels only lower ids. So the newest of two racing senders survives, and a
/// crash costs an extra run, never the last one.
Status Send::supersede(Context& context, Form form) {
    if (common.group.empty())
        return fail(Code::invalid, "--supersede needs a --group that is not empty");
    auto client = CMQ_TRY(connect(context));
    const auto queue =
        CMQ_TRY(explain(client, "send to", target, client.queue(target), Advice::create));
    if (!queue.attributes.fifo)
        return fail(Code::invalid,
                    "--supersede needs a queue made with --fifo; in others, the retry of an old "
                    "message could run after the newest");
    // This question changes nothing, and needs the same right as the cancels.
    const std::array none{client::Receipt{"1", "1"}};
    CMQ_TRY(explain(client, "supersede in", target, client.cancelled_handles(target, none)));
    const auto format = CMQ_TRY(client.format());
    std::uint64_t newest = 0, next = 0, cancelled = 0;
    CMQ_TRY(put_and_print(context, std::move(form), [&newest](auto, auto ids) {
        newest = parse_digits(ids.back()).value_or(0);
    }));
    CMQ_TRY(look_through(client, target, "undeleted", next, [&](const auto& old) -> Result<bool> {
        if (old.group != common.group || parse_digits(old.id) >= newest) return true;
        const auto done = format >= broker::format_22
                              ? client.supersede(target, {old.sequence, old.id})
                              : client.cancel_message(target, old.id, {});
        if (done) ++cancelled;
        if (done || api::is(done.error(), broker::Reason::not_delayed)) return true;
        return fail_in("the message is stored, but an older one still waits", done.error());
    }));
    if (cancelled > 0 && context.reader_of_err() == Reader::terminal)
        context.err << "cmq: superseded " << counted(cancelled, "older message") << '\n';
    return {};
}

Result<broker::TicketCounts> Send::prepare_ticket(Context& context, client::Client& client) {
    const auto tickets =
        CMQ_TRY(explain(client, "send to", target, client::Ticket::list(client, target)));
    const auto old = std::ranges::find(tickets, common.ticket, &broker::TicketCounts::name);
    if (client::Ticket ticket(client, target, common.ticket); resumes)
        matcher_.emplace(
            CMQ_TRY(explain(client, "send to", target, JobMatcher::list_jobs(ticket))));
    if (old == tickets.end() || (reruns && old->has_ended())) return broker::TicketCounts{};
    if (resumes) {
        // Earlier failures do not halt this input. A send would set the limit, but there may be
        // none.
        const auto failed = static_cast<std::int64_t>(old->failed);
        const auto limit = result_options.halt
                               ? std::min(*result_options.halt + failed, broker::halt_failures.most)
                               : 0;
        common.halt = limit;
        if (std::cmp_not_equal(old->halt_after, limit))
            CMQ_TRY(client::Ticket(client, target, old->name).set_halt(limit));
        return *old;
    }
    if (old->has_ended()) return refuse_old_results(*old, "has ended");
    if (old->finished > 0)
        context.err << "cmq: ticket " << in_quotes(old->name) << ": " << old->finished << " of "
                    << counted(old->jobs, "job") << " finished earlier and will not run again\n";
    return *old;
}

Status Send::send_named(Context& context, client::Client& client, const Interrupt& interrupt,
                        ResultCollector& results) {
    common.halt = result_options.halt.value_or(0);
    const auto earlier = CMQ_TRY(prepare_ticket(context, client));
    if (resumes) results.follow(*matcher_);
    pace(context, client);  // for its warnings
    say_reading(context);
    using enum BatchSender::Start;
    BatchSender sender(client, interrupt, results,
                       {.queue = target,
                        .ticket = common.ticket,
                        .start = reruns && earlier.jobs == 0 ? afresh : resume,
                        .earlier = earlier.jobs,
                        .after = matcher_ ? matcher_->stored_jobs() : 0});
    const auto read = read_jobs(context, results, sender);
    if (read && resumes && earlier.jobs > 0)
        context.err << "cmq: ticket " << in_quotes(earlier.name) << ": " << matcher_->summary()
                    << '\n';
    auto ended = sender.finish(read);
    if (!ended && api::is(ended.error(), broker::Reason::ticket_conflict))
        ended.error().message +=
            resumes ? ". Another sender has changed it; repeat the command"
                    : ". To run the lines that it lacks, add --resume. To replace it with this "
                      "input, first: " +
                          results_command(context, target, common.ticket) + " --delete";
    else if (ended && ended->is_good() && !resumes && earlier.jobs > 0 &&
             earlier.finished == earlier.jobs && sender.sent() == earlier.jobs)
        return refuse_old_results(earlier, "had all these jobs");
    return announce_verdict(context, ended);
}

/// If sending fails half-way, it still waits for the jobs that were sent.
Status Send::send_jobs(Context& context, Form form, client::Client& client,
                       const Interrupt& interrupt) {
    CMQ_TRY(find(client));
    const bool is_json = form.format == Format::json;
    ResultCollector results(context, std::move(form), client, interrupt, target, common.ticket,
                            result_options);
    if (!broker::is_ticket(common.ticket)) return send_named(context, client, interrupt, results);
    common.halt = result_options.halt;
    auto outbox =
        open_outbox(context, client, [&results](auto, auto ids) { results.note_sent(ids); });
    results_ = &results;
    auto sent = input.is_stream()
                    ? put_stream(context, client, Progress::Where::nowhere, outbox, interrupt)
                    : put_single(context, outbox);
    results_ = nullptr;
    if (!sent) sent.error() = with_quota_advice(context, client, target, sent.error());
    if (outbox.sent() == 0) {
        if (is_json) context.out << "{\"version\":1,\"results\":[]}\n";
        if (!outbox.unknown().empty()) results.say_how_to_resume();
        if (!interrupt.happened()) return sent;
        context.status = exit_code::interrupted;
        return {};
    }
    if (!sent && !results.has_failed())
        context.err << "cmq: " << printable(with_retry_limit(context, sent.error()).message)
                    << '\n';
    auto verdict = results.finish();
    if (context.status == exit_code::interrupted) return {};
    if (verdict && verdict->is_good() && !sent) verdict->status = exit_code::partial;
    return announce_verdict(context, verdict);
}

/// Returns whether the line of `job` adds an attribute to those of the command, or changes one.
/// The trace context differs from run to run, and does not define a job.
bool Send::has_own_attributes(const OutgoingMessage& job) const {
    return std::ranges::any_of(job.options.attributes, [this](const auto& attribute) {
        return attribute.first != broker::trace_parent_name &&
               attribute.first != broker::trace_state_name &&
               std::ranges::count(common.attributes, attribute) == 0;
    });
}

Status Send::add_job(const Context& context, BatchSender& sender, OutgoingMessage job) {
    if (matcher_ && has_own_attributes(job) && matcher_->has_job_for(job.body))
        return fail(Code::exists,
                    "line " + std::to_string(job.line) +
                        " has attributes, and the body of a job in the ticket. --resume compares "
                        "only bodies, so that job's result may be for other attributes. Put what "
                        "differs into the body, or print the stored results: " +
                        results_command(context, target, common.ticket));
    if (!matcher_ || !matcher_->match(job.body, job.line)) return sender.add(std::move(job));
    sender.skip();
    return {};
}

Status Send::read_jobs(Context& context, ResultCollector& results, BatchSender& sender) {
    if (!input.is_stream()) {
        auto job = CMQ_TRY(read_single(context));
        return add_job(context, sender, std::move(job));
    }
    auto records = CMQ_TRY(open_records(context));
    for (std::uint64_t number = 1;; ++number) {
        auto record = CMQ_TRY(records.next());
        if (!record) break;
        if (number == 1) CMQ_TRY(check_first_record(*record, records));
        auto job = MessageInput::position(number, records);
        if (const auto filled = input.fill(std::move(*record), common, job, context.err); !filled)
            return fail_in(input.has_nuls ? "job " + std::to_string(number)
                                          : "line " + std::to_string(records.line()),
                           filled.error());
        CMQ_TRY(add_job(context, sender, std::move(job)));
        if (!records.has_more_now()) CMQ_TRY(sender.flush());
        if (!records.is_ended())
            CMQ_TRY(results.collect([&] { return records.has_more_now() || records.is_ended(); }));
    }
    input.say_skipped(records, context.err);
    return {};
}

Record send_record(const std::string& queue, std::uint64_t imported) {
    return {{{{"queue", "QUEUE"}, queue}, {{"imported", "IMPORTED"}, imported}}};
}

/// `send --ndjson`, which counts in place of printing ids.
struct Import final : Send {
    Import() : Send("import", "Send messages that were saved by cmq export", "") {
        input.has_objects = true;
    }
    std::set<std::string_view> warnings;  // given so far
    Descriptor source;

    /// Reads the input twice, so that nothing is stored if any line is an uncommitted transaction.
    Result<RecordReader> open_records(const Context& context) override {
        source = CMQ_TRY(as_file(context.in, deadline()));
        const auto start = ::lseek(source.get(), 0, SEEK_CUR);
        RecordReader lines(source.get(), Records::text_lines, deadline());
        // The second reading reports a bad line, and stops where this one does.
        while (const auto line = lines.next().value_or(std::nullopt))
            if (line->find("uncommitted") != line->npos &&
                parse_ndjson(*line, {}).value_or(OutgoingMessage{}).is_uncommitted)
                return fail(Code::invalid, "nothing was imported; line " +
                                               std::to_string(lines.line()) + ": " +
                                               uncommitted_line);
        ::lseek(source.get(), start, SEEK_SET);
        return RecordReader(source.get(), Records::text_lines, deadline());
    }

    /// An import into a FIFO queue keeps the order of the whole file, even across retries.
    Outbox::Pace pace(Context& context, client::Client& client) override {
        const auto of_send = Send::pace(context, client);
        if (of_send != Outbox::Pace::by_group) return of_send;
        return Outbox::Pace::chained;
    }

    /// Says how the message will differ from the exported one.
    void adapt(Context& context, OutgoingMessage& message) {
        if (!message.was_exported) return;
        const auto warn = [&](bool applies, std::string_view text) {
            if (applies && warnings.insert(text).second)
                context.err << "cmq: warning: from line " << message.line << " on, " << text
                            << '\n';
        };
        auto& delay = message.options.delay;
        warn(message.was_dead_letter,
             "dead letters lose their origin; move them with cmq queue drain, not redrive");
        warn(message.was_received, "messages that were received before count as new");
        warn(delay.count() == 0 && settings.delay > 0,
             "messages that were not delayed wait for the queue's delay");
        // In a FIFO queue, only its own delay and a retry can have held a message back.
        if (!settings.fifo || (settings.delay == 0 && !message.was_received)) return;
        warn(delay.count() > 0, "the FIFO queue's delay replaces the remaining delays");
        delay = {};
    }

    void describe(Arguments& arguments) override {
        arguments.about(
            "Reads one JSON object per line from standard input, like cmq send --ndjson. Body, "
            "group, priority, tags, attributes and remaining delay are preserved; ids and "
            "timestamps are "
            "new, and other differences are named on standard error. If some messages fail, the "
            "rest are sent, the failed lines are listed, and the "
            "exit status is 10. Sending begins once the input has ended, and not at all if a line "
            "is an uncommitted transaction.");
        arguments.about(
            "Blank lines, a byte order mark, CRLF and UTF-16 are accepted. A body that is not "
            "valid UTF-8 must be in base64: either as \"body_base64\", or as \"body\" with the "
            "attribute cmq.encoding=base64. See cmq-file-formats(5).");
        arguments.queue(target);
        arguments.output({Format::plain, Format::json}, keys_of(send_record({}, 0)));
        arguments.retries("1m");
        arguments.connects_to_namespace();
        arguments.example("cmq export orders | cmq import orders",
                          "duplicate every message in the queue");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        input.adapt = [&](OutgoingMessage& message) { adapt(context, message); };
        auto sent = CMQ_TRY(put(context, context.progress(), [](auto, auto) {}));
        std::error_code none;
        if (!sent.finished && sent.finished.error().code == Code::not_found &&
            std::filesystem::is_regular_file(target, none))
            sent.finished.error().message +=
                "; to import a file: cmq import QUEUE < " + shell_quoted(target);
        if (!sent.finished && sent.count == 0) return sent.finished;
        print(context.out, "imported " + counted(sent.count, "message"),
              send_record(target, sent.count), form);
        return sent.finished;
    }
};

}  // namespace

MadeCommand make_import() { return std::make_unique<Import>(); }

MadeCommand make_send() { return std::make_unique<Send>(); }

}  // namespace cmq::cmd
