// cluster/route/rate_limit.h: limits the messages per second of each queue, and the control
// requests per second of each namespace (CMQ API, "QPS"). Off by default.
//
// Token buckets, each of which holds the limit of one second. A request passes if a token is left,
// and takes one for each message, so a batch may leave the bucket in debt. Sends and receives of a
// queue have a bucket each; the limit for receives is a tenth higher. Deletes and the like are
// never limited: they make room.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>

#include "base/clock.h"
#include "broker/reply.h"
#include "cluster/route/call.h"

namespace cmq::cluster {

struct RateLimits {
    std::uint32_t messages = 0;  // a second, each queue and direction; 0: no limit
    std::uint32_t control = 0;   // requests a second, each namespace; 0: no limit
};

/// Any thread.
class RateLimit {
public:
    explicit RateLimit(RateLimits limits) : limits_(limits) {}

    /// Charges `call`, or returns why it is refused now.
    std::optional<broker::Reason> take(const Call& call, Steady now);
    /// Charges what only the reply tells: further messages of a receive, and further copies of what
    /// was published. `take` has charged one for a receive, and one for each body of a publish.
    void take_more(const Call& call, const broker::Reply& reply, Steady now);

private:
    enum class Direction { send, receive, control };
    using Name = std::tuple<std::uint64_t, std::string, Direction>;  // namespace, queue

    struct Bucket {
        double left = 0;
        Steady filled;
    };
    struct Need {
        Name name;
        double rate = 0;
        double count = 0;
    };

    std::optional<Need> need_of(const Call& call) const;
    std::optional<Need> control(broker::Namespace space) const;  // nothing: no limit
    std::optional<Need> messages(broker::Namespace space, std::string_view queue,
                                 Direction direction, std::size_t count) const;
    bool take(const Need& need, Steady now, bool even_in_debt);
    void forget_full(Steady now);

    RateLimits limits_;
    std::mutex mutex_;
    std::map<Name, Bucket> buckets_;
};

}  // namespace cmq::cluster
