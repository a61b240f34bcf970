// `cmq delete`, `release`, `extend`, `cancel`, `edit` and `transaction`: about single messages.
#include <algorithm>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "api/limits.h"
#include "base/hash.h"
#include "base/text.h"
#include "cli/cli.h"
#include "cli/errors.h"
#include "cli/input.h"
#include "cli/interrupt.h"
#include "cli/outcome_text.h"
#include "cli/print.h"
#include "cmd/commands.h"
#include "cmd/messages/misreading.h"
#include "flow/inspect/selection.h"
#include "wire/sqs_message.h"

namespace cmq::cmd {
namespace {

/// A handle and its error, of any action.
using FailedHandle = client::NotDeleted;

/// An action on several handles, each of which may fail by itself.
struct ByHandle {
    /// One request. Returns the handles that failed. errors  the whole request failed.
    using Request = std::function<Result<std::vector<FailedHandle>>(
        client::Client& client, std::span<const std::string> handles)>;

    std::string attempt;      // in errors: could not "delete"
    std::string done;         // "deleted": in the result, and the key of their number
    std::size_t at_once = 1;  // handles a request
    std::string name = "handle";
    std::string queue{};
    std::vector<std::string> handles{};

    void describe(Arguments& arguments);
    /// The same, without the text about handles.
    void describe_rest(Arguments& arguments, const std::string& source);
    /// Continues after a failure, and names each handle that failed.
    /// errors  partial: some failed; if all did, the error of the first.
    Status run(Context& context, const Request& request) const;

private:
    Result<std::vector<FailedHandle>> ask_for_all(client::Client& client,
                                                  const Request& request) const;
    Status report(Context& context, const std::vector<FailedHandle>& failed) const;
};

Record messages_record(const std::string& queue, const std::string& key, std::uint64_t done,
                       std::uint64_t failed) {
    return {{{{"queue", "QUEUE"}, queue}, {{key, ""}, done}, {{"failed", ""}, failed}}};
}

void ByHandle::describe(Arguments& arguments) {
    arguments.about(
        "A receipt handle is valid until the message's visibility timeout expires, and only the "
        "handle from the latest receive is valid. If some of several handles fail, the rest are "
        "processed, the failures are listed, and the exit status is 10.");
    describe_rest(arguments, "receipt handle, as printed by cmq receive --no-ack -o json");
}

void ByHandle::describe_rest(Arguments& arguments, const std::string& source) {
    arguments.queue(queue);
    arguments.required(name, handles, source);
    arguments.output({Format::plain, Format::json}, keys_of(messages_record({}, done, 0, 0)));
    arguments.connects_to_namespace();
}

Status ByHandle::run(Context& context, const Request& request) const {
    const auto form = CMQ_TRY(context.form());
    auto client = CMQ_TRY(context.connect());
    const auto failed = CMQ_TRY(ask_for_all(client, request));
    const auto count = handles.size() - failed.size();
    auto text = done + ' ' + counted(count, "message");
    std::ranges::replace(text, '_', ' ');
    print(context.out, text, messages_record(queue, done, count, failed.size()), form);
    return report(context, failed);
}

/// When a whole request fails, the remaining handles are not tried. If it was the first one, its
/// error is the result of the command.
Result<std::vector<FailedHandle>> ByHandle::ask_for_all(client::Client& client,
                                                        const Request& request) const {
    std::vector<FailedHandle> failed;
    const std::span<const std::string> all(handles);
    for (std::size_t at = 0; at < all.size(); at += at_once) {
        auto answer = request(client, all.subspan(at, std::min(at_once, all.size() - at)));
        if (!answer && at == 0)
            return explained(client, attempt + " messages of", queue, std::move(answer).error());
        if (!answer) {
            for (const auto& handle : all.subspan(at)) failed.push_back({handle, answer.error()});
            return failed;
        }
        for (auto& one : *answer) {
            if (!one.lease.ended_by.empty())
                one.error.message += one.lease.ended_by == broker::lease_ends::timeout
                                         ? "; its lease expired"
                                         : "; it was released";
            if (is_known(one.lease)) one.error.message += "; " + outcome_text(one.lease);
            failed.push_back(std::move(one));
        }
    }
    return failed;
}

Status ByHandle::report(Context& context, const std::vector<FailedHandle>& failed) const {
    if (failed.empty()) return {};
    if (handles.size() == 1)
        return fail_in(
            "could not " + attempt + ' ' + name + ' ' + handles.front() + " of \"" + queue + '"',
            failed.front().error);
    for (const auto& one : failed)
        context.err << "cmq: " << name << ' ' << printable(one.handle + ": " + one.error.message)
                    << '\n';
    const bool is_all = failed.size() == handles.size();
    return fail(is_all ? failed.front().error.code : Code::partial,
                "could not " + attempt + ' ' + std::to_string(failed.size()) + " of " +
                    std::to_string(handles.size()) + " from \"" + queue + '"');
}

/// An action that takes --id and --match in place of handles.
struct ByHandleOrSelection {
    /// Returns how many of the messages it has handled.
    using Request = std::function<Result<std::uint64_t>(
        client::Client& client, std::span<const client::Selected> messages)>;

