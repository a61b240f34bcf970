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

#include <array>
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
#include <string_view>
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
    /// What a worker adds to its program in the list of consumers, by rank. It gives way only to a
    /// lower rank, so workers never wait for each other.
    static constexpr std::array<std::string_view, 3> marks{"", " (failing)", " (no success yet)"};

    std::size_t rank() const;
    void note_success();
    /// Returns true for the failure that makes the worker suspect.
    bool note_failure(const std::string& job, Steady now);
    /// Whether a job that has failed before is better left to another consumer.
    bool avoids_retry(std::uint64_t attempt, std::uint64_t attempts_max, Steady now) const;

    std::atomic<Steady> backs_off_until = Steady::min();
    std::atomic<Steady> others_work_until = Steady::min();  // saves requests during a back-off

private:
    bool is_suspect() const { return jobs_.size() == 3; }

    mutable std::mutex mutex_;
    std::set<std::string> jobs_;  // that failed since the last success
    std::chrono::milliseconds pause_{0};
    Steady failed_at_{};
    bool has_succeeded_ = false;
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
    std::atomic<std::uint64_t> dead = 0;  // failed messages that will not be tried again
    WorkerHealth health;
    RunningJobs running;

    /// With Until::empty a message that is tried again counts once, by its last run. These two keep
    /// the ids of the messages whose last run failed.
    void note_failure(const std::string& id);
    bool forget_failure(const std::string& id);  // false: none was noted

private:
    std::mutex mutex_;
    std::set<std::string> failed_ids_;
};

class Execution final : public Sink {
public:
    struct Options {
        JobOptions job{};
        Until until = Until::counted;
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
    bool has_healthier_peer(std::optional<Stamp> time) const;
    bool leave_to_others(const std::vector<client::Message>& messages);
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
    void count_run(const client::Message& message);

    void remove(const client::Message& message, const JobRun& run, const LastDelete& last);
    void print_unstored(const client::Message& message, const JobRun& run) const;
    bool is_dead_by_timeout(const client::Message& message) const;
    bool was_taken_back(const client::Message& message, const client::PeekedMessage& found) const;
    std::vector<client::PeekedMessage> head() const;
    std::optional<client::PeekedMessage> find(const client::Message& message) const;

    // Those that return a text say in it what comes next for the message.
    std::string after_failure(const client::Message& message, const JobRun& run,
                              const JobFailure& failure);
    std::string release_now(const client::Message& message, client::Failure failure,
                            std::optional<std::chrono::seconds> delay);
    Status release(const std::string& handle, std::optional<std::chrono::seconds> delay,
                   const client::Failure& failure);
    std::uint64_t attempts_max(const client::Message& message) const;
    bool is_spent(const client::Message& message) const;
    std::optional<std::string> dead_letter_obstacle() const;
    void count_dead();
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
    std::vector<std::pair<std::string, client::Failure>> to_release_;  // with their handles
    std::set<std::string> spent_;  // ids: they have no attempt left
};

}  // namespace cmq::cmd
