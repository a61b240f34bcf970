// flow/receive/shell.h: gives the consumer's state machine its threads, clients and clock.
//
// Each parallel worker has a thread and a client; worker 0 uses the caller's thread. Prefetching
// has its own thread, as do deletes (with releases) and lease renewals (with timeouts). A thread
// that completes an operation advances the state machine itself, so no other thread has to wake.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/client.h"
#include "flow/environment.h"
#include "flow/receive/machine.h"
#include "flow/receive/own_timeouts.h"
#include "flow/receive/requests.h"

namespace cmq::cmd::receiving {

/// Processes one worker's messages on its thread: prints them, forwards them, or runs a program.
class Handler {
public:
    virtual ~Handler() = default;

    virtual Answered::Answer start(Start task) = 0;
    /// Does background work while the worker is idle. It may block until `has_task` returns true.
    virtual void attend(const std::function<bool()>& /*has_task*/) {}
    virtual void print_unstored(const PrintUnstored& /*task*/) {}
    virtual Finished finish() = 0;
};

class Shell {
public:
    using Connect = std::function<Result<client::Client>(client::Options)>;
    /// The inputs of one call of `run`. Whatever they point to must outlive that call.
    struct Parts {
        Rules rules{};
        std::optional<client::QueueDetails> queue{};  // the queue's details, if they were fetched
        std::vector<Handler*> handlers{};             // one for each parallel worker
        OwnTimeouts* own_timeouts = nullptr;
        /// Returns whether our standard output was closed. Optional; may be called on any thread.
        std::function<bool()> is_reader_gone{};
        /// An optional function that runs every few seconds, to renew a temporary subscription.
        std::function<void(client::Client&)> keep_alive{};
        /// An optional function that sees the machine after each step; tests check its invariants.
        std::function<void(const State&, const Actions&)> after_step{};
    };

    /// `clients` has one client per worker, and must outlive this object. Background threads open
    /// their own clients with `connect`.
    Shell(std::span<client::Client> clients, client::Options broker, Connect connect);

    /// Runs the consumer to its end, and returns its exit status. Call it once.
    Status run(const Environment& environment, Parts parts);
    /// Cancels long polls. Thread-safe. Repeat it until `run` returns, as a poll may be starting.
    void cancel();
    /// Returns whether the consumer has given up a silent broker; its clients are then unusable.
    bool has_abandoned_broker() const { return is_abandoned_; }

    // Passes an event to the consumer's state machine. Call it only while `run` is in progress.
    void post(Event event);
    /// Retries `request` while its error is transient and the lease of the message `key` holds. A
    /// signal or --retry-for ends a wait for room, but an outage only when the present lease ends.
    Status while_leased(Key key, const std::string& what, const std::function<Status()>& request);
    /// Returns whether the broker has said that the running job `key` was cancelled.
    bool is_job_cancelled(Key key);
    struct Counts {
        std::uint64_t taken = 0, failed = 0, skipped = 0;
    };
    Counts counts();

private:
    struct Worker {
        Lane lane = Lane::slot;
        client::Client* client = nullptr;  // null: not connected yet
        std::optional<client::Client> own_client{};
        std::deque<Task> inbox{};
        std::condition_variable changed{};
        std::unique_ptr<Scheduler::Thread> thread{};
    };

    Worker& worker_of(Lane lane, std::uint32_t slot);
    void serve(Worker& worker, Handler* handler);
    bool await_tasks(Worker& worker, std::deque<Task>& tasks);
    Status connect(Worker& worker);
    std::vector<Notice> advance(std::vector<Event> events);
    void carry_out(Actions& actions);
    Requests::Options options_for(const Worker& worker);
    void tell(const Notice& notice) const;
    void cancel_clients();
    Now now() const { return {environment_->scheduler.steady(), environment_->scheduler.wall()}; }

    client::Options broker_;
    Connect connect_;
    const std::uint32_t slots_;
    Parts parts_;
    std::atomic<bool> is_abandoned_ = false;

    std::mutex mutex_;                          // guards all members below
    const Environment* environment_ = nullptr;  // null outside `run`
    std::deque<Worker> workers_;                // one entry per thread, background threads last
    std::optional<State> machine_;
    Steady wake_at_ = Steady::max(), deadline_ = Steady::max();
    bool is_cancelled_ = false;  // A call of `cancel` has not yet reached the state machine.
    std::optional<Status> exit_;
};

}  // namespace cmq::cmd::receiving
