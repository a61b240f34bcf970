// Committing: an entry is committed once an entry of the leader's own term, at or after it, is on
// disk at a majority [3.6.2].

#include "raft/parts.h"

namespace cmq::raft {
namespace {

/// A leader that is no longer a voter leads until that change is committed, without counting itself
/// [4.2.2].
void after_commit(Step& step) {
    auto& state = step.state;
    if (is_voter(state.configuration(), state.self)) return;
    if (state.commit >= state.configurations.back().first)
        become_follower(step, state.hard.term, NodeId{});
}

}  // namespace

Index own_match(const State& state) {
    if (planted(state, Planted::leader_counts_unwritten)) return state.log.last();
    return state.durable;
}

void advance_commit(Step& step) {
    auto& state = step.state;
    if (state.role != Role::leader) return;
    const auto index = reached_by_majority(state, [&](NodeId voter) {
        const auto* peer = find_peer(state, voter);
        if (voter == state.self) return own_match(state);
        return peer ? peer->match : Index{};
    });
    const bool own_term =
        index >= state.leading.term_start || planted(state, Planted::commit_old_term);
    if (own_term) state.committed = std::max(state.committed, index);
    const bool more = state.committed > state.commit;
    commit_to(step, state.committed);
    advance_secured(state);
    if (more) after_commit(step);
}

/// After a restart there may be thousands of committed entries. Applying them all at once would
/// keep this node from replying for so long that a new leader steps down.
void commit_to(Step& step, Index index) {
    auto& state = step.state;
    state.committed = std::max(state.committed, index);
    if (state.commit == state.committed) return;
    const auto count =
        std::min(state.committed.value - state.commit.value, state.options.apply_entries_max);
    const Index end{state.commit.value + count};
    step.output.apply.reserve(count);
    while (state.commit < end) {
        state.commit = next(state.commit);
        const auto* entry = state.log.find(state.commit);
        state.recent_bytes += weight_of(*entry);
        step.output.apply.push_back(*entry);
    }
    forget_old_entries(state);
}

/// Entries that are not on disk yet stay in memory: they could not be read back for followers.
void forget_old_entries(State& state) {
    const auto& members = state.configuration();
    const bool alone =
        members.voters.size() + members.learners.size() + members.incoming.size() <= 1;
    const auto budget = alone ? 0 : state.options.recent_bytes;
    const auto last = std::min(state.commit, state.durable);
    while (state.recent_bytes > budget && state.log.floor() < last) {
        const auto oldest = next(state.log.floor());
        state.recent_bytes -= weight_of(*state.log.find(oldest));
        state.log.forget(oldest);
    }
}

}  // namespace cmq::raft
