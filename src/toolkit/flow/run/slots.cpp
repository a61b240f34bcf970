#include "flow/run/slots.h"

#include <poll.h>

#include <array>
#include <memory>
#include <string>

#include "flow/jobs/job_log.h"
#include "flow/send/result_printer.h"

namespace cmq::cmd {

void Slots::work(std::uint64_t slot) {
    using enum LocalJob::State;
    auto& board = parts_.board;
    auto options = parts_.job;
    options.slot = slot;
    options.is_cancelled = [&board] { return board.must_stop_jobs(); };
    while (const auto task = take()) {
        const auto has_finished = execute(options, *task);
        if (!has_finished) board.stop(tl::unexpected(has_finished.error()));
        if (has_finished.value_or(false)) count(task->job->result);
        board.end(task->job, has_finished.value_or(false) ? finished : unfinished);
    }
    board.end_slot();
}

/// Returns the next line that has to run. The others go straight to the board.
std::optional<Slots::Task> Slots::take() {
    auto& board = parts_.board;
    const std::lock_guard lock(input_mutex_);
    while (!has_input_ended_ && board.await_room() && await_line()) {
        auto read = read_task();
        if (!read && read.error().code == Code::disk_full) board.stop(tl::unexpected(read.error()));
        if (!read) board.close(tl::unexpected(read.error()));
        auto task = std::move(read).value_or(std::nullopt);
        if (!task) continue;
        board.add(task->job);
        if (!task->is_done) return task;
        board.end(task->job, LocalJob::State::recorded);
    }
    return {};
}

/// Waits until the reader can answer at once. Returns false if no more jobs may start.
bool Slots::await_line() {
    auto& records = parts_.records;
    std::array watched{pollfd{parts_.input_descriptor, POLLIN, 0},
                       pollfd{parts_.board.closed_event(), POLLIN, 0}};
    while (!records.has_more_now() && !records.is_ended() && !parts_.board.is_closed())
        ::poll(watched.data(), watched.size(), -1);
    // The same signal may have ended the program that writes the input, in the middle of a line.
    return !parts_.environment.interrupt.wait_for({}) && !parts_.board.is_closed();
}

/// Returns nothing at the end of the input, and for an empty record.
Result<std::optional<Slots::Task>> Slots::read_task() {
    const auto record = CMQ_TRY(parts_.records.next());
    has_input_ended_ = !record;
    if (!record || record->empty()) return std::nullopt;
    auto line = MessageInput::position(++lines_, parts_.records);
    auto parsed = parse(*record, line);
    NamedBatch::Claim claim{lines_};
    if (parts_.batch != nullptr) claim = CMQ_TRY(parts_.batch->claim(line));

    auto job = std::make_shared<LocalJob>();
    job->result = result_for(claim.number, std::move(line.body));
    job->result.id = std::to_string(id_base_ + claim.number);
    job->result.line = line.line > 0 ? line.line : line.number;
    if (parts_.environment.progress.is_on() && !claim.is_done) {
        const std::lock_guard lock(counts_mutex_);
        share_of_job_ = parts_.records.share();
        if (share_of_job_) *share_of_job_ /= static_cast<double>(lines_);
    }
    return Task{std::move(job), claim.is_done, std::move(line.options), std::move(parsed)};
}

/// A record that cannot be a job becomes the body of `line`, so that its failure can name it.
Status Slots::parse(const std::string& record, OutgoingMessage& line) {
    auto parsed = parts_.input.fill(record, {}, line, input_warnings_);
    if (input_warnings_.tellp() > 0) {
        parts_.environment.progress.print_above([this] {
            (void)write_fully(STDERR_FILENO, input_warnings_.view());
        });  // only a warning
        input_warnings_.str({});
    }
    if (parsed && (line.options.delay.count() > 0 || !line.options.dedup_id.empty()))
        parsed = fail(Code::invalid, "a delay or a dedup_id needs a queue; use cmq send");
    if (parsed) return {};
    line.body = record;
    line.options = {};
    return parsed;
}

Result<bool> Slots::execute(JobOptions& options, const Task& task) {
    auto& result = task.job->result;
    client::Message message;
    message.id = result.id;
    message.body = result.input.value_or("");
    message.enqueued = parts_.environment.scheduler.wall();
    message.group = task.options.group;
    message.tags = task.options.tags;
    message.attributes = task.options.attributes;
    message.priority = task.options.priority;
    message.job = result.job;
    message.wants_report = true;
    for (bool goes_on = true; goes_on;) {
        message.receives = ++result.attempts;
        auto run = CMQ_TRY(attempt(options, task, message));
        const auto& failure = run.failures.front();
        if (run.is_cancelled || (failure && failure->kind == JobFailure::Kind::uncounted))
            return false;
        result.outcome = failure ? "failed" : "succeeded";
        result.reason = failure ? failure->reason : "";
        result.has_run = true;
        result.run = std::move(run.report);
        goes_on = failure && task.line && result.attempts < parts_.attempts;
        if (goes_on && parts_.board.is_closed()) {
            const std::lock_guard lock(counts_mutex_);
            if (!has_halted()) return false;  // It has attempts left for the next command.
            goes_on = false;
        }
    }
    if (parts_.batch != nullptr)
        CMQ_TRY(parts_.batch->file().finish(result, task.job->output, BatchFile::Sync::now));
    return true;
}

Result<JobRun> Slots::attempt(JobOptions& options, const Task& task,
                              const client::Message& message) {
    const auto& environment = parts_.environment;
    Status kept;
    options.on_output = [&](std::string_view bytes) {
        kept = parts_.board.add_output(*task.job, bytes);
        if (!kept) {
            kept.error().message =
                "cannot keep the output of a job in " + kept.error().message + "; set TMPDIR";
            parts_.board.stop(kept);
        }
        return kept.has_value();
    };
    parts_.board.begin_attempt(*task.job, message.receives >= parts_.attempts);
    const auto started = environment.scheduler.wall();
    auto run = not_run(task.line ? "" : task.line.error().message);
    if (task.line) run = CMQ_TRY(run_job(options, environment, {&message, 1}, nullptr));
    // Bash can outlive the tool that Ctrl-C has ended, and then exit with 0.
    if (!kept || environment.interrupt.wait_for({}))
        run.failures = {JobFailure{"interrupted", {}, JobFailure::Kind::uncounted}};
    if (const auto logged = write_job_log(parts_.log, options, {&message, 1}, run, started);
        !logged)
        parts_.board.close(logged);
    return run;
}

/// The progress is drawn only here, before the slot starts another job, so that it does not erase
/// that job's prompt for a password.
void Slots::count(const client::JobResult& result) {
    const std::lock_guard lock(counts_mutex_);
    ++finished_;
    if (result.outcome != "succeeded") ++failed_;
    if (has_halted()) parts_.board.close();
    auto share = share_of_job_;
    if (share) *share *= static_cast<double>(finished_);
    parts_.environment.progress.show(finished_, share, std::to_string(failed_) + " failed");
}

}  // namespace cmq::cmd
