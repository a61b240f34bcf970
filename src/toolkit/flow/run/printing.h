// flow/run/printing.h: the main thread of `cmq run`, which prints what the board gives it.
#pragma once

#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "cli/cli.h"
#include "cli/progress.h"
#include "flow/run/batch_file.h"
#include "flow/run/local_jobs.h"
#include "flow/send/result_printer.h"

namespace cmq::cmd {

class JobPrinting {
public:
    struct Parts {
        Context& context;
        ResultPrinter& printer;
        Progress& progress;
        JobBoard& board;
        BatchFile* file;  // null without --ticket
        Steady deadline;  // of --timeout
    };
    explicit JobPrinting(Parts parts) : parts_(parts) {}

    /// Prints the jobs that finish, and names the others, until the board has ended. Errors go to
    /// the board. Returns whether all jobs have finished.
    bool print_all();

private:
    Status print_end(LocalJob& job);
    Status load(LocalJob& job);
    void write_piece(const std::string& piece);
    void flush();
    bool is_late() const { return SystemClock().steady() >= parts_.deadline; }

    Parts parts_;
    std::string output_;   // of the current job, unless the format is plain
    bool is_cut_ = false;  // That job has more output than is kept.
    bool have_all_finished_ = true;
    bool can_print_ = true;
};

}  // namespace cmq::cmd
