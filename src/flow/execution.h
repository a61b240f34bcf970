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

#include <sys/types.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "cli/progress.h"
#include "flow/leases.h"
#include "flow/receiving.h"

namespace cmq::cmd {

/// Looks for it in PATH, unless the name holds a slash. errors  invalid: none that can be run.
Status check_program(const std::string& name);

/// Starts `words[0]`; each word is one argument, and there is no shell. `variables` are added to
/// our environment. The program inherits ignored signals (nohup) except those that we ignore for
/// our own purposes. `prepare` runs in the new process, and may only make system calls; false:
/// errno says why nothing starts. errors  io.
Result<pid_t> start_program(std::vector<std::string> words,
                            const std::map<std::string, std::string>& variables,
                            const std::function<bool()>& prepare);

struct ChildEnd {
    enum class How { exited, killed, unknown };
    How how = How::unknown;
    int number = 0;  // exit status, or the signal
    bool is_good() const { return how == How::exited && number == 0; }
    std::string text() const;  // "exited with 3", "was killed by signal 9"
};

/// A program that gets one text as its input, and shares our output and errors. The caller waits
/// for its end. SIGCHLD must not be ignored, or the system discards the exit status.
class Child {
public:
    /// As start_program.
    static Result<Child> start(const std::vector<std::string>& words,
                               const std::map<std::string, std::string>& variables,
                               std::string input);
    Child(Child&& other) noexcept;
    Child& operator=(Child&&) = delete;
    ~Child();

    /// Writes its input meanwhile. Nothing: it still runs at `until`.
    std::optional<ChildEnd> wait_until(std::chrono::steady_clock::time_point until);

private:
    Child(pid_t id, int ended, int feed, std::string input)
        : id_(id), ended_(ended), feed_(feed), input_(std::move(input)) {}
    void feed_some();
    void close_feed();
    ChildEnd reap() const;

    pid_t id_;
    int ended_;  // poll() reports its end there
    int feed_;   // its input; -1: all is written, or it reads no more
    std::string input_;
    std::size_t written_ = 0;
};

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
    };

    /// All but the options outlive this.
    Execution(client::Client& client, Leases& leases, Progress& progress, ExecutionAccount& account,
              Options options)
        : client_(client),
          leases_(leases),
          progress_(progress),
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
    Leases& leases_;
    Progress& progress_;
    ExecutionAccount& account_;
    Options options_;
    std::vector<std::string> to_release_;  // handles
    std::set<std::string> spent_;          // ids: received as often as they may be
};

}  // namespace cmq::cmd
