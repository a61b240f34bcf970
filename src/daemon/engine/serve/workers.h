// engine/serve/workers.h: which workers of a queue are active, and how their jobs end (M23a).
//
// This is soft state in real time. Every replica derives it from the commands that it applies, so
// a new leader knows who is busy. The leader writes its verdict into each worker's receive.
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

class WorkerTable {
public:
    WorkerTable(const broker::State& state, const Waiting& waiting)
        : state_(state), waiting_(waiting) {}

    bool empty() const { return queues_.empty(); }
    /// Notes a sign of life, unless the queue has no workers.
    void note_poll(const Waiter& waiter, Steady now);
    void note_applied(const broker::Command& command, const broker::Reply& reply, Steady now);

    /// Fills in the standing of Receive::worker, its peers, and the messages that have just failed.
    void complete(broker::QueueId queue, broker::Receive& receive, Steady now) const;
    /// Returns the workers from which messages are withheld for longer than a moment.
    std::vector<broker::Withholding> withholdings(broker::QueueId queue, Steady now) const;
    /// All consumers without an id count as one untried worker with the id 0. It is nobody's peer.
    std::vector<broker::HealthyWorker> healthy(broker::QueueId queue, Steady now,
                                               std::uint64_t in_flight = 0) const;

private:
    struct Known {
        Steady seen{}, progressed{};  // Progress is the start or the end of a job.
        bool has_succeeded = false;
        std::set<broker::MessageId> failed{};  // since its last success; only the first few
        broker::Standing standing() const;
    };
    struct Lease {
        broker::WorkerId worker{};
        broker::MessageId message{};
        Steady end{};
    };
    struct OfQueue {
        std::map<broker::WorkerId, Known> workers{};
        std::map<std::uint64_t, Lease> leases{};                      // by handle
        std::deque<std::pair<Steady, broker::MessageId>> failures{};  // the latest, oldest first
    };
    enum class Run { succeeded, failed, undone };
    struct Active {
        broker::Worker worker{};
        bool is_busy = false;
        bool is_asking = false;  // It has a receive waiting, or has just made a request.
    };

    Known& note_seen(broker::QueueId queue, broker::WorkerId worker, Steady now);
    static void end_run(OfQueue& queue, std::uint64_t handle, Run run, Steady now);
    std::vector<Active> active(broker::QueueId queue, Steady now) const;  // the best first
    void prune(Steady now);

    const broker::State& state_;
    const Waiting& waiting_;
    std::map<broker::QueueId, OfQueue> queues_;
    Steady next_pruning_{};
};

}  // namespace cmq::engine
