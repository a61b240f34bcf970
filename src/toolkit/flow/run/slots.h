// flow/run/slots.h: the threads of `cmq run`. Each takes a line, runs its job, and records the
// result.
#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <sstream>
#include <utility>

#include "base/result.h"
#include "cli/input.h"
#include "flow/environment.h"
#include "flow/jobs/job.h"
#include "flow/run/local_jobs.h"
#include "flow/run/named_batch.h"
#include "flow/send/message_input.h"

namespace cmq::cmd {

class Slots {
public:
    struct Parts {
        JobOptions job;
        std::uint64_t attempts = 1;
        std::optional<std::int64_t> halt;  // the number of failed jobs after which none starts
        int log = -1;                      // the descriptor of --log; -1: none
        int input_descriptor = -1;
        MessageInput& input;
        RecordReader& records;
        NamedBatch* batch;  // null without --ticket
        JobBoard& board;
        Environment environment;
    };

    explicit Slots(Parts parts)
        : parts_(std::move(parts)),
          id_base_(parts_.batch != nullptr ? parts_.batch->id_base() : new_id_base()) {}

    /// Runs jobs until the input ends or the board closes. Errors go to the board.
    void work(std::uint64_t slot);

    // These are valid once all slots have ended.
    bool has_input_ended() const { return has_input_ended_; }
    bool has_halted() const { return parts_.halt && failed_ >= *parts_.halt; }

private:
    struct Task {
        SharedJob job{};
        bool is_done = false;  // The batch has its result already.
        client::SendOptions options{};
        Status line{};  // an error if the line cannot be a job
    };

    std::optional<Task> take();
    bool await_line();
    Result<std::optional<Task>> read_task();
    Status parse(const std::string& record, OutgoingMessage& line);
    /// Returns whether the job has finished, with any outcome.
    Result<bool> execute(JobOptions& options, const Task& task);
    Result<JobRun> attempt(JobOptions& options, const Task& task, const client::Message& message);
    void count(const client::JobResult& result);

    Parts parts_;
    const std::uint64_t id_base_;

    std::mutex input_mutex_;  // guards the input, the batch's matching, and these three
    std::uint64_t lines_ = 0;
    bool has_input_ended_ = false;
    std::ostringstream input_warnings_;

    std::mutex counts_mutex_;  // guards these
    std::uint64_t finished_ = 0;
    std::int64_t failed_ = 0;
    std::optional<double> share_of_job_;  // how much of the whole input one job is, on average
};

}  // namespace cmq::cmd
