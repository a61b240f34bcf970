// flow/execution.h: runs a program for each received message; its exit status decides what becomes
// of the message.
//
//     received --starts, body on its input--> runs --exit 0--------> deleted
//                                          ^       |
//                          lease extended -+       +--anything else-> released, with the reason
//
// One exit status may stand for "no retry", and makes the message a dead letter. Output that goes
// to a queue is stored before the delete. flow/job.h has the run itself.
//
// A program may also delete or release its message itself. Programs run one after the other, or
// several at once: then each has an Execution with a client of its own, and they share the account.
// A failed message is released for other consumers, but must not come back to us at once: when a
// number of messages was asked for, failed ones are released at the end; otherwise each failure
// hides the message for longer, as the queue's retry delay says or else with a pause of ours.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "flow/environment.h"
#include "flow/job.h"
#include "flow/leases.h"
#include "flow/output_monitor.h"
#include "flow/receiving.h"
#include "flow/warm_function.h"

namespace cmq::cmd {

/// Decides from a worker's failures in a row whether the fault may be its own. Such a worker is
/// always free, so it would use up the attempts of jobs that others could do. Any thread.
class WorkerHealth {
public:
    void note_success();
    /// Returns true for the failure that makes the worker suspect.
    bool note_failure(const std::string& job, Steady now);

    std::atomic<Steady> backs_off_until = Steady::min();
    std::atomic<Steady> others_work_until = Steady::min();  // saves requests during a back-off

private:
    bool is_suspect() const { return jobs_.size() == 3; }

    mutable std::mutex mutex_;
    std::set<std::string> jobs_;  // that failed since the last success
    std::chrono::milliseconds pause_{0};
};

/// The latest delivery of each job that a worker is running. Any thread.
class RunningJobs {
public:
    /// Holds the leases of `messages`, and returns those to run. A job that is still running, and
    /// has come again because its lease expired, goes on under the new lease.
    std::vector<client::Message> begin(const std::vector<client::Message>& messages,
                                       Leases& leases);
    /// Returns the delivery to delete or release for one that `begin` has returned.
    client::Message end(const client::Message& message);

private:
    std::mutex mutex_;
    std::map<std::string, client::Message> latest_;  // by the handle with which the run began
};

/// Messages by outcome, of all programs that run at once.
struct ExecutionAccount {
    std::atomic<std::uint64_t> taken = 0, failed = 0, undeleted = 0;
    WorkerHealth health;
    RunningJobs running;

    /// A failed run that `may_repeat` is replaced in all counts by the next run of its message.
    void note_run(const client::Message& message, bool may_repeat);
    /// Counts what became of a message that was not deleted. Name it if its run may repeat.
    void note_outcome(const client::LeaseOutcome& lease,
                      const client::Message* repeatable = nullptr);
    /// Says what became of those messages. `others` describes the ones with attempts left.
    std::string summary(const std::string& others);
    std::atomic<bool> has_unknown_outcome = false;

private:
    std::mutex mutex_;
    std::map<std::string, std::uint64_t> counts_;  // by final_outcome_text
    struct Failed {
        std::string handle, text;
    };
    std::map<std::string, Failed> last_failures_;  // by id
};

class Execution final : public Sink {
public:
    struct Options {
        JobOptions job{};
        Until until = Until::counted;
        std::uint64_t worker_id = 0;
        broker::Attributes attributes{};   // of the queue; read again when jobs fail
        std::chrono::seconds pause_max{};  // after a failure, if the queue has no retry delay
        Steady deadline = Steady::max();   // from then on no request is repeated
        std::optional<std::chrono::milliseconds> retry_for{};  // limits the repeats of one request
        std::shared_ptr<client::RetryNotices> notices{};       // may be null
        int log = -1;                                          // the open JobRules::log
        OutputMonitor* output = nullptr;  // of the pipe that jobs print to; null: there is none
    };

    /// All but the options outlive this.
    Execution(client::Client& client, const Environment& environment, Leases& leases,
              ExecutionAccount& account, Options options)
        : client_(client),
          environment_(environment),
          leases_(leases),
          account_(account),
          options_(std::move(options)) {}

    std::uint32_t most() const override {
        return options_.job.rules.lambda.value_or(LambdaRules{}).batch_size;
    }
    Status take(const std::vector<client::Message>& received, const LastDelete& last) override;
    bool backs_off() override;
    Steady wakes_at() const override { return retry_overdue_; }
    void note_idle() override;
    std::uint64_t taken() const override { return account_.taken; }
    void close() override { function_.reset(); }
    Status finish() override;

private:
    /// Whether a message that failed may come back to us.
    bool retries() const {
        return options_.until == Until::empty || options_.until == Until::interrupted;
    }
    const std::string& queue() const { return options_.job.queue; }
    Steady now() const { return environment_.scheduler.steady(); }
    bool has_healthier_peer() const;
    void release_unrun(const std::vector<client::Message>& messages);
    Status run_singly(const std::vector<client::Message>& messages, const LastDelete& last);
    Result<bool> run_together(std::vector<client::Message> messages, const LastDelete& last);
    void note_health(const client::Message& first, const JobRun& run);
    WarmFunction* warm_function();
    Status while_leased(const std::string& handle, const std::string& what,
                        const std::function<Status()>& request);
    void await_reader(JobRun& run);
    Status store_output(const client::Message& message, JobRun& run);
    Status log(const std::vector<client::Message>& messages, const JobRun& run,
               Stamp started) const;

    void remove(const client::Message& message, const JobRun& run, const LastDelete& last);
    void print_unstored(const client::Message& message, const JobRun& run) const;
    void report_invalid_handle(const client::Message& message, const JobRun& run,
                               const client::LeaseOutcome& lease, Leases::State state);
    void report_undeleted(const client::Message& message, const client::LeaseOutcome& lease,
                          const std::string& text);

    // Those that return a text say in it what comes next for the message.
    std::string after_failure(const client::Message& message, const JobRun& run,
                              const JobFailure& failure);
    std::string release_now(const client::Message& message, client::Failure failure,
                            std::optional<std::chrono::seconds> delay);
    std::string note_release(const client::Message& message,
                             const Result<client::LeaseOutcome>& released);
    Result<client::LeaseOutcome> release(const std::string& handle,
                                         std::optional<std::chrono::seconds> delay,
                                         const client::Failure& failure);
    std::uint64_t attempts_max(const client::Message& message) const;
    bool is_spent(const client::Message& message) const;
    std::string future() const;

    client::Client& client_;
    const Environment& environment_;
    Leases& leases_;
    ExecutionAccount& account_;
    Options options_;
    std::unique_ptr<WarmFunction> function_;
    std::optional<ReaderWait> reader_;
    /// What others have left in the pipe before the first job; 0 once that has changed.
    std::uint64_t foreign_bytes_ = options_.output ? options_.output->unread_bytes() : 0;
    Steady attributes_read_ = now();
    Steady retry_overdue_ = Steady::max();  // of the job that failed last
    std::vector<std::pair<std::string, client::Failure>> to_release_;  // with their handles
};

}  // namespace cmq::cmd
