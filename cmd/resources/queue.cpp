// `cmq queue ...` creates, changes, shows and empties queues.
#include <algorithm>
#include <iomanip>
#include <limits>
#include <string>

#include "api/limits.h"
#include "base/clock.h"
#include "base/text.h"
#include "cli/attributes.h"
#include "cli/cli.h"
#include "cli/consent.h"
#include "cli/errors.h"
#include "cli/message_printer.h"
#include "cli/outcome_text.h"
#include "cli/output.h"
#include "cli/print.h"
#include "cli/progress.h"
#include "cli/text.h"
#include "cmd/commands.h"
#include "cmd/resources/name_search.h"
#include "cmd/resources/outbox_notice.h"
#include "flow/inspect/observing.h"
#include "flow/inspect/queue_watch.h"
#include "flow/inspect/selection.h"
#include "flow/send/export_format.h"
#include "match/condition.h"

namespace cmq::cmd {
namespace {

Record queue_record(const std::string& queue) { return {{{{"queue", "QUEUE"}, queue}}}; }

Record queue_record(const std::string& queue, const std::string& id) {
    return {{{{"queue", "QUEUE"}, queue}, {{"id", "ID"}, id}}};
}

struct QueueCreate final : Command {
    QueueCreate() : Command("queue create", "Create a queue") {}
    std::string queue;
    QueueAttributes attributes;
    bool is_fifo = false, has_priorities = false, is_fair = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "With --fifo, messages in the same group (cmq send --group) are delivered one at a "
            "time, in the order in which they were sent: each becomes available once the previous "
            "one is deleted. Groups do not block each other.");
        arguments.about(
            "With --priorities, messages are delivered by their priority (cmq send --priority), "
            "the highest first. With --fair, the next message comes from the group that has the "
            "fewest messages in flight. The two can be combined, but not with --fifo.");
        arguments.about(
            "If the queue already exists with these attributes, nothing changes; if its attributes "
            "differ, the exit status is 7. By default, cmq rewind can restore a deleted message "
            "for up to three days after its deletion; see --rewind.");
        arguments.required("queue", queue,
                           "queue name: up to 80 letters, digits, '-' or '_'; may end in .fifo");
        attributes.describe(arguments);
        show_queue_defaults(arguments);
        arguments.flag("--fifo", is_fifo,
                       "deliver each group in strict order; implied by a name that ends in .fifo; "
                       "cannot be changed later");
        arguments.flag("--priorities", has_priorities,
                       "deliver messages of higher priority first; cannot be changed later");
        arguments.flag("--fair", is_fair,
                       "share consumers fairly between groups; cannot be changed later");
        arguments.output({Format::plain, Format::json}, keys_of(queue_record({}, std::string())));
        arguments.connects_to_namespace();
        arguments.example("cmq queue create orders --visibility-timeout 2m --rewind 7d",
                          "hide received messages for two minutes; allow rewinding by a week");
        arguments.example(
            "cmq queue create jobs --retry-delay 1s..10m --max-receives 5 --dead-letter failed",
            "retry failed messages; after five attempts move them to \"failed\"");
    }

    Status run(Context& context) override {
        auto given = CMQ_TRY(attributes.changes(broker::new_retention));
        if (is_fifo) given.fifo = true;
        if (has_priorities) given.priorities = true;
        if (is_fair) given.fair = true;
        const auto kind = broker::usual_attributes(queue, given);
        if (kind.fifo && broker::is_ranked(kind))
            return fail(
                Code::invalid,
                "a FIFO queue keeps strict order, so it cannot have --priorities or --fair");
        CMQ_TRY(check_transactions(kind, given));
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto id = client.create_queue(queue, with_queue_defaults(given));
        if (!id && id.error().code == Code::exists)
            if (const auto present = client.queue(queue))  // none: only the case differs
                return compare(context, *present, given, form);
        if (!id) return explained(client, "create", queue, attributes, id.error());
        print(context.out, "created " + queue, queue_record(queue, *id), form);
        return {};
    }

    /// A script may create its queues each time that it runs.
    Status compare(Context& context, const client::QueueDetails& present,
                   const broker::AttributeChanges& given, const Form& form) const {
        auto wanted = present.attributes;
        (void)change(broker::queue_table, wanted, given);  // as parsed, all are in range
        const auto kind = [](const broker::Attributes& of) {
            return std::string(of.fifo   ? "a FIFO queue"
                               : of.fair ? "a fair queue"
                                         : "a standard queue") +
                   (of.priorities ? " with priorities" : "");
        };
        if (kind(wanted) != kind(present.attributes))
            return fail(Code::exists, "queue \"" + queue + "\" already exists as " +
                                          kind(present.attributes) +
                                          ", which cannot be changed; choose another name");
        CMQ_TRY(check_same("queue \"" + queue + '"',
                           settings_of(present.attributes, present.transactions),
                           settings_of(wanted, changed(present.transactions, given)),
                           "To change it: cmq queue set " + queue));
        print(context.out, "unchanged " + queue, queue_record(queue, present.id), form);
        return {};
    }
};

