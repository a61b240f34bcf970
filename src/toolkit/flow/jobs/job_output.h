// flow/jobs/job_output.h: prints what jobs print, so that jobs that run at once do not mix it up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/descriptor.h"
#include "base/result.h"
#include "cli/progress.h"

namespace cmq::cmd {

/// What is printed in one piece.
enum class Together : std::uint8_t { none, lines, jobs };

/// Waits until all is written. errors  io: the message is only the system's reason.
Status write_fully(int descriptor, std::string_view bytes);
/// write_fully, or what a test puts in its place.
using WriteOutput = std::function<decltype(write_fully)>;

/// Whether `descriptor` is a pipe or a socket that its reader has closed.
bool is_broken_pipe(int descriptor);

/// Passes one stream of one job on to ours. Beyond 1 MiB, a piece waits in a temporary file.
class OutputRelay {
public:
    /// `progress` and `write` outlive this.
    OutputRelay(Progress& progress, const WriteOutput& write, int to, Together together)
        : progress_(progress), write_(write), to_(to), together_(together) {}

    void add(std::string_view bytes);
    bool has_rest() const { return !waiting_.empty(); }
    /// Prints the rest. Call it within Progress::print_above.
    void finish();
    /// After an error nothing more is printed. errors  io.
    const Status& status() const { return status_; }

private:
    Status spill();
    Status flush();

    Progress& progress_;
    const WriteOutput& write_;
    int to_;
    Together together_;
    Descriptor spilled_;   // the start of the piece
    std::string waiting_;  // its end; not empty if there is a start
    Status status_;
};

}  // namespace cmq::cmd
