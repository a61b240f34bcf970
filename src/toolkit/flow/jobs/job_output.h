// flow/jobs/job_output.h: relays the output of concurrent jobs without interleaving it.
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

/// How much output of a job is printed in one piece, so that concurrent jobs do not interleave.
enum class Together : std::uint8_t { none, lines, jobs };

/// Writes all `bytes`, blocking as needed. Fails with `io` and the text of errno.
Status write_fully(int descriptor, std::string_view bytes);
/// The type of write_fully, so that tests can replace that function.
using WriteOutput = std::function<decltype(write_fully)>;

bool is_broken_pipe(int descriptor);
bool is_same_file(int descriptor, int other);

/// Copies a job's standard output or error to a descriptor: at once, line by line, or when the job
/// ends. Once the job prints a NUL byte, its lines also wait for its end. Buffered output of more
/// than 1 MiB goes to a temporary file. Only on a terminal does an unfinished line get a newline.
class OutputRelay {
public:
    /// `progress` and `write` must outlive the relay.
    OutputRelay(Progress& progress, const WriteOutput& write, int to, Together together)
        : progress_(progress), write_(write), to_(to), together_(together) {}

    void add(std::string_view bytes);
    bool has_rest() const { return !waiting_.empty(); }
    /// Prints the buffered output. Call it within Progress::print_above, which hides the progress.
    void finish();
    /// Returns the first write error, as Code::io. Nothing is printed after such an error.
    const Status& status() const { return status_; }

private:
    Status flush();

    Progress& progress_;
    const WriteOutput& write_;
    int to_;
    Together together_;
    Descriptor spilled_;  // a temporary file with the start of a large unfinished line or output
    /// Unprinted output in memory. If earlier output is in a temporary file, this is never empty.
    std::string waiting_;
    Status status_;
};

}  // namespace cmq::cmd
