// cluster/route/errand.h: a call on its way to the leader, until it is answered
// (cluster/route/router.h).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/clock.h"
#include "cluster/route/call.h"
#include "cluster/route/lanes.h"
#include "cluster/route/routing.h"
#include "engine/core/request.h"

namespace cmq::cluster {

class Router;

/// How to cancel the present attempt of a call when its client goes away. Any thread.
class UnderWay {
public:
    using Step = std::uint32_t;  // one attempt: at this node's engine, or at another node

    /// Call this before each attempt. An attempt may fail, and the next one begin on another
    /// thread, before `cancel_with` is called for the first.
    Step next_step() { return ++newest_; }
    /// Sets how to cancel attempt `step`; ignored if a later attempt has done so already. `cancel`
    /// runs at once if the client is already gone.
    void cancel_with(Step step, std::function<void()> cancel);
    void cancel();  // the client is gone
    bool is_cancelled() const { return is_cancelled_; }

private:
    std::function<void()> cancel_;
    std::atomic<Step> newest_ = 0;  // 0: none yet
    Step spoken_ = 0;               // the attempt that `cancel_` belongs to
    std::atomic<bool> is_cancelled_ = false;
};

/// An API derives from it, to keep what the call points into and what it needs to write the answer.
/// Always owned by a shared_ptr.
///
/// Tens of thousands of receives may wait at once, so a receive is kept in a small form that does
/// not point into its request.
class Errand : public engine::Permit, public std::enable_shared_from_this<Errand> {
public:
    explicit Errand(Steady its_time) : asked_at(its_time) {}
    Errand(const Errand&) = delete;

    /// The call of an errand, which it points into. That of a receive is rebuilt from its small
    /// form.
    class CallView {
    public:
        explicit CallView(const Errand& errand);
        CallView(const CallView&) = delete;
        const Call& operator*() const { return *call_; }
        const Call* operator->() const { return call_; }

    private:
        std::optional<Call> rebuilt_;
        const Call* call_ = nullptr;
    };

    void set_call(Call&& call);  // once, before the router gets the errand
    /// The same without an allocation. Unless it is a receive, `call` must live as long as the
    /// errand.
    void borrow_call(Call& call);
    CallView call() const { return CallView(*this); }
    bool is_receive() const { return std::holds_alternative<Receive>(call_); }
    /// Returns the leases of the messages in `answer`, to give back if it does not reach the
    /// client.
    std::optional<engine::GiveBack> leases_in(const broker::Answer& answer) const;

    /// Called once, on any thread; must not block.
    virtual void answered(broker::Answer&& answer) = 0;
    /// Called by Router::ask if nothing needs the request any more.
    virtual void release_request() {}
    /// Whether another node forwarded the call. That node does the routing: the router asks only
    /// the engine here, and passes on its refusal if this node does not lead.
    virtual bool is_forwarded() const { return false; }

    std::optional<broker::Reason> objection() const final;  // defined with the router
    std::optional<engine::Receiver> receiver() const final;

    const Steady asked_at;  // when the client asked, at this node or another

private:
    friend class Router;

    struct Whole {
        const Call* call;
        std::unique_ptr<const Call> owned;  // null: it is borrowed
    };
    /// All of a Call that a receive uses.
    struct Receive {
        broker::Namespace space;
        std::string queue;
        std::uint32_t count = 1;
        std::int32_t visibility_timeout = 0;  // the APIs have checked the range of this and `wait`
        std::optional<std::chrono::duration<std::int16_t>> wait;
        bool sqs_rules = false;
        broker::WorkerId worker{};
        std::uint64_t attempt = 0;
        std::string remote;
        auth::Key client;
        broker::SharedLabel label;
    };

    const auth::Known* client() const;  // null: the call is a node's own

    std::variant<Whole, Receive> call_;
    Router* router_ = nullptr;                      // once that has it
    Routing routing_{Routing::Twice::harmful, {}};  // not used if it is forwarded
    Lanes::Place place_;                            // without a connection: it keeps no order
    [[no_unique_address]] UnderWay under_way_;      // the flags fit into its padding
    std::atomic<bool> has_ended_ = false;
    std::atomic<bool> is_permitted_ = false;  // the router has checked its key and rights
    std::atomic<bool> is_single_ = false;     // it is a part of a fan-out, or has passed its checks
};

/// A call of the node itself. `done` keeps alive what the call points into.
class OwnErrand final : public Errand {
public:
    OwnErrand(Steady now, Call call, engine::Continuation done)
        : Errand(now), done_(std::move(done)) {
        set_call(std::move(call));
    }
    void answered(broker::Answer&& answer) override { done_(std::move(answer)); }

private:
    const engine::Continuation done_;
};

}  // namespace cmq::cluster
