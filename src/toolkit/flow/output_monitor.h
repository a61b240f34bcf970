// flow/output_monitor.h: tracks how much of standard output was read, and waits for its reader.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "base/clock.h"
#include "cli/progress.h"

namespace cmq::cmd {

class OutputMonitor {
public:
    virtual ~OutputMonitor() = default;

    /// A pipe or a socket holds bytes until they are read; a file or a terminal takes them at once.
    virtual bool is_pipe() const = 0;
    virtual bool is_reader_gone() const = 0;
    /// Returns whether the reader may be a caller that reads only after this process exits; false
    /// for a known stage of a pipeline. The call takes milliseconds.
    virtual bool may_reader_await_exit() const = 0;
    /// Whether a signal came, or the reader has gone.
    virtual bool is_interrupted() const = 0;
    /// Sleeps for `time`, but returns true at once if the reader closes its end.
    virtual bool reader_goes_within(std::chrono::microseconds time) = 0;

    /// These getters count the bytes printed, written to the descriptor, and not yet read from it.
    virtual std::uint64_t printed_bytes() const = 0;
    virtual std::uint64_t written_bytes() const = 0;
    virtual std::uint64_t unread_bytes() const = 0;

    /// Sets a function that runs every 100 ms, on the writing thread, while a write is blocked. If
    /// `call` returns false, the write fails. An empty `call` removes the function.
    virtual void while_write_waits(std::function<bool()> call) = 0;
};

/// Returns a monitor of standard output (cli/output.h). Only one may exist at a time.
std::unique_ptr<OutputMonitor> monitor_standard_output();

inline constexpr auto reader_too_slow =
    "--timeout expired while waiting for the reader of standard output";

/// The deadline that a command's --timeout sets. Thread-safe.
class TimeLimit {
public:
    /// Whether time spent waiting for a slow but active reader of the output counts as elapsed.
    enum class ReaderTime : std::uint8_t { counted, excused };

    explicit TimeLimit(Steady at, ReaderTime rule = ReaderTime::counted) : at_(at), rule_(rule) {}
    Steady at() const;
    /// Postpones the deadline by a wait for the reader, if `excused`. Overlapping waits count once.
    void note_wait(Steady from, Steady to);

private:
    mutable std::mutex mutex_;
    Steady at_, waited_until_{};
    const ReaderTime rule_;
};

/// Waits until the reader of standard output has read what was printed, for a command that then
/// deletes those messages, and tells the user why it waits. No timeout replaces the read. The one
/// exception is a caller that may read only after our exit, since waiting for it would deadlock.
class ReaderWait {
public:
    /// When the reader may be assumed to read only after our exit, which ends the wait.
    enum class Exception : std::uint8_t { never, until_first_read, also_after_stall, always };

    /// The references must outlive this object. `noun` names the printed items in notices.
    ReaderWait(OutputMonitor& output, const Clock& clock, Progress& progress, const char* noun,
               Exception exception, TimeLimit& deadline)
        : output_(output),
          clock_(clock),
          progress_(progress),
          noun_(noun),
          exception_(exception),
          deadline_(deadline) {}

    /// Returns how many of the bytes that this process wrote have certainly been read.
    std::uint64_t taken_bytes();
    /// Waits until `is_done`. Returns false if the reader has gone, if it `awaits_exit`, or if it
    /// pauses after a signal or the deadline.
    bool until(const std::function<bool()>& is_done);
    /// Waits like `until` for the bytes that are in the pipe now to be read, whoever wrote them.
    bool until_read();
    /// Returns whether a blocked write should go on waiting; for OutputMonitor::while_write_waits.
    bool keeps_writing();

    /// Treats the reader as having begun to read, which changes the wording and time of the notice.
    void assume_begun() { has_begun_ = true; }
    /// Sets the reason that the notice gives for the wait; by default it speaks of a delete.
    void explain(std::string reason) { reason_ = std::move(reason); }
    bool awaits_exit() const { return awaits_exit_; }
    bool is_absent() const { return has_said_why_ && taken_ == 0; }
    bool is_late() const { return clock_.steady() >= deadline_.at(); }
    bool is_urged() const { return output_.is_interrupted() || is_late(); }
    /// Returns whether `count` unread items may be deleted now, and if so warns about them.
    bool gives_up_on(std::uint64_t count);

private:
    bool has_stalled() const;
    void say_why();

    OutputMonitor& output_;
    const Clock& clock_;
    Progress& progress_;
    const char* noun_;
    Exception exception_;
    TimeLimit& deadline_;
    std::string reason_;
    Steady moved_{};                          // when the reader last read, or had nothing to read
    std::uint64_t written_ = 0, unread_ = 0;  // the byte counts of `output_` at the last check
    std::uint64_t consumed_ = 0;  // bytes read from the pipe; a lower bound if others write too
    /// Our first `written` bytes have certainly been read once `consumed_` reaches `consumed`.
    struct Mark {
        std::uint64_t written, consumed;
    };
    std::deque<Mark> marks_;
    std::uint64_t taken_ = 0;
    bool has_begun_ = false, awaits_exit_ = false, has_said_why_ = false;
};

}  // namespace cmq::cmd
