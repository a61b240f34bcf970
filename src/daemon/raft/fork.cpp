// A log that divides: incoming nodes follow it up to an entry, and go on from there as a group of
// their own. The shell decides when that is safe (engine/split/splitter.h).

#include <limits>

#include "base/result.h"
#include "raft/parts.h"

namespace cmq::raft {
namespace {

/// A fence is stored as a vote for a node that cannot exist. It lasts, as the term stands still.
constexpr NodeId fence_vote{std::numeric_limits<std::uint64_t>::max()};

/// The first voter campaigns after this many heartbeats: the others fork at about the same time,
/// and clients wait for a leader.
constexpr int head_start_heartbeats = 2;

}  // namespace

bool is_fenced(const State& state) { return state.hard.vote == fence_vote; }

void on(Step& step, const Feed& feeding) {
    auto& leading = step.state.leading;
    if (step.state.role != Role::leader) return;
    leading.feed_limit = feeding.up_to;
    for (auto& peer : leading.incoming) feed(step, peer);
}

/// All founders append the same entries. They are committed like any entries of an earlier term:
/// with the first leader's no-op.
void on(Step& step, const Fork& fork) {
    auto& state = step.state;
    const auto end = state.log.last();
    CMQ_CHECK(!is_member(state.configuration(), state.self) && state.durable == end);
    CMQ_CHECK(!fork.entries.empty() && fork.entries.back().kind == Kind::configuration);
    for (const auto& entry : fork.entries) {
        CMQ_CHECK(entry.chain == chain_of(entry.kind, *entry.payload, state.log.chain()));
        state.log.append(entry);
        step.output.append.push_back(entry);
    }
    auto configuration = decode_configuration(*fork.entries.back().payload);
    CMQ_CHECK(configuration);
    adopt_configuration(state, state.log.last(), *std::move(configuration), step.now);
    commit_to(step, end);
    const auto own = is_fenced(state) ? next_term(state.hard.term) : state.hard.term;
    state.led = std::max(own, state.log.last_term());
    become_follower(step, state.led, NodeId{});
    if (state.configuration().voters.front() == state.self)
        state.election_at = step.now + head_start_heartbeats * state.options.heartbeat;
}

void on(Step& step, const Fence&) {
    auto& state = step.state;
    CMQ_CHECK(!is_member(state.configuration(), state.self));
    become_follower(step, state.hard.term, NodeId{});
    state.hard.vote = fence_vote;
    state.owes_vote = NodeId{};
}

}  // namespace cmq::raft
