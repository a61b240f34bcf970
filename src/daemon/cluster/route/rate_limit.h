// cluster/route/rate_limit.h: limits the messages per second of each queue, and the control
// requests per second of each namespace (CMQ API, "QPS"). Off by default. It also enforces the
// rates in a namespace's quotas.
//
// Token buckets, each of which holds the limit of one second. A request passes if a token is left,
// and takes one for each message, so a batch may leave the bucket in debt. Sends and receives of a
// queue have a bucket each; the limit for receives is a tenth higher. Deletes and the like are
// never limited: they make room. No quota limits receives.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/tenants.h"
#include "base/clock.h"
#include "broker/reply.h"
#include "cluster/route/call.h"

namespace cmq::cluster {

struct RateLimits {
    std::uint32_t messages = 0;  // a second, each queue and direction; 0: no limit
    std::uint32_t control = 0;   // requests a second, each namespace; 0: no limit
};

/// How a namespace uses one of the rates in its quotas, as far as this node has counted it.
struct RateUsage {
    broker::Namespace space{};
    bool is_control = false;        // or else messages
    std::uint64_t last_second = 0;  // charged in the last whole second
    std::uint64_t throttled = 0;    // requests, since the start
};

/// Any thread.
class RateLimit {
public:
    explicit RateLimit(RateLimits limits) : limits_(limits) {}

    /// Charges `call`, or returns why it is refused now; then it costs nothing. `quotas` are those
    /// of its namespace.
    std::optional<broker::Refusal> take(const Call& call, Steady now,
                                        const broker::Quotas& quotas = {});
    /// Charges what only the reply tells: further messages of a receive, and further copies of what
    /// was published. `take` has charged one for a receive, and one for each body of a publish.
    void take_more(const Call& call, const broker::Reply& reply, Steady now,
                   const broker::Quotas& quotas = {});
    /// Charges a run of a schedule, or returns false. Runs may borrow the next second's tokens, so
    /// that busy producers do not starve them.
    bool take_run(broker::Namespace space, Steady now, const broker::Quotas& quotas);
    /// Undoes `take` for a call that was refused because of a split, and will come again.
    void refund(const Call& call, const broker::Quotas& quotas = {});
    std::vector<RateUsage> usage(Steady now);

private:
    /// Each key has a `reserve` beyond the control rate: an admin to find the key that uses that
    /// up, and any key for revocations that are repeated or refused. Others are free.
    enum class Direction { send, receive, control, reserve };
    using Name = std::tuple<std::uint64_t, std::string, Direction>;  // namespace, queue

    struct Bucket {
        double left = 0;
        Steady filled;

        void fill(double rate, Steady now);
    };
    /// The bucket of a quota, with its statistics.
    struct Account {
        Bucket bucket;
        std::chrono::seconds second{0};  // of the steady clock
        std::uint64_t this_second = 0, last_second = 0, throttled = 0;

        void advance(Steady now);
    };
    struct Need {
        broker::Namespace space;
        std::string_view queue;
        Direction direction = Direction::control;
        std::uint64_t count = 1;
    };

    static std::optional<Need> need_of(const Call& call);
    double limit_for(Direction direction) const;  // 0: there is none
    std::optional<broker::Refusal> take(const Need& need, const broker::Quotas& quotas, Steady now,
                                        bool even_in_debt);
    bool take_reserve(const Call& call, Steady now);
    Bucket& bucket_for(const Need& need, double rate, Steady now);
    Account& account_for(const Need& need, double rate, Steady now);
    void forget_full(Steady now);

    RateLimits limits_;
    std::mutex mutex_;
    std::map<Name, Bucket> buckets_;
    std::map<std::pair<broker::Namespace, Direction>, Account> accounts_;
};

}  // namespace cmq::cluster
