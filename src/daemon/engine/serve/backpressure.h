// engine/serve/backpressure.h: which sends are acknowledged late (D4b). Pure.
//
// Under overload each client gets as many messages through as it gets commits. A producer needs one
// for a message and a consumer up to two, so a backlog grows although the consumers are idle. A
// late acknowledgement gives them a commit more. The log keeps its order, and other queues go on.
//
// This applies to a queue only while all of the following held in the last interval:
//
//     overload          Many of its receives wait for the broker at a time.
//     quick consumers   They hold a message for little longer than a receive takes.
//     busy producers    They send a good part of what is received.
//
// Its backlog must also be more than two rounds of receives take, and so short that the consumers
// can clear it in half a second. A longer one is what a queue is for, and slows no producer.
//
// One commit is too little where requests take longer to read and answer than to commit, as those
// of SQS do. So sends get the longest deferral if the backlog keeps the consumers busy beyond it.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include "broker/state.h"
#include "engine/serve/proposals.h"
#include "engine/serve/waiting.h"

namespace cmq::engine {

class Backpressure {
public:
    /// `state` outlives it.
    explicit Backpressure(broker::State& state) : state_(state) {}

    /// Notes that a receive was applied, and got so many messages.
    void received(const Waiter& waiter, std::size_t messages, Steady now);
    /// Notes that a send was stored, and returns how long its acknowledgement is deferred.
    Deferral sent(broker::Namespace space, const broker::Send& send);
    /// Judges all queues once an interval is over. Call it before each commit begins.
    void advance(Steady now);

    static constexpr std::chrono::milliseconds interval{50};

private:
    /// The traffic of a queue in the present interval.
    struct Traffic {
        std::uint64_t sent = 0, received = 0;                 // messages
        Steady::duration requests_took{0}, messages_took{0};  // sums over the receives
    };
    struct Backlog {
        std::uint64_t least = 0, most = 0;  // ready messages; both are excluded
        std::uint64_t deep = 0;             // beyond it, one commit is too little
    };
    struct Flow {
        broker::Namespace space;
        std::string queue;
        Traffic traffic{};
        Backlog defers_within{};
    };

    Backlog judge(const Flow& flow, Steady::duration elapsed);

    broker::State& state_;
    std::map<broker::QueueId, Flow> flows_;  // of queues that were received from lately
    Steady begun_;                           // the present interval
};

}  // namespace cmq::engine
