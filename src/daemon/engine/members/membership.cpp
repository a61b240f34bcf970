#include "engine/members/membership.h"

#include <algorithm>
#include <tuple>

#include "api/node_id.h"

namespace cmq::engine {
namespace {

using Nodes = std::vector<raft::NodeId>;

/// Between two looks at a group in which there was nothing to do.
constexpr std::chrono::milliseconds look_interval{50};

/// A handover that comes to nothing holds everything up for an election timeout.
constexpr std::chrono::seconds hand_over_pause{1};
constexpr std::chrono::seconds hand_over_pause_max{64};

bool contains(const Nodes& nodes, raft::NodeId node) {
    return std::ranges::find(nodes, node) != nodes.end();
}

const Member* find(const GroupView& view, raft::NodeId node) {
    const auto found = std::ranges::find(view.members, node, &Member::id);
    return found == view.members.end() ? nullptr : &*found;
}

/// Whether `later` is another incarnation of the same node.
bool succeeds(raft::NodeId later, raft::NodeId node) {
    return later > node && broker::number_of({later.value}) == broker::number_of({node.value});
}

/// Returns the configuration with the vote of `changed` given or taken.
raft::Configuration configuration_of(const GroupView& view, raft::NodeId changed = {}) {
    raft::Configuration all;
    for (const auto& member : view.members) {
        const bool votes = member.votes != (member.id == changed);
        (votes ? all.voters : all.learners).push_back(member.id);
    }
    std::ranges::sort(all.voters);
    std::ranges::sort(all.learners);
    return all;
}

raft::Configuration with_learner(raft::Configuration configuration, raft::NodeId node) {
    configuration.learners.push_back(node);
    std::ranges::sort(configuration.learners);
    return configuration;
}

/// Those that vote, and those that could.
std::vector<Member> able_to_vote(const GroupView& view, const Nodes& leaving) {
    std::vector<Member> able;
    for (const auto& member : view.members)
        if ((member.votes || is_well(member)) && !contains(leaving, member.id))
            able.push_back(member);
    return able;
}

bool has_majority(const std::vector<Member>& voters) {
    return 2 * static_cast<std::size_t>(std::ranges::count_if(voters, is_well)) > voters.size();
}

/// Rule 2, for a step that gives or takes one vote.
bool keeps_majority(const GroupView& view, const Member& changed) {
    std::vector<Member> voters;
    for (const auto& member : view.members)
        if (member.votes != (member.id == changed.id)) voters.push_back(member);
    return has_majority(voters);
}

/// Who must come back before `node` may leave: without both there would be no majority.
std::vector<Member> missing_without(const GroupView& view, const Member& node) {
    std::vector<Member> missing;
    const auto able = able_to_vote(view, {node.id});
    if (!node.votes || has_majority(able)) return missing;
    for (const auto& member : able.empty() ? view.members : able)
        if (member.id != node.id && !is_well(member)) missing.push_back(member);
    return missing;
}

/// Returns a node that can lead and is to keep its vote. Any other would soon hand over again.
std::optional<raft::NodeId> next_leader(const GroupView& view, const Nodes& wanted) {
    for (const auto& member : view.members)
        if (member.votes && is_well(member) && !member.stands_back && contains(wanted, member.id))
            return member.id;
    return {};
}

/// Returns the first `count` of `ranked`, skipping those whose zone would get a majority; fewer if
/// there are not enough.
std::vector<Member> without_zone_majority(const std::vector<Member>& ranked, std::size_t count) {
    std::vector<Member> chosen;
    for (const auto& member : ranked) {
        const auto in_its_zone = std::ranges::count(chosen, member.zone, &Member::zone);
        if (chosen.size() < count && static_cast<std::size_t>(in_its_zone) < count / 2)
            chosen.push_back(member);
    }
    return chosen;
}

/// Rule 4. Returns at most `most` voters, an odd number; nothing if the zones allow no such choice.
std::optional<std::vector<Member>> spread_over_zones(std::vector<Member> ranked, std::size_t most) {
    std::erase_if(ranked, [](const Member& member) {
        const bool is_passing = member.is_copier || (member.stands_back && !member.votes);
        return is_passing || member.silent >= vote_patience;
    });
    for (auto count = most; count >= 3; count -= 2) {
        auto chosen = without_zone_majority(ranked, count);
        if (chosen.size() == count && has_majority(chosen)) return chosen;
    }
    return std::nullopt;
}

std::string numbers_of(const std::vector<Member>& members) {
    std::string text;
    for (const auto& member : members)
        text += (text.empty() ? "" : ", ") + std::to_string(broker::number_of(member.id));
    return text;
}

}  // namespace

bool is_well(const Member& member) { return member.heard && member.keeps_up; }

bool awaits_vote(const raft::Configuration& configuration, raft::NodeId node) {
    const auto& voters = configuration.voters;
    if (voters.size() % 2 == 0 && !contains(voters, node)) return true;
    return std::ranges::any_of(voters, [node](auto voter) { return succeeds(node, voter); });
}

void Membership::ask(Request request) {
    requests_.push_back(std::move(request));
    look_at_ = {};
}

void Membership::let_lead(raft::NodeId node, Steady until) {
    successor_ = node;
    successor_until_ = until;
    look_at_ = hand_over_at_ = {};
}

std::deque<Membership::Request> Membership::end() { return std::exchange(*this, {}).requests_; }

std::optional<Move> Membership::next(const GroupView& view) {
    look_at_ = view.now + look_interval;
    if (view.now >= successor_until_) successor_ = {};
    if (!lets_lead() && !is_certain(view)) return {};
    auto move = serve(view);
    const auto leaving = this->leaving(view);
    if (!move) move = take_in(view);
    if (!move) move = change_votes(view, leaving);
    if (!move) move = let_go(view, leaving);
    if (move) look_at_ = {};
    return move;
}

/// Before a node is removed, those that count as heard must have been heard since the request.
bool Membership::is_certain(const GroupView& view) {
    if (requests_.empty() || requests_.front().kind != Request::Kind::remove) return true;
    auto& request = requests_.front();
    if (request.since == Steady{}) request.since = view.now;
    const auto asked = view.now - request.since;
    if (view.now >= request.until) return true;
    return std::ranges::all_of(view.members, [&](const Member& member) {
        return member.id == view.leader || !member.heard || member.silent < asked;
    });
}

std::optional<Move> Membership::serve(const GroupView& view) {
    if (requests_.empty()) return {};
    const auto& request = requests_.front();
    if (request.kind == Request::Kind::remove) return serve_removal(view);
    if (find(view, request.node)) return settle({});
    auto wanted = with_learner(configuration_of(view), request.node);
    if (!raft::check(wanted)) return settle(broker::Refusal{broker::Reason::too_many_nodes, {}});
    if (view.now >= request.until)
        return settle(broker::Refusal{broker::Reason::change_under_way, {}});
    return raft::Change{std::move(wanted)};
}

/// Refuses the removal if the others could not go on without the node; otherwise it goes like all
/// that leave. Nodes that are only behind may catch up in time; silent ones are not waited for.
std::optional<Move> Membership::serve_removal(const GroupView& view) {
    const auto& request = requests_.front();
    const auto* node = find(view, request.node);
    if (!node) {
        Forget forget{request.node, std::move(requests_.front().done)};
        if (view.postings) removed_[forget.node] = view.now;
        requests_.pop_front();
        return forget;
    }
    if (view.members.size() == 1) return settle(broker::Refusal{broker::Reason::last_voter, {}});
    const bool late = view.now >= request.until;
    const auto missing = missing_without(view, *node);
    if (std::ranges::any_of(missing, [&](const Member& each) { return late || !each.heard; }))
        return settle(broker::Refusal{broker::Reason::not_caught_up, numbers_of(missing)});
    const bool leads = request.node == view.leader;
    const bool nobody_takes_over =
        leads && std::ranges::all_of(view.members, [&](const Member& member) {
            return member.id == view.leader || member.stands_back;
        });
    if (!late && !nobody_takes_over) return {};
    return settle(broker::Refusal{
        leads ? broker::Reason::no_successor : broker::Reason::change_under_way, {}});
}

/// A node that was removed on request keeps its post until the directory drops it. If that does not
/// follow, it becomes a member again.
std::optional<Move> Membership::take_in(const GroupView& view) {
    if (!view.postings) return {};
    std::erase_if(removed_,
                  [&](const auto& removal) { return view.now - removal.second >= unfinished_max; });
    for (const auto node : view.postings->joining) {
        auto wanted = with_learner(configuration_of(view), node);
        if (!removed_.contains(node) && raft::check(wanted)) return raft::Change{std::move(wanted)};
    }
    return {};
}

Settled Membership::settle(std::optional<broker::Refusal> refusal) {
    Settled settled{std::move(requests_.front().done), std::move(refusal)};
    requests_.pop_front();
    return settled;
}

/// Nodes that are to be removed, those with a successor that is well, and those that
/// killed backups left behind.
Nodes Membership::leaving(const GroupView& view) const {
    Nodes all;
    for (const auto& member : view.members) {
        const bool is_asked = !requests_.empty() && requests_.front().node == member.id &&
                              requests_.front().kind == Request::Kind::remove;
        const bool is_posted = view.postings && contains(view.postings->leaving, member.id);
        const bool removed = (is_asked || is_posted) && missing_without(view, member).empty();
        const bool replaced = std::ranges::any_of(view.members, [&](const Member& other) {
            return succeeds(other.id, member.id) && is_well(other);
        });
        // With posts it would be added again, so it leaves the directory first.
        const bool abandoned =
            !view.postings && member.is_copier &&
            member.silent >= (member.is_following ? following_patience : copier_patience);
        if (removed || replaced || abandoned) all.push_back(member.id);
    }
    return all;
}

/// Votes stay where they are, unless their nodes are gone for a while or about to go, or one zone
/// has too many.
Nodes Membership::wanted_voters(const GroupView& view, const Nodes& leaving) const {
    auto able = able_to_vote(view, leaving);
    const auto rank = [&](const Member& member) {
        const bool is_gone = member.stands_back || member.silent >= vote_patience;
        return std::tuple(member.id != successor_, is_gone, !member.votes, !is_well(member),
                          member.id != view.leader, member.id);
    };
    std::ranges::sort(able, {}, rank);
    auto count = std::min(able.size(), raft::voters_max);
    if (count % 2 == 0 && count > 0 && !view.all_vote) --count;
    const auto spread = view.all_vote ? std::nullopt : spread_over_zones(able, count);
    able.resize(count);
    Nodes wanted;
    for (const auto& member : spread ? *spread : able) wanted.push_back(member.id);
    return wanted;
}

/// One vote at a time, in the order of rule 3.
std::optional<Move> Membership::change_votes(const GroupView& view, const Nodes& leaving) {
    const auto* successor = find(view, successor_);
    if (successor && successor->votes && successor_ != view.leader)
        return hand_over(successor_, view.now);
    const auto wanted = wanted_voters(view, leaving);
    if (wanted.empty()) return {};
    const auto first = [&](auto suits) -> std::optional<Move> {
        for (const auto& member : view.members)
            if (member.votes != contains(wanted, member.id) && suits(member) &&
                keeps_majority(view, member))
                return raft::Change{configuration_of(view, member.id)};
        return {};
    };
    if (auto move = first([](const Member& member) { return !is_well(member); })) return move;
    if (auto move = first([](const Member& member) { return !member.votes; })) return move;
    if (!contains(wanted, view.leader)) {
        const auto next = next_leader(view, wanted);
        return next ? hand_over(*next, view.now) : std::nullopt;
    }
    if (auto move = first([&](const Member& member) { return contains(leaving, member.id); }))
        return move;
    return first([](const Member&) { return true; });
}

std::optional<Move> Membership::hand_over(raft::NodeId to, Steady now) {
    if (now < hand_over_at_) return {};
    hand_over_pause_ = std::clamp(2 * hand_over_pause_, hand_over_pause, hand_over_pause_max);
    hand_over_at_ = now + hand_over_pause_;
    return raft::Transfer{to};
}

/// Removes nodes that leave and have no vote any more; and those that are only in the directory,
/// because an earlier leader failed while it added or removed them.
std::optional<Move> Membership::let_go(const GroupView& view, const Nodes& leaving) {
    for (const auto node : leaving) {
        if (find(view, node)->votes) continue;
        auto without = configuration_of(view);
        std::erase(without.learners, node);
        return raft::Change{std::move(without)};
    }
    for (const auto node : view.directory) {
        const bool is_asked_for = std::ranges::count(requests_, node, &Request::node) > 0;
        if (find(view, node) || is_asked_for || contains(forgotten_, node)) {
            left_over_.erase(node);
            continue;
        }
        const bool replaced = std::ranges::any_of(
            view.members, [&](const Member& other) { return succeeds(other.id, node); });
        const auto since = left_over_.try_emplace(node, view.now).first->second;
        if (!replaced && view.now - since < unfinished_max) continue;
        forgotten_.push_back(node);
        return Forget{node, {}};
    }
    return {};
}

}  // namespace cmq::engine
