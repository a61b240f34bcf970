// cmd/plan/seed_history.h: detects edits to the seed file, which declares a broker's queues and
// subscriptions. The broker applies that file at each start, overwriting settings that users have
// changed at run time. That must not drop messages or jobs, unless an edit of the file asks for it.
//
// Each node keeps digests of the values that it applied last, as nodes may have different versions
// of the file. The audit log shows whether another node or `cmq apply` has applied an edit since.
// A queue or subscription of which the node has no digests counts as not edited.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cli/description.h"
#include "client/client.h"

namespace cmq::cmd {

/// A queue or subscription as declared in a seed file, which a broker applies at each start.
struct SeedEntry {
    std::string space, name;
    /// The settings by name. Values are normalized as in the audit log, so that 1d equals 24h.
    std::map<std::string, std::string> values{};
};
SeedEntry seed_entry(const Resources& part, const QueueWish& queue);
SeedEntry seed_entry(const Resources& part, const SubscriptionWish& subscription);

class SeedHistory {
public:
    /// Loads the record of applied settings from the directory `data`; empty if missing or damaged.
    explicit SeedHistory(const std::filesystem::path& data);

    /// Returns the settings in `differences` whose value in `entry` was applied at an earlier
    /// start.
    Words unedited(client::Client& client, const SeedEntry& entry,
                   const std::vector<Difference>& differences) const;
    /// Saves digests of the values in `seed`, to note that they have been applied. errors  io.
    Status record(client::Client& client, const Description& seed);

private:
    struct Applied {
        std::uint64_t audited = 0;  // the newest audit record's number when the seed was applied
        std::set<std::uint64_t> digests{};
    };
    std::filesystem::path file_;
    std::map<std::string, Applied> entries_;  // keyed by NAMESPACE/NAME of a queue or subscription
};

/// Two counts: messages that new settings drop for certain, and those that may expire earlier.
using SeedLoss = std::pair<std::uint64_t, std::uint64_t>;
/// Predicts how many messages a queue or subscription loses if all its new settings except `keys`
/// are applied. Fails with `invalid` if the other settings are not valid without `keys`.
using LossWithout = std::function<Result<SeedLoss>(const Words& keys)>;
/// Returns the settings of `entry` not to apply, because they would drop messages (as a shorter
/// retention can) and are `unedited`: unchanged in the file since the broker last applied it.
Result<Words> keys_to_skip(const SeedEntry& entry, const Words& unedited,
                           const LossWithout& loss_without);

}  // namespace cmq::cmd
