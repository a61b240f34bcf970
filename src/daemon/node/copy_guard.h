// node/copy_guard.h: keeps a backup node (`cmq backup --follow`) restorable. It holds back Raft
// entries and snapshots that refer to data which the backup does not have yet. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

#include "api/cluster.h"
#include "broker/rotation.h"
#include "raft/messages.h"

namespace cmq::node {

/// Holds back Raft traffic that would leave a continuous backup unfit for a restore.
class CopyGuard {
public:
    /// `is_whole`: this backup node has finished its initial copy. If not, nothing is held back.
    explicit CopyGuard(bool is_whole) : is_whole_(is_whole) {}

    /// Truncates a Raft append before the first entry that needs data which this backup node lacks.
    void filter(raft::Message& message);
    /// Returns whether this backup node may send `message`. It stays silent while it rejects a log
    /// entry about a shard not yet backed up, because each reply makes the leader resend the entry.
    bool may_send(const raft::Message& message);
    /// Returns false for a Raft snapshot once this backup node has its initial copy. Snapshots omit
    /// message bodies, so installing one would leave the backup unusable until they are fetched.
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
