// cmd/plan/seed_history.h: detects edits to the seed file, which declares a broker's queues and
// subscriptions. The broker applies that file at each start, overwriting settings that users have
// changed at run time. Overwriting may drop messages or jobs only if the file was edited to do so.
//
// Each node keeps digests of the values that it applied last, as nodes may have different versions
// of the file. The audit log shows later edits, applied by another node or by `cmq apply`.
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
    /// Loads the queue settings applied at the last start-up; none if their file is lost or bad.
    explicit SeedHistory(const std::filesystem::path& data);

    /// Returns the names of the settings in `differences` that were not edited in the broker's
    /// start-up file: their value in `entry`, the file's declaration, has been applied before.
    Words unedited(client::Client& client, const SeedEntry& entry,
                   const std::vector<Difference>& differences) const;
    /// Saves hashes of the settings in `seed`, the start-up file just applied. Can fail with `io`.
    Status record(client::Client& client, const Description& seed);

private:
    struct Applied {
        std::uint64_t audited = 0;  // the last audit record's number when the settings were applied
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
/// Returns which settings to skip when the broker applies `entry` from its start-up file: those
/// that would drop messages (as a shorter retention can) and are `unedited` since last applied.
Result<Words> keys_to_skip(const SeedEntry& entry, const Words& unedited,
                           const LossWithout& loss_without);

}  // namespace cmq::cmd
