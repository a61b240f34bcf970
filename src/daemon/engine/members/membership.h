// engine/members/membership.h: which nodes vote, and in which order nodes come, go and take each
// other's place.
//
// Its rules, besides those that keep consensus safe (raft/membership.cpp):
//
//   1. The number of voters is odd. One more vote would make the majority larger, and the cluster
//      would survive no more than before: of two voters neither may fail. A node without a vote is
//      a copy all the same (D9), and takes over the vote of a node that is silent for
//      vote_patience. With Copies::all everybody votes: while a node is missing requests are
//      refused anyway.
//   2. After each step a majority of the voters is well: heard, and in sync. Before a node is
//      removed, the others must have been heard since the request: one may just have died.
//   3. A healthy node leaves after its successor has its vote, an unhealthy one before: its vote
//      would make the majority larger and never be given. So two incarnations of a node both vote
//      only while both answer, each with a disk of its own. A node that lost its disk may have
//      forgotten a vote; it never answers again under the old incarnation (D13).
//   4. No zone has a majority of the votes, if the nodes allow that: they must be in three zones.
//      As many vote as is possible under this rule, so of nodes in zones a, a, a, b, c three do.
//      Nodes that name no zone are one zone; those that are silent for vote_patience do not count.
//
// What follows in one zone (L leads, V votes, - has a copy and no vote, x is down):
//
//   nodes       a node fails                remove a node that is     replace a node that is
//                                           up          down          up          down
//   L           no service                  refused     no service    goes on     no service
//   L -         L: no service, -: goes on   goes on     goes on       goes on     goes on
//   L V V       goes on                     goes on     goes on       goes on     goes on
//   L V x       no service                  refused     goes on       goes on     goes on
//   L V V -     goes on                     goes on     goes on       goes on     goes on
//   L V x -     goes on, - votes after 10s  goes on     goes on       goes on     goes on
//   L V V V V   goes on                     goes on     goes on       goes on     goes on
//   L V V V x   goes on                     goes on     goes on       goes on     goes on
//   L V V x x   no service                  refused     goes on       goes on     goes on
//
// "No service" lasts until the node returns. A leader that is removed or replaced hands over first.
// Between one voter and three there are two for the time of one commit: then neither may fail.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "engine/core/request.h"
#include "raft/core.h"

namespace cmq::engine {

/// How long a voter is silent before a node without a vote takes its place.
inline constexpr std::chrono::seconds vote_patience{10};

/// How long a node may be in the directory without being or becoming a member.
inline constexpr std::chrono::minutes unfinished_max{1};

/// If the command of a backup is killed, the leader removes its node after it has been silent for
/// this long. A backup without a leader gives up sooner (recovery/backup.cpp).
inline constexpr std::chrono::seconds copier_patience{20};
/// The same for `cmq backup --follow`, which can resume from the log only while it is a member.
inline constexpr std::chrono::seconds following_patience = std::chrono::days{1};

/// A node of the group, as its leader sees it.
struct Member {
    raft::NodeId id;
    bool votes = false;
    bool heard = true;         // within an election timeout
    bool keeps_up = true;      // is a synchronous copy, or about to be
    bool stands_back = false;  // is drained or about to stop, so others are to lead
    Steady::duration silent{0};
    bool is_copier = false;  // makes a backup
    std::string zone{};
    bool is_following = false;  // a copier that stays
};
bool is_well(const Member& member);
/// Whether `node` has yet to take over the vote of its earlier incarnation, or a vacant one.
bool awaits_vote(const raft::Configuration& configuration, raft::NodeId node);

/// How a shard's members differ from what its layout says (engine/members/posts.h).
struct Postings {
    std::vector<raft::NodeId> joining{}, leaving{};
};

struct GroupView {
    raft::NodeId leader;  // whose view it is
    std::vector<Member> members;
    std::vector<raft::NodeId> directory;
    bool all_vote = false;
    Steady now;
    /// Set once nodes have posts. Then `directory` is empty: the first shard's leader tidies it.
    std::optional<Postings> postings{};
};

/// Removes a node that is no longer a member from the directory. Then `done` is answered.
struct Forget {
    raft::NodeId node;
    Continuation done;
};
/// A request is answered: it is done, or refused.
struct Settled {
    Continuation done;
    std::optional<broker::Refusal> refusal;
};
/// One thing that the leader does next. A change or transfer that cannot be made now comes again.
using Move = std::variant<raft::Change, raft::Transfer, Forget, Settled>;

class Membership {
public:
    /// Requests are served one at a time, each until it is done or its time is up.
    struct Request {
        enum class Kind { add, remove };
        Kind kind;
        raft::NodeId node;
        Continuation done;
        Steady until;
        Steady since{};  // when it was first looked at
    };

    void ask(Request request);
    /// Leadership is to go to `node`, which gets a vote first.
    void let_lead(raft::NodeId node, Steady until);

    /// Answered when another leads, or this node again.
    void await_transfer(Continuation done) { transfers_.push_back(std::move(done)); }
    std::vector<Continuation> take_transfers() { return std::exchange(transfers_, {}); }

    /// Call only when the last change is committed. Nothing: nothing to do, or it must wait.
    std::optional<Move> next(const GroupView& view);
    bool is_due(Steady now) const { return now >= look_at_; }
    /// Something may become due without an event.
    bool is_busy() const { return !requests_.empty() || lets_lead(); }
    bool lets_lead() const { return successor_ != raft::NodeId{}; }
    /// Leadership is lost: returns the requests that are not done, as far as this node knows.
    std::deque<Request> end();

private:
    using Nodes = std::vector<raft::NodeId>;

    std::optional<Move> serve(const GroupView& view);
    std::optional<Move> serve_removal(const GroupView& view);
    std::optional<Move> take_in(const GroupView& view);
    Settled settle(std::optional<broker::Refusal> refusal);
    bool is_certain(const GroupView& view);
    Nodes leaving(const GroupView& view) const;
    Nodes wanted_voters(const GroupView& view, const Nodes& leaving) const;
    std::optional<Move> change_votes(const GroupView& view, const Nodes& leaving);
    std::optional<Move> hand_over(raft::NodeId to, Steady now);
    std::optional<Move> let_go(const GroupView& view, const Nodes& leaving);

    std::deque<Request> requests_;
    raft::NodeId successor_;  // that is to lead, until successor_until_
    Steady successor_until_;
    std::map<raft::NodeId, Steady> left_over_;  // only in the directory, since then
    std::map<raft::NodeId, Steady> removed_;    // on request, at that time
    Steady look_at_;
    Steady hand_over_at_;
    std::chrono::seconds hand_over_pause_{0};
    Nodes forgotten_;  // since we lead
    std::vector<Continuation> transfers_;
};

}  // namespace cmq::engine
