// `cmq run` runs a program for each line of its input, in one process and without a broker.
#include <algorithm>
#include <csignal>
#include <filesystem>
#include <memory>
#include <system_error>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "cli/errors.h"
#include "cmd/commands.h"
#include "cmd/messages/batch_import.h"
#include "config/files.h"
#include "flow/jobs/job_log.h"
#include "flow/run/cores.h"
#include "flow/run/printing.h"
#include "flow/run/slots.h"
#include "store/files.h"

namespace cmq::cmd {
namespace {

/// Returns the directory for the batches that have a plain name, and makes it if it is missing.
Result<std::filesystem::path> make_batch_directory() {
    std::filesystem::path state = config::environment_value("CMQ_WITH");
    if (state.empty()) {
        state = CMQ_TRY(config::dev_directory(config::surroundings_of_process())).parent_path();
        CMQ_TRY(config::check_not_of_sudo_caller(state));
    }
    CMQ_TRY(store::system_files()->make_directory(state / "batches"));
    return state / "batches";
}

struct Run final : Command {
    Run() : Command("run", "Run a program for each line of standard input, in parallel") {}
    Words program;
    std::optional<std::string> script, separator;
    std::optional<std::uint32_t> parallel;
    std::optional<std::int64_t> attempts, halt;
    std::optional<std::chrono::milliseconds> timeout;
    std::string ticket;
    bool is_unordered = false, resumes = false, retries = false, reruns = false;
    MessageInput input;
    JobRules rules;

    static void describe_purpose(Arguments& arguments) {
        arguments.about(
            "Each line becomes the program's last argument, or fills its placeholders: {}, {.} "
            "(no extension), {/} (base name), {//} (directory), {/.}, {#} (job number) and {%} "
            "(slot). No shell is involved unless you name one, or use --shell. Jobs get this "
            "directory and environment, plus CMQ_QUEUE and CMQ_MESSAGE_*. Their input is empty.");
        arguments.about(
            "The outputs are printed whole, in the order of the input. Standard error appears at "
            "once. The exit status is 0 if all jobs succeeded, 1 if none did, and otherwise 10.");
        arguments.about(
            "No broker is needed. With --ticket, the results are kept in a file, and the batch "
            "goes on when the command is repeated. See cmq-jobs(7).");
        arguments.example("seq 10 12 | cmq run -- factor", "factor three numbers");
        arguments.example("seq 3 | cmq run --shell 'factor {} | wc -w'",
                          "run a pipeline for each line");
        arguments.example("seq 3 | cmq run --ticket friday --resume -- echo job",
                          "run the lines that this batch has not run yet");
    }

    void describe_lines(Arguments& arguments) {
        arguments.flag("--null", input.has_nuls, "jobs end with NUL instead of a newline")
            .short_name("-0")
            .excludes({"--ndjson"});
        arguments.flag("--ndjson", input.has_objects,
                       "read one JSON object per line, with a body and attributes");
        arguments.flag("--exact", input.is_exact,
                       "take lines byte for byte, even if they are not UTF-8; with --colsep, "
                       "keep the quotes of cells");
        arguments
            .flag("--csv", input.has_rows,
                  "read a table of up to 16 MiB, whose columns fill {1}, {2}, ...")
            .excludes({"--null", "--ndjson", "--exact"});
        arguments
            .flag("--skip-header", input.csv.skips_header, "with --csv, leave out the first row")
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
            .option("--ticket", ticket,
                    "name the batch, so that it survives a crash; a name with a slash is the file "
                    "that records it")
            .placeholder("NAME")
            .never_empty();
        arguments
            .flag("--resume", resumes,
                  "run only the lines that the batch lacks, matched by content")
            .goes_with("--ticket");
        arguments
            .flag("--retry", retries,
                  "like --resume, but also run the failed lines again; the command may change")
            .goes_with("--ticket");
        arguments.flag("--rerun", reruns, "start afresh, and discard the earlier results")
            .goes_with("--ticket")
            .excludes({"--resume", "--retry"});
        arguments.heading("Named batches", {"--ticket", "--resume", "--retry", "--rerun"});
    }

