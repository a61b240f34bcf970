// flow/receive/shell.h: gives the consumer's machine its threads, clients and clock.
//
// Each lane has a thread and a client. The thread that has done a task steps the machine itself, so
// a slot's receive, job and delete follow each other without waking another thread. The first slot
// runs on the caller's thread, and the lane of renewals also keeps the time.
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

/// Deals with the messages of one slot, on that slot's thread.
class Handler {
public:
    virtual ~Handler() = default;

    /// Returns Passed or JobEnded.
    virtual Answered::Answer start(Start task) = 0;
    /// Runs when the slot has no task. It may block until `has_task`.
    virtual void attend(const std::function<bool()>& /*has_task*/) {}
    virtual void print_unstored(const PrintUnstored& /*task*/) {}
    virtual Finished finish() = 0;
};

class Shell {
public:
    using Connect = std::function<Result<client::Client>(client::Options)>;
    /// What one run works with. All of it outlives that run.
    struct Parts {
        Rules rules{};
        std::optional<client::QueueDetails> queue{};  // as in State
        std::vector<Handler*> handlers{};             // one for each slot
        OwnTimeouts* own_timeouts = nullptr;
        std::function<bool()> is_reader_gone{};             // any thread; may be empty
        std::function<void(client::Client&)> keep_alive{};  // runs every few seconds; may be empty
    };

    /// `clients` has one for each slot, and outlives this. Other lanes `connect` when they need to.
    Shell(std::span<client::Client> clients, client::Options broker, Connect connect);

    /// Call it once. errors  the machine's exit status.
    Status run(const Environment& environment, Parts parts);
    /// Ends the requests that wait for messages. Any thread; call it repeatedly after a signal.
    void cancel();

    // For handlers, during the run.
    void post(Event event);
    /// Repeats `request` while its error may pass, the lease holds, and the consumer is not to
    /// stop.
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

    std::mutex mutex_;                          // of all below
    const Environment* environment_ = nullptr;  // null: it does not run
    std::deque<Worker> workers_;                // the slots, then the other lanes
    std::optional<State> machine_;
    Steady wake_at_ = Steady::max(), deadline_ = Steady::max();
    bool is_cancelled_ = false;  // since the timer last stepped the machine
    std::optional<Status> exit_;
};

}  // namespace cmq::cmd::receiving
