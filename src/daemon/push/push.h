// push/push.h: delivers the messages of subscriptions to their endpoints. Runs on the leader.
//
//     waits ──messages──► tries the first ──taken──► the next … ──► settles them ──┐
//       ▲                        └──not taken: it waits, the others go back────────┤
//       └──────────────────────────────────────────────────────────────────────────┘
//
// A subscription is a queue, and this is its consumer: a receive that is parked in the engine, so
// an idle subscription costs nothing. The time of the next attempt is stored in the queue
// (push/retrying.h), so the next leader continues where this one stopped. A message whose outcome
// was not settled when the leader failed is delivered twice; none is lost.
//
// A subscription has one such lane for each push that may run in parallel. A sole lane receives 16
// messages at once. Each of several receives more than one only while the endpoint is fast.
//
// Everything runs on one thread, that of Ports::run.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/core/push_watch.h"
#include "engine/core/request.h"
#include "push/letter.h"

namespace cmq::push {

/// Successful and failed attempts, and messages that were given up. Other threads read them.
struct Figures {
    std::atomic<std::uint64_t> taken = 0, failed = 0, given_up = 0;
};

class Push {
public:
    struct Ports {
        /// As engine::Engine::submit and cancel.
        std::function<engine::Ticket(engine::Request, engine::Continuation)> submit;
        std::function<void(engine::Ticket)> cancel;
        /// Like net::HttpPool. Calls both functions on this thread: whether the letter is still
        /// wanted, and the answer.
        std::function<void(Letter, std::function<bool()>, net::HttpClient::Answered)> send;
        std::function<void(std::function<void()>)> run;  // on this thread, later
        std::function<void(std::chrono::milliseconds, std::function<void()>)> run_after;
        std::function<Stamp()> wall;
    };

    /// `time_scale` shortens the pauses between attempts, for tests. `figures` outlives it.
    Push(Ports ports, double time_scale, Figures& figures)
        : ports_(std::move(ports)), time_scale_(time_scale), figures_(figures) {}

    void hear(engine::PushNews news);
    /// For a node that is about to stop: receives no more messages, and settles those it has.
    void retire();
    bool is_retired() const;  // all messages are settled

private:
    enum class Stage {
        works,
        ends,  // settles the messages that it has, and receives no more
        over   // another node is responsible now
    };
    /// One message at a time, of one subscription.
    struct Lane {
        broker::PushTarget target;
        Stage stage = Stage::works;
        std::vector<Parcel> parcels;  // received together
        std::size_t next = 0;         // the one that is tried
        std::size_t under_way = 0;    // in the present request; several only to another cluster
        bool singly = false;          // one by one, because a batch was refused
        broker::Settle outcome;       // of those before it, until the log has it
        std::string failure, reason;  // of the one that failed, as in `outcome`
        Stamp settled;                // when messages were last settled or received
        Stamp received;               // when `parcels` were received
        std::size_t wanted = 1;       // messages that the next receive asks for
        std::uint64_t requests = 0;   // made so far
        bool is_watched = false;      // the timer of `watch` is set
        std::optional<engine::Ticket> parked;
    };
    using LanePointer = std::shared_ptr<Lane>;
    struct Subscription {
        std::vector<LanePointer> lanes;
        bool fails = false;  // and that was logged
    };

    void begin(const broker::PushTarget& target, bool anew);
    void end(broker::QueueId subscription, Stage stage);
    void ask_to_confirm(const LanePointer& lane, unsigned attempt);
    void go_on(const LanePointer& lane);
    void hold(const LanePointer& lane, const Error& cause);
    void receive(const LanePointer& lane);
    void received(const LanePointer& lane, broker::Answer answer);
    void send_next(const LanePointer& lane);
    void watch(const LanePointer& lane);
    void release_others(Lane& lane);
    void give_back(const LanePointer& lane);
    void resize_receive(Lane& lane) const;
    void sent(const LanePointer& lane, const Result<net::HttpClient::Response>& response);
    void fail(Lane& lane, Verdict verdict, const Result<net::HttpClient::Response>& response);
    void settle(const LanePointer& lane);
    void go_on_later(const LanePointer& lane);
    void say(const broker::PushTarget& target, const std::string& failure);

    Ports ports_;
    const double time_scale_;
    std::map<broker::QueueId, Subscription> subscriptions_;
    std::vector<std::weak_ptr<Lane>> retiring_;
    Figures& figures_;
};

}  // namespace cmq::push
