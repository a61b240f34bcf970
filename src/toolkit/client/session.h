// client/session.h: sends each request to an endpoint of the broker that answers it.
//
//     call --> endpoint.h (signed form) --> connection.h --> broker
//
// A request that client/retry.h allows to be retried goes to the next endpoint, and then to all of
// them again, with pauses, for Options::retry_for or Options::patience. An endpoint that is slow to
// connect is overtaken (client/race.h). The next call begins with the endpoint that worked.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "api/format_version.h"
#include "base/clock.h"
#include "base/result.h"
#include "client/endpoint.h"
#include "client/options.h"
#include "client/pipeline.h"

namespace cmq::client {

/// One thread and one request at a time; only `cancel` and `abandon` may be called from another
/// thread. Tests of what uses a Client implement it with a broker in memory.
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
    /// The same for a call that stores messages.
    virtual Result<std::string> put(const Call& sent) {
        return call(sent.action, sent.parameters, sent.may_repeat ? Repeat::once : Repeat::never);
    }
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
    /// Rises whenever a request may have been executed without an answer.
    virtual std::uint64_t lost_answers() const { return 0; }
    /// Pauses before the caller repeats a `settle` whose outcome is unknown. Returns false unless
    /// Options::retry_for has time left since the first attempt.
    virtual bool await_repeat(const Error& /*why*/, Steady /*since*/) { return false; }
    /// Replaces Options::deadline.
    virtual void set_deadline(Steady deadline) = 0;
    /// Opens a pipeline to the endpoint that worked last.
    virtual Result<std::unique_ptr<Pipeline>> pipeline(Calls calls) const = 0;

    /// Whether the broker can acknowledge a durable send. errors  unavailable: it cannot.
    virtual Status ready() = 0;
    /// As Client::format.
    virtual Result<broker::FormatVersion> format() = 0;
    /// The broker's clock, by the last answer that had a date; ours until then. Whole seconds.
    virtual Stamp broker_time() const = 0;
    /// Ends a receive or `ready` with unknown_outcome, and a search for a leader; requests that
    /// change something continue. Any thread; may be called repeatedly.
    virtual void cancel() = 0;
    /// As Client::abandon.
    virtual void abandon() = 0;

    bool skips_faults = false;                     // in `call`; see SkippingFaults
    std::function<void(const Error&)> on_retry{};  // see Client::retry_until_abandoned
};

}  // namespace cmq::client
