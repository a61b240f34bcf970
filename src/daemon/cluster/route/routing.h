// cluster/route/routing.h: decides where to ask next, until a leader has answered a request. Pure:
// the last outcome and the time go in, the next node comes out.
//
//     this node ──not_leader, another leads──► the leader ──► answered
//         ▲                                       │ it does not lead any more; or it gives no
//         └───────────────────────────────────────┘ answer, and asking twice does no harm
//
// Only the node that the client asked does this. The node that it forwards the request to just
// answers, so a request never takes more than one hop.
//
// This node's engine knows no leader of another shard. A request for one goes from node to node
// instead, until one leads or names the leader (cluster/route/shard_route.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <variant>

#include "api/traits.h"
#include "base/clock.h"
#include "base/result.h"
#include "broker/reply.h"
#include "raft/types.h"

namespace cmq::cluster {

class Routing {
public:
    using Twice = broker::Repetition;
    /// `end`: when the client stops waiting.
    Routing(Twice twice, Steady end) : end_(end), twice_(twice) {}

    /// Ask this node's engine. It holds the request until it knows a leader, and then serves it or
    /// names that leader.
    struct Here {
        raft::NodeId tried;  // for engine::Engine::submit
    };
    /// Ask the node that leads.
    struct There {
        raft::NodeId leader;
    };
    /// Wait, and then choose shard and node anew.
    struct Again {
        std::chrono::milliseconds pause{0};
        raft::NodeId tried{};  // in vain; 0: none
    };
    /// A reason: give up, and answer the client with it.
    using Next = std::variant<Here, There, broker::Reason, Again>;

    /// This node's engine refused the request because `leader` leads; 0: no leader is known.
    Next refused_here(raft::NodeId leader, Steady now);
    /// The other node refused the request because it does not lead. Nothing was done. This node's
    /// engine says whom to ask next, not the one that refused.
    Next refused_there(Steady now);
    /// There was no answer: from the other node, with a code of cluster/rpc/links.h, or from this
    /// node's engine, with unknown_outcome.
    Next failed(Code code, Steady now);

    /// The next attempt is in this node's shard.
    void stay_in_shard();
    /// The next attempt is at `node` of another shard.
    void go_to(ShardId shard, raft::NodeId node, Steady now);
    ShardId other_shard() const { return {other_shard_}; }  // 0: the attempt is in this node's
    raft::NodeId asked() const { return asked_; }

    enum class Miss : std::uint8_t { hint, no_hint, no_leader };  // the last: as the node says
    /// The node of the other shard does not lead. Nothing was done.
    Next missed(Miss miss, Steady now);
    /// Another shard is known to own the name. Nothing was done.
    Next redirected(Steady now);
    /// The shard denies a name that this node knows to be its own. Nothing was done.
    Next moved_back(Steady now);
    /// The name is frozen. Nothing was done.
    Next moving(Steady now);

    Steady end() const { return end_; }
    /// Whether an earlier attempt, which got no answer, may have taken effect: see
    /// told_after_failure.
    bool may_be_done() const { return may_be_done_ && twice_ == Twice::no_effect; }

private:
    Next try_again(Steady now);
    Next begin_again(std::chrono::milliseconds pause, Steady now);
    broker::Reason without_leader() const;

    Steady end_;
    raft::NodeId asked_;  // 0: this node
    Steady asked_at_;
    // These are small because every waiting receive has them.
    std::uint16_t attempts_ = 0;     // since a node last held the request for a while
    std::uint16_t searched_ms_ = 0;  // for the leader of another shard, since then
    std::uint16_t other_shard_ = 0;
    Twice twice_;
    bool may_be_done_ = false;
};

/// Returns the answer for a request that `may_be_done`. A refusal becomes unknown_outcome, because
/// an earlier attempt may have succeeded.
broker::Answer told_after_failure(const broker::Answer& answer);

}  // namespace cmq::cluster
