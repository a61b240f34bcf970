// cmd/plan/seed_history.h: tells an edit of a seed file from a value that it merely repeats.
//
// A broker applies its seed at each start, which undoes what commands have changed since. That must
// not drop messages or tickets, unless somebody has asked for it by editing the seed.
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
    /// By key. A row of a table is written as in the audit log, so that 1d equals 24h.
    std::map<std::string, std::string> values{};
};
SeedEntry seed_entry(const Resources& part, const QueueWish& queue);
SeedEntry seed_entry(const Resources& part, const SubscriptionWish& subscription);

class SeedHistory {
public:
    /// Reads the record in a node's directory. One that is missing or damaged is empty.
    explicit SeedHistory(const std::filesystem::path& data);

    /// Returns the keys of `differences` whose values have been applied before.
    Words unedited(client::Client& client, const SeedEntry& entry,
                   const std::vector<Difference>& differences) const;
    /// Notes that `seed` has been applied. errors  io.
    Status record(client::Client& client, const Description& seed);

private:
    struct Applied {
        std::uint64_t audited = 0;  // the newest record of the audit log at that time
        std::set<std::uint64_t> digests{};
    };
    std::filesystem::path file_;
    std::map<std::string, Applied> entries_;  // by SPACE/NAME
};

/// The `undeleted` and `expiring` of a LossForecast; the first outweighs the second.
using SeedLoss = std::pair<std::uint64_t, std::uint64_t>;
/// Returns what an entry drops without these keys.
/// errors  invalid: the other keys do not work without them.
using LossWithout = std::function<Result<SeedLoss>(const Words& keys)>;
/// Returns the keys to skip, so that the entry drops no more than its edited values do.
Result<Words> keys_to_skip(const SeedEntry& entry, const Words& unedited,
                           const LossWithout& loss_without);

}  // namespace cmq::cmd
