#include "engine/members/digests.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "base/log.h"

namespace cmq::engine {
namespace {

constexpr std::size_t digests_kept = 6;
/// The shortest time between two digests while a node catches up, and between two comparisons.
constexpr std::chrono::seconds digest_pause{1};

std::int64_t period_of(Stamp time) { return time.time_since_epoch() / digest_interval; }

std::map<raft::NodeId, broker::Digest> digests_at(const DigestsByNode& digests, LogIndex index) {
    std::map<raft::NodeId, broker::Digest> found;
    for (const auto& [node, its] : digests)
        if (const auto at = std::ranges::find(its, index, &broker::Digest::index); at != its.end())
            found.emplace(node, *at);
    return found;
}

std::string differing_parts(const broker::Digest& one, const broker::Digest& other) {
    std::string parts;
    if (one.catalogue != other.catalogue) parts += ",catalogue";
    if (one.attributes != other.attributes) parts += ",attributes";
    if (one.counters != other.counters) parts += ",counters";
    return parts.substr(1);
}

void log_difference(raft::NodeId node, raft::NodeId leader, const DigestComparison& comparison) {
    // A replacement copies the leader's state.
    const std::string first = node == leader ? "cmq cluster transfer; " : "";
    log::error("replica_differs",
               {{"node", node.value},
                {"entry", comparison.reference.index.value},
                {"parts", differing_parts(comparison.nodes.at(node), comparison.reference)},
                {"remedy", first + "cmq cluster replace " + std::to_string(node.value) +
                               " ADDRESS --token TOKEN --data NEW_DIRECTORY"}});
}

}  // namespace

std::optional<DigestComparison> compare_digests(const DigestsByNode& digests, raft::NodeId leader,
                                                const std::set<raft::NodeId>& suspects) {
    DigestComparison best;
    for (const auto& digest : digests.at(leader))
        if (auto nodes = digests_at(digests, digest.index); nodes.size() >= best.nodes.size())
            best.nodes = std::move(nodes);
    if (best.nodes.size() < 2) return std::nullopt;
    const auto weight = [&](const auto& one) {
        const auto alike = std::ranges::count_if(
            best.nodes, [&](const auto& other) { return other.second == one.second; });
        return std::tuple(alike, !suspects.contains(one.first), one.first == leader);
    };
    best.reference = std::ranges::max_element(best.nodes, {}, weight)->second;
    return best;
}

Digests::Digests(GroupContext& group, const Consensus& consensus)
    : group_(group), consensus_(consensus), period_(period_of(group.state.clock())) {}

void Digests::entry_applied() {
    const auto period = period_of(group_.state.clock());
    if (std::exchange(period_, period) == period) return;
    if (group_.now() < take_again_ || consensus_.others().empty()) return;
    take_again_ = group_.now() + digest_pause;
    take_digest();
}

/// Replicas may differ in an old format, until Administration has repaired their query limits.
void Digests::take_digest() {
    if (!group_.has_working_format()) return;
    if (!own_.empty() && own_.back().index == group_.state.applied()) return;
    if (own_.size() == digests_kept) own_.erase(own_.begin());
    own_.push_back(group_.state.digest());
}

std::vector<broker::Digest> Digests::latest() {
    take_digest();
    return own_;
}

void Digests::advance() {
    const auto now = group_.now();
    if (now < compare_at_ || group_.stops || !consensus_.leads()) return;
    conclude();  // without the nodes that have not answered
    const auto speedup = group_.options.timer_speedup;
    compare_at_ = now + Steady::duration{digest_interval} / speedup;
    for (const auto& peer : consensus_.raft().leading.peers) {
        const bool is_heard = now - peer.heard < group_.options.raft.election;
        if (!is_heard || awaited_.contains(peer.id)) continue;
        if (!compared_.contains(peer.id))
            compare_at_ = now + Steady::duration{digest_pause} / speedup;
        if (peer.copy != raft::Peer::Copy::out) ask(peer.id);
    }
}

void Digests::ask(raft::NodeId node) {
    take_digest();
    awaited_.insert(node);
    group_.ask(node, DigestsWanted{}, [this, node](const Result<BulkAnswer>& answer) {
        if (awaited_.erase(node) == 0) return;  // it was asked in an earlier term
        // A node that does not answer is asked again next time.
        if (const auto* found = answer ? std::get_if<DigestsFound>(&*answer) : nullptr)
            answers_[node] = found->digests;
        if (awaited_.empty()) conclude();
    });
}

void Digests::conclude() {
    const auto self = consensus_.raft().self;
    auto digests = std::exchange(answers_, {});
    digests[self] = own_;
    if (const auto comparison = compare_digests(digests, self, differing_)) {
        ++group_.figures.digest_comparisons;
        for (const auto& [node, digest] : comparison->nodes) {
            compared_.insert(node);
            if (digest != comparison->reference) {
                if (differing_.insert(node).second) log_difference(node, self, *comparison);
            } else if (differing_.erase(node) > 0) {
                log::info("replica_matches", {{"node", node.value}, {"entry", digest.index.value}});
            }
        }
    }
    forget_former_members();
    group_.figures.replicas_differing = differing_.size();
}

void Digests::forget_former_members() {
    const auto has_left = [this](raft::NodeId node) {
        return !raft::is_member(consensus_.raft().configuration(), node);
    };
    std::erase_if(compared_, has_left);
    std::erase_if(differing_, has_left);
}

void Digests::lose_lead() {
    compare_at_ = {};
    awaited_.clear();
    answers_.clear();
    compared_.clear();
    differing_.clear();
    group_.figures.replicas_differing = 0;
}

broker::DigestMatch Digests::match_of(raft::NodeId node) const {
    if (differing_.contains(node)) return broker::DigestMatch::differs;
    return compared_.contains(node) ? broker::DigestMatch::matches : broker::DigestMatch::unknown;
}

}  // namespace cmq::engine
