// flow/run/local_jobs.h: the jobs of `cmq run` between their start and their printing.
//
//     input --> slots (flow/run/slots.h) --> JobBoard --> printing (flow/run/printing.h) --> output
//
// Each slot has a thread, and the main thread prints. They meet only at the board, which also
// makes the slots wait for a slow reader, and knows why the batch ends early.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/descriptor.h"
#include "base/result.h"
#include "client/messages.h"
#include "flow/run/spool.h"

namespace cmq::cmd {

/// JSON and templates have at most so much of a job's output.
inline constexpr std::uint64_t record_output_bytes_max = std::uint64_t{16} << 20U;

/// While it runs, `result` belongs to its slot. The board guards all else.
struct LocalJob {
    enum class State : std::uint8_t {
        running,
        finished,
        recorded,   // It had finished earlier, and the batch's file has its result and output.
        unfinished  // It was stopped, or its result could not be kept.
    };
    State state = State::running;
    client::JobResult result{};  // without the output
    Spool output{};
    bool is_last_attempt = false;
    std::uint64_t printed_bytes = 0;
};
using SharedJob = std::shared_ptr<LocalJob>;

/// Thread-safe.
class JobBoard {
public:
    struct Rules {
        std::uint32_t slots = 1;
        bool is_unordered = false;
        bool is_plain = true;       // Only outputs are printed, so the first job's can stream.
        bool keeps_output = false;  // A job's whole output is needed when the job ends.
    };
    /// What is to be printed next: a piece of the output of `job`, or else its end.
    struct Next {
        SharedJob job{};  // null: nothing
        std::string piece{};
    };

    explicit JobBoard(Rules rules);

    // For the slots.
    /// Waits until another job may start. Returns false if none ever may.
    bool await_room();
    void add(const SharedJob& job);
    /// Discards the output of an earlier attempt.
    void begin_attempt(LocalJob& job, bool is_last);
    /// Waits while the job streams to a reader that is far behind. errors  those of Spool::append.
    Status add_output(LocalJob& job, std::string_view bytes);
    void end(const SharedJob& job, LocalJob::State state);
    void end_slot();

    // For the thread that prints.
    /// Waits for something to print, at most until `until`. errors  those of Spool::read.
    Result<Next> take(Steady until);
    bool has_ended() const;  // Returns whether all slots have ended, and all jobs were taken.

    // For ending the batch. The first error is kept.
    /// Starts no more jobs or attempts.
    void close(const Status& why = {});
    /// Does that, and stops the running jobs from the time `from` on.
    void stop(const Status& why, Steady from = {});
    bool is_closed() const;
    int closed_event() const { return closed_event_.get(); }  // becomes readable when it closes
    bool must_stop_jobs() const;
    Status status() const;

private:
    bool streams(const LocalJob& job) const;
    bool has_news() const;

    const Rules rules_;
    const Descriptor closed_event_;
    mutable std::mutex mutex_;
    std::condition_variable room_,
        news_;                         // The slots wait for the first, the printer for the second.
    std::deque<SharedJob> unprinted_;  // in the order of printing
    std::uint64_t held_bytes_ = 0;     // of the jobs there that have ended
    std::uint32_t slots_;              // that have not ended
    bool is_closed_ = false;
    std::optional<Steady> stop_from_;
    Status status_;
};

}  // namespace cmq::cmd
