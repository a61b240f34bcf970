#include "cmd/messages/putting.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <nlohmann/json.hpp>

#include "api/limits.h"
#include "api/message.h"
#include "base/text.h"
#include "base/text_input.h"
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"
#include "cmd/messages/misreading.h"

namespace cmq::cmd {
namespace {

constexpr auto body_bytes_max = static_cast<std::size_t>(broker::max_message_bytes.most);

/// Also reads a named pipe: opening it does not wait for a writer, reading does.
Result<std::string> read_file(const std::filesystem::path& file, Deadline deadline) {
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

}  // namespace

Status split_types(client::MessageAttributes& attributes) {
    client::MessageAttributes notes;
    for (auto& [name, value] : attributes) {
        if (!is_utf8(value))
            return fail(Code::invalid, "--attribute " + printable(name) +
                                           ": the value is not UTF-8; convert it with iconv");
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

void Putting::describe_input(Arguments& arguments, Words keys) {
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
                       "message body; if omitted or -, it is read from standard input; after --, "
                       "it is always literal");
    arguments.flag("--lines", input.has_lines, "send each line of standard input as a message")
        .excludes({"--null", "--ndjson"});
    arguments.flag("--null", input.has_nuls, "like --lines, but messages end with NUL")
        .excludes({"--ndjson"});
    arguments.option("--file", file, "send the contents of this file as one message")
        .offers(Offer::file)
        .excludes({"body"});
    arguments.flag("--ndjson", input.has_objects, "read one JSON object per line: " + object_);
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
    arguments.flag("--exact", input.is_exact,
                   "send standard input byte for byte; by default it is read as text, and a "
                   "single line loses its newline");
    arguments.flag("--base64", input.is_base64,
                   "encode the body as base64, so that it can contain any bytes; receive it "
                   "with --base64");
    arguments.output({Format::plain, Format::json, Format::ndjson}, std::move(keys));
    arguments.retries("1m, or 10s for one message");
    arguments.connects_to_namespace();
    arguments.heading("Input", {"--lines", "--null", "--ndjson", "--file", "--exact", "--base64"});
    arguments.heading("Tables", {"--csv", "--skip-header", "--colsep"});
    arguments.heading("Message properties", {"--tag", "--routing-key", "--attribute", "--group",
                                             "--priority", "--dedup-id"});
}

Status Putting::run(Context& context) {
    CMQ_TRY(check_arguments(context));
    CMQ_TRY(check(context));
    input.read_trace_context();
    CMQ_TRY(split_types(common.attributes));
    auto form = CMQ_TRY(context.form());
    return deliver(context, std::move(form));
}

Status Putting::deliver(Context& context, Form form) {
    return put_and_print(context, std::move(form), [](auto, auto) {});
}

Status Putting::put_and_print(Context& context, Form form, const Outbox::Stored& on_stored) {
    CMQ_TRY(check_template_keys(form.pattern, {"id"}, "goes with --results"));
    StoredIds ids(context.out, std::move(form));
    const auto sent =
        CMQ_TRY(put(context, context.progress_beside_results(), [&](auto messages, auto stored) {
            ids.print(stored);
            on_stored(messages, stored);
        }));
    CMQ_TRY(ids.end());
    return sent.finished;
}

Result<Putting::Sent> Putting::put(Context& context, Progress::Where where, Outbox::Stored stored) {
    auto client = CMQ_TRY(connect(context));
    auto outbox = open_outbox(context, client, std::move(stored));
    auto finished = input.is_stream() ? put_stream(context, client, where, outbox,
                                                   Interrupt([&client] { client.cancel(); }))
                                      : put_single(context, outbox);
    return Sent{outbox.sent(), std::move(finished)};
}

Result<client::Client> Putting::connect(const Context& context) {
    auto broker = CMQ_TRY(context.client_options());
    if (input.is_stream() || !common.ticket.empty()) broker.patience = stream_patience;
    deadline_ = broker.deadline;
    return client::Client::open(std::move(broker));
}

Outbox Putting::open_outbox(Context& context, client::Client& client, Outbox::Stored stored) {
    const auto its_pace = pace(context, client);
    auto destination = to();
    const client::Options limit{
        .deadline = deadline_, .retry_for = context.retry_for(), .notices = context.notices()};
    // Results that are not collected may be what fills a quota.
    destination.awaits_room = [this, limit](const Error& full, Steady since) {
        return await_retry(limit, full, since) &&
               (!results_ || results_->collect([] { return true; }));
    };
    if (input.is_stream()) destination.input = name_of_input(context.in);
    say_reading(context);
    return {client, std::move(destination), its_pace, context.err, std::move(stored)};
}

Status Putting::check(const Context& context) const {
    if (input.has_rows && (body || file || input.has_lines || input.has_nuls || input.has_objects ||
                           input.takes_bytes()))
        return fail(Code::invalid,
                    "--csv reads the standard input, and takes no other input option: cmq send " +
                        shell_word(target) + " --csv < FILE");
    if (input.is_stream() && (body || file))
        return fail(Code::invalid, std::string(input.has_lines  ? "--lines"
                                               : input.has_nuls ? "--null"
                                                                : "--ndjson") +
                                       " reads the standard input: cmq " + path + ' ' +
                                       shell_word(target) + " ... < FILE");
    if (!input.is_stream() && !body && !file && ::isatty(context.in))
        return fail(Code::invalid,
                    "BODY is missing: give a text, or - to read standard input. See: cmq " + path +
                        " --help");
    if (!common.dedup_id.empty() && input.is_stream())
        return fail(Code::invalid,
                    "--dedup-id is for one message; with --ndjson each line has its own");
    if (common.in_transaction && common.delay.count() > 0)
        return fail(Code::invalid, "give --delay or --transaction, not both");
    if (common.at && common.delay.count() > 0)
        return fail(Code::invalid, "--at cannot be used with --delay");
    return {};
}

Status Putting::check_arguments(const Context& context) const {
    const auto not_utf8 = [](const std::string& option) {
        return fail(Code::invalid, option + ": the value is not UTF-8; convert it with iconv");
    };
    if (!is_utf8(common.group)) return not_utf8("--group");
    if (!is_utf8(common.routing_key)) return not_utf8("--routing-key");
    if (!std::ranges::all_of(common.tags, is_utf8)) return not_utf8("--tag");
    CMQ_TRY(check_no_null_option(context, target));
    if (!body) return {};
    CMQ_TRY(check_no_null_option(context, *body));
    CMQ_TRY(check_no_file_as_body(context, *body, "--file FILE"));
    return check_time_is_quoted(context, "--at", "body", *body);
}

bool Putting::has_literal_body(const Context& context) const {
    return body && !means_standard_input(context, *body);
}

void Putting::say_reading(const Context& context) const {
    if (file || has_literal_body(context)) return;
    if (::isatty(context.in) && context.reader_of_err() == Reader::terminal)
        context.err << "cmq: reading from the terminal; Ctrl-D ends the input\n";
}

Result<OutgoingMessage> Putting::read_single(const Context& context) const {
    auto text = CMQ_TRY(read_body(context));
    OutgoingMessage message{std::move(text), common};
    CMQ_TRY(input.complete(message));
    return message;
}

Result<std::string> Putting::read_body(const Context& context) const {
    if (file) return read_file(*file, deadline_);
    const bool is_argument = has_literal_body(context);
    auto text = is_argument ? *body : CMQ_TRY(read_all(context.in, body_bytes_max, deadline_));
    if (input.takes_bytes()) return text;
    if (!is_argument) text = body_of_text(decode_text(text, TextDecoder::Detection::bom));
    const auto checked = input.check_text(text);
    if (checked) return text;
    const auto before = std::string_view(text).substr(0, *find_invalid_utf8(text));
    const auto line = std::to_string(std::ranges::count(before, '\n') + 1);
    const auto place = is_argument ? "BODY" : name_of_input(context.in) + ", line " + line;
    return fail(Code::invalid, place + ": " + checked.error().message);
}

Result<RecordReader> Putting::open_records(const Context& context) {
    return input.open(context.in, deadline_, context.err);
}

Status Putting::put_single(Context& context, Outbox& outbox) const {
    auto message = CMQ_TRY(read_single(context));
    if (outbox.add(std::move(message))) (void)outbox.send_waiting();  // the outbox reports failures
    return outbox.finish();
}

Status Putting::put_stream(Context& context, client::Client& client, Progress::Where where,
                           Outbox& outbox, const Interrupt& interrupt) {
    auto records = open_records(context);
    const Status read = records ? send_stream(context, client, where, *records, outbox, interrupt)
                                : tl::unexpected(records.error());
    const auto sent = outbox.finish();
    if (records) input.say_skipped(*records, context.err);
    if (!read && (outbox.sent() > 0 || !outbox.unknown().empty()))
        context.err << "cmq: stopped; what follows message " << printable(outbox.reached())
                    << " was not sent\n";
    if (!interrupt.happened()) return sent ? read : sent;
    if (!sent) context.err << "cmq: " << printable(sent.error().message) << '\n';
    context.status = exit_code::interrupted;
    return {};
}

Status Putting::send_stream(Context& context, client::Client& client, Progress::Where where,
                            RecordReader& records, Outbox& outbox, const Interrupt& interrupt) {
    // The first message, which would meet the same error, may arrive much later.
    if (!records.has_more_now()) CMQ_TRY(find(client));
    Progress progress(context.err, where, "sent");
    for (std::uint64_t number = 1;; ++number) {
        auto record = interrupt.happened() ? fail(Code::io, "interrupted") : records.next();
        if (!record) {
            CMQ_TRY(outbox.send_waiting());
            const bool is_too_long = record.error().code == Code::invalid;
            if (is_too_long)
                outbox.note_failure(MessageInput::position(number, records), record.error());
            return tl::unexpected(record.error());
        }
        if (!*record && number == 1) return find(client);
        if (!*record) return outbox.send_waiting();
        auto message = MessageInput::position(number, records);
        if (number == 1)
            if (const auto begun = check_first_record(**record, records); !begun)
                return fail(Code::invalid, name_of_input(context.in) + ", line " +
                                               std::to_string(message.line) + ": " +
                                               begun.error().message);
        if (const auto filled = input.fill(std::move(**record), common, message, context.err))
            CMQ_TRY(outbox.add(std::move(message)));
        else
            outbox.note_failure(MessageInput::position(number, records), filled.error());
        if (!records.has_more_now()) CMQ_TRY(outbox.send_waiting());
        if (progress.is_due()) progress.show(outbox.sent(), records.share());
        if (results_)
            CMQ_TRY(
                results_->collect([&] { return records.has_more_now() || records.is_ended(); }));
    }
}

Status Putting::check_first_record(std::string_view record, RecordReader& records) const {
    const auto command = (path == "publish" ? "cmq publish " : "cmq send ") + shell_word(target);
    if (input.has_lines && !input.is_exact) return check_lines_start(record, records, command);
    return input.has_objects ? check_ndjson_start(record, records, command) : Status{};
}

}  // namespace cmq::cmd
