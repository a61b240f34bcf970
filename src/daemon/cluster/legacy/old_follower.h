// cluster/legacy/old_follower.h: serves client HTTP requests relayed by followers that run an older
// release. They relay requests until the cluster reaches format version 5 (cluster/legacy/relay.h).
// The router calls this code through Router::Options::on_legacy.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/callback.h"
#include "base/clock.h"
#include "cluster/legacy/relay.h"
#include "cluster/route/routing.h"
#include "cluster/rpc/notices.h"
#include "cluster/rpc/served.h"

namespace cmq::cluster {

/// One handler per API, for client requests relayed by followers that run an older release.
struct RelayTargets {
    std::function<void(RelayedRequest relayed, const Responder& reply)> http;
    std::function<void(const net::Request& request, const std::function<void(net::Response)>& send)>
        join;
};

/// Passes the request in `bytes` to its handler in `targets`. A malformed request gets an error.
void serve_relayed(std::string_view bytes, const Responder& reply, const RelayTargets& targets);

/// A client request relayed by a follower that runs an older release. The base class `Exchange`
/// authenticates the request and builds the HTTP response, which this class sends to the follower.
template <class Exchange>
class RelayedExchange final : public Exchange {
public:
    template <class Api>
    RelayedExchange(Api& api, RelayedRequest relayed, const Responder& reply, Steady now)
        : Exchange(api, std::move(relayed.request), now - relayed.past.waited),
          reply_(reply),
          may_be_done_(relayed.past.may_be_done) {}

    bool is_forwarded() const override { return true; }
    void answered(broker::Answer&& answer) override {
        const auto is = [&](broker::Reason reason) {
            return !answer.outcome && answer.outcome.error().reason == reason;
        };
        if (is(broker::Reason::not_leader) || is(broker::Reason::stopping))
            return void(reply_.send(encode(Relayed{true, {}, {}})));
        if (is(broker::Reason::unknown_outcome))
            return void(reply_.fail({Code::unknown_outcome, "the leader changed"}));
        if (const auto leases = this->leases_in(answer)) given_ = encode(*leases);
        Exchange::answered(may_be_done_ ? told_after_failure(answer) : std::move(answer));
    }
    void send(Callback<net::Response()>&& make, Callback<void(bool)>&& written) override {
        reply_.send_made(
            [alive = this->shared_from_this(), this, make = shared(std::move(make))] {
                return encode(Relayed{false, (*make)(), given_});
            },
            [written = shared(std::move(written))](bool sent) {
                if (*written) (*written)(sent);
            });
    }
    void on_client_gone(Callback<void()>&& gone) override {
        reply_.on_gone([gone = shared(std::move(gone))] { (*gone)(); });
    }
    void cut() override { reply_.fail({Code::unknown_outcome, "the answer was lost"}); }

private:
    template <class Signature>
    static auto shared(Callback<Signature>&& callback) {
        return std::make_shared<Callback<Signature>>(std::move(callback));
    }

    const Responder reply_;
    const bool may_be_done_;
    std::string given_;  // encoded receipt handles, to requeue the messages if the response is lost
};

}  // namespace cmq::cluster