    ByHandle action;
    std::string why_unhandled{};  // as in SelectionPass
    Selection selection{};
    bool is_dry = false;

    void describe(Arguments& arguments) {
        action.describe(arguments);
        for (auto& argument : arguments.all()) {
            if (argument.name == "handle") argument.is_required = false;
            if (argument.name == "queue") argument.help = "queue name, or TOPIC.SUBSCRIPTION";
        }
        selection.describe(arguments);
    }

    Status run(Context& context, const ByHandle::Request& by_handle, const Request& by_id) const {
        if (selection.is_given() && !action.handles.empty())
            return fail(Code::invalid, in_quotes(action.handles.front()) +
                                           " would be a receipt handle, which cannot be used with "
                                           "--id or --match; put --id before each id");
        if (selection.is_given()) return run_selected(context, by_id);
        const std::string whole = action.attempt == "delete"
                                      ? ". To delete a whole queue, see: cmq queue delete --help"
                                      : "";
        if (action.handles.empty())
            return fail(Code::invalid,
                        "HANDLE... is missing: receipt handle, as printed by cmq receive --no-ack "
                        "-o json; or select messages with --id or --match" +
                            whole);
        if (is_dry) return fail(Code::invalid, "--dry-run needs --id or --match");
        return action.run(context, by_handle);
    }

private:
    Status run_selected(Context& context, const Request& request) const {
        CMQ_TRY(selection.check());
        const auto& queue = action.queue;
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const Interrupt interrupt([&client] { client.cancel(); });
        Progress progress(context.err, context.progress(), "checked");
        SelectionPass pass{client,
                           {system_scheduler(), interrupt, progress},
                           selection,
                           queue,
                           action.attempt + " messages of"};
        pass.why_unhandled = why_unhandled;
        std::uint64_t handled = 0;
        const auto result = pass.run([&](const SelectedBatch& batch) -> Status {
            auto count = is_dry ? Result<std::uint64_t>(batch.messages.size())
                                : request(client, batch.messages);
            if (!count) return pass.failed(std::move(count).error());
            handled += *count;
            return {};
        });
        progress.clear();
        if (interrupt.happened()) context.status = exit_code::interrupted;
        if (!result && (handled == 0 || is_dry)) return tl::unexpected(result.error());
        print(
            context.out,
            (is_dry ? "would " + action.attempt : action.done) + ' ' + counted(handled, "message"),
            messages_record(queue, action.done, handled, result ? result->missing.size() : 0),
            form);
        if (!result) return tl::unexpected(result.error());
        return pass.verdict(*result, handled, context.err);
    }
};

struct DeleteMessages final : Command {
    DeleteMessages() : Command("delete", "Delete messages by receipt handle, id or content") {
        alias = "ack";
    }
    ByHandleOrSelection deletion{
        {"delete", "deleted", static_cast<std::size_t>(broker::batch.most)},
        "the rest left the queue meanwhile"};

