// `cmq send` puts messages into a queue.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <nlohmann/json.hpp>
#include <set>

#include "api/attributes.h"
#include "api/errors.h"
#include "api/limits.h"
#include "api/message.h"
#include "api/trace_context.h"
#include "base/clock.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/errors.h"
#include "cli/input.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cli/replace/csv_file.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "cmd/messages/misreading.h"
#include "config/times.h"
#include "flow/inspect/queue_watch.h"
#include "flow/send/outgoing.h"
#include "flow/send/results.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

constexpr auto body_bytes_max = static_cast<std::size_t>(broker::max_message_bytes.most);

/// Also reads a named pipe: opening it does not wait for a writer, reading does.
Result<std::string> read_file(const fs::path& file, Deadline deadline) {
    const int descriptor = ::open(file.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (descriptor < 0)
        return fail(errno == ENOENT ? Code::invalid : Code::io,
                    "--file: cannot read " + file.string() + ": " + std::strerror(errno));
    auto text = read_all(descriptor, body_bytes_max, deadline);
    ::close(descriptor);
    if (!text)
        return fail(text.error().code, "--file " + file.string() + ": " + text.error().message);
    return text;
}

Record send_record(const std::string& id) { return {{{{"id", "ID"}, id}}}; }

/// Prints the ids of stored messages as soon as they are known.
class StoredIds {
public:
    StoredIds(std::ostream& out, Form form) : out_(out), form_(std::move(form)) {}

    void print(std::span<const std::string> ids) {
        for (const auto& id : ids) print(id);
        out_.flush();
    }

    /// errors  io: the output did not take them.
    Status end() {
        if (form_.format == Format::json)
            out_ << (count_ == 0 ? "{\"version\":1,\"messages\":[]}\n" : "\n]}\n");
        if (count_ == 0 || out_.flush()) return {};
        return fail(Code::io, counted(count_, "message") +
                                  " stored, but the ids could not be written to standard output");
    }

private:
    void print(const std::string& id) {
        switch (form_.format) {
            case Format::json:
                out_ << (count_ == 0 ? "{\"version\":1,\"messages\":[\n" : ",\n")
                     << json_line(send_record(id), Standing::in_list);
                break;
            case Format::ndjson:
            case Format::pattern:
                cmd::print(out_, send_record(id), form_);
                break;
            case Format::table:
            case Format::plain:
            case Format::raw:
                out_ << id << '\n';
                break;
        }
        ++count_;
    }

    std::ostream& out_;
    const Form form_;
    std::uint64_t count_ = 0;
};

/// Returns what a value of `type` must be, if `value` is not that; empty: it fits.
std::string_view unmet_by(const std::string& type, const std::string& value) {
    if (type == "String.Array" || type == "Number.Array") {
        const auto list = nlohmann::json::parse(value, nullptr, false);
        if (!list.is_array()) return "a JSON list";
        const auto is_number = [](const nlohmann::json& one) { return one.is_number(); };
        return type == "String.Array" || std::ranges::all_of(list, is_number)
                   ? ""
                   : "a JSON list of numbers";
    }
    if (type.starts_with("Number")) return parse_decimal(value) ? "" : "a number";
    if (type.starts_with("Binary")) return base64_decode(value) ? "" : "in base64";
    return {};
}

/// Turns NAME:TYPE into the attribute NAME and the note with its type.
Status split_types(client::MessageAttributes& attributes) {
    client::MessageAttributes notes;
    for (auto& [name, value] : attributes) {
        const auto colon = name.find(':');
        if (colon == name.npos) continue;
        const auto option = "--attribute " + printable(name);
        const auto type = name.substr(colon + 1);
        const auto base = type.substr(0, type.find('.'));
        if ((base != "String" && base != "Number" && base != "Binary") || type.ends_with('.'))
            return fail(
                Code::invalid,
                option + ": the type must be String, Number, Binary, String.Array or Number.Array");
        if (const auto wanted = unmet_by(type, value); !wanted.empty())
            return fail(Code::invalid, option + ": the value must be " + std::string(wanted));
        name.resize(colon);
        if (type != "String") notes.emplace_back(std::string(broker::type_note) + name, type);
    }
    attributes.insert(attributes.end(), notes.begin(), notes.end());
    return {};
}

/// The common part of `send` and `publish`: reads messages from arguments, files and the input.
struct Putting : Command {
    Putting(std::string path_, std::string summary_, std::string object)
        : Command(std::move(path_), std::move(summary_)), object_(std::move(object)) {}
    std::string target;  // a queue or topic
    std::optional<std::string> body;
    std::optional<fs::path> file;
    client::SendOptions common;  // of all; a line of --ndjson may have its own
    bool has_lines = false, has_nuls = false, has_objects = false, is_base64 = false;
    bool is_exact = false, reruns = false;
    bool has_rows = false;  // --csv
    CsvRules csv;
    ResultOptions result_options;

    virtual Outbox::Target to() const = 0;
    /// errors  not_found: there is no such target.
    virtual Status find(client::Client& client) const = 0;
    /// The pace for a stream of messages.
    virtual Outbox::Pace pace(Context&, client::Client&) { return Outbox::Pace::ahead; }
    /// Called with each message of a stream before it is sent.
    virtual void adapt(Context&, OutgoingMessage&) {}
    /// Called once, with the first message that is stored.
    virtual void review(Context&, client::Client&, const OutgoingMessage&) const {}

    void describe_input(Arguments& arguments, Words keys = keys_of(send_record({}))) {
        arguments.about(
            "A message is on the broker's disk before its id is printed. If some of several "
            "messages fail, the rest are sent, the failures are listed, and the exit status is "
            "10.");
        arguments.about(
            "Standard input is read as text: a byte order mark is dropped, UTF-16 is converted to "
            "UTF-8, lines may end with CRLF, and blank lines are skipped. Invalid UTF-8 is "
            "rejected. --exact and --file send arbitrary bytes unchanged. A line may be up to 8 "
            "MiB long; with --ndjson, it may have up to 1000 values and 8 levels of nesting.");
        arguments.optional("body", body,
                           "message body; if omitted or -, it is read from standard input");
        arguments.flag("--lines", has_lines, "send each line of standard input as a message");
        arguments.flag("--null", has_nuls, "like --lines, but messages end with NUL");
        arguments.option("--file", file, "send the contents of this file as one message")
            .offers(Offer::file);
        arguments.flag("--ndjson", has_objects, "read one JSON object per line: " + object_);
        arguments.option(
            "--dedup-id", common.dedup_id,
            "deduplication id; another message with the same id is not stored within 5 minutes");
        arguments.option("--group", common.group,
                         "message group; a FIFO queue delivers each group in order, a fair queue "
                         "serves the groups evenly");
        arguments.option("--priority", common.priority,
                         "message priority; a queue with priorities delivers the highest first",
                         count_within(broker::priority_range));
        arguments.option(
            "--attribute", common.attributes,
            "message attribute; repeat for up to 10; names consist of letters, digits, '-', '_' "
            "and '.'; NAME:TYPE=VALUE gives it an SQS or SNS data type, as in price:Number=12");
        arguments.flag("--exact", is_exact,
                       "send standard input byte for byte; by default it is read as text, and a "
                       "trailing newline is dropped");
        arguments.flag("--base64", is_base64,
                       "encode the body as base64, so that it can contain any bytes; receive it "
                       "with --base64");
        arguments.output({Format::plain, Format::json, Format::ndjson}, std::move(keys));
        arguments.retries("1m, or 10s for one message");
        arguments.connects_to_namespace();
        arguments.heading("Input",
                          {"--lines", "--null", "--ndjson", "--file", "--exact", "--base64"});
        arguments.heading("Tables", {"--csv", "--skip-header", "--colsep"});
        arguments.heading("Message properties", {"--tag", "--routing-key", "--attribute", "--group",
                                                 "--priority", "--dedup-id"});
    }

    Status run(Context& context) override {
        if (body == "-0" || target == "-0")
            context.err << "cmq: warning: \"-0\" is taken as the "
                        << (body == "-0" ? "body" : "name")
                        << ", not as an option; for input that is separated by NUL, use --null\n";
        CMQ_TRY(check(context));
        if (body) {
            warn_of_file_as_body(context, *body, "--file FILE");
            warn_of_dash_as_body(context, *body);
            warn_of_unquoted_time(context, "--at", "body", *body);
        }
        add_trace();
        CMQ_TRY(split_types(common.attributes));
        auto form = CMQ_TRY(context.form());
        if (!common.ticket.empty()) return put_jobs(context, std::move(form));
        CMQ_TRY(check_template_keys(form.pattern, {"id"}, "goes with --results"));
        StoredIds ids(context.out, std::move(form));
        const auto sent = CMQ_TRY(put(context, context.progress_beside_results(),
                                      [&ids](auto, auto stored) { ids.print(stored); }));
        CMQ_TRY(ids.end());
        return sent.finished;
    }

protected:
    struct Sent {
        std::uint64_t count = 0;
        Status finished;
    };

    bool is_stream() const { return has_lines || has_nuls || has_objects || has_rows; }

    /// errors  those before the first message is read.
    Result<Sent> put(Context& context, Progress::Where where, Outbox::Stored stored) {
        auto client = CMQ_TRY(connect(context));
        bool is_reviewed = false;
        auto outbox = open_outbox(context, client, [&](auto messages, auto ids) {
            stored(messages, ids);
            if (!std::exchange(is_reviewed, true)) review(context, client, messages.front());
        });
        auto finished = is_stream() ? put_stream(context, client, where, outbox,
                                                 Interrupt([&client] { client.cancel(); }))
                                    : put_single(context, outbox);
        return Sent{outbox.sent(), std::move(finished)};
    }

private:
    const std::string object_;  // of --ndjson
    Deadline deadline_;
    bool has_warned_of_base64_ = false;
    ResultCollector* results_ = nullptr;  // while jobs are being sent

    Result<client::Client> connect(const Context& context) {
        auto broker = CMQ_TRY(context.client_options());
        if (is_stream() || !common.ticket.empty()) broker.patience = stream_patience;
        deadline_ = broker.deadline;
        return client::Client::open(std::move(broker));
    }

    Outbox open_outbox(Context& context, client::Client& client, Outbox::Stored stored) {
        const auto its_pace = pace(context, client);
        auto destination = to();
        const client::Options limit{
            .deadline = deadline_, .retry_for = context.retry_for(), .notices = context.notices()};
        // Results that are not collected may be what fills a quota.
        destination.awaits_room = [this, limit](const Error& full, Steady since) {
            return await_retry(limit, full, since) &&
                   (!results_ || results_->collect([] { return true; }));
        };
        if (is_stream()) destination.input = name_of_input(context.in);
        if (!file && body.value_or("-") == "-") say_reading(context);
        return {client, std::move(destination), its_pace, context.err, std::move(stored)};
    }

    /// Returns what the ticket has from earlier commands. A broker of an earlier release fails
    /// here, before it has any job.
    Result<broker::TicketCounts> prepare_ticket(Context& context, client::Client& client) const {
        if (broker::is_ticket(common.ticket) && !common.redeliveries && !result_options.halt &&
            !result_options.is_unordered)
            return broker::TicketCounts{};
        if (reruns || (result_options.halt && result_options.is_detached))
            CMQ_TRY(
                check_broker_halts(client, target, reruns ? "--rerun" : "--halt with --detach"));
        const auto tickets = CMQ_TRY(list_tickets(
            client, target, "send to", "--ticket, --halt, --unordered and --redeliveries"));
        const auto old = std::ranges::find(tickets, common.ticket, &broker::TicketCounts::name);
        if (old == tickets.end()) return broker::TicketCounts{};
        if (reruns && may_rerun(*old)) return broker::TicketCounts{.is_read = old->is_read};
        if (old->finished > 0)
            context.err << "cmq: ticket " << in_quotes(old->name) << ": " << old->finished << " of "
                        << counted(old->jobs, "job")
                        << " finished earlier and will not run again\n";
        return *old;
    }

    /// A sender that waits must print what a killed sender has not, whoever has looked meanwhile.
    bool may_rerun(const broker::TicketCounts& old) const {
        return old.is_printed || (result_options.is_detached && old.is_read == true);
    }

    std::string advice_on_other_input(const Context& context,
                                      const broker::TicketCounts& old) const {
        const auto command = results_command(context, target, old.name);
        const std::string or_print =
            reruns && result_options.is_detached && old.is_read
                ? "print it once it has finished, and send again; or, to discard it unread, "
                : "";
        return ". To print the stored batch: " + command +
               "; add --retry to run its failed jobs again. To replace it with this input, " +
               (may_rerun(old) ? "send with --rerun"
                               : or_print + "first: " + command + " --delete");
    }

    void say_nothing_ran(const Context& context, const broker::TicketCounts& old) const {
        const std::chrono::seconds age{old.unchanged_for.value_or(old.age)};
        context.err << "cmq: warning: nothing ran; the results are "
                    << (old.unchanged_for ? "" : "up to ") << to_table_text(age) << " old. ";
        if (reruns && result_options.is_detached && old.is_read)
            context.err << "--rerun starts afresh once a command has printed them all. To discard "
                           "them unread, first: "
                        << results_command(context, target, old.name) << " --delete\n";
        else if (!old.unchanged_for || (reruns && result_options.is_detached))
            context.err << "To run the batch again, first: "
                        << results_command(context, target, old.name) << " --delete\n";
        else if (reruns)
            context.err << "--rerun starts afresh only after a sender has printed them all\n";
        else
            context.err << "To run the batch again, add --rerun\n";
    }

    /// If sending fails half-way, it still waits for the jobs that were sent.
    Status put_jobs(Context& context, Form form) {
        CMQ_TRY(result_options.check(form, common.ticket));
        result_options.reader_time = TimeLimit::ReaderTime::excused;
        auto client = CMQ_TRY(connect(context));
        CMQ_TRY(find(client));
        const bool is_named = !broker::is_ticket(common.ticket);
        common.halt = is_named ? result_options.halt.value_or(0) : result_options.halt;
        const auto earlier = CMQ_TRY(prepare_ticket(context, client));
        const Interrupt interrupt([&client] { client.cancel(); });
        const bool is_json = form.format == Format::json;
        ResultCollector results(context, std::move(form), client, interrupt, target, common.ticket,
                                result_options);
        if (is_named) {
            pace(context, client);  // for its warnings
            if (!file && body.value_or("-") == "-") say_reading(context);
            using enum client::Ticket::PrintedBy;
            const auto by = result_options.is_detached && earlier.is_read ? anybody : sender;
            BatchSender batch(results,
                              reruns && earlier.jobs == 0 ? std::optional(by) : std::nullopt);
            auto ended = batch.finish(put_named(context, batch, results));
            if (earlier.jobs == 0) return ended;
            if (!ended && api::is(ended.error(), broker::Reason::ticket_conflict))
                ended.error().message += advice_on_other_input(context, earlier);
            else if (earlier.finished == earlier.jobs && batch.sent() == earlier.jobs)
                say_nothing_ran(context, earlier);
            return ended;
        }
        auto outbox =
            open_outbox(context, client, [&results](auto, auto ids) { results.note_sent(ids); });
        results_ = &results;
        auto sent = is_stream()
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
        if (!sent)
            context.err << "cmq: " << printable(with_retry_limit(context, sent.error()).message)
                        << '\n';
        auto finished = results.finish();
        if (context.status == exit_code::interrupted) return {};
        if (finished && !sent) context.status = exit_code::partial;
        return finished;
    }

    /// Without BODY the input must not be a terminal: a person has probably forgotten it.
    Status check(const Context& context) const {
        if (has_rows && (body || file || has_lines || has_nuls || has_objects || takes_bytes()))
            return fail(
                Code::invalid,
                "--csv reads the standard input, and takes no other input option: cmq send " +
                    shell_word(target) + " --csv < FILE");
        const int sources = int{body.has_value()} + int{file.has_value()} + int{has_lines} +
                            int{has_nuls} + int{has_objects} + int{has_rows};
        if (is_stream() && sources == 2 && (body || file))
            return fail(Code::invalid, std::string(has_lines  ? "--lines"
                                                   : has_nuls ? "--null"
                                                              : "--ndjson") +
                                           " reads the standard input: cmq " + path + ' ' +
                                           shell_word(target) + " ... < FILE");
        if (sources > 1)
            return fail(
                Code::invalid,
                "give only one of BODY, --file, --lines, --null and --ndjson; the last three "
                "read the standard input");
        if (sources == 0 && ::isatty(context.in))
            return fail(Code::invalid,
                        "BODY is missing: give a text, or - to read standard input. See: cmq " +
                            path + " --help");
        if (!common.dedup_id.empty() && is_stream())
            return fail(Code::invalid,
                        "--dedup-id is for one message; with --ndjson each line has its own");
        if (common.in_transaction && common.delay.count() > 0)
            return fail(Code::invalid, "give --delay or --transaction, not both");
        if (common.at && (common.in_transaction || common.delay.count() > 0))
            return fail(Code::invalid, "--at cannot be used with --delay or --transaction");
        return {};
    }

    /// Adds the W3C trace context of the program that runs this command.
    void add_trace() {
        const char* const parent = std::getenv("TRACEPARENT");
        if (!parent || !is_trace_parent(parent)) return;
        const char* const state = std::getenv("TRACESTATE");
        broker::add_trace_context(common.attributes, std::string(parent),
                                  broker::truncated_trace_state(state ? state : ""));
    }

    static void say_reading(const Context& context) {
        if (::isatty(context.in) && context.reader_of_err() == Reader::terminal)
            context.err << "cmq: reading from the terminal; Ctrl-D ends the input\n";
    }

    Result<std::string> read_single(const Context& context) const {
        if (file) return read_file(*file, deadline_);
        const bool is_argument = body.value_or("-") != "-";
        auto text = is_argument ? *body : CMQ_TRY(read_all(context.in, body_bytes_max, deadline_));
        if (takes_bytes()) return text;
        if (!is_argument) {
            text = decode_text(text, TextDecoder::Detection::bom);
            if (text.ends_with('\n')) text.resize(text.size() - (text.ends_with("\r\n") ? 2 : 1));
        }
        const auto checked = check_text(text);
        if (checked) return text;
        const auto before = std::string_view(text).substr(0, *find_invalid_utf8(text));
        const auto line = std::to_string(std::ranges::count(before, '\n') + 1);
        const auto place = is_argument ? "BODY" : name_of_input(context.in) + ", line " + line;
        return fail(Code::invalid, place + ": " + checked.error().message);
    }

    bool takes_bytes() const { return is_exact || is_base64; }

    /// Bytes that are not UTF-8 are more often text in another encoding than binary data.
    Status check_text(std::string_view text) const {
        if (takes_bytes() || is_utf8(text)) return {};
        return fail(Code::invalid,
                    std::string(not_utf8_message()) + "; --exact or --base64 sends any bytes");
    }

    Records kind_of_records() const {
        if (has_nuls) return Records::nul_ended;
        return has_lines && takes_bytes() ? Records::exact_lines : Records::text_lines;
    }

    /// Reads and checks a whole table at once, so that a bad one sends nothing.
    Result<RecordReader> open_records(const Context& context) const {
        if (!has_rows) return RecordReader(context.in, kind_of_records(), deadline_);
        auto table = CMQ_TRY(read_csv_file(context.in, csv, deadline_));
        if (table.empty_rows > 0)
            context.err << "cmq: skipped " << counted(table.empty_rows, "empty row") << '\n';
        return RecordReader(std::move(table.rows));
    }

    Status put_single(Context& context, Outbox& outbox) const {
        auto text = CMQ_TRY(read_single(context));
        if (outbox.add({is_base64 ? base64_encode(text) : std::move(text), common}))
            (void)outbox.send_waiting();  // the outbox reports failures
        return outbox.finish();
    }

    /// After a signal no more is read, and the ids of what is stored are printed.
    Status put_stream(Context& context, client::Client& client, Progress::Where where,
                      Outbox& outbox, const Interrupt& interrupt) {
        auto records = open_records(context);
        const Status read = records
                                ? send_stream(context, client, where, *records, outbox, interrupt)
                                : tl::unexpected(records.error());
        const auto sent = outbox.finish();
        if (records) say_skipped(context, *records);
        if (!read && (outbox.sent() > 0 || !outbox.unknown().empty()))
            context.err << "cmq: stopped; what follows message " << printable(outbox.reached())
                        << " was not sent\n";
        if (!interrupt.happened()) return sent ? read : sent;
        if (!sent) context.err << "cmq: " << printable(sent.error().message) << '\n';
        context.status = exit_code::interrupted;
        return {};
    }

    /// Sends a batch when it is full, or when no further input is available yet.
    /// errors  the one that ended the stream; the outbox counts it, too, if it is about messages.
    Status send_stream(Context& context, client::Client& client, Progress::Where where,
                       RecordReader& records, Outbox& outbox, const Interrupt& interrupt) {
        // The first message, which would meet the same error, may arrive much later.
        if (!records.has_more_now()) CMQ_TRY(find(client));
        Progress progress(context.err, where, "sent");
        for (std::uint64_t number = 1;; ++number) {
            Result<std::optional<std::string>> record = fail(Code::io, "interrupted");
            if (!interrupt.happened()) record = records.next();
            if (!record) {
                CMQ_TRY(outbox.send_waiting());
                const bool is_too_long = record.error().code == Code::invalid;
                if (is_too_long) outbox.note_failure(position(number, records), record.error());
                return tl::unexpected(record.error());
            }
            if (!*record && number == 1) return find(client);
            if (!*record) return outbox.send_waiting();
            if (number == 1)
                if (const auto begun = check_first_record(context, **record); !begun)
                    return fail(Code::invalid, name_of_input(context.in) + ", line " +
                                                   std::to_string(records.line()) + ": " +
                                                   begun.error().message);
            auto message = message_of(context, std::move(**record), position(number, records));
            if (message)
                CMQ_TRY(outbox.add(*std::move(message)));
            else
                outbox.note_failure(position(number, records), message.error());
            if (!records.has_more_now()) CMQ_TRY(outbox.send_waiting());
            if (progress.is_due()) progress.show(outbox.sent(), records.share());
            if (results_)
                CMQ_TRY(results_->collect(
                    [&] { return records.has_more_now() || records.is_ended(); }));
        }
    }

    /// Refuses, or warns of, a JSON document that is read line by line.
    Status check_first_record(const Context& context, std::string_view record) const {
        const auto command =
            (path == "publish" ? "cmq publish " : "cmq send ") + shell_word(target);
        if (has_lines) warn_of_indented_json(context, record, command);
        return has_objects ? check_ndjson_start(record, command) : Status{};
    }

    /// Returns an empty message with the number and line of the last record.
    static OutgoingMessage position(std::uint64_t number, const RecordReader& records) {
        OutgoingMessage message{{}, {}, number};
        message.line = records.line();
        return message;
    }

    Result<OutgoingMessage> parse_record(std::string record) const {
        if (has_objects) return parse_ndjson(record, common);
        CMQ_TRY(check_text(record));
        return OutgoingMessage{std::move(record), common};
    }

    /// Fills in the body and options of `message`.
    Result<OutgoingMessage> message_of(Context& context, std::string record,
                                       OutgoingMessage message) {
        auto parsed = CMQ_TRY(parse_record(std::move(record)));
        if (parsed.was_decoded && !std::exchange(has_warned_of_base64_, true))
            context.err << "cmq: warning: from line " << message.line
                        << " on, bodies with cmq.encoding=base64 are decoded, and lose that "
                           "attribute; to keep both, add \"version\":1 to each line\n";
        parsed.line = message.line;
        adapt(context, parsed);
        message.body = is_base64 ? base64_encode(parsed.body) : std::move(parsed.body);
        message.options = std::move(parsed.options);
        return message;
    }

    Status put_named(Context& context, BatchSender& batch, ResultCollector& results) {
        if (!is_stream()) {
            auto text = CMQ_TRY(read_single(context));
            return batch.add({is_base64 ? base64_encode(text) : std::move(text), common});
        }
        auto records = CMQ_TRY(open_records(context));
        for (std::uint64_t number = 1;; ++number) {
            auto record = CMQ_TRY(records.next());
            if (!record) break;
            if (number == 1) CMQ_TRY(check_first_record(context, *record));
            auto job = message_of(context, std::move(*record), position(number, records));
            if (!job)
                return fail_in(has_nuls ? "job " + std::to_string(number)
                                        : "line " + std::to_string(records.line()),
                               job.error());
            CMQ_TRY(batch.add(*std::move(job)));
            if (!records.has_more_now()) CMQ_TRY(batch.flush());
            if (!records.is_ended())
                CMQ_TRY(
                    results.collect([&] { return records.has_more_now() || records.is_ended(); }));
        }
        say_skipped(context, records);
        return {};
    }

    void say_skipped(const Context& context, const RecordReader& records) const {
        if (const auto skipped = records.lines_of_blanks(); skipped > 0)
            context.err << "cmq: skipped " << counted(skipped, "line") << " of blanks"
                        << (has_lines ? "; --exact sends such lines\n" : "\n");
    }
};

struct Send : Putting {
    std::optional<std::string> at;
    bool wants_results = false;
    broker::Attributes settings;  // of the queue, if `pace` could read them
    bool checks_follows = false;  // as in Outbox::Target; `pace` finds it out

    using Putting::Putting;
    Send()
        : Putting("send", "Send messages to a queue and print their ids",
                  R"({"body":..., "delay":"5s", "dedup_id":..., "group":..., "priority":5, )"
                  R"("attributes":{"name":"value"}})") {}

    void describe_table(Arguments& arguments) {
        arguments.flag("--csv", has_rows,
                       "send each row of a table of up to 16 MiB as a message, for cmq receive "
                       "--replace --csv; nothing is sent if a row is malformed");
        arguments.flag("--skip-header", csv.skips_header, "with --csv, do not send the first row")
            .goes_with("--csv");
        arguments
            .option("--colsep", csv.separator,
                    "with --csv, the regular expression between the table's columns, such as ';' "
                    "or '\\t' (default: a comma)")
            .placeholder("REGEX")
            .goes_with("--csv");
    }

    void describe(Arguments& arguments) override {
        arguments.queue(target);
        describe_input(arguments, result_keys());
        describe_table(arguments);
        arguments.option("--delay", common.delay, "delay delivery by this long",
                         seconds_within(broker::delay));
        arguments
            .option("--at", at,
                    "deliver at this time, up to a year ahead: local ('tomorrow 09:00'), RFC 3339 "
                    "(2030-01-31T09:00:00+01:00) or Unix seconds; a time in the past means at once")
            .placeholder("TIME");
        arguments.flag(
            "--transaction", common.in_transaction,
            "hide the message from consumers until `cmq transaction commit`; it is dropped if "
            "still pending after 15 days; cannot be used with --delay or a FIFO queue");
        arguments.flag("--results", wants_results,
                       "wait until workers have processed the messages, and print their outputs in "
                       "the order of the input, instead of ids; the queue needs --results on");
        arguments
            .option("--attempts", common.attempts,
                    "number of runs after which a job fails permanently, in a queue without a "
                    "dead-letter queue",
                    count_within(broker::job_attempts))
            .goes_with("--results");
        arguments
            .option("--redeliveries", common.redeliveries,
                    "how many times a job may be redelivered without using an attempt when no "
                    "worker reports a run, for example because a worker or broker dies",
                    count_within(broker::job_redeliveries))
            .goes_with("--results");
        arguments
            .option("--ticket", common.ticket,
                    "name the batch, and keep its inputs and results; repeating the command sends "
                    "only the missing jobs; see cmq-jobs(7)")
            .placeholder("NAME")
            .never_empty()
            .goes_with("--results");
        arguments
            .flag("--rerun", reruns,
                  "start the batch afresh if a sender, or with --detach any command, has printed "
                  "all its results; otherwise resume it")
            .goes_with("--ticket");
        arguments
            .flag("--detach", result_options.is_detached,
                  "only send the jobs; cmq results prints their results")
            .goes_with("--ticket");
        result_options.describe(arguments, "--results");
        arguments.heading("Delivery time", {"--delay", "--at", "--transaction"});
        arguments.heading("Jobs and results", {"--results", "--attempts", "--redeliveries",
                                               "--halt", "--unordered", "--await-reader"});
        arguments.heading("Named batches", {"--ticket", "--rerun", "--detach"});
        arguments.show_defaults(
            {{"--attempts", std::to_string(broker::job_attempts.usual)},
             {"--redeliveries", std::to_string(broker::job_redeliveries.usual)}});
        arguments.example("echo hello | cmq send orders", "send standard input as one message");
        arguments.example("seq 100 | cmq send orders --lines --delay 5s",
                          "send 100 messages, to be delivered in five seconds");
    }

    /// Warns when the queue ignores groups or priorities.
    Outbox::Pace pace(Context& context, client::Client& client) override {
        if (!is_stream() && common.group.empty() && common.priority == 0)
            return Outbox::Pace::single;
        const auto queue = client.queue(target);  // an error comes again with the first message
        if (queue) settings = queue->attributes;
        if (queue) csv.row_bytes_max = static_cast<std::size_t>(settings.max_message_bytes);
        // Purges are counted from format 19 on. Before it, some node may ignore `follows`.
        checks_follows = is_stream() && queue && queue->purged.has_value();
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

    Status find(client::Client& client) const override {
        const auto queue =
            CMQ_TRY(explain(client, "send to", target, client.queue(target), Advice::create));
        if (wants_results && !queue.attributes.results)
            return fail(Code::invalid, "results are off for " + in_quotes(target) +
                                           "; enable them: cmq queue set " + target +
                                           " --results on");
        if ((common.attempts || common.redeliveries) && !queue.attributes.dead_letters.empty())
            return fail(Code::invalid, in_quotes(target) +
                                           " has a dead-letter queue, so its --max-receives "
                                           "applies; leave out " +
                                           (common.attempts ? "--attempts" : "--redeliveries"));
        return {};
    }

    Status run(Context& context) override {
        if (at)
            common.at = CMQ_TRY(config::parse_time(
                "--at", *at, context.err, ", or Unix seconds; for a duration use --delay"));
        if (wants_results && common.in_transaction)
            return fail(Code::invalid, "give --results or --transaction, not both");
        if (!common.ticket.empty() && !broker::is_ticket_name(common.ticket))
            return fail(Code::invalid,
                        "--ticket: a name has up to 64 letters, digits, '_', '.' and '-', begins "
                        "with a letter or digit, and is not 32 hexadecimal digits");
        if (!common.ticket.empty() && !common.dedup_id.empty())
            return fail(Code::invalid, "give --ticket or --dedup-id, not both");
        if (wants_results && common.ticket.empty())
            common.ticket = hex_encode(random_bytes(broker::ticket_digits / 2));
        return Putting::run(context);
    }

    Outbox::Target to() const override {
        const auto call = [this](auto bodies, const auto& options) {
            return client::sending(target, bodies, options);
        };
        return {
            .name = target, .attempt = "send to", .call = call, .checks_follows = checks_follows};
    }
};

Record send_record(const std::string& queue, std::uint64_t imported) {
    return {{{{"queue", "QUEUE"}, queue}, {{"imported", "IMPORTED"}, imported}}};
}

/// `send --ndjson`, which counts in place of printing ids.
struct Import final : Send {
    Import() : Send("import", "Send messages that were saved by cmq export", "") {
        has_objects = true;
    }
    std::set<std::string_view> warnings;  // given so far

    /// An import into a FIFO queue keeps the order of the whole file, even across retries.
    Outbox::Pace pace(Context& context, client::Client& client) override {
        const auto of_send = Send::pace(context, client);
        return of_send == Outbox::Pace::by_group ? Outbox::Pace::single : of_send;
    }

    /// Says how the message will differ from the exported one.
    void adapt(Context& context, OutgoingMessage& message) override {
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
            "exit status is 10.");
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

struct Publish final : Putting {
    bool is_sns = false;
    bool needs_dedup_id = false;  // as far as `pace` could find out

    Publish()
        : Putting("publish", "Publish messages to a topic and print their ids",
                  R"({"body":..., "tags":[...], "dedup_id":..., )"
                  R"("attributes":{"name":"value"}})") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "Each message is delivered to every subscription whose tags or binding keys match. If "
            "none matches, that message is not stored; if no message is stored, the exit status is "
            "3.");
        arguments.required("topic", target, "topic name");
        describe_input(arguments);
        arguments.option("--tag", common.tags, "tag each message; repeat for up to 5 tags");
        arguments.option(
            "--routing-key", common.routing_key,
            "routing key (dot-separated words), for a topic created with --by-routing-key");
        arguments.flag("--sns", is_sns,
                       "publish as SNS does: subscriptions with --content envelope get the message "
                       "in an envelope");
        arguments.example("cmq publish news --tag sport 'home team wins'",
                          "publish to subscriptions that select the tag sport or have no filter");
    }

    Status find(client::Client& client) const override {
        CMQ_TRY(
            explain(client, "publish to", target, client.topics().find(target), Advice::create));
        return {};
    }

    Outbox::Target to() const override {
        const auto call = [this](auto bodies, const auto& options) {
            return is_sns ? notifying(bodies, options)
                          : client::publishing(target, bodies, options);
        };
        return {.name = target,
                .attempt = "publish to",
                .call = call,
                .kind = Error::Subject::topic,
                .takes_batches = !is_sns,
                .deduplicates = is_sns && broker::is_fifo_name(target)};
    }

    Outbox::Pace pace(Context&, client::Client& client) override {
        const client::SkippingFaults skipping(client);
        if (is_sns && broker::is_fifo_name(target) && common.dedup_id.empty())
            if (const auto topic = client.topics().find(target))  // The broker checks it, too.
                needs_dedup_id = !topic->attributes.dedup_by_content;
        return Outbox::Pace::ahead;
    }

    Result<client::Call> notifying(std::span<const std::string> bodies,
                                   const client::SendOptions& options) const {
        if (!options.tags.empty() || !options.routing_key.empty())
            return fail(Code::invalid, "with --sns a message has no tags and no routing key");
        if (!amazon::is_xml_text(bodies.front()))
            return fail(Code::invalid,
                        "SNS takes only UTF-8 text without control characters; try --base64");
        if (options.group.empty() && broker::is_fifo_name(target))
            return fail(Code::invalid, "with --sns a message for a FIFO topic needs --group");
        if (options.dedup_id.empty() && needs_dedup_id)
            return fail(Code::invalid,
                        "with --sns a message needs --dedup-id, unless the FIFO topic has "
                        "--dedup-by-content on");
        auto call = CMQ_TRY(client::publishing(target, bodies, options));
        call.action = "SnsPublishMessage";
        call.parameters.emplace_back("awsRegion", aws_region());
        return call;
    }

    /// Only on a development broker, as other keys may lack the right to inspect the topic. The
    /// message is stored, so an error here is no error of the command.
    void review(Context& context, client::Client& client,
                const OutgoingMessage& first) const override {
        const client::SkippingFaults skipping(client);
        if (is_sns || !client.admin().is_development().value_or(false)) return;
        const auto reached = is_stream()
                                 ? client.topics().subscriptions(target)
                                 : client.topics().matching(target, first.options, first.body);
        if (!reached) return;
        for (const auto& one : *reached)
            if (delivers_envelopes(client, target, one))
                context.err << "cmq: warning: "
                            << bare_body_warning(target + '.' + one.name, one.address) << '\n';
    }
};

struct TopicMatch final : Command {
    TopicMatch() : Command("topic match", "List the subscriptions that would get a message") {}
    std::string topic, body;
    client::SendOptions message;

    static std::vector<Column> columns() {
        return {{"subscription", "SUBSCRIPTION"}, {"id", "ID"}, {"to", "TO"}};
    }

    void describe(Arguments& arguments) override {
        arguments.about(
            "The broker applies tags, binding keys and filter policies as it does for `cmq "
            "publish`, "
            "but stores nothing. If no subscription matches, the list is empty and the exit status "
            "is 0.");
        arguments.required("topic", topic, "topic name");
        arguments.optional("body", body, "message body, for filter policies that examine it");
        arguments.option("--tag", message.tags, "tag of the message; repeat for up to 5 tags");
        arguments.option("--routing-key", message.routing_key,
                         "routing key, for a topic created with --by-routing-key");
        arguments.option("--attribute", message.attributes,
                         "message attribute, as for `cmq publish`; repeat for up to 10");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(columns()));
        arguments.connects_to_namespace();
        arguments.example("cmq topic match news --tag sport",
                          "see who gets messages with the tag sport");
    }

    Status run(Context& context) override {
        warn_of_file_as_body(context, body, "\"$(cat FILE)\"");
        CMQ_TRY(split_types(message.attributes));
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto found = CMQ_TRY(explain(client, "match a message in", topic,
                                           client.topics().matching(topic, message, body)));
        Table table{"subscriptions", columns(), {}};
        for (const auto& each : found) table.rows.push_back({each.name, each.id, or_none(each.to)});
        print(context.out, table, form);
        return {};
    }
};

}  // namespace

MadeCommand make_publish() { return std::make_unique<Publish>(); }

MadeCommand make_topic_match() { return std::make_unique<TopicMatch>(); }

MadeCommand make_import() { return std::make_unique<Import>(); }

MadeCommand make_send() { return std::make_unique<Send>(); }

}  // namespace cmq::cmd
