// engine/serve/backpressure.h: slows producers by acknowledging their sends late.
//
// Under overload, a client's throughput depends on how many log commits it gets. A producer needs
// one commit per message and a consumer up to two, so a backlog grows although consumers are idle.
// A producer that waits for an acknowledgement skips a commit, so consumers catch up. The log order
// and other queues are not affected.
//
// A queue's sends are delayed only if all of the following held in the last interval:
//
//     overload          Many of its receives wait for the broker at a time.
//     quick consumers   Consumers hold a message for little longer than a receive takes.
//     busy producers    At least one message is sent for every four that are received.
//
// The backlog must also exceed twice what the waiting receives will take, yet be short enough for
// the consumers to clear in half a second. A longer one is normal buffering, and slows no producer.
//
// An acknowledgement normally waits for the next log commit. That is too short for slow APIs such
// as SQS, so it waits a full 25 ms if the backlog above that lower bound takes longer to clear.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "broker/state.h"
#include "engine/serve/proposals.h"
#include "engine/serve/waiting.h"

namespace cmq::engine {

/// Acknowledges sends late when a queue's producers crowd out the queue's consumers.
class Backpressure {
public:
    /// `state` must outlive this object.
    explicit Backpressure(broker::State& state) : state_(state) {}

    /// Records that a receive was applied and returned `messages` messages.
    void received(const Waiter& waiter, std::size_t messages, Steady now);
    /// Notes that a send was stored, and returns how long its acknowledgement is deferred.
    Deferral sent(broker::Namespace space, const broker::Send& send);
    /// Decides once per `interval` which queues to slow down. Call it before each log commit.
    void advance(Steady now);

    static constexpr std::chrono::milliseconds interval{50};

private:
    /// The traffic of a queue in the present interval.
    struct Traffic {
        std::uint64_t sent = 0, received = 0;  // messages sent and received in this interval
        /// The total latency of all receives, and that total weighted by each one's message count.
        Steady::duration requests_took{0}, messages_took{0};
    };
    struct Backlog {
        std::uint64_t least = 0, most = 0;  // sends are delayed if least < ready messages < most
        std::uint64_t deep = 0;  // above this many ready messages, sends get the longest delay
    };
    struct Flow {
        broker::Namespace space;
        std::string queue;
        Traffic traffic{};
        Backlog defers_within{};
    };

    Backlog judge(const Flow& flow, Steady::duration elapsed);

    broker::State& state_;
    std::map<broker::QueueId, Flow> flows_;  // the queues that had receives recently
    Steady begun_;                           // when the current interval began
};

}  // namespace cmq::engine
