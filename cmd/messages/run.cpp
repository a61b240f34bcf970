// `cmq run` runs a program for each line of its input. It is `cmq send --results` with a worker,
// a queue and, if need be, a broker of its own.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdlib>
#include <set>
#include <span>
#include <thread>

#include "api/errors.h"
#include "api/format_version.h"
#include "base/text.h"
#include "cli/attributes.h"
#include "cli/errors.h"
#include "cli/temporary_broker.h"
#include "cmd/commands.h"
#include "cmd/messages/run_worker.h"
#include "cmd/messages/send.h"
#include "cmd/server/temporary_brokers.h"
#include "flow/inspect/emptiness.h"
#include "flow/inspect/observing.h"
#include "flow/jobs/job.h"
#include "launch/restart_advice.h"

namespace cmq::cmd {
namespace {

using JobState = broker::JobState;

/// After `kill -9`, the jobs that were running wait this long for their leases to end.
constexpr std::chrono::seconds run_lease{10};
/// The sender may have two more requests' worth of lines: one under way, and one that it fills.
constexpr std::uint64_t lines_ahead = 10'000 - 2 * broker::long_batch.most;

/// Starts the lasting development broker, unless commands reach another broker or a running one.
Status ensure_broker(Context& context) {
    const auto settings = CMQ_TRY(context.settings());
    const auto endpoint = settings.value(config::setting::endpoint);
    if (!endpoint.empty() &&
        !is_stopped_dev_broker(endpoint, settings.value(config::setting::ca_file)))
        return {};
    std::string said;
    const auto serve = CMQ_TRY(
        start_child({.words = {own_program(), "serve", "--dev", "--background", "--if-not-running"},
                     .on_output = [&said](std::string_view bytes) { return said += bytes, true; },
                     .merges_errors = true}));
    std::optional<ChildEnd> end;
    while (!end) end = serve->wait_until(SystemClock().steady() + std::chrono::hours{1});
    if (!end->is_good()) {
        context.err << said;
        return fail(Code::unavailable, "the development broker did not start");
    }
    context.err << "cmq: started the development broker, which keeps the batch; to stop it: cmq "
                   "stop\n";
    return {};
}

/// Starts a broker that ends with the result, and points `context` at it. The environment stays as
/// it is, since the jobs inherit it.
Result<TemporaryBrokers> start_own_broker(Context& context) {
    auto brokers = CMQ_TRY(TemporaryBrokers::make_directory());
    const auto variables = take_variables();
    ::setenv(part_of_run_variable, "1", 1);
    const auto started = [&] {
        const Interrupt interrupt([] {});
        auto added = brokers.add({"--port", "0"});
        if (interrupt.happened()) context.status = exit_code::interrupted;
        return added;
    }();
    ::unsetenv(part_of_run_variable);
    for (const auto& [name, value] : variables) ::setenv(name.c_str(), value.c_str(), 1);
    if (const auto& failure = brokers.failure())
        return fail(failure->status == exit_code::throttled ? Code::disk_full : Code::io,
                    "the temporary broker did not start; TMPDIR chooses its place. " +
                        std::string(trimmed(failure->said)));
    if (context.status == exit_code::interrupted) return brokers;
    CMQ_TRY(started);
    const auto said = CMQ_TRY(brokers.said_by(1));
    for (const std::string name : {"endpoint", "ca_file", "secret_id", "secret_key_file"})
        context.give(name, said.at(name).get<std::string>());
    return brokers;
}

struct Run final : Send {
    Run() : Send("run", "Run a program for each line of standard input, in parallel", "") {
        result_options.has_own_worker = result_options.ignores_reader = true;
    }
    Words program;
    std::optional<std::uint32_t> parallel;
    std::optional<std::string> separator;
    JobRules rules;
    bool retries = false;

    static void describe_purpose(Arguments& arguments) {
        arguments.about(
            "Each line becomes the program's last argument, or fills its placeholders: {}, {.} "
            "(no extension), {/} (base name), {//} (directory), {/.}, {#} (job number) and {%} "
            "(slot). No shell is involved unless you name one. Jobs get this directory and "
            "environment, plus CMQ_QUEUE and CMQ_MESSAGE_*.");
        arguments.about(
            "The outputs are printed in the order of the input, and each may have up to 1 MiB. "
            "Standard error appears at once. The exit status is 0 if all jobs succeeded, 1 if none "
            "did, and otherwise 10.");
        arguments.about(
            "Without --ticket, nothing outlasts the command. With it, the batch is kept in the "
            "queue run-NAME of the broker that other commands use, and goes on when the command is "
            "repeated. If there is no such broker, the development broker is started. See "
            "cmq-jobs(7).");
        arguments.example("seq 10 12 | cmq run -- factor", "factor three numbers");
        arguments.example("seq 3 | cmq run --ticket friday --resume -- echo job",
                          "run the lines that this batch has not run yet");
    }

