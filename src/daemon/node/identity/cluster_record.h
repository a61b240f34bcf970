// node/identity/cluster_record.h: detects that a broker has started on a different data directory
// than before, for example because its volume is not mounted.
//
//     cmq.yaml.cluster       the id of the cluster last started with the cmq.yaml beside it
//     DATA/former_clusters   the cluster's earlier ids (before a restore or repair), oldest first
#pragma once

#include <filesystem>
#include <mutex>
#include <string>
#include <vector>

#include "base/result.h"
#include "store/files.h"

namespace cmq::node {

Result<std::vector<std::string>> former_clusters(store::Files& files,
                                                 const std::filesystem::path& data);
Status add_former_cluster(store::Files& files, const std::filesystem::path& data,
                          const std::string& cluster);

/// A file beside cmq.yaml that holds the id of the cluster last started with that configuration.
/// I/O errors on it are only logged, because the configuration may be mounted read-only.
class ClusterRecord {
public:
    explicit ClusterRecord(const std::filesystem::path& configuration);

    /// Fails with `unavailable` if the data directory `data` is uninitialised, but this
    /// configuration has run a cluster. A start would serve without its messages, and reuse ids.
    Status check_may_found(store::Files& files, const std::filesystem::path& data) const;
    /// Saves the id `cluster`. If the saved id is neither this nor a former one, warns instead.
    void compare(store::Files& files, const std::filesystem::path& data,
                 const std::string& cluster);
    /// Recreates the file that records the cluster's id, if it was deleted. Call it regularly.
    void refresh(store::Files& files);

    /// Describes how the running cluster differs from the recorded one; empty if not. Thread-safe.
    std::string mismatch() const;
    const std::filesystem::path& file() const { return file_; }

private:
    void write(store::Files& files, const std::string& cluster) const;

    const std::filesystem::path file_;
    std::string cluster_;
    mutable std::mutex mutex_;
    std::string mismatch_;
};

}  // namespace cmq::node
