// engine/members/administration.h: the cluster's own affairs: who belongs to it, where they are,
// who is the leader, which version of the formats is in force; and what the rest of this node is
// told of it.
#pragma once

#include <optional>
#include <vector>

#include "engine/catch_up/snapshots.h"
#include "engine/core/push_watch.h"
#include "engine/members/digests.h"
#include "engine/members/directory_watch.h"
#include "engine/members/membership.h"
#include "engine/members/succession.h"
#include "engine/serve/commands.h"

namespace cmq::engine {

class Administration {
public:
    Administration(GroupContext& group, Consensus& consensus, Commands& commands,
                   const Snapshots& snapshots)
        : group_(group),
          consensus_(consensus),
          commands_(commands),
          snapshots_(snapshots),
          directory_(group.options.self),
          digests_(group, consensus) {}

    void submit(ClusterRequest request, Continuation done);

    // What another node asks or says.
    void answer(raft::NodeId from, const StandBack&, const BulkReply& reply);
    void answer(raft::NodeId from, const DirectoryWanted&, const BulkReply& reply);
    void answer(raft::NodeId from, const OwnRow& own, const BulkReply& reply);
    void answer(raft::NodeId from, const DigestsWanted&, const BulkReply& reply);

    const broker::NodeEntry& self() const { return directory_.self(); }
    void set_self(SetSelf one) {
        directory_.set_self(std::move(one.self));
        directory_.heard(group_.state, one.known);
    }
    /// Questions reach that node from now on.
    void reached(raft::NodeId node);
    void leave();  // this node stops soon

    /// Call after each command. Returns false if this program does not know the format in force.
    bool take_format();
    void entry_applied() { digests_.entry_applied(); }
    /// Call after each step of consensus, before anybody is answered.
    void tell_tenants();

    /// Does what time and earlier events have made due.
    void advance();
    std::optional<Steady> next_wake() const;
    void lose_lead();

    broker::NodeView view_of(const broker::NodeEntry& node, const raft::GroupStatus& status) const;

private:
    void begin(const broker::DescribeCluster&, const Continuation& done);
    void begin(const AddNode& add, const Continuation& done);
    void begin(const broker::RemoveNode& remove, const Continuation& done);
    void begin(const broker::TransferLead& transfer, const Continuation& done);
    void begin(const broker::DrainNode& drain, const Continuation& done);

    void tell_directory();
    void tell_push();
    void correct_own_row();
    void tell_the_silent();
    void change_members();
    void remove_revoked_backup();
    void raise_format();
    void repair_query_limits();
    bool needs_disk_space() const;
    void end_added_history();
    std::optional<std::uint64_t> budget_to_trim_to() const;
    void trim_history();
    void end_transfers();
    void give_up_lead();

    void make(const raft::Change& change);
    void make(const raft::Transfer& transfer);
    void make(Forget forget);
    void make(const Settled& settled);
    bool give_lead(raft::NodeId to, std::chrono::milliseconds patience);
    std::vector<raft::NodeId> stand_ins() const;
    GroupView group_view() const;
    broker::ClusterView cluster_view() const;

    GroupContext& group_;
    Consensus& consensus_;
    Commands& commands_;
    const Snapshots& snapshots_;
    Membership membership_;
    Succession succession_;
    DirectoryWatch directory_;
    Digests digests_;
    PushWatch push_;
    std::optional<LogIndex> tenants_told_;  // TenantsView::as_of
    bool removes_backup_ = false;
    bool checks_query_limits_ = true;  // false while a repair is under way, and once none is needed
    Steady tell_again_;                // when to tell silent nodes once more where this one is
    Steady end_history_again_;         // Steady::max() while EndAddedHistory is under way
    Steady trim_again_;                // Steady::max() while TrimHistory is under way
};

}  // namespace cmq::engine
