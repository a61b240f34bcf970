// raft/parts.h: what the .cpp files of this module share. Other modules include core.h.
#pragma once

#include <algorithm>
#include <array>
#include <functional>
#include <string>
#include <utility>

#include "raft/core.h"

namespace cmq::raft {

/// One call of `step` on its way through the module.
struct Step {
    State& state;
    Steady now;
    Output& output;
    Index cut_from = {};  // entries from here on are replaced in the log on disk
};

inline bool planted(const State& state, Planted rule) { return state.options.planted == rule; }

// core.cpp
template <class Body>
void send(Step& step, NodeId to, Term term, Body body) {
    step.output.send.push_back({step.state.self, to, term, std::move(body)});
}
void damage(Step& step, std::string what);

// election.cpp: terms and votes
void become_follower(Step& step, Term term, NodeId leader);
void wait_for_leader(Step& step);     // restarts the election timer
void hasten_pre_vote(Step& step);     // shortens that wait; see Options::pre_vote_speedup
void elect_when_due(Step& step);      // on Tick, unless this node leads
void keep_vote_promises(Step& step);  // sends votes and vote requests that waited for the disk
bool heard_leader(const Step& step);  // within an election timeout
bool may_campaign(const State& state);
void on(Step& step, const Message& message, const VoteRequest& request);
void on(Step& step, const Message& message, const VoteReply& reply);
void on(Step& step, const Message& message, const TimeoutNow&);

// follower.cpp: appends received
void on(Step& step, const Message& message, const Append& append);
void keep_append_promises(Step& step);  // acknowledges entries that waited for the disk
void tell_leader(Step& step);           // replies unasked, once this node's term is on disk

// leader.cpp: appends sent
void become_leader(Step& step);
void stop_leading(Step& step);
void lead_on(Step& step);  // on Tick, if this node leads
void append(Step& step, Kind kind, Blob payload);
void broadcast(Step& step);  // a heartbeat that begins a new round
void heartbeat(Step& step, Peer& peer);
void feed(Step& step, Peer& peer);  // sends the entries that it lacks, as far as the window allows
void feed_all(Step& step);
void on(Step& step, const Loaded& loaded);

// replies.cpp: replies to appends
void on(Step& step, const Message& message, const AppendReply& reply);

// commit.cpp
void advance_commit(Step& step);          // on a leader: counts copies
void commit_to(Step& step, Index index);  // hands out newly committed entries to be applied
void forget_old_entries(State& state);
Index own_match(const State& state);

// reads.cpp
void on(Step& step, const Read& read);
void confirm_reads(Step& step);
void refuse_reads(Step& step);

// handover.cpp
void on(Step& step, const Transfer& transfer);
void on(Step& step, const StandBack&);
void on(Step& step, const Leave&);
void hand_over_when_ready(Step& step);

// membership.cpp
void on(Step& step, const Change& change);
void adopt_configuration(State& state, Index index, Configuration configuration, Steady now);
void roll_back_configurations(State& state, Index from);
void update_peers(State& state, Steady now);

// snapshot.cpp
void on(Step& step, const Installed& installed);
void on(Step& step, const SnapshotSent& sent);
void ask_snapshot(Step& step, Peer& peer);

// fork.cpp
void on(Step& step, const Feed& feeding);
void on(Step& step, const Fork& fork);
void on(Step& step, const Fence&);

// copies.cpp
void judge_copies(Step& step);             // at each heartbeat
void review_copy(Step& step, Peer& peer);  // at each reply of `peer`
void advance_secured(State& state);
bool keeps_up(const Peer& peer);

// A leader's record of another node, member or incoming; null if there is none.
Peer* find_peer(State& state, NodeId node);
const Peer* find_peer(const State& state, NodeId node);

/// The highest value that a majority of the voters has reached; `of(voter)` returns one voter's.
template <class Of>
auto reached_by_majority(const State& state, Of of) {
    std::array<decltype(of(NodeId{})), voters_max> values;
    std::size_t count = 0;
    for (const auto voter : state.configuration().voters) values[count++] = of(voter);
    const auto needed = majority_of(state.configuration());
    if (planted(state, Planted::learner_counts))
        for (const auto learner : state.configuration().learners)
            if (count < voters_max) values[count++] = of(learner);
    std::sort(values.begin(), values.begin() + static_cast<std::ptrdiff_t>(count),
              std::greater<>{});
    return values[needed - 1];
}

}  // namespace cmq::raft
