// `cmq results` lists the tickets of a queue, and prints, retries, cancels or deletes one.
#include "flow/send/results.h"

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/errors.h"
#include "api/limits.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cli/interrupt.h"
#include "cli/print.h"
#include "cmd/commands.h"

namespace cmq::cmd {
namespace {

std::vector<Column> ticket_columns() {
    return {{.key = "ticket", .title = "TICKET", .is_id = true},
            {"done", "DONE"},
            {"failed", "FAILED"},
            {"waiting", "WAITING"},
            {"complete", "ALL SENT"},
            {"bytes", "BYTES"},
            {"age", "AGE"},
            {.key = "owner", .title = "OWNER", .is_detail = true}};
}

bool is_old(const broker::TicketCounts& ticket, std::int64_t age) {
    return ticket.finished >= ticket.jobs && ticket.unchanged_for >= age;
}

struct Results final : Command {
    Results() : Command("results", "List batches of jobs, or print, retry, cancel or delete one") {}
    std::string queue;
    std::optional<std::string> ticket;
    ResultOptions options;
    std::optional<std::chrono::seconds> older_than;
    bool retries = false, cancels = false, deletes = false;

    void describe(Arguments& arguments) override {
        arguments.about(
            "A ticket is the broker's record of a batch of jobs. This command waits for the jobs "
            "of a ticket, and prints their results as `cmq send --results` does: all results of a "
            "named ticket, and the remaining ones of an unnamed ticket. The exit status covers all "
            "jobs of the ticket: 0 if all succeeded, 1 if none did, otherwise 10. The exit status "
            "is never 0 for a named ticket whose input has not ended.");
        arguments.about(
            "Without a ticket, the command lists the tickets of your key. A key that may manage "
            "the queue sees all tickets. See cmq-jobs(7).");
        arguments.queue(queue);
        arguments.optional(
            "ticket", ticket,
            "the name from cmq send --ticket, or the ticket that an interrupted sender printed");
        arguments.flag("--failed", options.only_failed,
                       "print only the jobs that did not succeed; needs a named ticket");
        arguments.flag("--retry", retries,
                       "first requeue the jobs that did not succeed, and remove their dead "
                       "letters; needs a named ticket");
        arguments.flag("--detach", options.is_detached, "do not wait for the results")
            .goes_with("--retry")
            .excludes({"--failed"});
        Words others{"--retry",     "--failed",       "--halt",
                     "--unordered", "--await-reader", "--no-await-reader"};
        arguments
            .flag("--cancel", cancels,
                  "cancel the waiting jobs; running jobs get no further attempt")
            .excludes(others);
        others.emplace_back("--cancel");
        arguments.flag("--delete", deletes, "delete the ticket with its jobs and results")
            .excludes(others);
        arguments
            .option("--older-than", older_than,
                    "instead of TICKET: all tickets whose jobs have ended, and that have not "
                    "changed for this long",
                    seconds_within({0, broker::finite_retention_max, 0}))
            .goes_with("--delete")
            .excludes({"ticket"});
        options.describe(arguments);
        auto keys = result_keys();
        for (const auto& column : ticket_columns()) keys.push_back(column.key);
        keys.emplace_back("cancelled");
        keys.emplace_back("deleted");
        arguments.output({Format::table, Format::plain, Format::json, Format::ndjson},
                         std::move(keys));
        arguments.retries("3m");
        arguments.connects_to_namespace();
        arguments.example("cmq results convert", "list the tickets");
        arguments.example(R"sh(cmq results convert "$(cat ticket)" >> report.txt)sh",
                          "complete the output of an interrupted sender");
        arguments.example("cmq results convert --delete --older-than 30d",
                          "make room for new tickets");
    }

    Status check() const {
        const bool prints = retries || options.halt || options.is_unordered ||
                            options.awaits_reader || options.ignores_reader || options.only_failed;
        if (!ticket && !older_than && (prints || cancels || deletes))
            return fail(Code::invalid,
                        "TICKET is missing; to list them: cmq results " + shell_word(queue));
        if (!ticket || broker::is_ticket_name(*ticket)) return {};
        if (!broker::is_ticket(*ticket))
            return fail(Code::invalid,
                        "TICKET must be a name from --ticket, or 32 hexadecimal digits, as cmq "
                        "send printed");
        if (retries)
            return fail(
                Code::invalid,
                "--retry needs a named ticket, because unnamed tickets do not keep their inputs");
        if (options.only_failed)
            return fail(Code::invalid,
                        "--failed needs a named ticket, because reading an unnamed ticket deletes "
                        "its results");
        return {};
    }

