// cluster/route/refusal_log.h: counts the sends, publishes, receives and deletes that this node has
// refused, because the replicated state does not record refusals.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "api/cluster.h"
#include "base/clock.h"
#include "cluster/route/call.h"

namespace cmq::cluster {

/// Counts the client requests that this node has refused recently, for diagnosis. Thread-safe.
class RefusalLog {
public:
    /// Returns whether `reason` is worth counting. An empty queue, a failover or a redirect is not.
    static bool keeps(broker::Reason reason);
    /// Counts a refusal by the router or the broker. `quotas` are those of the call's namespace.
    void add(const Call& call, const broker::Refusal& refusal, const broker::Quotas& quotas,
             Steady now);
    /// Counts a send, publish, receive or delete that an API refused before routing it.
    void add(std::string_view action, broker::RecentRefusal refusal, Steady now);
    /// Returns true for sends, publishes and receives, whose refusals count per queue or topic.
    static bool is_counted_by_name(std::string_view action);
    void count(broker::RecentRefusal refusal, Steady now);
    enum class Requests : std::uint8_t { deletes, others };
    std::vector<broker::RecentRefusal> recent(Steady now, Requests which = Requests::others);

private:
    using Key = std::tuple<std::string, broker::Reason, std::string, bool, bool, bool, bool>;
    struct Entry {
        broker::RecentRefusal last{};
        Steady time{};
        std::map<Steady, std::uint64_t> by_minute{};
    };

    void evict(Steady now);

    std::mutex mutex_;
    std::map<std::uint64_t, std::map<Key, Entry>> by_namespace_;
    std::size_t entries_ = 0;
};

}  // namespace cmq::cluster
