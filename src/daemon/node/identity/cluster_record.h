// node/identity/cluster_record.h: detects that a broker has started on a different data directory
// than before, for example because its volume is not mounted.
//
//     cmq.yaml.cluster       beside the configuration: the id of the cluster that it last ran, and
//                            the line "several nodes" if that cluster ever had a second node
//     DATA/former_clusters   the ids that this data had before a restore or repair, oldest first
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

    /// Refuses to create a new cluster in `data` while other nodes may still run the recorded one.
    /// errors  unavailable: `data` holds no node, and the recorded cluster had several nodes.
    Status check_may_found(store::Files& files, const std::filesystem::path& data) const;
    /// Records the id `cluster`, or reports a mismatch if the file names an unrelated cluster.
    void compare(store::Files& files, const std::filesystem::path& data,
                 const std::string& cluster);
    /// Records that the cluster has more than one node, not counting backup nodes. Thread-safe.
    void note_second_node(store::Files& files);
    /// Recreates the file that records the cluster's id, if it was deleted. Call it regularly.
    void refresh(store::Files& files);

    /// Describes how the running cluster differs from the recorded one; empty if not. Thread-safe.
    std::string mismatch() const;
    const std::filesystem::path& file() const { return file_; }

private:
    void write(store::Files& files, const std::string& cluster);  // the caller holds file_mutex_

    const std::filesystem::path file_;
    std::string cluster_;
    std::mutex file_mutex_;  // separate from mutex_, so that mismatch() never waits for the disk
    bool has_second_node_ = false;
    mutable std::mutex mutex_;
    std::string mismatch_;
};

}  // namespace cmq::node