    void describe_lines(Arguments& arguments) {
        arguments.flag("--null", has_nuls, "jobs end with NUL instead of a newline");
        arguments.flag("--ndjson", has_objects,
                       "read one JSON object per line, with a body and attributes");
        arguments.flag("--exact", is_exact,
                       "take lines byte for byte, even if they are not UTF-8; with --colsep, "
                       "keep the quotes of cells");
        arguments.flag("--csv", has_rows,
                       "read a table of up to 16 MiB, whose columns fill {1}, {2}, ...");
        arguments.flag("--skip-header", csv.skips_header, "with --csv, leave out the first row")
            .goes_with("--csv");
        arguments
            .option("--colsep", separator,
                    "split each line at this regular expression into {1}, {2}, ...")
            .placeholder("REGEX");
        arguments.heading("Input",
                          {"--null", "--ndjson", "--exact", "--csv", "--skip-header", "--colsep"});
    }

    void describe_batch(Arguments& arguments) {
        arguments
            .option("--ticket", common.ticket,
                    "name the batch, so that it survives a crash; the name has no dot")
            .placeholder("NAME")
            .never_empty();
        arguments
            .flag("--resume", resumes,
                  "run only the lines that the batch lacks, matched by content")
            .goes_with("--ticket");
        arguments.flag("--retry", retries, "like --resume, but also run the failed lines again")
            .goes_with("--ticket");
        arguments.flag("--rerun", reruns, "start afresh, and cancel what an earlier run has left")
            .goes_with("--ticket");
        arguments.heading("Named batches", {"--ticket", "--resume", "--retry", "--rerun"});
    }

    void describe(Arguments& arguments) override {
        describe_purpose(arguments);
        arguments.words_behind("program", program,
                               "program to run for each line, and its arguments");
        arguments.option("--parallel", parallel,
                         "number of jobs to run at once (default: the number of cores)",
                         count_within(programs_at_once));
        arguments.option("--attempts", common.attempts,
                         "number of runs after which a job has failed (default: 1)",
                         count_within(broker::job_attempts));
        arguments.option(
            "--job-timeout", rules.timeout,
            "stop a job and its children after this long, and count that as a failure");
        arguments.option("--halt", result_options.halt,
                         "start no more jobs once this many have failed",
                         count_within({1, broker::halt_failures.most, 1}));
        arguments.flag("--unordered", result_options.is_unordered,
                       "print each output as soon as its job has ended");
        arguments.option("--log", rules.log, "append a JSON line for each run to this file")
            .placeholder("FILE")
            .offers(Offer::file);
        describe_lines(arguments);
        describe_batch(arguments);
        arguments.output({Format::plain, Format::json, Format::ndjson}, result_keys());
        arguments.retries("1m");
        arguments.connects_to_namespace();
    }

    Status run(Context& context) override {
        is_named_ = !common.ticket.empty();
        has_lines = !has_nuls && !has_objects && !has_rows;
        wants_results = true;
        resumes = resumes || retries;
        rules.placeholders = {.is_on = true, .is_csv = has_rows};
        (has_rows ? csv.separator : rules.placeholders.separator) = separator;
        CMQ_TRY(check_options(context));
        target = is_named_ ? "run-" + common.ticket : "run";
        CMQ_TRY(leave_process_one());
        return Send::run(context);
    }

    Status deliver(Context& context, Form form) override {
        CMQ_TRY(result_options.check(form, common.ticket));
        if (is_named_) {
            CMQ_TRY(ensure_broker(context));
            return Send::deliver(context, std::move(form));
        }
        (void)block_stop_signals();  // They wait for an Interrupt, so that the directory goes.
        const auto broker = CMQ_TRY(start_own_broker(context));
        result_options.unprinted_max = lines_ahead;
        return context.status == exit_code::interrupted ? Status{}
                                                        : Send::deliver(context, std::move(form));
    }

private:
    /// The worker would refuse some of these, too, but only after jobs have been sent.
    Status check_options(const Context& context) const {
        if (program.empty()) return fail(Code::invalid, "which program? cmq run -- PROGRAM");
        if (int{has_nuls} + int{has_objects} + int{has_rows} > 1 || (has_rows && is_exact))
            return fail(Code::invalid,
                        "give only one of --null, --ndjson and --csv, and no --exact with --csv");
        if (is_named_ && (common.ticket.find('.') != std::string::npos ||
                          !broker::is_ticket_name(common.ticket)))
            return fail(Code::invalid,
                        "--ticket: a name has up to 64 letters, digits, '_' and '-', begins with a "
                        "letter or "
                        "digit, and is not 32 hexadecimal digits");
        if (retries && reruns) return fail(Code::invalid, "give only one of --retry and --rerun");
        if (!is_named_ && !connection_words(context).empty())
            return fail(Code::invalid,
                        connection_words(context).front() +
                            " goes with --ticket; without it, the jobs use a temporary broker");
        if (rules.timeout == std::chrono::milliseconds{0})
            return fail(Code::invalid,
                        "--job-timeout must be more than 0; for no limit, leave it out");
        CMQ_TRY(rules.placeholders.check(
            program, [](const std::string& name) { return check_program(name).has_value(); }));
        CMQ_TRY(rules.placeholders.check_script(program, BodyIn::arguments));
        return check_program(program.front());
    }

