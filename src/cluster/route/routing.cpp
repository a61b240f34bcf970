#include "cluster/route/routing.h"

#include <utility>

namespace cmq::cluster {
namespace {

/// There is a pause between failed attempts, unless the leader changes
/// (engine/serve/held_requests.h).
constexpr unsigned attempts_max = 30;
/// A node that held a request this long was the leader. So a later failure belongs to another
/// change of leader, and attempts are counted anew.
constexpr std::chrono::seconds held_well{1};

/// Whether another attempt may succeed. Other failures would only repeat: a request that is too
/// long stays too long.
bool may_pass(Code code) {
    return code == Code::unknown_outcome || code == Code::timed_out || code == Code::unavailable;
}

bool is_certain(const broker::Answer& answer) {
    if (!answer.outcome) return false;
    const auto* deleted = std::get_if<broker::Deleted>(&*answer.outcome);
    return !deleted || deleted->failed.empty();
}

}  // namespace

Routing::Next Routing::refused_here(raft::NodeId leader, Steady now) {
    if (leader == raft::NodeId{} || attempts_ > attempts_max)
        return may_be_done() ? broker::Reason::unknown_outcome : broker::Reason::not_leader;
    asked_ = leader;
    asked_at_ = now;
    return There{leader};
}

Routing::Next Routing::try_again(Steady now) {
    const auto tried = std::exchange(asked_, {});
    if (tried != raft::NodeId{} && now - asked_at_ >= held_well) attempts_ = 0;
    ++attempts_;
    return Here{tried};
}

Routing::Next Routing::refused_there(Steady now) { return try_again(now); }

Routing::Next Routing::failed(Code code, Steady now) {
    if (code == Code::unreachable) return try_again(now);
    if (code == Code::throttled && !may_be_done()) return broker::Reason::throttled;
    if (!may_pass(code) || twice_ == Twice::harmful || now >= end_)
        return broker::Reason::unknown_outcome;
    may_be_done_ = true;
    return try_again(now);
}

broker::Answer told_after_failure(const broker::Answer& answer) {
    if (is_certain(answer)) return answer;
    return {tl::unexpected(broker::Refusal{broker::Reason::unknown_outcome, {}}), {}};
}

}  // namespace cmq::cluster
