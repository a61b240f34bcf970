// flow/execution.h: runs a program for each received message; its exit status decides what becomes
// of the message.
//
//     received --starts, body on its input--> runs --exit 0--------> deleted
//                                          ^       |
//                          lease extended -+       +--anything else-> released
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
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "flow/child.h"
#include "flow/environment.h"
#include "flow/leases.h"
#include "flow/receiving.h"

namespace cmq::cmd {

/// Messages by outcome, of all programs that run at once.
struct ExecutionAccount {
    std::atomic<std::uint64_t> taken = 0, failed = 0, undeleted = 0;
    std::atomic<std::uint64_t> dead = 0;  // failed messages that became dead letters
};

class Execution final : public Sink {
public:
    enum class Release { at_end, at_failure };
    struct Options {
        std::string queue;
        std::vector<std::string> words;  // program and its arguments
        Release release = Release::at_end;
        std::string dead_letters{};        // the dead-letter queue; empty: none
        std::uint64_t max_receives = 0;    // receives before a message goes there; 0: not known
        bool queue_retries = false;        // the queue has a retry delay
        std::chrono::seconds pause_max{};  // without one: longest pause after a failure
        Coding coding = Coding::none;
        StartChild start = start_child;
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

    std::uint32_t most() const override { return 1; }
    Status take(const std::vector<client::Message>& messages) override;
    std::uint64_t taken() const override { return account_.taken; }
    Status finish() override;

private:
    Result<ChildEnd> run(const client::Message& message) const;
    void remove(const client::Message& message);
    std::vector<client::PeekedMessage> head() const;
    bool comes_again(const client::Message& message) const;
    void count_dead();
    std::string future() const;
    void give_back(const client::Message& message);

    client::Client& client_;
    const Clock& clock_;
    Leases& leases_;
    Progress& progress_;
    ExecutionAccount& account_;
    Options options_;
    std::vector<std::string> to_release_;  // handles
    std::set<std::string> spent_;          // ids: received as often as they may be
};

}  // namespace cmq::cmd
