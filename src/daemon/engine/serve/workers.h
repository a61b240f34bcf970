// engine/serve/workers.h: tracks whether workers (consumers with an id) succeed or fail at jobs.
//
// This is soft state, timed by the local clock. Every replica derives it from the commands that it
// applies, so a new leader knows which workers are busy. The leader adds the workers' recent
// successes and failures to each receive that it proposes.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "broker/state.h"
#include "engine/serve/waiting.h"

namespace cmq::engine {

/// Tracks which workers of each queue are active, and whether their jobs succeed.
class WorkerTable {
public:
    WorkerTable(const broker::State& state, const Waiting& waiting)
        : state_(state), waiting_(waiting) {}

    bool empty() const { return queues_.empty(); }
    /// Records that the polling consumer is alive. Ignores queues with only anonymous consumers.
    void note_poll(const Waiter& waiter, Steady now);
    void note_applied(const broker::Command& command, const broker::Reply& reply, Steady now);

    /// Adds the recent successes and failures of the queue's workers to `receive`, so that the
    /// state machine can save a retried message for a worker that is more likely to succeed.
    void complete(broker::QueueId queue, broker::Receive& receive, Steady now) const;
    /// Returns the workers that get nothing because all ready messages are reserved for healthier
    /// workers. Ignores the short wait before a worker may retry a message that it has just failed.
    std::vector<broker::Withholding> withholdings(broker::QueueId queue, Steady now) const;
    /// Returns the queue's active workers whose jobs are not failing. Consumers without a worker id
    /// appear as a single worker with id 0, which always counts as healthy.
    std::vector<broker::HealthyWorker> healthy(broker::QueueId queue, Steady now,
                                               std::uint64_t in_flight = 0) const;
    /// Returns whether `worker` has a streak of failures, and a healthy consumer to give way to.
    bool may_back_off(broker::QueueId queue, broker::WorkerId worker, Steady now) const;

private:
    struct Known {
        Steady seen{}, progressed{};  // last contact; last start or end of a job
        bool has_succeeded = false;
        /// The ids of the first few messages that this worker has failed since its last success.
        std::set<broker::MessageId> failed{};
        broker::Standing standing() const;
    };
    struct Lease {
        broker::WorkerId worker{};
        broker::MessageId message{};
        Steady end{};
    };
    struct OfQueue {
        std::map<broker::WorkerId, Known> workers{};
        std::map<std::uint64_t, Lease> leases{};                      // by receipt handle
        std::deque<std::pair<Steady, broker::MessageId>> failures{};  // recent ones, oldest first
    };
    enum class Run { succeeded, failed, undone };
    struct Active {
        broker::Worker worker{};
        bool is_busy = false;
        bool is_asking = false;  // the worker has a receive waiting, or has just made a request
    };

    Known& note_seen(broker::QueueId queue, broker::WorkerId worker, Steady now);
    static void end_run(OfQueue& queue, std::uint64_t handle, Run run, Steady now);
    std::vector<Active> active(broker::QueueId queue, Steady now) const;  // healthiest first
    void prune(Steady now);

    const broker::State& state_;
    const Waiting& waiting_;
    std::map<broker::QueueId, OfQueue> queues_;
    Steady next_pruning_{};
};

}  // namespace cmq::engine