struct QueueSet final : Command {
    QueueSet() : Command("queue set", "Change the attributes of a queue") {}
    std::string queue;
    QueueAttributes attributes;
    Consent consent;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Only the given attributes change. They also apply to messages already in the queue. "
            "A change that would drop messages or results asks first; without a terminal it needs "
            "--yes, or the exit status is 7.");
        arguments.queue(queue);
        attributes.describe(arguments);
        consent.describe(arguments);
        arguments.output({Format::plain, Format::json}, keys_of(queue_record(std::string())));
        arguments.connects_to_namespace();
        arguments.example("cmq queue set orders --retention 1d", "keep messages for one day");
    }

    Status run(Context& context) override {
        if (!attributes.are_given())
            return fail(Code::invalid, "nothing to change. See: cmq queue set --help");
        auto changes = CMQ_TRY(attributes.changes({}));
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (changes.retention && !changes.rewind) {  // the rewind time is never longer
            if (const auto present = client.queue(queue))
                changes = fitted(changes, present->attributes);
        }
        if (changes.query_interval || changes.max_queries)
            if (const auto present = client.queue(queue))
                CMQ_TRY(check_transactions(present->attributes, changes));
        const auto changed = consent.change(context, client, queue, changes);
        if (!changed) return explained(client, "change", queue, attributes, changed.error());
        print(context.out, "changed " + queue, queue_record(queue), form);
        return {};
    }
};

const std::vector<Column> queue_columns{
    {"queue", "QUEUE"},     {"id", ""},     {"ready", "READY"}, {"in_flight", "IN-FLIGHT"},
    {"delayed", "DELAYED"}, {"oldest", ""}, {"", "OLDEST"},     {"bytes", ""},
    {"paused", ""}};

/// In its largest unit: "3m".
std::string text_of(Stamp::duration lasted) {
    using namespace std::chrono;
    const auto age = duration_cast<seconds>(lasted);
    for (const auto unit : {seconds{days{1}}, seconds{hours{1}}, seconds{minutes{1}}})
        if (age >= unit) return config::format_duration(age / unit * unit);
    return config::format_duration(std::max(age, seconds{0}));
}

/// now  by the clock of the broker
std::vector<Value> row_of(const client::QueueName& queue, Stamp now) {
    if (!queue.counts) return {queue.name, queue.id, {}, {}, {}, {}, {}, {}, false};
    const auto& counts = *queue.counts;
    const bool is_empty = counts.ready + counts.in_flight + counts.delayed == 0;
    return {queue.name,
            queue.id,
            counts.ready,
            counts.in_flight,
            counts.delayed,
            is_empty ? Value{} : Value{counts.oldest},
            is_empty ? Value{} : Value{text_of(now - counts.oldest)},
            counts.bytes ? Value{*counts.bytes} : Value{},
            counts.is_paused};
}

struct QueueList final : Command {
    QueueList() : Command("queue list", "List queues with their message counts") {}
    NameSearch search;
    bool shows_bytes = false;

    void describe(Arguments& arguments) override {
        arguments.optional("search", search.text,
                           "list only queues whose name contains this text, or matches a pattern "
                           "such as 'test-*', ignoring case");
        arguments.flag("--bytes", shows_bytes,
                       "print a table with the stored bytes, including deleted messages that a "
                       "rewind can bring back");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(queue_columns));
        arguments.connects_to_namespace();
        arguments.example("cmq queue list -o plain", "print one name per line");
    }

    Status run(Context& context) override {
        auto form = CMQ_TRY(context.form());
        if (shows_bytes && form.format == Format::plain) form.format = Format::table;
        auto client = CMQ_TRY(context.connect());
        using enum client::Client::Counts;
        const auto queues = CMQ_TRY(
            client.all_queues(search.literal(), form.format == Format::plain ? left_out : wanted));
        Table table{"queues", queue_columns, {}};
        if (shows_bytes) std::ranges::find(table.columns, "bytes", &Column::key)->title = "BYTES";
        for (const auto& queue : queues)
            if (search.keeps(queue.name)) table.rows.push_back(row_of(queue, client.broker_time()));
        print(context.out, with_pauses(std::move(table)), form);
        return {};
    }
};