    void describe(Arguments& arguments) override {
        deletion.describe(arguments);
        arguments.about(
            "With --id or --match, no receipt handle is needed, and a message is deleted whether "
            "it is ready, in flight, delayed or waiting for a retry. A rewind does not bring it "
            "back. If an id is not found, the exit status is 3, or 10 if other messages were "
            "deleted. If nothing matches a condition, the exit status is 0.");
        arguments.flag("--dry-run", deletion.is_dry,
                       "count the messages that --id or --match select, without deleting any");
        arguments.example("cmq delete orders $(cmq receive orders --no-ack -o 'template={handle}')",
                          "receive the next message, then acknowledge it");
        arguments.example("cmq delete orders --id $(cmq send orders mistake)",
                          "delete one message, whatever its state");
        arguments.example("cmq delete orders --match '/customer == 42' --dry-run",
                          "count the messages of one customer");
    }

    Status run(Context& context) override {
        const auto& queue = deletion.action.queue;
        return deletion.run(
            context,
            [&](client::Client& client, auto handles) {
                return client.delete_messages(queue, handles);
            },
            [&](client::Client& client, auto messages) {
                return client.delete_selected(queue, messages);
            });
    }
};

/// Other errors are about the queue, the key or the connection, and would hit every handle.
bool is_about_handle(const Error& error) {
    return (error.code == Code::not_found && !is_queue_missing(error)) ||
           error.code == Code::invalid;
}

struct Release final : Command {
    Release() : Command("release", "Return received messages to the queue for redelivery") {}
    ByHandleOrSelection giving_back{
        {"release", "released"},
        "only a message that is in flight or waits for a retry can be released"};
    std::optional<std::chrono::seconds> delay;

    void describe(Arguments& arguments) override {
        giving_back.describe(arguments);
        arguments.about(
            "With --id or --match, no receipt handle is needed, and a message that waits for a "
            "retry becomes ready at once. The exit status is 3 if an id is not found, and 7 if a "
            "message is neither in flight nor waiting for a retry. In both cases it is 10 if other "
            "messages were released. A release always counts as an attempt, so after the last "
            "attempt the message becomes a dead letter.");
        arguments.about(
            "For a receipt handle, a line on standard error says if the message waits for the "
            "queue's retry delay, has become a dead letter, or stays because the dead-letter queue "
            "is full.");
        arguments.option(
            "--delay", delay,
            "redeliver after this delay, instead of immediately or after the queue's --retry-delay",
            seconds_within({0, broker::visibility_timeout.most, 0}));
        arguments.flag(
            "--delayed", giving_back.selection.only_delayed,
            "make delayed messages ready now, even if they were never received; messages in flight "
            "are not affected; without --id or --match, this applies to all delayed messages");
        arguments.example(
            "cmq release orders $(cmq receive orders --no-ack -o 'template={handle}')",
            "receive a message, then make it available to other consumers");
    }

    Status run(Context& context) override {
        auto which = client::Client::Releasable::received;
        if (giving_back.selection.only_delayed) {
            if (delay || !giving_back.action.handles.empty())
                return fail(Code::invalid,
                            "--delayed cannot be used with --delay or receipt handles");
            which = client::Client::Releasable::delayed;
            giving_back.why_unhandled = "--delayed releases only delayed messages";
        }
        return giving_back.run(
            context,
            [&](client::Client& client, auto handles) {
                return release(context, client, handles.front());
            },
            [this, which](client::Client& client, auto messages) {
                return client.release_selected(giving_back.action.queue, messages, delay, which);
            });
    }

    Result<std::vector<FailedHandle>> release(Context& context, client::Client& client,
                                              const std::string& handle) const {
        const auto released = client.release(giving_back.action.queue, handle, delay);
        if (released && (!final_outcome_text(*released).empty() || (!delay && released->delay > 0)))
            context.err << "cmq: handle " << printable(handle) << ": " << outcome_text(*released)
                        << '\n';
        if (released) return std::vector<FailedHandle>{};
        if (!is_about_handle(released.error())) return tl::unexpected(released.error());
        return std::vector<FailedHandle>{{handle, released.error()}};
    }
};

Record messages_record(const std::string& queue, const std::string& handle, Stamp visible) {
    return {{{{"queue", "QUEUE"}, queue},
             {{"handle", "HANDLE"}, handle},
             {{"next_visible", "NEXT VISIBLE"}, visible}}};
}

struct Extend final : Command {
    Extend() : Command("extend", "Extend the visibility timeout of a received message") {}
    std::string queue;
    std::string handle;
    std::chrono::seconds hide_for{30};

