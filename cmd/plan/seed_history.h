// cmd/plan/seed_history.h: detects which settings of a seed file were edited since its last use.
//
// A broker applies its seed file at each start, which undoes what commands have changed since.
// Doing so must not drop messages or tickets, unless somebody has asked for it by editing the seed.
//
// Each node keeps digests of the values that it applied last, as nodes may have different versions
// of the file. The audit log shows whether another node or `cmq apply` has applied an edit since.
// An entry without a record counts as not edited.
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

/// A queue or subscription of a seed file.
struct SeedEntry {
    std::string space, name;
    /// The settings by key. Attributes are normalized as in the audit log, so that 1d equals 24h.
    std::map<std::string, std::string> values{};
};
SeedEntry seed_entry(const Resources& part, const QueueWish& queue);
SeedEntry seed_entry(const Resources& part, const SubscriptionWish& subscription);

class SeedHistory {
public:
    /// Reads the history from a node's data directory. A missing or damaged file counts as empty.
    explicit SeedHistory(const std::filesystem::path& data);

    /// Returns the settings among `differences` whose values in the seed were applied before.
    Words unedited(client::Client& client, const SeedEntry& entry,
                   const std::vector<Difference>& differences) const;
    /// Notes that `seed` has been applied. errors  io.
    Status record(client::Client& client, const Description& seed);

private:
    struct Applied {
        std::uint64_t audited = 0;  // number of the newest audit record when the entry was applied
        std::set<std::uint64_t> digests{};
    };
    std::filesystem::path file_;
    std::map<std::string, Applied> entries_;  // keyed by NAMESPACE/NAME
};

/// What applying a seed would drop: LossForecast::undeleted, then LossForecast::expiring.
using SeedLoss = std::pair<std::uint64_t, std::uint64_t>;
/// Returns what applying a seed entry would drop if the settings `keys` were skipped.
/// errors  invalid: the other settings are not valid without `keys`.
using LossWithout = std::function<Result<SeedLoss>(const Words& keys)>;
/// Returns the settings to skip, so that applying `entry` drops no more than its edits alone do.
Result<Words> keys_to_skip(const SeedEntry& entry, const Words& unedited,
                           const LossWithout& loss_without);

}  // namespace cmq::cmd
