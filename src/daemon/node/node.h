// node/node.h: builds the modules from options, starts them bottom-up, stops them top-down.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "broker/shards.h"
#include "node/config/options.h"
#include "raft/types.h"

namespace cmq::server {
enum class ResetScope;
}

namespace cmq::node {

/// Exit status when the cluster uses a newer format than this program knows. The same as for any
/// conflict (cli/errors.h).
inline constexpr int format_too_new_status = 7;

class Node {
public:
    struct Ports {
        std::optional<std::uint16_t> https, http, tcp, tcps, peer;
    };

    /// Serves when it returns. errors  busy: data directory or port is held by another process;
    /// corrupt, io, invalid; exists: the data is of a newer format than this program knows, or the
    /// node was removed from its cluster.
    static Result<std::unique_ptr<Node>> open(Options options);
    ~Node();  // as stop()

    Ports ports() const;
    raft::NodeId id() const;
    std::vector<std::string> others() const;  // where clients find the other nodes; sorted
    /// How much of the cluster's data this node has.
    struct Copied {
        std::uint64_t entries = 0;  // log entries applied
        bool has_bodies = false;    // of all messages in these entries
        std::uint64_t fetched = 0;  // log entries fetched for their bodies since the start
        bool has_leader = false;    // a leader is known, which sends more
        bool is_removed = false;    // from the cluster: nothing more comes
        std::string lacks_room;     // why it waits for free disk space; empty: it does not
    };
    Copied copied() const;
    /// Whether the leader has answered the report of this node's file of keys.
    bool has_declared_keys() const;

    // For the backup of a cluster with shards. errors  unavailable: the shard's leader has refused,
    // or has not answered.
    Status pause_shard(ShardId shard, const broker::PauseShard& pause);
    Result<broker::ShardState> describe_shard(ShardId shard);  // with its owners
    Result<broker::ShardReport> report_of(ShardId shard);      // also in a cluster without shards
    Result<broker::ClusterView> describe_cluster();
    Result<broker::ClusterView> survey_cluster();  // with the health of the nodes that answer
    void hold_log();  // it takes no more entries, and goes on routing requests
    void release_log();

    /// Creates a queue in the namespace of the first key. A queue that exists stays as it is.
    /// errors  invalid: the name; unavailable: there is no leader within 10 s.
    Status create_queue(const std::string& name);
    std::string owner_secret() const;  // of broker::owner_key_id
    /// Ends the seeding, and tells `cmq doctor` which entries were skipped. Call it at most once.
    void set_seed_conflicts(std::vector<std::string> conflicts);
    /// Runs `reset` if clients have asked for that, and answers them.
    void serve_resets(const std::function<Status(server::ResetScope)>& reset);
    /// Reads the certificates and the file of keys again; the old ones stay when the new are bad.
    Status reload();
    /// Replaces certificates that expire soon. Call it regularly, but not while `reload` runs.
    Status renew();

    /// Names the files that a restart needs and that are missing, for people; empty: none is.
    std::string missing_files() const;
    /// Call it about once a second, from one thread. errors  corrupt: files are missing and nobody
    /// needs those that this node has open, so it is to be stopped.
    Status check_may_serve();

    /// Whether all event loops and the group respond within `patience`, whatever the answer.
    bool responds(std::chrono::microseconds patience) const;

    /// Refuses new requests, answers parked receives, finishes what is under way and writes the
    /// state.
    void stop();

private:
    struct Parts;
    explicit Node(std::unique_ptr<Parts> parts);
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::node