Record queue_record(const client::QueueDetails& queue, Format format) {
    Record record{{
        {{"queue", "queue"}, queue.name},
        {{"id", "id"}, queue.id},
        {{"ready", "ready"}, queue.ready},
        {{"in_flight", "in flight"}, queue.in_flight},
        {{"delayed", "delayed"}, queue.delayed},
        {{"undecided", "undecided transactions"}, queue.undecided},
        {{"deleted", "deleted, can be rewound"}, queue.rewindable},
        {{"oldest", "oldest undeleted"}, queue.undeleted() == 0 ? Value{} : Value{queue.oldest}},
    }};
    show_attributes(record, broker::queue_table, queue.attributes);
    const auto& attributes = queue.attributes;
    const auto add = [&record](const char* key, const char* title, Value value) {
        record.fields.push_back({{key, title}, std::move(value)});
    };
    const auto retry = retry_delay_of(attributes);
    add("retry_delay", "retry delay", or_none(retry));
    add("dead_letter", "dead letters go to", or_none(attributes.dead_letters));
    add("dead_letter_sources", "dead-letter queue for", or_none(queue.dead_letter_sources));
    add("sqs_redrive", attributes.sqs_redrive ? "redrive as in SQS" : "", attributes.sqs_redrive);
    add("fifo", "FIFO", attributes.fifo);
    add("priorities", "priorities", attributes.priorities);
    add("fair", "fair", attributes.fair);
    add("dedup_by_content", "deduplication by content", attributes.dedup_by_content);
    add("dedup_by_group", "deduplication by group", attributes.dedup_by_group);
    add("trace", "tracing", attributes.trace);
    const auto& policy = queue.transactions;
    add("query_interval", "transaction query interval",
        policy ? Value{std::chrono::seconds{policy->query_interval}} : Value{});
    add("max_queries", "maximum transaction queries",
        policy && policy->max_queries != broker::no_query_limit ? Value{policy->max_queries}
                                                                : Value{});
    record.fields.push_back({{"created", "created"}, queue.created});
    record.fields.push_back({{"modified", "modified"}, queue.modified});
    add("dropped", "dropped", queue.drops ? Value{broker::total_of(*queue.drops)} : Value{});
    add("dropped_by_reason", "dropped because of", queue.drops ? or_none(*queue.drops) : Value{});
    show_pause(record, attributes.pause);
    show_history(record, queue, attributes.rewind_auto, format);
    return record;
}

/// The headings of `queue show` on a terminal, with their keys. The last one takes all other keys.
const std::vector<std::pair<std::string, Words>> queue_headings{
    {"Queue:",
     {"queue", "id", "fifo", "priorities", "fair", "created", "modified", "paused", "resumes_in"}},
    {"Messages:",
     {"ready", "in_flight", "delayed", "undecided", "deleted", "oldest", "dropped",
      "dropped_by_reason", "history_since", "history_bytes"}},
    {"Retries and dead letters:",
     {"max_receives", "max_age", "retry_delay", "dead_letter", "dead_letter_sources",
      "sqs_redrive"}},
    {"Settings:", {}}};

/// Prints the fields under their headings, except those that have no value or are false.
void print_grouped(std::ostream& out, Record record, Color color) {
    constexpr int title_width = 28;
    for (const auto& [heading, keys] : queue_headings) {
        auto before = (heading == queue_headings.front().first ? "" : "\n") +
                      tinted(Tint::bold, heading, color) + '\n';
        for (auto& [column, value] : record.fields) {
            if (value == Value{} || value == Value{false}) continue;
            if (!keys.empty() && std::ranges::count(keys, column.key) == 0) continue;
            out << std::exchange(before, {}) << "  " << std::left << std::setw(title_width)
                << column.title << "  " << to_table_text(value) << '\n';
            value = {};  // so that the last heading does not repeat it
        }
    }
}

struct QueueShow final : Command {
    QueueShow() : Command("queue show", "Show a queue's attributes and message counts") {}
    std::string queue;

