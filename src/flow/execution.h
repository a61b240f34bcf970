// flow/execution.h: runs a program for each received message; its exit status decides what becomes
// of the message.
//
//     received --starts, body on its input--> runs --exit 0--------> deleted
//                                          ^       |
//                          lease extended -+       +--anything else-> released, with the reason
//
// One exit status may stand for "no retry", and makes the message a dead letter. A program that
// runs for too long gets SIGTERM, and SIGKILL after a grace period; so do its descendants.
//
// With LambdaRules a program gets a batch, and its output may name the messages that failed
// (flow/lambda_event.h).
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
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "flow/child.h"
#include "flow/environment.h"
#include "flow/lambda_event.h"
#include "flow/leases.h"
#include "flow/receiving.h"

namespace cmq::cmd {

/// Messages by outcome, of all programs that run at once.
struct ExecutionAccount {
    std::atomic<std::uint64_t> taken = 0, failed = 0, undeleted = 0;
    std::atomic<std::uint64_t> dead = 0;  // failed messages that became dead letters

    /// With Until::empty a message that is tried again counts once, by its last run. These two keep
    /// the ids of the messages whose last run failed.
    void note_failure(const std::string& id);
    bool forget_failure(const std::string& id);  // false: none was noted

private:
    std::mutex mutex_;
    std::set<std::string> failed_ids_;
};

/// What the user chose for the programs.
struct JobRules {
    static constexpr std::chrono::seconds grace_period{5};  // between SIGTERM and SIGKILL

    std::optional<std::chrono::milliseconds> timeout{};  // of one run
    std::optional<int> dead_letter_exit{};               // the exit status that means "no retry"
    std::optional<LambdaRules> lambda{};  // nothing: a program gets the body of one message
};

class Execution final : public Sink {
public:
    struct Options {
        std::string queue;
        std::vector<std::string> words;  // program and its arguments
        Until until = Until::counted;
        std::string dead_letters{};        // the dead-letter queue; empty: none
        std::uint64_t max_receives = 0;    // receives before a message goes there; 0: not known
        bool queue_retries = false;        // the queue has a retry delay
        std::chrono::seconds pause_max{};  // without one: longest pause after a failure
        Coding coding = Coding::none;
        StartChild start = start_child;
        JobRules rules{};
    };

    /// All but the options outlive this.
    Execution(client::Client& client, const Environment& environment, Leases& leases,
              ExecutionAccount& account, Options options)
        : client_(client),
          clock_(environment.scheduler),
          leases_(leases),
          progress_(environment.progress),
          account_(account),
          options_(std::move(options)) {}

    std::uint32_t most() const override {
        return options_.rules.lambda ? options_.rules.lambda->batch_size : 1;
    }
    Status take(const std::vector<client::Message>& messages, const LastDelete& last) override;
    std::uint64_t taken() const override { return account_.taken; }
    Status finish() override;

private:
    struct Failure {
        client::Failure reported;  // to the broker
        std::string text;          // for the user
    };

    /// Whether a message that failed may come back to us.
    bool retries() const {
        return options_.until == Until::empty || options_.until == Until::interrupted;
    }
    using Failures = std::vector<std::optional<Failure>>;  // one for each message
    Result<Failures> run_for_body(const client::Message& message) const;
    Result<Failures> run_for_batch(const std::vector<client::Message>& messages) const;
    Result<std::unique_ptr<Child>> start(const std::map<std::string, std::string>& variables,
                                         std::string input) const;
    std::optional<Failure> await(Child& child) const;
    Failure stop(Child& child) const;
    void count_run(const client::Message& message);
    void count_failure(const client::Message& message, const client::Failure& failure);
    void remove(const client::Message& message, const LastDelete& last);
    std::vector<client::PeekedMessage> head() const;
    bool comes_again(const client::Message& message) const;
    void count_dead();
    std::string future() const;
    void give_back(const client::Message& message, client::Failure failure);

    client::Client& client_;
    const Clock& clock_;
    Leases& leases_;
    Progress& progress_;
    ExecutionAccount& account_;
    Options options_;
    std::vector<std::string> to_release_;  // handles
    std::vector<std::string> reasons_;     // one for each of those
    std::set<std::string> spent_;          // ids: they have no attempt left
};

}  // namespace cmq::cmd
