// cmd/plan/seed_history.h: detects which settings of a seed file were edited since its last use.
//
// A broker applies its seed file at each start, which undoes what commands have changed since.
// Doing so must not drop messages or job batches, unless somebody asked for it by editing the seed.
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
    /// Reads the history from a node's data directory. A missing or damaged file counts as empty.
    explicit SeedHistory(const std::filesystem::path& data);

    /// Returns the settings in `differences` whose seed file value was already applied once.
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

/// How many messages applying a seed file drops: for certain, and later by a shorter retention.
using SeedLoss = std::pair<std::uint64_t, std::uint64_t>;
/// Returns what a seed file's queue or subscription would drop if the settings `keys` were skipped.
/// errors  invalid: the other settings are not valid without `keys`.
using LossWithout = std::function<Result<SeedLoss>(const Words& keys)>;
/// Returns the settings to skip, so that applying `entry` drops no more messages than its newly
/// edited settings alone would. `unedited` lists the settings not edited since the last run.
Result<Words> keys_to_skip(const SeedEntry& entry, const Words& unedited,
                           const LossWithout& loss_without);

}  // namespace cmq::cmd