    void describe(Arguments& arguments) override {
        arguments.about("On a terminal, what is unset or off is left out; -o wide shows it.");
        arguments.queue(queue).help = "queue name, or TOPIC.SUBSCRIPTION";
        arguments.output({Format::table, Format::plain, Format::json},
                         keys_of(queue_record(client::QueueDetails{}, Format::json)));
        arguments.connects_to_namespace();
        arguments.example("cmq queue show orders -o json",
                          "print one JSON object, with durations in seconds");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto details = CMQ_TRY(explain(client, "show", queue, client.queue(queue)));
        for (const auto shard : details.unlisted_shards)
            context.err << "cmq: warning: shard " << shard.value
                        << " did not say which of its queues send their dead letters here\n";
        auto record = queue_record(details, form.format);
        if (form.format == Format::table)
            std::erase_if(record.fields, [](const auto& one) { return one.first.title.empty(); });
        if (form.format == Format::table && !form.is_wide) {
            print_grouped(context.out, std::move(record), form.color);
        } else {
            print(context.out, record, form);
        }
        return {};
    }
};

const std::vector<Column> consumer_columns{
    {"name", "NAME"},          {"address", "ADDRESS"}, {"key", "KEY"},
    {"program", "PROGRAM"},    {"held", "HELD"},       {"waiting", "WAITING", 0, true},
    {"last_seen", "LAST SEEN"}};

struct QueueConsumers final : Command {
    QueueConsumers() : Command("queue consumers", "Show who receives from a queue") {}
    std::string queue;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Lists up to 1000 clients that hold a message, wait for one, or were seen in the last "
            "five minutes. A cmq worker that has ended or died is left out after 15 seconds, "
            "unless it still holds a message. Connections with the same host, key, program and "
            "name count as one consumer. After a restart or a failover, each consumer reappears "
            "with its next receive.");
        arguments.queue(queue).help = "queue name, or TOPIC.SUBSCRIPTION";
        arguments.output({Format::table, Format::plain, Format::json}, keys_of(consumer_columns));
        arguments.connects_to_namespace();
        arguments.example("cmq queue consumers orders", "show who holds the messages in flight");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto list = CMQ_TRY(
            explain(client, "list the consumers of", queue, client.admin().consumers(queue)));
        Table table{"consumers", consumer_columns, {}, consumer_columns.size()};
        std::uint64_t abandoned = 0;
        for (const auto& one : list.consumers) {
            if (one.is_gone) abandoned += one.held;
            if (one.is_gone && one.held == 0) continue;
            table.rows.push_back({or_none(one.label.name), client_address(one.address, form.format),
                                  one.key, or_none(one.label.program), one.held, one.waiting,
                                  one.last_seen});
        }
        print(context.out, table, form);
        if (abandoned > 0)
            context.err << "cmq: workers that are gone hold " << counted(abandoned, "message")
                        << " until the visibility timeout ends\n";
        if (list.unattributed > 0)
            context.err << "cmq: no holder is known for " << counted(list.unattributed, "message")
                        << " in flight, as after a restart or a failover, or during a push\n";
        return {};
    }
};

constexpr std::chrono::milliseconds glance{100};  // between two looks into a queue

/// Prints messages without receiving them, and perhaps goes on with those that come later.
struct Looking : Command {
    using Command::Command;
    std::string queue;
    std::string phase;
    std::uint64_t from = 0;
    std::vector<std::string> ids, conditions;
    bool is_base64 = false;

    void describe_choice(Arguments& arguments) {
        arguments
            .option("--phase", phase,
                    "select messages in this phase; by default all undeleted messages")
            .one_of({"ready", "in-flight", "delayed", "deleted", "all"});
        arguments.option("--from", from, "start at this sequence number");
        arguments
            .option("--match", conditions,
                    "select messages that match this condition (see cmq expect --help); repeat to "
                    "require several conditions")
            .placeholder("CONDITION");
    }

    void describe_messages(Arguments& arguments, std::initializer_list<Format> formats) {
        describe_choice(arguments);
        arguments.flag("--base64", is_base64, "decode bodies that were sent with --base64");
        auto keys = keys_of(record_of(client::PeekedMessage{}, {}));
        keys.emplace_back("body");
        arguments.output(formats, std::move(keys));
        arguments.connects_to_namespace();
    }

protected:
    static constexpr auto all = std::numeric_limits<std::uint64_t>::max();
    struct Extent {
        std::uint64_t most = all;       // messages to print
        std::uint64_t looked_at = all;  // messages to look at, matching or not
        bool follows = false;           // goes on with what comes later
    };
    struct Seen {
        std::uint64_t count = 0;
        std::uint64_t looked_at = 0;
        std::uint64_t damaged = 0, dead_letters = 0, received = 0;
        bool has_more = false;
        bool is_reader_gone = false;
        std::vector<std::string> missing{};  // of `ids`
    };

    virtual Record record_of(const client::PeekedMessage& message, Stamp now) const {
        return peeked_record(message, now);
    }

