#include "cluster/route/routing.h"

#include <algorithm>
#include <utility>

#include "engine/serve/held_requests.h"

namespace cmq::cluster {
namespace {

/// There is a pause between failed attempts, unless the leader changes
/// (engine/serve/held_requests.h).
constexpr unsigned attempts_max = 30;
/// A node that held a request this long was the leader. So a later failure belongs to another
/// change of leader, and attempts are counted anew.
constexpr std::chrono::seconds held_well{1};
constexpr std::chrono::milliseconds search_pause{50};  // before the next node of another shard
constexpr std::chrono::milliseconds frozen_pause{20};
/// Followed without a pause. Two nodes may name each other during an election.
constexpr unsigned quick_hints_max = 3;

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
    if (leader == raft::NodeId{} || attempts_ > attempts_max) return without_leader();
    asked_ = leader;
    asked_at_ = now;
    return There{leader};
}

broker::Reason Routing::without_leader() const {
    return may_be_done() ? broker::Reason::unknown_outcome : broker::Reason::not_leader;
}

Routing::Next Routing::try_again(Steady now) {
    if (other_shard_ != 0) return missed(Miss::no_hint, now);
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

void Routing::stay_in_shard() {
    other_shard_ = 0;
    asked_ = {};
}

void Routing::go_to(ShardId shard, raft::NodeId node, Steady now) {
    other_shard_ = static_cast<std::uint16_t>(std::min<std::uint64_t>(shard.value, UINT16_MAX));
    asked_ = node;
    asked_at_ = now;
}

/// A node that knows no leader has held the request for `leader_patience` before it says so. The
/// first one may just be cut off, so the search is timed from its refusal.
Routing::Next Routing::missed(Miss miss, Steady now) {
    using std::chrono::milliseconds;
    const auto held = std::chrono::floor<milliseconds>(now - asked_at_);
    if (held >= (miss == Miss::no_leader ? engine::leader_patience + held_well : held_well))
        attempts_ = 0;
    const auto pause =
        miss == Miss::hint && attempts_ < quick_hints_max ? milliseconds{0} : search_pause;
    const auto searched = attempts_ == 0 ? pause : milliseconds{searched_ms_} + held + pause;
    if (searched >= engine::leader_patience || now >= end_) return without_leader();
    ++attempts_;
    searched_ms_ = static_cast<std::uint16_t>(searched.count());
    return Again{pause, asked_};
}

Routing::Next Routing::begin_again(std::chrono::milliseconds pause, Steady now) {
    if (now + pause >= end_) return without_leader();
    attempts_ = 0;
    return Again{pause, {}};
}

Routing::Next Routing::redirected(Steady now) { return begin_again({}, now); }

Routing::Next Routing::moved_back(Steady now) { return begin_again(search_pause, now); }

Routing::Next Routing::moving(Steady now) { return begin_again(frozen_pause, now); }

broker::Answer told_after_failure(const broker::Answer& answer) {
    if (is_certain(answer)) return answer;
    return {tl::unexpected(broker::Refusal{broker::Reason::unknown_outcome, {}}), {}};
}

}  // namespace cmq::cluster