    void describe(Arguments& arguments) override {
        arguments.about(
            "The new timeout counts from now. Prints the time at which the message becomes visible "
            "again. To make it visible immediately, use cmq release.");
        arguments.queue(queue);
        arguments.required("handle", handle,
                           "receipt handle, as printed by cmq receive --no-ack -o json");
        arguments.option("--for", hide_for, "new visibility timeout",
                         seconds_within(broker::visibility_timeout));
        arguments.output({Format::plain, Format::json}, keys_of(messages_record({}, {}, {})));
        arguments.connects_to_namespace();
        arguments.example(
            "cmq extend orders --for 5m $(cmq receive orders --no-ack -o 'template={handle}')",
            "allow five minutes to process a message");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto visible = CMQ_TRY(explain(client, "extend a message of", queue,
                                             client.change_visibility(queue, handle, hide_for)));
        print(context.out, to_rfc3339(visible), messages_record(queue, handle, visible), form);
        return {};
    }
};

Record messages_record(const std::string& queue, const std::string& id) {
    return {{{{"queue", "QUEUE"}, queue}, {{"id", "ID"}, id}}};
}

struct Cancel final : Command {
    Cancel() : Command("cancel", "Cancel or reschedule a message, or stop a running job") {}
    std::string queue, id;
    std::optional<std::chrono::seconds> delay;
    bool may_be_running = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Deletes the message or, with --delay, changes the delivery time of a delayed message. "
            "Without --running, success proves that nobody got the message: one that has been "
            "received is refused (exit status 7). Dead letters and redriven messages cannot be "
            "cancelled before they are received.");
        arguments.about(
            "With --running, cmq receive ends the job's program within about five seconds, as "
            "--job-timeout does. A run with several messages goes on, and other consumers are not "
            "interrupted.");
        arguments.about(
            "A key that has only the send right can cancel only delayed messages; for other "
            "messages, the exit status is 6. The audit log records each change.");
        arguments.queue(queue);
        arguments.required("id", id, "message id, as printed by cmq send");
        arguments.option("--delay", delay,
                         "do not delete the message, but deliver it this long from now",
                         seconds_within(broker::delay));
        arguments.flag("--running", may_be_running,
                       "also cancel a message that was received, and stop its job");
        arguments.output({Format::plain, Format::json}, keys_of(messages_record({}, {})));
        arguments.connects_to_namespace();
        arguments.example("cmq cancel orders $(cmq send orders --delay 1h reminder)",
                          "cancel a delayed message");
        arguments.example("cmq cancel orders $(cmq send orders --delay 1h reminder) --delay 10m",
                          "deliver a delayed message in ten minutes instead of an hour");
    }

    /// Returns what else to try for a message that does not wait in the queue.
    std::string remedy(client::Client& client) const {
        const auto details = client.queue(queue);
        const auto words = queue + ' ' + id;
        std::string text;
        if (details && details->undecided > 0)
            text += ". To take back an undecided transaction: cmq transaction rollback " + words;
        if (!may_be_running && !delay && (!details || details->undeleted() > 0))
            text += ". To cancel it although it was received: cmq cancel --running " + words;
        return text;
    }

    Status run(Context& context) override {
        if (may_be_running && delay)
            return fail(Code::invalid, "--running cannot be used with --delay");
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        if (const auto parsed = amazon::parse_message_id(id)) id = parsed->digits();
        auto done = may_be_running ? client.cancel_running(queue, id)
                                   : client.cancel_message(queue, id, delay);
        if (!done && done.error().cause == Error::Cause::missing)
            done.error().message += remedy(client);
        CMQ_TRY(explain(client, delay ? "change a message of" : "cancel a message of", queue,
                        std::move(done)));
        print(context.out, (delay ? "rescheduled " : "cancelled ") + id, messages_record(queue, id),
              form);
        return {};
    }
};

struct EditBody final : Command {
    EditBody() : Command("edit", "Replace the body of a message that is not in flight") {}
    std::string queue, id, body;
    std::optional<std::string> old_sha256;

