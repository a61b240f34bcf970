// engine/core/consensus.h: runs the rules of Raft (src/daemon/raft) for one group, and does what
// they ask for.
//
//     messages, time, proposals ──► raft::step ──► write, send, load
//                                        └───────► apply what is committed
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "engine/core/context.h"
#include "raft/core.h"

namespace cmq::engine {

class Consensus {
public:
    /// What a step leads to besides writes and messages, in this order.
    struct Outcomes {
        std::function<void(const raft::Entry&)> apply;  // committed
        std::function<void()> stepped;                  // role and copies may have changed
        std::function<void(raft::NodeId)> send_state;   // to a peer that is too far behind
        /// Called alone: a state from the leader replaces ours, and the log.
        std::function<void(raft::Output)> install;
    };
    Consensus(GroupContext& group, raft::Start start, Outcomes outcomes);

    const raft::State& raft() const { return raft_; }
    bool leads() const { return raft::leads(raft_); }
    std::vector<raft::NodeId> others() const;  // members of the group, voters first
    ShardLabel label() const { return label_of(raft_.configuration(), raft_.self); }
    /// Whether this node leads, and feeds `node` as an incoming one.
    bool feeds(raft::NodeId node) const;
    unsigned writing() const { return static_cast<unsigned>(writing_.size()); }
    const AckTimes& ack_times() const { return ack_times_; }
    /// Whether a follower may write these entries or bodies, after all that is not written yet.
    /// is_needed  the others may depend on it, so it may use two thirds of the floor
    bool has_room_for(const std::vector<raft::Entry>& entries, bool is_needed) const;
    /// Returns that of this node. A leader's is no better than that of the best majority it hears.
    DiskLevel disk_level() const;
    /// Returns the latest note of each node that is short of disk space.
    const std::map<raft::NodeId, JournalNote>& low_disks() const { return low_disks_; }
    /// Returns whether the disk of this node, or of a replica that it leads, nears its reserve.
    bool is_any_disk_near_reserve() const;
    /// Returns the smallest budget for automatic history among this node and the replicas that it
    /// leads, if that budget is below `used_bytes`.
    std::optional<std::uint64_t> exceeded_history_budget(std::uint64_t used_bytes) const;

    void step(const raft::Input& input);
    void tick();  // if it is time
    /// Tells `then` whether a majority confirms that this node leads. By then all that was answered
    /// before this call is applied here.
    void confirm_lead(std::function<void(bool)> then);
    void confirm_nothing() { confirms_.answer_all(false); }

    void take(FromPeer event);
    void take(raft::Loaded event);

    void write(WriteJob job);
    void write_ended();  // one of them
    /// Goes with each message to another node.
    JournalNote note_for(raft::NodeId to) const;

private:
    /// What another node said about its disk in its latest note.
    struct PeerDisk {
        bool nears_reserve = false;
        std::uint64_t history_bytes = 0;  // 0 if the note's format has no budget
    };

    bool takes_backup(raft::NodeId node) const;
    void hand_out(raft::Output output, Steady now);
    void write(raft::Output& output);
    void load(const raft::Load& wanted);
    void load_in_turn(const raft::Load& wanted);
    void give(const raft::Loaded& loaded);
    bool listens_to(const FromPeer& event);
    bool has_room_for(const raft::Append& append, const JournalNote& note) const;

    GroupContext& group_;
    raft::State raft_;
    const Outcomes outcomes_;
    std::deque<std::uint64_t> writing_;  // bytes of the bodies in each write job not answered
    Callbacks<bool> confirms_;           // requests that must know whether we still lead
    std::map<raft::NodeId, JournalNote> low_disks_;
    std::map<raft::NodeId, PeerDisk> peer_disks_;
    AckTimes ack_times_;
};

}  // namespace cmq::engine
