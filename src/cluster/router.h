// cluster/router.h: takes a call to the leader, and its answer back.
//
//     API  ──ask──► router ──► the engine here ──not_leader─► the leader's router ──► its engine
//      ▲               │                                                               │
//      └── answered ───┴─────────────────────────── answer ◄───────────────────────────┘
//
// An API (HTTP, ...) authenticates the request and writes the answer. The router decides which node
// to ask, how often and until when (cluster/routing.h). Limits are counted at the leader. A node
// that was asked by another never asks a third.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <variant>
#include <vector>

#include "auth/verify.h"
#include "base/clock.h"
#include "cluster/links.h"
#include "cluster/rate_limit.h"
#include "cluster/relay.h"
#include "cluster/routing.h"
#include "engine/engine.h"

namespace cmq::cluster {

/// How to cancel the present attempt of a call when its client goes away. Any thread.
class UnderWay {
public:
    using Step = Id<struct StepTag>;  // one attempt: at this node's engine, or at another node

    /// Call this before each attempt. An attempt may fail, and the next one begin on another
    /// thread, before `cancel_with` is called for the first.
    Step next_step();
    /// Sets how to cancel attempt `step`; ignored if a later attempt has done so already. `cancel`
    /// runs at once if the client is already gone.
    void cancel_with(Step step, std::function<void()> cancel);
    void cancel();  // the client is gone
    bool is_cancelled() const { return is_cancelled_; }

private:
    std::mutex mutex_;
    Step newest_;  // 0: none yet
    Step spoken_;  // the attempt that `cancel_` belongs to
    std::function<void()> cancel_;
    std::atomic<bool> is_cancelled_ = false;
};

/// A call that waits for its answer. An API derives from it, to keep what `call` points into and
/// what it needs to write the answer. Always owned by a shared_ptr.
class Errand : public std::enable_shared_from_this<Errand> {
public:
    explicit Errand(Steady its_time) : asked_at(its_time) {}
    Errand(const Errand&) = delete;
    virtual ~Errand() = default;

    /// Called once, on any thread; must not block.
    virtual void answered(const broker::Answer& answer) = 0;

    // For a leader of the previous release, which takes requests as text (cluster/relay.h).
    /// The call as text. Empty: it has none, and needs a leader of this release.
    virtual std::string text(const Past&, broker::FormatVersion) const { return {}; }
    /// Called instead of `answered` when the leader answered in text.
    virtual void answered_in_text(Relayed) {}

    const Steady asked_at;  // when the client asked, at this node or another
    Call call;

private:
    friend class Router;

    bool is_forwarded() const { return !routing_; }  // by another node, which does the routing

    std::optional<Routing> routing_;
    std::string caller_;  // the client, for the track of messages; empty: no track
    UnderWay under_way_;
    std::atomic<bool> has_ended_ = false;
};

/// A call of the node itself. `done` keeps alive what the call points into.
class OwnErrand final : public Errand {
public:
    OwnErrand(Steady now, Call its_call, engine::Continuation done)
        : Errand(now), done_(std::move(done)) {
        call = std::move(its_call);
    }
    void answered(const broker::Answer& answer) override { done_(answer); }

private:
    const engine::Continuation done_;
};

/// Returns the leases of the messages in `answer`, to give back if it does not reach the client.
std::optional<engine::GiveBack> leases_in(const Call& call, const broker::Answer& answer);

/// Any thread. Links, servers and engine must have stopped before it is destroyed.
class Router {
public:
    struct Options {
        Links* links = nullptr;  // to the other nodes; null: there are none
        RateLimits rates;
        /// Pushes a test message to the endpoint of `to`, and calls `done` once.
        std::function<void(const broker::SubscriptionView& to, engine::Continuation done)> test;
        /// Handles a request that a node of the previous release forwards.
        std::function<void(RelayedRequest relayed, const Responder& reply)> on_text;
    };
    Router(Options options, const Clock& clock, const auth::Credentials& credentials,
           engine::Engine& engine)
        : options_(std::move(options)),
          clock_(clock),
          credentials_(credentials),
          engine_(engine),
          rate_limit_(options_.rates) {}

    using Shared = std::shared_ptr<Errand>;

    void ask(const Shared& errand);
    /// Asks only this node's engine: if it does not lead, the node that forwarded the call asks
    /// another.
    void ask_here(const Shared& errand);
    /// The client is gone: ends a receive. `answered` still gets messages that are already on their
    /// way.
    void drop(const Shared& errand) { errand->under_way_.cancel(); }
    void give_back(const engine::GiveBack& receives);
    /// For a call that is answered without the router: returns the reason if it exceeds a limit.
    std::optional<broker::Reason> charge(const Call& call) {
        return rate_limit_.take(call, clock_.steady());
    }

    /// Handles a call that another node forwards (cluster/call_codec.h).
    void on_call(std::string request, const Responder& reply);
    /// For a node that stops: ends receives that have waited at another node for longer than `age`,
    /// without a message, once the leader says that their queue has none. Their age alone does not
    /// tell: the leader may be slow. Messages that still arrive for them are given back.
    void end_idle_polls(std::chrono::milliseconds age);
    /// Refuses all that still wait at another node, so that their clients ask elsewhere.
    void refuse_polls();

private:
    /// Asks this node's engine. `tried` is as in Engine::submit.
    void submit(const Shared& errand, raft::NodeId tried);
    void submit(const Shared& errand, broker::Command& command, raft::NodeId tried,
                engine::Continuation done);
    std::optional<broker::Reason> refuses(const Errand& errand);
    void on_answered_here(const Shared& errand, const broker::Answer& answer);
    void go_on(const Shared& errand, const Routing::Next& next);
    void forward(const Shared& errand, raft::NodeId leader);
    void on_answered_there(const Shared& errand, Result<std::string> answered, bool in_text);
    void on_text(const Shared& errand, std::string_view answered);
    void end(const Shared& errand, const broker::Answer& answer);
    std::vector<Shared> take_polls(std::chrono::milliseconds age);
    void cut_short(const std::vector<Shared>& polls, broker::Reason reason);

    const Options options_;
    const Clock& clock_;
    const auth::Credentials& credentials_;
    engine::Engine& engine_;
    RateLimit rate_limit_;

    std::mutex mutex_;
    std::unordered_map<Shared, Steady> polls_;  // receives that wait at another node, since when
};

}  // namespace cmq::cluster