    void describe(Arguments& arguments) override {
        arguments.about(
            "The message keeps its id, attributes, position, delay, receive count and ticket. "
            "Other copies of a published message do not change. The old body is not kept. The key "
            "needs the manage and peek rights, and the audit log records the edit.");
        arguments.about(
            "The exit status is 3 if the id is not found. It is 7 if the message is in flight, is "
            "an SNS envelope, is on its way to another shard, or does not match --if-sha256.");
        arguments.queue(queue);
        arguments.all().back().help = "queue name, or TOPIC.SUBSCRIPTION";
        arguments.required("id", id, "message id, as printed by cmq send or cmq queue peek");
        arguments.required("body", body, "new body, or - for the exact bytes of standard input");
        arguments
            .option("--if-sha256", old_sha256,
                    "edit only if the present body has this SHA-256, in lower-case hex")
            .placeholder("DIGEST");
        arguments.output({Format::plain, Format::json}, keys_of(messages_record({}, {})));
        arguments.connects_to_namespace();
        arguments.example("cmq edit orders $(cmq send orders --delay 1h remnider) reminder",
                          "correct a delayed message");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        if (!amazon::parse_message_id(id))
            return fail(Code::invalid, in_quotes(id) + " is not a message id");
        if (old_sha256 && (old_sha256->size() != 64 ||
                           old_sha256->find_first_not_of("0123456789abcdef") != std::string::npos))
            return fail(Code::invalid, "--if-sha256: " + in_quotes(*old_sha256) +
                                           " is not 64 lower-case hex digits");
        CMQ_TRY(check_no_file_as_body(context, body, "- < FILE"));
        if (means_standard_input(context, body))
            body = CMQ_TRY(read_all(context.in, broker::max_message_bytes.most));
        auto client = CMQ_TRY(context.connect());
        const auto old = CMQ_TRY(find(client));
        auto done = client.edit_message(queue, {old.sequence, old.id},
                                        old_sha256.value_or(hex_sha256(old.body)), body);
        CMQ_TRY(explain(client, "edit a message of", queue, std::move(done)));
        print(context.out, "edited " + old.id, messages_record(queue, old.id), form);
        return {};
    }

    Result<client::PeekedMessage> find(client::Client& client) const {
        auto wanted = CMQ_TRY(WantedIds::parse({id}));
        std::vector<client::PeekedMessage> found;
        CMQ_TRY(wanted.look_up(client, queue, 0, [&](const auto& message) -> Result<bool> {
            if (wanted.take(message)) found.push_back(message);
            return found.size() < broker::selected_max;
        }));
        if (found.empty()) return fail(Code::not_found, in_quotes(queue) + " has no message " + id);
        if (found.size() == 1) return std::move(found.front());
        std::string ids;
        for (const auto& one : found)
            ids += ' ' + amazon::message_id_of({parse_digits(one.id).value_or(0)}, 0,
                                               static_cast<std::uint16_t>(one.copy));
        return fail(Code::invalid, in_quotes(queue) + " has several copies of message " + id +
                                       "; name one of them:" + ids);
    }
};

/// `transaction commit` and `transaction rollback`.
struct TransactionEnd : Command {
    using Decision = client::Client::Decision;
    TransactionEnd(std::string path_, std::string summary_, ByHandle ending_, Decision decision)
        : Command(std::move(path_), std::move(summary_)),
          ending(std::move(ending_)),
          decision_(decision) {}
    ByHandle ending;

    Status run(Context& context) override {
        for (auto& id : ending.handles) {
            const auto parsed = amazon::parse_message_id(id);
            if (!parsed)
                return fail(Code::invalid, in_quotes(id) +
                                               " is not a message id; see: cmq transaction list " +
                                               ending.queue);
            id = parsed->digits();
        }
        std::set<std::string> known;  // the broker answers once for an id that is given twice
        std::erase_if(ending.handles, [&](const auto& id) { return !known.insert(id).second; });
        return ending.run(context, [this](client::Client& client, auto ids) {
            return client.end_transactions(ending.queue, ids, decision_);
        });
    }

private:
    const Decision decision_;
};

constexpr auto ids_at_once = static_cast<std::size_t>(broker::batch.most);