    Status run(Context& context) override {
        CMQ_TRY(check());
        auto form = CMQ_TRY(context.form());
        if (older_than) return delete_old(context, form, older_than->count());
        if (!ticket) return list(context, form);
        if (cancels || deletes) return cancel(context, form, *ticket);
        if (form.format == Format::table) form.format = Format::plain;
        CMQ_TRY(options.check(form, *ticket));
        auto connection = CMQ_TRY(context.client_options());
        connection.patience = stream_patience;
        auto client = CMQ_TRY(client::Client::open(std::move(connection)));
        CMQ_TRY(prepare(client, *ticket));
        const Interrupt interrupt([&client] { client.cancel(); });
        ResultCollector results(context, std::move(form), client, interrupt, queue, *ticket,
                                options);
        return announce_verdict(context, retries ? results.retry() : results.finish());
    }

    /// Checks that the queue exists, and passes --halt on unless the retry does that.
    Status prepare(client::Client& client, const std::string& name) const {
        constexpr auto attempt = "collect results from";
        CMQ_TRY(explain(client, attempt, queue, client.queue(queue)));
        if (retries || !options.halt) return {};
        return explain(client, attempt, queue,
                       client::Ticket(client, queue, name).set_halt(options.halt.value_or(0)));
    }

    Status list(Context& context, const Form& form) const {
        Table table{"tickets", ticket_columns(), {}};
        CMQ_TRY(check_template_keys(form.pattern, keys_of(table.columns), "needs a TICKET"));
        auto client = CMQ_TRY(context.connect());
        const auto tickets = CMQ_TRY(
            explain(client, "list the tickets of", queue, client::Ticket::list(client, queue)));
        for (const auto& one : tickets)
            table.rows.push_back({one.name, one.succeeded, one.finished - one.succeeded,
                                  one.jobs - one.finished,
                                  broker::is_ticket(one.name) ? Value{} : Value{one.is_complete},
                                  one.bytes, std::chrono::seconds{one.age}, or_none(one.owner)});
        print(context.out, table, form);
        return {};
    }

    Status delete_old(Context& context, const Form& form, std::int64_t age) const {
        CMQ_TRY(check_template_keys(form.pattern, {"deleted"}, "cannot be used with --older-than"));
        auto client = CMQ_TRY(context.connect());
        const auto tickets = CMQ_TRY(
            explain(client, "list the tickets of", queue, client::Ticket::list(client, queue)));
        CMQ_TRY(client.format());  // A broker that is too old would delete at any age.
        std::uint64_t count = 0;
        for (const auto& one : tickets) {
            if (!is_old(one, age)) continue;
            const auto deleted = client::Ticket(client, queue, one.name).remove_if_older(age);
            if (!deleted && api::is(deleted.error(), broker::Reason::ticket_missing)) continue;
            if (CMQ_TRY(explain(client, "delete a ticket of", queue, deleted))) ++count;
        }
        print(context.out, "deleted " + counted(count, "ticket"),
              Record{{{{"deleted", ""}, count}}}, form);
        return {};
    }

    Status cancel(Context& context, const Form& form, const std::string& name) const {
        CMQ_TRY(check_template_keys(form.pattern, {"ticket", "cancelled"},
                                    "cannot be used with --cancel or --delete"));
        auto client = CMQ_TRY(context.connect());
        const auto* attempt = deletes ? "delete a ticket of" : "cancel jobs in";
        client::Ticket batch(client, queue, name);
        const auto count =
            CMQ_TRY(explain(client, attempt, queue, deletes ? batch.remove() : batch.cancel()));
        print(context.out,
              (deletes ? "deleted " + name + "; cancelled " : "cancelled ") + counted(count, "job"),
              Record{{{{"ticket", ""}, name}, {{"cancelled", ""}, count}}}, form);
        return {};
    }
};

}  // namespace

MadeCommand make_results() { return std::make_unique<Results>(); }

}  // namespace cmq::cmd
