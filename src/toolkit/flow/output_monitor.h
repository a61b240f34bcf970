// flow/output_monitor.h: how far the reader of printed messages has got.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

namespace cmq::cmd {

class OutputMonitor {
public:
    virtual ~OutputMonitor() = default;

    /// A pipe or a socket holds bytes until they are read; a file or a terminal takes them at once.
    virtual bool is_pipe() const = 0;
    virtual bool is_reader_gone() const = 0;
    /// Whether a signal came, or the reader has gone.
    virtual bool is_interrupted() const = 0;
    /// Waits for `time`. Returns true, and early, if the reader has gone.
    virtual bool reader_goes_within(std::chrono::microseconds time) = 0;

    /// Bytes printed so far; those of them that were written; and those not read yet.
    virtual std::uint64_t printed_bytes() const = 0;
    virtual std::uint64_t written_bytes() const = 0;
    virtual std::uint64_t unread_bytes() const = 0;

    /// From now on `call` runs every 100 ms that a write waits for the reader, on the same thread.
    /// Empty: nothing runs.
    virtual void while_write_waits(std::function<void()> call) = 0;
};

/// Watches the standard output (cli/output.h). One at a time.
std::unique_ptr<OutputMonitor> monitor_standard_output();

}  // namespace cmq::cmd
