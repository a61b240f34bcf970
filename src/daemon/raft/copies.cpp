// Which nodes are synchronous copies, and what is on disk at all of them (D9). Learners can be
// copies, too: in a cluster of two nodes, one is a learner.
//
//     out --keeps up for sync_patience--> joining --has all that was answered--> in
//      ^                                     |                                    |
//      +--- lacks entries of sync_patience ago, lacks bodies, or is about to stop -+

#include "raft/parts.h"

namespace cmq::raft {
namespace {

bool is_complete(const State& state, const Peer& peer) {
    if (planted(state, Planted::in_sync_counts_incomplete)) return true;
    return peer.complete && !peer.snapshot_asked;  // a snapshot brings no bodies (D2)
}

/// Adds a milestone. The first one kept is the latest that is at least sync_patience old.
void pass_milestone(Step& step) {
    auto& state = step.state;
    auto& all = state.leading.milestones;
    all.push_back({step.now, state.log.last(), state.commit});
    while (all.size() > 1 && step.now - all[1].at >= state.options.sync_patience)
        all.erase(all.begin());
}

/// Whether the peer lacks an entry that was in our log sync_patience ago.
bool lags(const Step& step, const Peer& peer) {
    const auto& oldest = step.state.leading.milestones.front();
    return step.now - oldest.at >= step.state.options.sync_patience && peer.match < oldest.last;
}

/// The commit index of two thirds of sync_patience ago. That is a stricter test than `lags`, but
/// one that a disk with slow syncs can pass.
Index committed_before(const Step& step) {
    const auto& milestones = step.state.leading.milestones;
    if (milestones.empty()) return step.state.commit;
    const auto then = step.now - step.state.options.sync_patience * 2 / 3;
    auto committed = milestones.front().commit;
    for (const auto& milestone : milestones)
        if (milestone.at <= then) committed = milestone.commit;
    return committed;
}

/// A peer that is out starts joining once it has had everything up to `committed` at each heartbeat
/// for sync_patience.
void judge(Step& step, Peer& peer, Index committed) {
    auto& state = step.state;
    const bool complete = is_complete(state, peer);
    if (!complete || lags(step, peer)) peer.copy = Peer::Copy::out;
    if (!complete || peer.match < committed) peer.keeps_up_since = Steady::max();
    if (!complete || peer.match < committed || peer.copy != Peer::Copy::out) return;
    peer.keeps_up_since = std::min(peer.keeps_up_since, step.now);
    if (step.now - peer.keeps_up_since >= state.options.sync_patience)
        peer.copy = Peer::Copy::joining;
}

/// Our own disk is a copy like the others: if it hangs, a majority can commit without it.
void look_at_own_disk(State& state) {
    state.leading.own.match = own_match(state);
    state.leading.own.complete = state.complete;
}

/// Our own disk lacks entries that were committed sync_patience ago, so a majority has them. If all
/// disks are equally slow this is false, and another leader would do no better.
bool is_outpaced(const Step& step) {
    const auto& leading = step.state.leading;
    const auto& oldest = leading.milestones.front();
    return step.now - oldest.at >= step.state.options.sync_patience &&
           leading.own.match < oldest.commit;
}

/// The lowest match of the copies that `counts` selects, at most the commit index.
template <class Counts>
Index lowest_match(const State& state, Counts counts) {
    auto lowest = state.commit;
    const auto consider = [&](const Peer& peer) {
        if (counts(peer)) lowest = std::min(lowest, peer.match);
    };
    if (is_voter(state.configuration(), state.self)) consider(state.leading.own);
    for (const auto& peer : state.leading.peers) consider(peer);
    return lowest;
}

Index copied(const State& state) {
    if (planted(state, Planted::secured_ignores_slow)) return state.commit;
    switch (state.options.copies) {
        case Copies::majority:
            return state.commit;
        case Copies::all:
            return lowest_match(state, [&](const Peer& peer) {
                return keeps_up(peer) || is_voter(state.configuration(), peer.id);
            });
        case Copies::in_sync:
            return lowest_match(state, [](const Peer& peer) { return keeps_up(peer); });
    }
    return {};
}

}  // namespace

bool keeps_up(const Peer& peer) { return peer.copy != Peer::Copy::out; }

void judge_copies(Step& step) {
    auto& leading = step.state.leading;
    const auto committed = committed_before(step);
    pass_milestone(step);
    look_at_own_disk(step.state);
    const bool own_disk_counts = planted(step.state, Planted::own_disk_always_counts);
    if (!own_disk_counts) judge(step, leading.own, committed);
    leading.outpaced = !own_disk_counts && is_outpaced(step);
    for (auto& peer : leading.peers) judge(step, peer, committed);
    advance_secured(step.state);
}

/// The first copies of a new leader are the peers that acknowledge its no-op within sync_patience.
/// A peer that reports it cannot be a copy stops counting immediately: a node that stops on purpose
/// must not delay answers until it is missed. If such a report arrives late, after the peer has
/// restarted, the peer can be a copy again one heartbeat and sync_patience later.
void review_copy(Step& step, Peer& peer) {
    const auto& state = step.state;
    const auto& leading = state.leading;
    if (!is_complete(state, peer)) {
        peer.copy = Peer::Copy::out;
        peer.keeps_up_since = Steady::max();
        return;
    }
    const bool begins = step.now - leading.since < state.options.sync_patience;
    if (peer.copy == Peer::Copy::out && begins && peer.match >= leading.term_start)
        peer.copy = Peer::Copy::joining;
}

/// `secured` never falls. It waits for a joining copy, which is in sync once it has everything up
/// to `secured`.
void advance_secured(State& state) {
    auto& leading = state.leading;
    look_at_own_disk(state);
    leading.secured = std::max(leading.secured, copied(state));
    const auto admit = [&](Peer& peer) {
        if (peer.copy == Peer::Copy::joining && peer.match >= leading.secured)
            peer.copy = Peer::Copy::in;
    };
    admit(leading.own);
    for (auto& peer : leading.peers) admit(peer);
}

Index secured(const State& state) { return state.leading.secured; }

/// While nothing is sent, a node that is down stays among those that must have each entry.
std::size_t copies_in_sync(const State& state, Steady now) {
    if (state.role != Role::leader) return 0;
    const auto others = std::ranges::count_if(state.leading.peers, [&](const Peer& peer) {
        return peer.copy == Peer::Copy::in && now - peer.heard < state.options.election;
    });
    const bool own =
        is_voter(state.configuration(), state.self) && state.leading.own.copy == Peer::Copy::in;
    return static_cast<std::size_t>(others) + (own ? 1 : 0);
}

bool lacks_copies(const State& state) {
    const auto lacks = [&](const Peer& peer) {
        return is_voter(state.configuration(), peer.id) && !keeps_up(peer);
    };
    return state.options.copies == Copies::all && state.role == Role::leader &&
           (lacks(state.leading.own) || std::ranges::any_of(state.leading.peers, lacks));
}

/// A voter that acknowledges the no-op later than sync_patience needs another sync_patience to
/// join.
bool awaits_copies(const State& state, Steady now) {
    return lacks_copies(state) && now - state.leading.since < 3 * state.options.sync_patience;
}

bool own_disk_keeps_up(const State& state) {
    return state.role == Role::leader && keeps_up(state.leading.own);
}

bool is_outpaced(const State& state) { return state.leading.outpaced; }

}  // namespace cmq::raft
