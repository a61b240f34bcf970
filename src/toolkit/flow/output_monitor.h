// flow/output_monitor.h: how far the reader of printed messages has got, and the wait for it.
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
    /// False if the reader is known to be a stage of a pipeline. The call takes milliseconds.
    virtual bool may_reader_await_exit() const = 0;
    /// Whether a signal came, or the reader has gone.
    virtual bool is_interrupted() const = 0;
    /// Waits for `time`. Returns true, and early, if the reader has gone.
    virtual bool reader_goes_within(std::chrono::microseconds time) = 0;

    /// Bytes printed so far; those of them that were written; and those not read yet.
    virtual std::uint64_t printed_bytes() const = 0;
    virtual std::uint64_t written_bytes() const = 0;
    virtual std::uint64_t unread_bytes() const = 0;

    /// From now on `call` runs every 100 ms that a write waits for the reader, on the same thread.
    /// If it returns false, the write fails. Empty: nothing runs.
    virtual void while_write_waits(std::function<bool()> call) = 0;
};

/// Watches the standard output (cli/output.h). One at a time.
std::unique_ptr<OutputMonitor> monitor_standard_output();

inline constexpr auto reader_too_slow =
    "--timeout expired while waiting for the reader of standard output";

/// When the --timeout of a command expires. Any thread.
class TimeLimit {
public:
    /// Whether the time counts that is spent on a reader that goes on reading.
    enum class ReaderTime : std::uint8_t { counted, excused };

    explicit TimeLimit(Steady at, ReaderTime rule = ReaderTime::counted) : at_(at), rule_(rule) {}
    Steady at() const;
    /// Notes a wait for the reader. Waits of several threads count once where they overlap.
    void note_wait(Steady from, Steady to);

private:
    mutable std::mutex mutex_;
    Steady at_, waited_until_{};
    const ReaderTime rule_;
};

/// Waits for the reader on behalf of a command that deletes what it prints, and says why. No delay
/// counts as a read. The exception is a caller that may read only after our exit, and would hang.
class ReaderWait {
public:
    /// For how long the reader may be taken for such a caller.
    enum class Exception : std::uint8_t { never, until_first_read, also_after_stall, always };

    /// The references outlive this. `noun` names what is printed.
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
    /// Returns false if the reader has gone, if it `awaits_exit`, or if it pauses while `is_urged`.
    bool until(const std::function<bool()>& is_done);
    /// The same, until the bytes that are in the pipe now have been read, whoever wrote them.
    bool until_read();
    /// For OutputMonitor::while_write_waits.
    bool keeps_writing();

    void assume_begun() { has_begun_ = true; }  // for the wording and the time of the notice
    /// Gives the notice another reason for the wait than a delete.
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
    std::uint64_t written_ = 0, unread_ = 0;  // at the last look
    std::uint64_t consumed_ = 0;  // a lower bound, as others may write between two looks
    struct Mark {
        std::uint64_t written, consumed;  // These bytes are taken once so many are consumed.
    };
    std::deque<Mark> marks_;
    std::uint64_t taken_ = 0;
    bool has_begun_ = false, awaits_exit_ = false, has_said_why_ = false;
};

}  // namespace cmq::cmd
