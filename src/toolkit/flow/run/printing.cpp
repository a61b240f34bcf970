#include "flow/run/printing.h"

#include <utility>

#include "cli/output.h"

namespace cmq::cmd {

bool JobPrinting::print_all() {
    auto& board = parts_.board;
    const WhileOutputWaits waits([this] { return !is_late(); });
    for (auto until = parts_.deadline; !board.has_ended();) {
        if (until != Steady::max() && is_late()) {
            board.stop(fail(Code::timed_out, "--timeout passed before all jobs had finished"));
            until = Steady::max();
        }
        auto next = board.take({});
        if (next && !next->job) {
            flush();
            next = board.take(until);
        }
        Status printed;
        if (!next)
            printed = tl::unexpected(next.error());
        else if (!next->piece.empty())
            write_piece(next->piece);
        else if (next->job)
            printed = print_end(*next->job);
        if (!printed) {  // Later outputs must not follow an incomplete one.
            flush();
            can_print_ = false;
            board.close(printed);
        }
        if (!parts_.context.out) flush();
    }
    parts_.printer.end();
    flush();
    return have_all_finished_;
}

/// The results of a named batch are kept, so its running jobs are worth finishing without a reader.
void JobPrinting::flush() {
    const auto flushed = parts_.context.flush();
    if (flushed || !std::exchange(can_print_, false)) return;
    if (is_late())
        parts_.board.stop(fail(Code::timed_out, "--timeout passed before all output was read"));
    else if (parts_.file != nullptr)
        parts_.board.close(flushed);
    else
        parts_.board.stop(flushed);
}

void JobPrinting::write_piece(const std::string& piece) {
    if (!can_print_) return;
    if (parts_.printer.is_plain()) return parts_.printer.write_output(piece);
    const auto room = record_output_bytes_max - output_.size();
    output_.append(piece, 0, room);
    is_cut_ = is_cut_ || piece.size() > room;
}

/// Reads the result of a job that had finished earlier, and writes its output.
Status JobPrinting::load(LocalJob& job) {
    auto stored = CMQ_TRY(parts_.file->result_of(job.result.job));
    for (auto number = stored.first_piece;
         number < stored.end_piece && parts_.context.out && !is_cut_; ++number)
        write_piece(CMQ_TRY(parts_.file->piece(number)));
    job.result.outcome = std::move(stored.result.outcome);
    job.result.attempts = stored.result.attempts;
    job.result.reason = std::move(stored.result.reason);
    job.result.has_run = stored.result.has_run;
    job.result.run = std::move(stored.result.run);
    return {};
}

Status JobPrinting::print_end(LocalJob& job) {
    auto& printer = parts_.printer;
    auto& result = job.result;
    if (job.state == LocalJob::State::unfinished) {
        have_all_finished_ = false;
        printer.end_open_line();
        flush();
        parts_.progress.say(job_label(result) + " did not finish");
        return {};
    }
    if (!can_print_) return {};
    if (job.state == LocalJob::State::recorded) CMQ_TRY(load(job));
    result.run.output = std::exchange(output_, {});
    result.run.is_cut = std::exchange(is_cut_, false);
    printer.write(result);
    if (!ResultPrinter::is_good(result)) flush();  // The complaint follows the job's output.
    printer.count(result);
    return {};
}

}  // namespace cmq::cmd
