// engine/serve/commands.h: commands of clients and of this node on their way through the log.
//
//     submitted ──► put into an entry ──► committed ──► applied ──► on enough disks (D9): answered
//         └── this node does not lead: held until it knows who does (engine/serve/held_requests.h),
//         then
//             refused with that node's name, or served if it is this one (Group::advance)
//
// A commit carries whatever arrived while the one before was written (D4).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "engine/catch_up/bodies.h"
#include "engine/serve/held_requests.h"
#include "engine/serve/proposals.h"

namespace cmq::engine {

class Commands {
public:
    Commands(GroupContext& group, Consensus& consensus, Bodies& bodies)
        : group_(group), consensus_(consensus), bodies_(bodies) {}

    /// Whether clients may be served: this node leads, the format is recent enough, the state
    /// knows what time it is, and the replicas have had time to acknowledge a new leader.
    bool is_open() const;
    /// Whether this node may write commands other than those that raise the format.
    bool may_write() const { return consensus_.leads() && group_.has_working_format(); }

    std::optional<broker::Reason> refuses(const Proposal& proposal) const;
    void submit(Proposal&& proposal, Continuation&& done);
    /// Reads the state, once a majority agrees that this node leads.
    void submit(Look look, Continuation done);
    void refuse(const Continuation& done, broker::Reason reason) const;

    /// Queues a command, without the checks of `submit`; `propose` takes it at the end of this
    /// turn. This node leads.
    void enqueue(EncodedCommand&& command, Origin&& origin);
    /// `command` may point into `origin`.
    void enqueue(const broker::Command& command, Origin&& origin);
    void abandon(Ticket receive) { proposals_.abandon(receive); }

    // Requests that wait until a leader is known (engine/serve/held_requests.h).
    void hold(Submit event);
    void hold(Waiter waiter);
    bool holds_any() const { return !held_.is_empty(); }
    void drop_held(Ticket ticket) { held_.drop(ticket); }
    std::vector<Submit> take_held() { return held_.take_all(); }
    /// Takes those that need not wait any more: to be served if this node leads, else refused.
    std::vector<Submit> take_ready() { return held_.take_ready(known_leader(), group_.now()); }

    /// Queues commands that tell the state what time it is, and that something is due by then.
    void tell_time();
    /// The next commit has a message that a receiver waits for (engine/serve/group_commit.h).
    void hurry() { proposals_.hurry(); }
    bool may_propose() const;  // whether a commit may begin now
    void propose();
    std::optional<Steady> next_wake() const;
    bool has_pending() const { return proposals_.has_pending(); }
    std::size_t in_log() const { return proposals_.in_log(); }  // entries that are not applied

    /// An entry is about to be applied: returns the origin of each of its commands.
    std::vector<Origin> take_origins(const raft::Entry& entry, std::size_t commands) {
        return proposals_.take_origins(entry, commands);
    }
    void tick_applied() { is_tick_proposed_ = false; }
    /// Answers once the entry is on as many disks as was promised (D9).
    void answer_once_secured(Proposals::Applied&& applied) {
        proposals_.answer_once_secured(std::move(applied));
    }
    void release_secured();
    /// Gives the deferred answers that have waited long enough.
    void release_overdue();
    void give_up_hopeless();

    void lose_lead();

private:
    raft::NodeId known_leader() const;
    void hold(Proposals::Pending pending);
    void propose_one_commit();
    void found();
    void release_deferred();

    GroupContext& group_;
    Consensus& consensus_;
    Bodies& bodies_;
    Proposals proposals_;
    HeldRequests held_;
    bool is_tick_proposed_ = false;
};

}  // namespace cmq::engine