    Result<Seen> look(Context& context, client::Client& client, const Form& form,
                      const Extent& extent) const {
        auto wanted_ids = CMQ_TRY(WantedIds::parse(ids));
        std::vector<expect::Condition> wanted;
        for (const auto& text : conditions)
            wanted.push_back(CMQ_TRY(expect::Condition::parse(text)));
        const bool is_single = extent.most == 1 || ids.size() == 1;
        MessagePrinter printer(context.out, form, line_separator(is_single, is_base64));
        Progress progress(context.err, context.progress_beside_results(), "printed");
        const auto asked = phase.empty()          ? "undeleted"
                           : phase == "all"       ? ""
                           : phase == "in-flight" ? "inflight"  // in the API
                                                  : phase;
        Seen seen;
        const auto take = [&](const client::PeekedMessage& message) -> Result<bool> {
            if (!wanted_ids.take(message)) return true;
            seen.has_more = seen.count == extent.most;
            if (seen.has_more || seen.looked_at == extent.looked_at) return false;
            ++seen.looked_at;
            const auto body = is_base64 ? CMQ_TRY(base64_decode(message.body)) : message.body;
            if (!expect::fulfils(body, wanted, message.attributes, origin_fields(message)))
                return true;
            seen.is_reader_gone =
                !printer.print(record_of(message, client.broker_time()), body) || !printer.flush();
            if (seen.is_reader_gone) return false;
            if (printer.needs_newline_warning(body)) progress.say(newline_warning);
            ++seen.count;
            if (message.phase == "damaged") ++seen.damaged;
            if (message.origin) ++seen.dead_letters;
            if (message.receives > 0) ++seen.received;
            progress.show(seen.count, share_of(seen.looked_at, extent.looked_at));
            return true;
        };
        auto next = from;
        const auto sample = [&] { return sample_queue(client, queue, asked, next, take); };
        const auto is_over = [&] { return seen.is_reader_gone || seen.count == extent.most; };
        if (!ids.empty() && phase.empty()) {
            CMQ_TRY(wanted_ids.look_up(client, queue, from, take));
        } else if (!extent.follows) {
            CMQ_TRY(look_through(client, queue, asked, next, take));
        } else if (phase.empty() || phase == "all") {
            CMQ_TRY(watch(context, client, take, is_over));
        } else {
            CMQ_TRY(repeat(context, sample, is_over));
        }
        if (seen.is_reader_gone) return seen;
        if (!seen.has_more) seen.missing = wanted_ids.missing();
        printer.end();  // Context::flush, which every command ends with, reports a failure
        return seen;
    }

private:
    static Status repeat(Context& context, const std::function<Status()>& read,
                         const std::function<bool()>& is_over) {
        while (true) {
            CMQ_TRY(read());
            if (is_over()) return {};
            CMQ_TRY(context.flush());
            if (reader_goes_within(glance)) return fail(Code::io, "standard output is closed");
        }
    }

    Status watch(Context& context, client::Client& client, const TakePeeked& take,
                 const std::function<bool()>& is_over) const {
        QueueWatch watch(client, queue, {.from = from, .with_deleted = phase == "all"});
        CMQ_TRY(explain(client, "look into", queue, watch.start()));
        const auto take_until_over = [&](const client::PeekedMessage& message) -> Result<bool> {
            return CMQ_TRY(take(message)) && !is_over();
        };
        const auto read = [&] { return watch.read(take_until_over); };
        auto done = repeat(context, read, is_over);
        watch.close();
        return done;
    }
};

/// Returns "mailer at 10.0.0.7:41822".
struct QueuePeek final : Looking {
    QueuePeek() : Looking("queue peek", "Look at messages without receiving them") {}
    static constexpr std::uint32_t count_default = 10;
    std::optional<std::uint32_t> count;
    bool takes_dead_letters = false;  // then a table always shows why they failed
    bool has_leases = false;          // and then who holds them, and for how long
    Format format = Format::plain;

    void describe(Arguments& arguments) override {
        arguments.about(
            "No message is hidden or counted as received. A message is shown as \"damaged\" if no "
            "node can read its body; receives skip it until the time shown, and then try it "
            "again.");
        arguments.about(
            "The table says \"blocked\" for a message that waits for an earlier one of its FIFO "
            "group or subscription. For --phase, and in JSON and templates, such a message counts "
            "as ready; the output key \"blocked\" identifies it.");
        arguments.queue(queue);
        arguments.option("--count", count, "maximum number of messages to show");
        arguments.show_defaults({{"--count", std::to_string(count_default)}});
        arguments.option("--id", ids, "show the message with this id; repeat for several")
            .placeholder("ID");
        describe_messages(
            arguments, {Format::table, Format::plain, Format::json, Format::ndjson, Format::raw});
        arguments.example("cmq queue peek orders --phase in-flight",
                          "show the messages that consumers are processing");
    }

