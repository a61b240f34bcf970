// node/peers/copy_guard.h: keeps a continuous backup (`cmq backup --follow`), which is a Raft
// replica, restorable. It holds back log entries that refer to a shard or an encryption key that
// the backup lacks, and snapshots, which omit message bodies. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

#include "api/cluster.h"
#include "broker/rotation.h"
#include "raft/messages.h"

namespace cmq::node {

/// Keeps a replica that serves as a backup restorable: holds back incoming Raft snapshots, and log
/// entries that refer to a shard or an encryption key that the backup does not have yet.
class CopyGuard {
public:
    /// `is_whole`: this replica already holds a complete backup. If not, all messages are accepted.
    explicit CopyGuard(bool is_whole) : is_whole_(is_whole) {}

    /// Cuts a Raft append short at the first entry that needs a shard or key not yet backed up.
    void filter(raft::Message& message);
    /// Returns whether this replica may send `message`: false while it holds back a log entry that
    /// refers to a shard not yet backed up, as each reply would make the leader resend the entry.
    bool may_send(const raft::Message& message);
    /// Returns false if `bulk_request` carries a Raft snapshot and this replica already holds a
    /// complete backup. The backup would be unusable until the snapshot's message bodies arrived.
    bool may_take(std::string_view bulk_request);

    /// Allows this backup node to store changes of the cluster's topology up to log index `index`.
    void allow(std::uint64_t index) {
        allowed_ = index;
        is_waiting_ = false;
    }
    bool is_waiting() const { return is_waiting_; }
    bool awaits_secrets() const { return awaits_secrets_; }
    bool needs_snapshot() const { return needs_snapshot_; }
    std::uint64_t durable() const { return durable_; }  // the last log index on this node's disk

    /// Records that this node's backup has all writes acknowledged before `time`; 0: no backup yet.
    void set_current_as_of(Stamp time) { current_as_of_ = time; }
    /// Adds this backup node's state (copying, paused or following) and its lag to `health`.
    void describe(broker::NodeHealth& health, Stamp now) const;

    /// A callback, set at start-up, that returns whether this node lacks a key rotation's new key.
    std::function<bool(const broker::RotationState&)> lacks_secrets;

private:
    bool must_wait(const raft::Entry& entry);

    bool is_whole_;
    std::atomic<Stamp> current_as_of_{};
    std::atomic<std::uint64_t> allowed_ = 0, durable_ = 0;
    std::atomic<bool> is_waiting_ = false, awaits_secrets_ = false, needs_snapshot_ = false;
};

}  // namespace cmq::node
