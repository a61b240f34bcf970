// flow/receive/job_handler.h: runs the jobs of one slot (parallel worker). A job ends once its
// program has exited and its output was read or stored. flow/jobs/job.h runs the program.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "flow/jobs/job.h"
#include "flow/jobs/warm_function.h"
#include "flow/output_monitor.h"
#include "flow/receive/shell.h"

namespace cmq::cmd::receiving {

class JobHandler final : public Handler {
public:
    /// The objects behind the pointers must outlive the handler.
    struct Options {
        JobOptions job{};
        std::optional<Duration> retry_for{};  // how long a failed request is retried
        int log = -1;                         // the file descriptor for logging each job; -1: none
        OutputMonitor* output = nullptr;      // monitors the pipe that jobs print to; null: none
        TimeLimit* deadline = nullptr;  // the --timeout deadline, shared by all parallel workers
        /// Detects that a Lambda handler has changed its message's visibility timeout; may be null.
        OwnTimeouts* own_timeouts = nullptr;
    };

    /// The references must outlive the handler.
    JobHandler(Shell& shell, client::Client& client, const Environment& environment,
               Options options)
        : shell_(shell), client_(client), environment_(environment), options_(std::move(options)) {}

    Answered::Answer start(Start task) override;
    void print_unstored(const PrintUnstored& task) override;
    Finished finish() override;

private:
    Steady now() const { return environment_.scheduler.steady(); }
    WarmFunction* warm_function();
    void await_reader(JobRun& run);
    Status send_output(Key key, const client::Message& job, const client::RunReport& run);
    Status store_output(Key key, const client::Message& message, JobRun& run);
    void keep_cancelled_output(const client::Message& message, const JobRun& run);
    void examine_failures(const std::vector<client::Message>& messages, JobEnded& answer);

    Shell& shell_;
    client::Client& client_;
    const Environment& environment_;
    Options options_;
    std::unique_ptr<WarmFunction> function_;
    std::optional<ReaderWait> reader_;
    Steady attributes_read_ = now();
};

}  // namespace cmq::cmd::receiving