    Record record_of(const client::PeekedMessage& message, Stamp now) const override {
        auto record = Looking::record_of(message, now);
        for (auto& field : record.fields) {
            auto& column = field.first;
            if (column.key == "dead_letter_attempts" || column.key == "dead_letter_reason")
                column.is_detail = !takes_dead_letters;
            if (column.key == "phase" && format == Format::table && message.is_blocked &&
                message.phase == "ready")
                field.second = std::string("blocked");
        }
        constexpr std::size_t holder_width = 32;
        record.fields.push_back({{"blocked", ""}, message.is_blocked});
        record.fields.push_back(
            {{"holder", has_leases ? "HOLDER" : "", holder_width},
             message.holder ? Value{holder_text(*message.holder, format)} : Value{}});
        record.fields.push_back({{"in_flight_for", has_leases ? "IN FLIGHT FOR" : ""},
                                 message.in_flight_for ? Value{*message.in_flight_for} : Value{}});
        return record;
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        format = form.format;
        if (format == Format::table) {
            const auto details = client.queue(queue);  // an error recurs below, and is reported
            takes_dead_letters = details && !details->dead_letter_sources.empty();
            has_leases = details && details->in_flight > 0;
        }
        const auto seen =
            CMQ_TRY(look(context, client, form, {.most = count.value_or(count_default)}));
        if (seen.is_reader_gone) return context.flush();
        if (seen.has_more &&
            (!count || !ids.empty() || context.reader_of_err() == Reader::terminal))
            context.err << "cmq: stopped at " << seen.count
                        << "; there are more messages; see --count\n";
        for (const auto& id : seen.missing)
            context.err << "cmq: no " << (phase.empty() ? "" : "such ") << "message has the id "
                        << id << '\n';
        if (!seen.missing.empty())
            return fail(seen.count > 0 ? Code::partial : Code::not_found,
                        counted(seen.missing.size(), "id") + " not found in " + in_quotes(queue));
        const bool is_filtered = !phase.empty() || !conditions.empty() || from > 0 || count == 0;
        if (seen.count > 0) return {};
        if (is_filtered) return fail(Code::empty, "no such message in \"" + queue + '"');
        auto text = '"' + queue + "\" is empty";
        // A commit that was forgotten looks like a message that was lost.
        if (const auto details = client.queue(queue); details && details->undecided > 0)
            text += " except for " + counted(details->undecided, "undecided transaction") +
                    ": cmq transaction list " + queue;
        return fail(Code::empty, std::move(text));
    }
};

struct Tail final : Looking {
    Tail() : Looking("tail", "Print messages as they arrive, without receiving them") {}
    std::uint64_t count = all;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Prints the messages in the queue, then follows new ones until interrupted. Consumers "
            "are not affected. A message that was deleted before it could be printed has the phase "
            "\"deleted\". If messages were missed, the exit status is 12; see "
            "cmq-testing(7). To watch a topic, use cmq subscribe TOPIC.");
        arguments.about(
            "With a --phase other than all, the queue is sampled ten times per second, and only "
            "messages found in that phase are printed.");
        arguments.queue(queue);
        arguments.option("--count", count, "exit after this many messages").initial.clear();
        describe_messages(arguments, {Format::table, Format::plain, Format::ndjson, Format::raw});
        arguments.retries("10s");
        arguments.example("cmq tail orders -o ndjson",
                          "print one JSON object per message until interrupted");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto options = CMQ_TRY(context.client_options());
        if (options.retry_for)  // A long wait must not outlast the reader.
            options.check_broker = [check = options.check_broker]() -> Status {
                if (reader_goes_within({})) return fail(Code::io, "standard output is closed");
                return check ? check() : Status{};
            };
        auto client = CMQ_TRY(client::Client::open(std::move(options)));
        CMQ_TRY(look(context, client, form, {.most = count, .follows = true}));
        return context.flush();
    }
};

