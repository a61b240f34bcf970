// node/copy_guard.h: holds back Raft traffic that would make the continuous backup of `cmq backup
// --follow` unfit for a restore (D13h). Thread-safe.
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
    /// `is_whole` says that the backup is complete. An incomplete backup accepts all traffic.
    explicit CopyGuard(bool is_whole) : is_whole_(is_whole) {}

    /// Truncates an incoming Raft append before the first entry that the backup must not store yet.
    void filter(raft::Message& message);
    /// Returns whether the node may send `message`. The node stays silent while an entry is held
    /// back, because a reply would make the leader resend that entry endlessly.
    bool may_send(const raft::Message& message);
    /// Returns whether to accept a peer's request. A complete backup refuses a snapshot, which
    /// would replace its state long before the message bodies have arrived.
    bool may_take(std::string_view bulk_request);

    /// Lets the backup store log entries up to `index` that change nodes, shards or queue owners.
    void allow(std::uint64_t index) {
        allowed_ = index;
        is_waiting_ = false;
    }
    bool is_waiting() const { return is_waiting_; }
    bool awaits_secrets() const { return awaits_secrets_; }
    bool needs_snapshot() const { return needs_snapshot_; }
    std::uint64_t durable() const { return durable_; }  // the last log index on this node's disk

    /// Records that the restorable backup has all writes acknowledged before `time`; 0: no backup.
    void set_current_as_of(Stamp time) { current_as_of_ = time; }
    /// Adds the status of this backup to the node's health report.
    void describe(broker::NodeHealth& health, Stamp now) const;

    /// Returns whether the node lacks the root key of a secrets rotation. It is set at start-up.
    std::function<bool(const broker::RotationState&)> lacks_secrets;

private:
    bool must_wait(const raft::Entry& entry);

    bool is_whole_;
    std::atomic<Stamp> current_as_of_{};
    std::atomic<std::uint64_t> allowed_ = 0, durable_ = 0;
    std::atomic<bool> is_waiting_ = false, awaits_secrets_ = false, needs_snapshot_ = false;
};

}  // namespace cmq::node
