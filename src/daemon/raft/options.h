// raft/options.h: the options of consensus.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

namespace cmq::raft {

/// Which copies an answer waits for (D9). An entry is always committed by a majority.
enum class Copies {
    in_sync,   // every member that keeps up, learners included
    majority,  // only the majority that commits
    all,       // as in_sync, and every voter; proposals are refused while a voter does not keep up
};

/// Bugs that tests plant to prove that they would be noticed. Only tests set this.
enum class Planted {
    none,
    // votes [3.4, 3.6.1]
    vote_twice,               // a node votes for several candidates in one term
    forget_vote_on_term,      // a node forgets its vote when a leader appears in the same term
    vote_without_log_check,   // a candidate with an older log gets votes
    vote_before_durable,      // a vote is sent before it is on disk
    own_vote_before_durable,  // a candidate asks for votes before its own is on disk
    timeout_now_ignores_log,  // a handover ignores whether the successor has the whole log
    // replication [3.5, 3.6.2]
    commit_old_term,          // an old term's entry is committed by counting copies
    leader_counts_unwritten,  // the leader counts itself for entries not yet on its disk
    ack_unverified,           // entries not compared with this leader's log are acknowledged
    ack_before_durable,       // entries not yet on disk are acknowledged
    durable_across_cut,       // an entry that a write in flight replaces counts as durable
    truncate_committed,       // a late copy of an append cuts off the entries after it
    no_term_check_on_append,  // an append of an earlier term's leader is accepted
    stale_reply_counts,       // an acknowledgement of an earlier term counts
    // reads [6.4]
    read_before_own_term,  // the leader answers before it knows what is committed
    read_without_round,    // the leader answers without checking that it still leads
    // membership [4.1]
    change_before_noop,             // allowed before an entry of the leader's term is committed
    two_changes_at_once,            // allowed before the last change is committed
    configuration_not_rolled_back,  // a change stays in force after its entry was cut off
    learner_counts,                 // learners count toward a majority
    // snapshots [5]
    snapshot_goes_back,                // a snapshot below the commit index is accepted
    snapshot_drops_acknowledged_tail,  // matching entries above a snapshot are dropped
    // copies (D9)
    in_sync_counts_incomplete,  // a node without its bodies counts as a copy
    secured_ignores_slow,       // an answer waits only for the majority that commits
    own_disk_always_counts,     // the leader's disk stays a copy, however slow it is
};

struct Options {
    std::chrono::milliseconds heartbeat{50};
    std::chrono::milliseconds election{300};  // each timeout is drawn from [election, 2 * election)
    std::size_t window_messages = 64;         // appends in flight to one follower
    std::size_t window_bytes = 8u << 20;      // entries in flight to one follower
    std::size_t append_bytes_max = 1u << 20;  // of one message; a larger entry goes alone
    std::size_t recent_bytes = 32u << 20;     // committed entries kept in memory for followers
    std::size_t apply_entries_max = 64;       // of one output
    /// Answers stop waiting for a copy that lags by more than this (D9).
    std::chrono::milliseconds sync_patience{300};
    Copies copies = Copies::in_sync;
    Planted planted = Planted::none;
    /// A node that has just started, or whose pre-vote found no majority, asks for pre-votes this
    /// many times as often. They disturb no leader, so they need not wait for a long timeout.
    int pre_vote_speedup = 1;
};

/// Returns the options for an election timeout. A longer one stands for a slower network, so a copy
/// may lag for longer, too. Heartbeats do not slow down: they also tell followers what is
/// committed.
inline Options options_for(std::chrono::milliseconds election, int timer_speedup) {
    const Options defaults;
    Options options;
    options.election = election;
    options.heartbeat = std::min(defaults.heartbeat, election / 6);
    options.sync_patience = std::max(defaults.sync_patience, election / timer_speedup);
    options.pre_vote_speedup = std::max(1, static_cast<int>(election / defaults.election));
    return options;
}

}  // namespace cmq::raft