struct TransactionCommit final : TransactionEnd {
    TransactionCommit()
        : TransactionEnd("transaction commit",
                         "Commit pending messages, so that they are delivered",
                         {"commit", "committed", ids_at_once, "message"}, Decision::commit) {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "Committed messages are appended to the queue and keep their ids. A message that was "
            "already committed or rolled back gets the same error as an unknown one (exit status "
            "3); if the queue has --trace on, cmq trace shows what happened to it.");
        ending.describe_rest(arguments, "message id, as printed by cmq send --transaction");
        arguments.example("cmq transaction commit orders $(cmq send orders --transaction paid)",
                          "send a message in a transaction, then commit it");
    }
};

struct TransactionRollback final : TransactionEnd {
    TransactionRollback()
        : TransactionEnd(
              "transaction rollback", "Roll back pending messages, so that they are discarded",
              {"roll back", "rolled_back", ids_at_once, "message"}, Decision::roll_back) {}

    void describe(Arguments& arguments) override {
        arguments.about(
            "The messages are deleted permanently. A message that was already committed or rolled "
            "back is reported as an error.");
        ending.describe_rest(arguments, "message id, as printed by cmq send --transaction");
        arguments.example("cmq transaction rollback orders $(cmq send orders --transaction paid)",
                          "send a message in a transaction, then discard it");
    }
};

const std::vector<Column> transaction_columns{{"id", "ID"},
                                              {"sent", "SENT"},
                                              {"queries", "QUERIES"},
                                              {"next_query", "NEXT QUERY"},
                                              {"body", "BODY"}};

struct TransactionList final : Command {
    TransactionList() : Command("transaction list", "List messages in pending transactions") {}
    std::string queue;
    std::uint32_t count = 100;

    void describe(Arguments& arguments) override {
        arguments.about(
            "Lists messages that were sent in a transaction, by cmq send --transaction or by a TCP "
            "producer, and have been neither committed nor rolled back. The broker can query only "
            "TCP producers for the outcome. While the queue has no such producer, a pending "
            "message lasts for the queue's retention, but at least 15 days. It is then dropped, "
            "or dead-lettered if the queue has a dead-letter queue.");
        arguments.about(
            "Starting at the time in the NEXT QUERY column, the broker queries a connected "
            "producer that uses a TCP SDK, even about messages sent by other producers. After the "
            "last unanswered query the message is dropped, or dead-lettered if the queue has a "
            "dead-letter queue. In a queue that keeps messages forever and has none, queries go on "
            "unless --max-queries was given. See cmq-api(7).");
        arguments.queue(queue);
        arguments.option("--count", count, "maximum number of messages to list",
                         count_within(broker::peek));
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         keys_of(transaction_columns));
        arguments.connects_to_namespace();
        arguments.example("cmq transaction list orders",
                          "find transactions left behind by a crashed producer");
    }

    Status run(Context& context) override {
        const auto form = CMQ_TRY(context.form());
        auto client = CMQ_TRY(context.connect());
        const auto open = CMQ_TRY(explain(client, "list the transactions of", queue,
                                          client.transactions(queue, {.count = count})));
        Table table{"transactions", transaction_columns, {}};
        for (const auto& each : open.messages)
            table.rows.push_back({each.id, each.enqueued, each.receives,
                                  each.visible ? Value{*each.visible} : Value{},
                                  to_utf8_lossy(each.body)});
        print(context.out, table, form);
        if (open.next)  // also in a script, which may take the list for complete
            context.err << "cmq: these are the oldest " << open.messages.size()
                        << "; commit them or roll them back, then list again\n";
        return {};
    }
};

}  // namespace

MadeCommand make_transaction_list() { return std::make_unique<TransactionList>(); }
MadeCommand make_transaction_commit() { return std::make_unique<TransactionCommit>(); }
MadeCommand make_transaction_rollback() { return std::make_unique<TransactionRollback>(); }
MadeCommand make_delete_messages() { return std::make_unique<DeleteMessages>(); }
MadeCommand make_release() { return std::make_unique<Release>(); }
MadeCommand make_edit() { return std::make_unique<EditBody>(); }
MadeCommand make_extend() { return std::make_unique<Extend>(); }
MadeCommand make_cancel() { return std::make_unique<Cancel>(); }

}  // namespace cmq::cmd
