// flow/receive/shell.h: gives the consumer's state machine its threads, clients and clock.
//
// Each Lane (events.h) has a thread and a client. The thread that has done a task steps the machine
// itself, so a slot's receive, job and delete follow each other without waking another thread. The
// first slot runs on the caller's thread, and the thread that renews leases also runs the timer.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/retry.h"
#include "flow/environment.h"
#include "flow/receive/machine.h"
#include "flow/receive/own_timeouts.h"

namespace cmq::cmd::receiving {

/// Prints, forwards or runs a program for the messages of one parallel worker, on its own thread.
class Handler {
public:
    virtual ~Handler() = default;

    /// Processes a batch of messages. Returns Passed if it prints or forwards them, else JobEnded.
    virtual Answered::Answer start(Start task) = 0;
    /// Does background work while the worker is idle. It may block until `has_task` returns true.
    virtual void attend(const std::function<bool()>& /*has_task*/) {}
    virtual void print_unstored(const PrintUnstored& /*task*/) {}
    virtual Finished finish() = 0;
};

/// Runs the consumer's state machine, and performs its tasks with threads and clients.
class Shell {
public:
    using Connect = std::function<Result<client::Client>(client::Options)>;
    /// The inputs of one call of `run`. Whatever they point to must outlive that call.
    struct Parts {
        Rules rules{};
        std::optional<client::QueueDetails> queue{};  // the queue's details, if they were fetched
        std::vector<Handler*> handlers{};             // one for each parallel worker
        OwnTimeouts* own_timeouts = nullptr;
        /// An optional check, called on any thread, whether our standard output was closed.
        std::function<bool()> is_reader_gone{};
        /// An optional function that runs every few seconds, to renew a temporary subscription.
        std::function<void(client::Client&)> keep_alive{};
    };

    /// `clients`, one per parallel worker, must outlive the shell. Other threads use `connect`.
    Shell(std::span<client::Client> clients, client::Options broker, Connect connect);

    /// Runs the consumer to its end, and returns its exit status. Call it once.
    Status run(const Environment& environment, Parts parts);
    /// Cancels the pending long polls. Thread-safe; call it repeatedly after a signal.
    void cancel();

    // Passes an event to the consumer's state machine. A Handler calls it during `run`.
    void post(Event event);
    /// Retries `request` while its error is transient, the lease of the message `key` holds, and
    /// the consumer is not stopping.
    Status while_leased(Key key, const std::string& what, const std::function<Status()>& request);
    struct Counts {
        std::uint64_t taken = 0, failed = 0;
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
    void carry_out(Actions& actions);
    void tell(const Notice& notice) const;
    void cancel_clients();
    Now now() const { return {environment_->scheduler.steady(), environment_->scheduler.wall()}; }

    client::Options broker_;
    Connect connect_;
    const std::uint32_t slots_;
    Parts parts_;

    std::mutex mutex_;                          // guards all members below
    const Environment* environment_ = nullptr;  // null outside `run`
    std::deque<Worker> workers_;                // the parallel workers, then the shared threads
    std::optional<State> machine_;
    Steady wake_at_ = Steady::max(), deadline_ = Steady::max();
    bool is_cancelled_ = false;  // A call of `cancel` has not yet reached the state machine.
    std::optional<Status> exit_;
};

}  // namespace cmq::cmd::receiving
