// cluster/route/routing.h: decides where to ask next, until a leader has answered a request. Pure:
// the last outcome and the time go in, the next node comes out.
//
//     this node ──not_leader, another leads──► the leader ──► answered
//         ▲                                       │ it does not lead any more; or it gives no
//         └───────────────────────────────────────┘ answer, and asking twice does no harm
//
// Only the node that the client asked does this. The node that it forwards the request to just
// answers, so a request never takes more than one hop.
#pragma once

#include <cstdint>
#include <variant>

#include "base/clock.h"
#include "base/result.h"
#include "broker/reply.h"
#include "broker/traits.h"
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
    /// A reason: give up, and answer the client with it.
    using Next = std::variant<Here, There, broker::Reason>;

    /// This node's engine refused the request because `leader` leads; 0: no leader is known.
    Next refused_here(raft::NodeId leader, Steady now);
    /// The other node refused the request because it does not lead. Nothing was done. This node's
    /// engine says whom to ask next, not the one that refused.
    Next refused_there(Steady now);
    /// There was no answer: from the other node, with a code of cluster/rpc/links.h, or from this
    /// node's engine, with unknown_outcome.
    Next failed(Code code, Steady now);

    Steady end() const { return end_; }
    /// Whether an earlier attempt, which got no answer, may have taken effect: see
    /// told_after_failure.
    bool may_be_done() const { return may_be_done_ && twice_ == Twice::no_effect; }

private:
    Next try_again(Steady now);

    Steady end_;
    raft::NodeId asked_;  // 0: this node
    Steady asked_at_;
    unsigned attempts_ = 0;  // since a node last held the request for a while
    Twice twice_;
    bool may_be_done_ = false;
};

/// Returns the answer for a request that `may_be_done`. A refusal becomes unknown_outcome, because
/// an earlier attempt may have succeeded.
broker::Answer told_after_failure(const broker::Answer& answer);

}  // namespace cmq::cluster