    /// Any line may be an argument, even one that looks like the start of a JSON document.
    Status check_first_record(std::string_view /*record*/, RecordReader& /*input*/) const override {
        return {};
    }

    Words worker_words(const Context& context) const {
        const auto cores =
            std::clamp<std::int64_t>(std::thread::hardware_concurrency(), 1, programs_at_once.most);
        Words words{"receive",
                    target,
                    "--follow",
                    "--replace",
                    "--no-await-reader",
                    "--parallel",
                    std::to_string(parallel ? *parallel : cores)};
        if (has_rows) words.emplace_back("--csv");
        if (const auto& columns = rules.placeholders.separator)
            words.push_back("--colsep=" + *columns);
        if (is_exact && separator) words.emplace_back("--exact");
        if (rules.timeout)
            words.push_back("--job-timeout=" + config::format_duration(*rules.timeout));
        if (!rules.log.empty()) words.push_back("--log=" + rules.log.string());
        for (const auto& part : {connection_words(context), Words{"--"}, program})
            words.insert(words.end(), part.begin(), part.end());
        return words;
    }

    Status prepare_queue(client::Client& client) {
        auto queue = client.queue(target);
        if (!queue && is_queue_missing(queue.error())) {
            // The ticket has the inputs and results, so the queue needs no history.
            const auto created = client.create_queue(
                target,
                with_queue_defaults(
                    {.visibility_timeout = run_lease.count(), .rewind = 0, .results = true}));
            queue = client.queue(target);  // Another command may have created it meanwhile.
            if (!created && !queue) return explained(client, "create", target, created.error());
        }
        if (CMQ_TRY(explain(client, "send to", target, queue)).attributes.dead_letters.empty()) {
            common.attempts = common.attempts.value_or(1);
            common.redeliveries = 3;
        }
        return {};
    }

    Status send_jobs(Context& context, Form form, client::Client& client,
                     const Interrupt& interrupt) override {
        CMQ_TRY(prepare_queue(client));
        RunWorker worker(worker_words(context), interrupt);
        worker_ = &worker;
        if (!is_named_) worker.start();
        auto sent = Send::send_jobs(context, std::move(form), client, interrupt);
        const bool have_all_ended =
            sent || sent.error().code == Code::partial || sent.error().code == Code::internal;
        if (have_all_ended && !interrupt.happened())
            if (auto waited = await_other_jobs(context, client, interrupt); !waited)
                sent = std::move(waited);
        // The results of a named batch are kept, so its running jobs are worth finishing.
        const bool may_finish =
            have_all_ended || (is_named_ && sent.error().code != Code::timed_out);
        auto worked =
            worker.stop(may_finish ? RunWorker::Stop::after_jobs : RunWorker::Stop::at_once);
        worker_ = nullptr;
        if (worked) return sent;
        context.status = exit_code::done;  // The signal was not the user's.
        return worked;
    }

    /// A job that had begun before a crash may have moved its file, and so left the input. No
    /// worker would be left to finish it.
    Status await_other_jobs(Context& context, client::Client& client,
                            const Interrupt& interrupt) const {
        if (!matcher_ || matcher_->count_unmatched(JobState::begun) == 0) return {};
        auto waited =
            await_empty(client, {target}, deadline().value_or(Steady::max()), context.err);
        if (!interrupt.happened()) return waited;
        context.status = exit_code::interrupted;
        return {};
    }

    Result<broker::TicketCounts> prepare_ticket(Context& context, client::Client& client) override {
        const auto earlier =
            reruns ? broker::TicketCounts{} : CMQ_TRY(Send::prepare_ticket(context, client));
        if (!reruns && !matcher_) CMQ_TRY(load_matcher(client));
        CMQ_TRY(check_queue(context, client));
        return earlier;
    }