    void describe(Arguments& arguments) override {
        describe_purpose(arguments);
        arguments.words_behind("program", program,
                               "program to run for each line, and its arguments");
        arguments
            .option("--shell", script,
                    "run this script with /bin/sh in place of a program; write placeholders "
                    "without quotes, since their values are passed as data")
            .placeholder("SCRIPT")
            .excludes({"program"})
            .never_empty();
        arguments
            .option("--parallel", parallel,
                    "number of jobs to run at once (default: the cores that this process may use)",
                    count_within(programs_at_once))
            .short_name("-j", "-P");
        arguments.option("--attempts", attempts,
                         "number of runs after which a job has failed (default: 1)",
                         count_within(broker::job_attempts));
        arguments.option(
            "--job-timeout", rules.timeout,
            "stop a job and its children after this long, and count that as a failure");
        arguments.option("--timeout", timeout, "time limit for the whole command");
        arguments.option("--halt", halt, "start no more jobs once this many have failed",
                         count_within({1, broker::halt_failures.most, 1}));
        arguments.flag("--unordered", is_unordered,
                       "print each output as soon as its job has ended");
        arguments.option("--log", rules.log, "append a JSON line for each run to this file")
            .placeholder("FILE")
            .offers(Offer::file);
        describe_lines(arguments);
        describe_batch(arguments);
        arguments.output({Format::plain, Format::json, Format::ndjson}, result_keys());
    }

    Status run(Context& context) override {
        CMQ_TRY(check_options());
        complete_options();
        CMQ_TRY(rules.placeholders.check(
            program, [](const std::string& name) { return check_program(name).has_value(); }));
        CMQ_TRY(rules.placeholders.check_script(program, BodyIn::arguments));
        CMQ_TRY(check_program(program.front()));
        if (!script)
            for (const auto& warning : rules.placeholders.warnings(program))
                context.err << "cmq: warning: " << warning << '\n';
        auto form = CMQ_TRY(context.form());
        CMQ_TRY(check_template_keys(form.pattern, result_keys(), "is not a key of a result"));
        const auto deadline = timeout ? SystemClock().steady() + *timeout : Steady::max();
        CMQ_TRY(leave_process_one());
        reserve_open_files(slots_, rules, context.err);

        if (::isatty(context.in) != 0 && context.reader_of_err() == Reader::terminal)
            context.err << "cmq: reading from the terminal; Ctrl-D ends the input\n";
        auto records =
            CMQ_TRY(input.open(context.in, timeout ? Deadline(deadline) : Deadline(), context.err));
        if (!ticket.empty()) CMQ_TRY(open_batch(context));
        return run_jobs(context, std::move(form), records, deadline);
    }

private:
    bool names_file() const { return ticket.find('/') != ticket.npos; }

    Status check_options() const {
        if (program.empty() && !script)
            return fail(Code::invalid, "which program? cmq run -- PROGRAM");
        if (!ticket.empty() && !names_file() &&
            (ticket.find('.') != ticket.npos || !broker::is_ticket_name(ticket)))
            return fail(Code::invalid,
                        "--ticket: a name has up to 64 letters, digits, '_' and '-', begins with a "
                        "letter or digit, and is not 32 hexadecimal digits; for a file, write ./" +
                            ticket);
        if (rules.timeout == std::chrono::milliseconds{0})
            return fail(Code::invalid,
                        "--job-timeout must be more than 0; for no limit, leave it out");
        return {};
    }

    void complete_options() {
        if (script) program = {"/bin/sh", "-c", *script};
        const auto most = static_cast<std::uint64_t>(programs_at_once.most);
        slots_ = parallel ? *parallel : static_cast<std::uint32_t>(std::min(usable_cores(), most));
        rules.body_as_argument = true;
        rules.together = slots_ > 1 ? Together::lines : Together::none;
        auto& placeholders = rules.placeholders;
        placeholders.is_on = placeholders.is_own_input = true;
        placeholders.is_script = script.has_value();
        placeholders.is_csv = input.has_rows;
        placeholders.keeps_quotes = input.is_exact && separator;
        (input.has_rows ? input.csv.separator : placeholders.separator) = separator;
        input.has_lines = !input.is_stream();
        input.is_exact = input.is_exact || input.has_nuls;
        input.advice_for_bytes = "--exact takes any bytes";
        input.read_trace_context();
    }

    /// Returns a digest of all that turns a line into a command. The arguments may hold secrets.
    std::string command_digest() const {
        const auto& placeholders = rules.placeholders;
        std::string bytes;
        Encoder out(bytes);
        out.u8(placeholders.is_script ? 1 : 0).u8(placeholders.is_csv ? 1 : 0);
        out.text(placeholders.separator.value_or(""));
        for (const auto& word : program) out.text(word);
        return hex_sha256(bytes);
    }

    Result<std::filesystem::path> find_record(Context& context) const {
        if (names_file()) return ticket;
        const auto directory = make_batch_directory();
        if (!directory) return tl::unexpected(with_place_advice(directory.error()));
        if (!reruns && config::environment_value("CMQ_WITH").empty())
            CMQ_TRY(import_batches(context, *directory, ticket));
        return batch_path(*directory, ticket);
    }

