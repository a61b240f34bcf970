// client/session.h: sends each request to an endpoint of the broker that answers it.
//
//     call --> endpoint.h (signed form) --> connection.h --> broker
//
// With several endpoints, a request that was certainly not executed (no connection, no leader) is
// sent to the next one. So are requests that may be executed twice (reads, receives, sends with a
// deduplication id) when a connection ended before the answer. After a timeout the next call begins
// with another endpoint. While none has a leader, or a limit of requests is reached, all are tried
// again, with pauses, for Options::patience; the same holds for a broker that answered before and
// cannot be reached now, since it may be restarting.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "client/endpoint.h"
#include "client/options.h"
#include "client/pipeline.h"

namespace cmq::client {

/// One thread and one request at a time; only `cancel` may be called from another thread.
/// Tests of what uses a Client implement it with a broker in memory.
class Session {
public:
    enum class Repeat {  // after an unknown outcome
        never,
        elsewhere,  // on the next endpoint: the request changes nothing
        once        // executed twice, it has the same effect as once
    };

    /// Does not connect yet.
    /// errors  invalid: an endpoint is not one, the CA file does not exist.
    static Result<std::unique_ptr<Session>> open(Options options);

    virtual ~Session() = default;

    /// Sends a request, again until there is a leader or Options::patience is over. Returns the
    /// text of the answer.
    virtual Result<std::string> call(std::string_view action, const auth::Parameters& parameters,
                                     Repeat repeat = Repeat::never) = 0;
    /// The same for a query before a change: it leaves half of the time to that change.
    virtual Result<std::string> preview(std::string_view action,
                                        const auth::Parameters& parameters) {
        return call(action, parameters, Repeat::elsewhere);
    }
    /// The same for a call that settles a received message: it gets `settle_time` even after the
    /// deadline.
    virtual Result<std::string> settle(std::string_view action,
                                       const auth::Parameters& parameters) = 0;
    /// The same for a receive, which can be cancelled. The broker may hold it for `wait`; nothing:
    /// for the time that is set for the queue.
    virtual Result<std::string> receive(std::string_view action, const auth::Parameters& parameters,
                                        std::optional<std::chrono::milliseconds> wait) = 0;
    /// Opens a pipeline to the endpoint that worked last.
    virtual Result<std::unique_ptr<Pipeline>> pipeline(Calls calls) const = 0;

    /// Whether the broker can acknowledge a durable send. errors  unavailable: it cannot.
    virtual Status ready() = 0;
    /// Describes a broker that lacks a feature, for an error: "cmq 0.2.0" if it tells its release.
    virtual std::string older_release() { return "an older release"; }
    /// The broker's clock, by the last answer that had a date; ours until then. Whole seconds.
    virtual Stamp broker_time() const = 0;
    /// Ends a receive or `ready` with unknown_outcome, and a search for a leader; requests that
    /// change something continue. Any thread; may be called repeatedly.
    virtual void cancel() = 0;
};

}  // namespace cmq::client
