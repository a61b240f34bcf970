// flow/receive/job_handler.h: runs the jobs of one slot. A job has ended when its program has, and
// its output was read or stored. flow/jobs/job.h has the run itself.
#pragma once

#include <cstdint>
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
    /// The pointers outlive the handler.
    struct Options {
        JobOptions job{};
        std::optional<Duration> retry_for{};  // limits the repeats of one request
        int log = -1;                         // the open JobRules::log
        OutputMonitor* output = nullptr;      // of the pipe that jobs print to; null: there is none
        TimeLimit* deadline = nullptr;        // shared by all slots
        OwnTimeouts* own_timeouts = nullptr;  // may be null
    };

    /// The references outlive this.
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
    Status store_output(Key key, const client::Message& message, JobRun& run);
    Status log(const std::vector<client::Message>& messages, const JobRun& run,
               Stamp started) const;
    void examine_failures(const std::vector<client::Message>& messages, JobEnded& answer);

    Shell& shell_;
    client::Client& client_;
    const Environment& environment_;
    Options options_;
    std::unique_ptr<WarmFunction> function_;
    std::optional<ReaderWait> reader_;
    /// What others have left in the pipe before the first job; 0 once that has changed.
    std::uint64_t foreign_bytes_ = options_.output ? options_.output->unread_bytes() : 0;
    Steady attributes_read_ = now();
};

}  // namespace cmq::cmd::receiving