    Error with_place_advice(Error error) const {
        if (error.code == Code::exists || error.code == Code::corrupt || names_file()) return error;
        error.message +=
            ". To keep the record elsewhere, name its file: --ticket ./" + ticket + ".db";
        return error;
    }

    Status open_batch(Context& context) {
        using enum NamedBatch::Mode;
        const auto path = CMQ_TRY(find_record(context));
        const auto earlier = resumes ? resume : same_list;
        auto opened = NamedBatch::open({.name = ticket,
                                        .path = path,
                                        .mode = reruns    ? rerun
                                                : retries ? retry
                                                          : earlier,
                                        .directory = config::surroundings_of_process().directory,
                                        .command_digest = command_digest(),
                                        .program = program.front(),
                                        .may_move = names_file(),
                                        .used_part = [this](const std::string& line) {
                                            return rules.placeholders.used_part(program, line);
                                        }});
        if (!opened) return tl::unexpected(with_place_advice(opened.error()));
        batch_ = std::make_unique<NamedBatch>(*std::move(opened));
        if (batch_->is_new() && !names_file())
            context.err << "cmq: recording the batch in " << printable(path.string()) << '\n';
        return {};
    }

    Status run_jobs(Context& context, Form form, RecordReader& records, Steady deadline) {
        const auto log = CMQ_TRY(open_job_log(rules.log));
        const auto watchdog = CMQ_TRY(SharedWatchdog::start());
        Progress progress(context.err, context.progress(), "done");
        ResultPrinter printer(context, std::move(form), progress, ResultPrinter::Jobs::own);
        JobBoard board({slots_, is_unordered, printer.is_plain(), batch_ != nullptr});
        // Ctrl-C has reached the jobs, too, and they get time to end by themselves.
        const Interrupt interrupt(
            [&board, &interrupt] {
                const auto grace =
                    interrupt.number() == SIGINT ? JobRules::grace_period : std::chrono::seconds{0};
                board.stop({}, SystemClock().steady() + grace);
            },
            -1, kill_children);
        const auto queue = batch_ && !names_file() ? "run-" + ticket : "run";
        Slots slots({.job = {.queue = queue, .words = program, .rules = rules},
                     .attempts = static_cast<std::uint64_t>(attempts.value_or(1)),
                     .halt = halt,
                     .log = log.get(),
                     .input_descriptor = context.in,
                     .input = input,
                     .records = records,
                     .batch = batch_.get(),
                     .board = board,
                     .environment = {system_scheduler(), interrupt, progress}});
        auto threads = start_slots(slots, board);
        const bool have_all_finished = JobPrinting({context, printer, progress, board,
                                                    batch_ ? &batch_->file() : nullptr, deadline})
                                           .print_all();
        threads.clear();
        progress.clear();
        input.say_skipped(records, context.err);
        if (!have_all_finished) watchdog->stop_all();

        const bool is_whole = have_all_finished && slots.has_input_ended();
        const auto ended = is_whole && batch_ ? end_batch(progress) : Status{};
        if (!is_whole && slots.has_halted())
            progress.say("halted after " + counted(printer.counts().bad, "failure"));
        if (!is_whole && batch_ && (board.status() || board.status().error().code != Code::exists))
            progress.say(std::string("to go on, repeat the command with ") +
                         (retries || slots.has_halted() ? "--retry" : "--resume") +
                         (reruns ? " in place of --rerun" : ""));
        if (interrupt.happened()) {
            context.status = exit_code::interrupted;
            return {};
        }
        CMQ_TRY(board.status());
        CMQ_TRY(ended);
        const auto& counts = printer.counts();
        return announce_verdict(context, batch_verdict(counts.good, counts.good + counts.bad, {}));
    }

    /// If the system refuses a thread, the slots that have one end after their jobs.
    std::vector<std::unique_ptr<Scheduler::Thread>> start_slots(Slots& slots,
                                                                JobBoard& board) const {
        std::vector<std::unique_ptr<Scheduler::Thread>> threads;
        for (std::uint64_t slot = 1; slot <= slots_; ++slot) {
            try {
                threads.push_back(system_scheduler().start([&slots, slot] { slots.work(slot); }));
            } catch (const std::system_error& error) {
                board.close(fail(Code::io, std::string("cannot start a slot: ") + error.what()));
                board.end_slot();
            }
        }
        return threads;
    }

    Status end_batch(Progress& progress) {
        for (const auto& remark : CMQ_TRY(batch_->remarks())) progress.say(remark);
        return batch_->end();
    }

    std::uint32_t slots_ = 1;
    std::unique_ptr<NamedBatch> batch_;  // null without --ticket
};

}  // namespace

MadeCommand make_run() { return std::make_unique<Run>(); }

}  // namespace cmq::cmd
