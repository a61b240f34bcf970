// flow/output_monitor.h: tracks how much of standard output was read, and waits for its reader.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "cli/progress.h"

namespace cmq::cmd {

class OutputMonitor {
public:
    virtual ~OutputMonitor() = default;

    /// Returns whether standard output is a pipe or a socket, where bytes wait for a reader.
    virtual bool is_pipe() const = 0;
    virtual bool is_reader_gone() const = 0;
    /// Returns whether a stop signal came, or the reader of standard output has closed its end.
    virtual bool is_interrupted() const = 0;
    /// Sleeps for `time`, but returns true at once if the reader of standard output closes its end.
    virtual bool reader_goes_within(std::chrono::microseconds time) = 0;

    /// Returns the bytes printed to standard output, including those that are still buffered.
    virtual std::uint64_t printed_bytes() const = 0;
    virtual std::uint64_t written_bytes() const = 0;  // printed bytes that have left our buffer
    virtual std::uint64_t unread_bytes() const = 0;   // bytes that wait in the output pipe

    /// Sets a function that runs every 100 ms, on the writing thread, while a write is blocked. If
    /// `call` returns false, the write fails. An empty `call` removes the function.
    virtual void while_write_waits(std::function<bool()> call) = 0;
    /// Writes `line` to the terminal if nothing reads standard error either.
    virtual void say_if_unheard(const std::string& line) = 0;
};

/// Returns a monitor of standard output (cli/output.h). Only one may exist at a time.
std::unique_ptr<OutputMonitor> monitor_standard_output();

inline constexpr auto reader_too_slow =
    "--timeout expired while waiting for the reader of standard output";

/// The deadline of a CLI command, as given by --timeout. Thread-safe.
class TimeLimit {
public:
    /// Whether waiting for a slow but active reader of standard output counts against --timeout.
    enum class ReaderTime : std::uint8_t { counted, excused };

    explicit TimeLimit(Steady at, ReaderTime rule = ReaderTime::counted) : at_(at), rule_(rule) {}
    Steady at() const;
    /// Records a wait for the reader of standard output. With ReaderTime::excused, the deadline is
    /// postponed by that time; overlapping waits count once.
    void note_wait(Steady from, Steady to);

private:
    mutable std::mutex mutex_;
    Steady at_, waited_until_{};
    const ReaderTime rule_;
};

/// Waits until printed messages have been read from standard output, so that they can be deleted,
/// and tells the user why it waits. A timeout never counts as a read.
class ReaderWait {
public:
    enum class Mode : std::uint8_t {
        always,
        until_stalled,  // It gives up after ten seconds without a read; for output that is kept.
        never           // Bytes count as read once they are written.
    };

    /// The references must outlive this object. `noun` names the printed items in notices.
    ReaderWait(OutputMonitor& output, const Clock& clock, Progress& progress, const char* noun,
               Mode mode, TimeLimit& deadline)
        : output_(output),
          clock_(clock),
          progress_(progress),
          noun_(noun),
          mode_(mode),
          deadline_(deadline) {}

    /// Returns how many bytes of our stdout the process at the other end has certainly read.
    std::uint64_t taken_bytes();
    /// Waits until `is_done`. Returns false if the reader of stdout closes the pipe, or the mode
    /// gives it up. After a signal or --timeout, also returns false if reading stalls.
    bool until(const std::function<bool()>& is_done);
    /// Waits until all bytes now in the output pipe are read, whoever wrote them; false on failure.
    bool until_read();
    /// Returns whether a blocked write should go on waiting; for OutputMonitor::while_write_waits.
    bool keeps_writing();

    /// Makes notices about unread stdout say that its reader has paused, not that it never began.
    void assume_begun() { has_begun_ = true; }
    /// Sets the text after "waiting, because" in the notice that standard output is not being read.
    void explain(std::string reason) { reason_ = std::move(reason); }
    bool has_given_up() const { return mode_ == Mode::until_stalled && has_stalled(); }
    bool is_absent() const { return said_why_ && taken_ == 0; }
    bool is_late() const { return clock_.steady() >= deadline_.at(); }
    bool is_urged() const { return output_.is_interrupted() || is_late(); }

private:
    bool has_stalled() const;
    void say_why();
    std::string notice() const;

    OutputMonitor& output_;
    const Clock& clock_;
    Progress& progress_;
    const char* noun_;
    Mode mode_;
    TimeLimit& deadline_;
    std::string reason_;
    Steady moved_{};                          // when the pipe was last read from, or was empty
    std::uint64_t written_ = 0, unread_ = 0;  // last seen: bytes written, and still in the pipe
    std::uint64_t consumed_ = 0;  // bytes read from the pipe; a lower bound if others write too
    /// Other processes may also write to our stdout pipe. Once `consumed` bytes in all have been
    /// read from it, the first `written` bytes of our own output have certainly been read.
    struct Mark {
        std::uint64_t written, consumed;
    };
    std::deque<Mark> marks_;
    std::uint64_t taken_ = 0;
    std::optional<Steady> said_why_{};
    bool has_begun_ = false, has_repeated_why_ = false;
};

}  // namespace cmq::cmd
