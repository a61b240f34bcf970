// cluster/route/refusal_log.h: remembers which messages of this node's clients were refused lately,
// as a refusal leaves no trace in the state.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "api/cluster.h"
#include "base/clock.h"
#include "cluster/route/call.h"

namespace cmq::cluster {

/// Any thread.
class RefusalLog {
public:
    /// Returns false for what is routine, a mistake in one request, or visible in other ways.
    static bool keeps(broker::Reason reason);
    /// `quotas` are those of the call's namespace.
    void add(const Call& call, const broker::Refusal& refusal, const broker::Quotas& quotas,
             Steady now);
    std::vector<broker::RecentRefusal> recent(Steady now);

private:
    using Key = std::tuple<std::uint64_t, std::string, broker::Reason>;

    std::mutex mutex_;
    std::map<Key, std::pair<Steady, broker::RecentRefusal>> latest_;
};

}  // namespace cmq::cluster
