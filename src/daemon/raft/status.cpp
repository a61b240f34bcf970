// A summary of a group's state.

#include "raft/parts.h"

namespace cmq::raft {

GroupStatus status(const State& state, Steady now) {
    GroupStatus group{state.role,       state.leader,  state.hard.term,       state.commit,
                      state.log.last(), state.durable, state.leading.secured, {}};
    const auto& configuration = state.configuration();
    const bool leading = state.role == Role::leader;
    const bool own_in_sync = leading && state.leading.own.copy == Peer::Copy::in;
    group.peers.push_back({state.self, state.durable, is_voter(configuration, state.self),
                           own_in_sync, state.complete, true});
    for (const auto& peer : state.leading.peers) {
        group.peers.push_back({peer.id, peer.match, is_voter(configuration, peer.id),
                               peer.copy == Peer::Copy::in, peer.complete,
                               now - peer.heard < state.options.election});
    }
    for (const auto& peer : state.leading.incoming) {
        group.incoming.push_back({peer.id, peer.match, false, false,
                                  peer.complete && !peer.snapshot_asked,
                                  now - peer.heard < state.options.election});
    }
    return group;
}

}  // namespace cmq::raft