    /// The worker would run anything in the queue. Jobs only end meanwhile, so the ticket is read
    /// first.
    Status check_queue(const Context& context, client::Client& client) const {
        std::uint64_t own = 0;
        for (const auto& ticket : CMQ_TRY(client::Ticket::list(client, target)))
            if (ticket.name == common.ticket) own = ticket.jobs - ticket.finished;
        const auto queue = CMQ_TRY(client.queue(target));
        if (reruns && queue.in_flight > 0)
            return fail(Code::exists,
                        "another worker holds " + counted(queue.in_flight, "job") + " of " +
                            in_quotes(target) + "; if it has died, repeat the command in " +
                            config::format_duration(
                                std::chrono::seconds{queue.attributes.visibility_timeout}));
        if (queue.undeleted() <= own) return {};
        return fail(Code::exists, in_quotes(target) + " has " +
                                      counted(queue.undeleted() - own, "message") +
                                      " from outside this batch; to see them: cmq queue peek " +
                                      target + context.namespace_option());
    }

    /// Carries out --rerun. That waits for the first line, so that bad input costs no results.
    Status delete_earlier_batch(const NamedBatch& batch) {
        if (!reruns || std::exchange(has_deleted_, true)) return {};
        const auto cancelled = client::Ticket(batch.client, target, common.ticket).remove();
        if (!cancelled && api::is(cancelled.error(), broker::Reason::ticket_missing)) return {};
        if (CMQ_TRY(cancelled) > 0)
            batch.context.err << "cmq: cancelled " << counted(*cancelled, "job")
                              << " that an earlier run had left\n";
        return {};
    }

    bool lacks_waiting_jobs() const {
        return matcher_ && matcher_->count_unmatched(JobState::waiting) > 0;
    }

    Status before_job(const NamedBatch& batch) override {
        CMQ_TRY(delete_earlier_batch(batch));
        batch.results.hold(retries);
        batch.results.set_obstacle(lacks_waiting_jobs()
                                       ? "no job starts until the input has had every line that an "
                                         "earlier run left waiting"
                                       : "");
        if (!retries && !lacks_waiting_jobs()) worker_->start();
        return {};
    }

    Status after_input(const NamedBatch& batch) override {
        CMQ_TRY(delete_earlier_batch(batch));
        if (lacks_waiting_jobs()) return refuse_lacking_jobs(batch);
        if (retries && matcher_->stored_jobs() > 0) CMQ_TRY(retry_own_lines(batch));
        batch.results.hold(false);
        worker_->start();
        return {};
    }

    Status refuse_lacking_jobs(const NamedBatch& batch) const {
        constexpr std::size_t named_max = 10;
        const auto count = matcher_->count_unmatched(JobState::waiting);
        Words names;
        std::uint64_t next = 0;
        CMQ_TRY(look_through(batch.client, target, "ready", next, [&](const auto& message) {
            if (matcher_->is_unmatched(message.body, JobState::waiting))
                names.push_back(job_name(message));
            return names.size() < std::min<std::uint64_t>(count, named_max);
        }));
        return fail(Code::exists,
                    "no job was started, because the input lacks " + counted(count, "job") +
                        " that never ran: " + joined(names, ", ") +
                        (count > names.size() ? ", ..." : "") + ". Add those lines, or run " +
                        results_command(batch.context, target, common.ticket) +
                        " --cancel, and repeat the command with --retry");
    }

    /// The broker retries a whole ticket, so the jobs that this input lacks are cancelled again.
    Status retry_own_lines(const NamedBatch& batch) const {
        CMQ_TRY(batch.sender.flush());
        client::Ticket ticket(batch.client, target, common.ticket);
        std::set<std::string> lacking;  // by message id
        const auto jobs = matcher_->list_unmatched(JobState::failed);
        for (std::span rest = jobs; !rest.empty();) {
            const auto part =
                rest.first(std::min<std::size_t>(rest.size(), broker::result_page_max));
            const auto page = CMQ_TRY(ticket.results_of(part));
            for (const auto& result : page.results) lacking.insert(result.id);
            const auto last = page.results.empty() ? part.back() : page.results.back().job;
            rest = {std::ranges::upper_bound(rest, last), rest.end()};
        }
        CMQ_TRY(batch.results.requeue());
        if (lacking.empty()) return {};
        std::uint64_t next = 0;
        return look_through(
            batch.client, target, "ready", next, [&](const auto& message) -> Result<bool> {
                const std::array one{client::Selected{message.sequence, message.id}};
                if (lacking.erase(message.id) > 0)
                    CMQ_TRY(batch.client.delete_selected(target, one));
                return !lacking.empty();
            });
    }

    bool is_named_ = false, has_deleted_ = false;
    RunWorker* worker_ = nullptr;  // set while jobs are sent
};

}  // namespace

MadeCommand make_run() { return std::make_unique<Run>(); }

}  // namespace cmq::cmd
