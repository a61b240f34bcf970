// raft/messages.h: the messages between the nodes of a group.
//
// The shell adds journal numbers and wall clocks to each message (D3b, D8). Consensus does not see
// them.
#pragma once

#include <variant>
#include <vector>

#include "raft/types.h"

namespace cmq::raft {

/// Asks for a vote; with `pre`, whether the receiver would vote. A pre-vote changes neither node's
/// term or vote [9.6].
struct VoteRequest {
    Index last;
    Term last_term;
    bool pre = false;
    bool transfer = false;  // the leader asked for this election: vote although it works [4.2.3]
};
struct VoteReply {
    bool pre = false;
    bool granted = false;  // a granted pre-vote carries the term of the request
};
/// The entries after `previous`; a heartbeat has none [3.5]. With `previous` 0, the beginning of
/// all logs, it does not test whether the logs agree.
struct Append {
    Index previous;
    Term previous_term;
    std::vector<Entry> entries;
    Index commit;
    std::uint64_t round = 0;  // number of the leader's latest broadcast; the reply repeats it [6.4]
};
/// Counts as an acknowledgement only if it is accepted and of the leader's current term [3.5].
struct AppendReply {
    bool accepted = false;
    Index match;     // accepted: durable here, and equal to the leader's log up to here
    Index verified;  // accepted: the same, durable or not
    Index refused;   // not accepted: the `previous` that did not match
    Index hint;      // not accepted: the last index here whose term is at most `previous_term`
    Term hint_term;  // not accepted: the term at `hint`
    std::uint64_t round = 0;
    /// The sender can be a synchronous copy: it has all bodies that its state refers to (D2), and
    /// is not about to stop.
    bool complete = true;
    bool stands_back = false;  // do not hand leadership over to the sender
};
/// Start an election now: the leader hands over [3.10].
struct TimeoutNow {};

/// `term` is the sender's. A pre-vote request has the term in which the sender would campaign.
struct Message {
    NodeId from, to;
    Term term;
    std::variant<VoteRequest, VoteReply, Append, AppendReply, TimeoutNow> body;
};

}  // namespace cmq::raft