struct Export final : Looking {
    Export() : Looking("export", "Write a queue's messages as NDJSON without receiving them") {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "Writes one JSON object per line, in queue order, for as many messages as the queue "
            "holds at the start. In-flight and delayed messages are included; pending transactions "
            "are not. Consumers are not affected. Both cmq import and cmq send --ndjson read this "
            "format; see cmq-file-formats(5).");
        arguments.about(
            "A body that is not valid UTF-8 is written as \"body_base64\" and marked with the "
            "attribute cmq.encoding=base64, which cmq import removes.");
        arguments.queue(queue).help = "queue name, or TOPIC.SUBSCRIPTION";
        describe_choice(arguments);
        arguments.retries("10s");
        arguments.connects_to_namespace();
        arguments.example("cmq export orders > orders.ndjson",
                          "save the queue's messages to a file");
    }

    static void warn_of_losses(std::ostream& err, const client::QueueDetails& details,
                               const Seen& seen) {
        const auto warn = [&err](bool applies, const std::string& what) {
            if (applies) err << "cmq: warning: an import will not restore " << what << '\n';
        };
        warn(details.attributes.pause > 0, "the pause; see cmq queue pause");
        warn(seen.dead_letters > 0, "the origin of " + counted(seen.dead_letters, "dead letter") +
                                        ", which cmq queue redrive needs");
        warn(seen.received > 0,
             "the receive count and in-flight state of " + counted(seen.received, "message"));
        warn(details.undecided > 0, counted(details.undecided, "undecided transaction"));
        warn(details.attributes.results, "the tickets and results of jobs");
    }

    Status run(Context& context) override {
        auto client = CMQ_TRY(context.connect());
        const auto details = CMQ_TRY(explain(client, "export", queue, client.queue(queue)));
        const auto deleted = phase == "deleted" || phase == "all" ? details.rewindable : 0;
        const auto form = export_form();
        const auto seen =
            CMQ_TRY(look(context, client, form, {.looked_at = details.undeleted() + deleted}));
        CMQ_TRY(context.flush());
        warn_of_losses(context.err, details, seen);
        if (seen.damaged == 0) return {};
        return fail(Code::partial, counted(seen.damaged, "message") +
                                       " written without a body, which no node can read: phase "
                                       "\"damaged\"");
    }
};

/// Joins the first ten names, and counts the others.
std::string first_names(Words names) {
    constexpr std::size_t named_max = 10;
    const auto total = names.size();
    names.resize(std::min(total, named_max));
    if (total > named_max) names.push_back("and " + std::to_string(total - named_max) + " more");
    return joined(names, ", ");
}

/// Returns a sentence that names the subscriptions and schedules which feed `queue`, as far as the
/// key may list them. A failed look-up adds a sentence too, since it must not prevent a deletion.
std::string feeder_notice(client::Client& client, const std::string& queue) {
    const auto subscriptions = client.topics().all_subscriptions("");
    const auto schedules = client.schedules();
    Words names;
    if (subscriptions)
        for (const auto& each : *subscriptions)
            if (each.protocol == "queue" && each.address == queue)
                names.push_back("subscription " + each.name);
    if (schedules)
        for (const auto& each : *schedules)
            if (each.queue == queue) names.push_back("schedule " + each.name);
    std::string notice;
    if (!names.empty()) notice = " These feed it, and will fail: " + first_names(names) + '.';
    if (!subscriptions || !schedules) notice += " Could not list everything that feeds it.";
    return notice;
}

/// Returns how many messages a purge would delete, apart from those that are kept for a rewind.
std::uint64_t purgeable_in(const client::QueueDetails& details) {
    return details.undeleted() + details.undecided;
}

/// Says what becomes of the programs that are running when the queue is emptied.
std::string running_notice(const client::QueueDetails& details) {
    if (details.in_flight == 0) return {};
    return " Running programs go on, with " + counted(details.in_flight, "message") +
           " in flight." + (details.attributes.results ? " Their results are lost." : "");
}

/// What `delete` and `purge` have in common.
struct QueueEmptying {
    using Call = Status (client::Client::*)(std::string_view queue);

    std::string question;  // what is asked on a terminal: "Delete queue"
    std::string attempt;   // in errors: could not "delete"
    std::string done;      // and then: "deleted"
    Call call;
    std::string queue{};
    bool is_sure = false;

    void describe(Arguments& arguments);
    Status run(Context& context) const;

private:
    bool is_purge() const { return call == &client::Client::purge_queue; }
    Status ask(const Context& context, client::Client& client,
               const client::QueueDetails& details) const;
    Result<client::QueueDetails> obtain_consent(const Context& context,
                                                client::Client& client) const;
};

void QueueEmptying::describe(Arguments& arguments) {
    arguments.queue(queue);
    arguments.flag("--yes", is_sure, "do not ask for confirmation; required without a terminal");
    arguments.output({Format::plain, Format::json}, keys_of(queue_record(std::string())));
    arguments.connects_to_namespace();
}

