// Giving up leadership on purpose [3.10].

#include "raft/parts.h"

namespace cmq::raft {
namespace {

bool may_take_over(const State& state, NodeId node, Steady now) {
    const auto* peer = find_peer(state, node);
    return peer && peer->complete && !peer->stands_back && is_voter(state.configuration(), node) &&
           now - peer->heard < state.options.election;
}

NodeId best_successor(const Step& step) {
    NodeId best;
    Index furthest;
    for (const auto& peer : step.state.leading.peers) {
        if (!may_take_over(step.state, peer.id, step.now) ||
            (best != NodeId{} && peer.match <= furthest))
            continue;
        best = peer.id;
        furthest = peer.match;
    }
    return best;
}

}  // namespace

std::vector<NodeId> successors(const State& state, Steady now) {
    std::vector<NodeId> nodes;
    for (const auto& peer : state.leading.peers)
        if (may_take_over(state, peer.id, now) && keeps_up(peer)) nodes.push_back(peer.id);
    return nodes;
}

/// From now on proposals are refused, until the successor leads or an election timeout has passed.
void on(Step& step, const Transfer& transfer) {
    auto& state = step.state;
    if (!leads(state)) return;
    const auto to = transfer.to == NodeId{} ? best_successor(step) : transfer.to;
    if (!may_take_over(state, to, step.now)) return;
    state.leading.handover = {to, step.now + state.options.election};
    hand_over_when_ready(step);
}

void on(Step& step, const StandBack&) {
    step.state.stands_back = true;
    tell_leader(step);
    on(step, Transfer{});
}

void on(Step& step, const Leave&) {
    step.state.leaves = true;
    on(step, StandBack{});
}

/// The successor needs our whole log, or it could lose the election. All proposals must be secured
/// first, because their clients get no answer once this node stops leading. A slow copy delays this
/// until it is out of sync at most, which does not count against the successor's time. TimeoutNow
/// may be lost, so each heartbeat repeats it.
void hand_over_when_ready(Step& step) {
    auto& state = step.state;
    auto& handover = state.leading.handover;
    if (!handover) return;
    const auto* peer = find_peer(state, handover->to);
    if (!peer) return;
    const auto last = state.log.last();
    const bool can_win = peer->match == last && state.commit == last;
    const bool waits_for_copies = secured(state) < last && !lacks_copies(state);
    if (can_win && waits_for_copies) handover->until = step.now + state.options.election;
    const bool ready =
        (can_win && !waits_for_copies) || planted(state, Planted::timeout_now_ignores_log);
    if (ready) send(step, peer->id, state.hard.term, TimeoutNow{});
}

}  // namespace cmq::raft
