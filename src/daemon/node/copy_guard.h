// node/copy_guard.h: keeps from the node of `cmq backup --follow` whatever would leave its copy
// unfit for a restore (D13h). Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

#include "api/cluster.h"
#include "broker/rotation.h"
#include "raft/messages.h"

namespace cmq::node {

class CopyGuard {
public:
    /// A copy that is not whole yet takes everything.
    explicit CopyGuard(bool is_whole) : is_whole_(is_whole) {}

    /// Cuts an append before the first entry that has to wait.
    void filter(raft::Message& message);
    /// While an entry waits the node is silent, or the leader would send it again and again.
    bool may_send(const raft::Message& message);
    /// A snapshot would replace the state long before its bodies have arrived.
    bool may_take(std::string_view bulk_request);

    /// Lets entries up to `index` change the directory, or the owners of names.
    void allow(std::uint64_t index) {
        allowed_ = index;
        is_waiting_ = false;
    }
    bool is_waiting() const { return is_waiting_; }
    bool awaits_secrets() const { return awaits_secrets_; }
    bool needs_snapshot() const { return needs_snapshot_; }
    std::uint64_t durable() const { return durable_; }  // the last entry that is on this disk

    /// The copy that can be restored has all that was acknowledged before `time`; 0: there is none.
    void set_current_as_of(Stamp time) { current_as_of_ = time; }
    /// Adds what the cluster shows of this backup.
    void describe(broker::NodeHealth& health, Stamp now) const;

    /// Whether the node lacks the root key of that rotation. The node sets it as it starts.
    std::function<bool(const broker::RotationState&)> lacks_secrets;

private:
    bool must_wait(const raft::Entry& entry);

    bool is_whole_;
    std::atomic<Stamp> current_as_of_{};
    std::atomic<std::uint64_t> allowed_ = 0, durable_ = 0;
    std::atomic<bool> is_waiting_ = false, awaits_secrets_ = false, needs_snapshot_ = false;
};

}  // namespace cmq::node