Status QueueEmptying::ask(const Context& context, client::Client& client,
                          const client::QueueDetails& details) const {
    auto what = counted(details.undeleted(), "message");
    if (details.undecided > 0)
        what += " and " + counted(details.undecided, "undecided transaction");
    if (details.rewindable > 0)
        what += " and " + counted(details.rewindable, "deleted message") +
                " that a rewind could restore";
    std::string notice;
    if (!is_purge()) {  // A purge keeps the results.
        if (!details.dead_letter_sources.empty())
            notice = " It is the dead-letter queue of " + first_names(details.dead_letter_sources) +
                     ". Change that first, or the deletion may be refused.";
        notice += feeder_notice(client, queue);
        if (details.undeleted() > 0) notice += outbox_notice(client, queue);
        const auto tickets = client::Ticket::list(client, queue);
        if (tickets && !tickets->empty())
            what += " and the results of " + counted(tickets->size(), "ticket");
        if (!tickets && details.attributes.results) what += " and any results of jobs";
    } else if (details.attributes.results && details.undeleted() > 0) {
        notice = " Waiting jobs of its tickets will fail. A retry also repeats the running ones.";
    }
    notice += running_notice(details);
    return context.confirm(question + " \"" + queue + "\" with " + what + '?' + notice);
}

/// Returns the queue as it is after the answer. A missing queue is an error before any question.
/// If the queue has grown, this asks again, but only once: a busy queue never stops growing.
Result<client::QueueDetails> QueueEmptying::obtain_consent(const Context& context,
                                                           client::Client& client) const {
    const auto count = [&] { return explain(client, attempt, queue, client.queue(queue)); };
    const auto shown = CMQ_TRY(count());
    CMQ_TRY(ask(context, client, shown));
    auto present = CMQ_TRY(count());
    if (purgeable_in(present) <= purgeable_in(shown)) return present;
    context.err << "The number of messages has grown, and may still be growing.\n";
    CMQ_TRY(ask(context, client, present));
    return count();
}

Status QueueEmptying::run(Context& context) const {
    const auto form = CMQ_TRY(context.form());
    auto client = CMQ_TRY(context.connect());
    std::optional<client::QueueDetails> before;
    if (!is_sure) {
        before = CMQ_TRY(obtain_consent(context, client));
    } else if (is_purge() && context.can_ask()) {
        // A purge also works without the queue, on the messages that it has left for other shards.
        if (auto details = client.queue(queue)) before = std::move(*details);
    }
    CMQ_TRY(explain(client, attempt, queue, (client.*call)(queue)));
    print(context.out, done + ' ' + queue, queue_record(queue), form);
    if (before && is_purge())
        context.err << "Deleted about " << counted(purgeable_in(*before), "message") << '.'
                    << running_notice(*before) << '\n';
    return {};
}

struct QueueDelete final : Command {
    QueueDelete() : Command("queue delete", "Delete a queue and all its messages") {}
    QueueEmptying emptying{"Delete queue", "delete", "deleted", &client::Client::delete_queue};

    void describe(Arguments& arguments) override {
        emptying.describe(arguments);
        arguments.example("cmq queue delete orders --yes",
                          "delete the queue without asking for confirmation");
    }

    Status run(Context& context) override { return emptying.run(context); }
};

struct QueuePurge final : Command {
    QueuePurge()
        : Command("queue purge", "Delete all messages in a queue, including rewindable ones") {}
    QueueEmptying emptying{"Purge queue", "purge", "purged", &client::Client::purge_queue};

    void describe(Arguments& arguments) override {
        arguments.about(
            "Messages in pending transactions are also deleted. With TOPIC.SUBSCRIPTION as QUEUE, "
            "it deletes that subscription's backlog.");
        emptying.describe(arguments);
        arguments.example("cmq queue purge orders --yes",
                          "empty the queue and keep its attributes");
    }

    Status run(Context& context) override { return emptying.run(context); }
};

}  // namespace

MadeCommand make_queue_create() { return std::make_unique<QueueCreate>(); }
MadeCommand make_queue_set() { return std::make_unique<QueueSet>(); }
MadeCommand make_queue_list() { return std::make_unique<QueueList>(); }
MadeCommand make_queue_show() { return std::make_unique<QueueShow>(); }
MadeCommand make_queue_consumers() { return std::make_unique<QueueConsumers>(); }
MadeCommand make_queue_peek() { return std::make_unique<QueuePeek>(); }
MadeCommand make_tail() { return std::make_unique<Tail>(); }
MadeCommand make_queue_delete() { return std::make_unique<QueueDelete>(); }
MadeCommand make_queue_purge() { return std::make_unique<QueuePurge>(); }
MadeCommand make_export() { return std::make_unique<Export>(); }

}  // namespace cmq::cmd
