#include "cluster/join/bootstrap.h"

#include <algorithm>
#include <set>
#include <utility>

#include "api/limits.h"
#include "base/fields.h"
#include "base/text.h"

namespace cmq::cluster {
namespace {

using Standing = Greeting::Standing;

constexpr std::uint8_t greeting_version = 1;

void append_listed(std::string& list, std::string_view item) {
    list.append(list.empty() ? "" : ", ").append(item);
}

}  // namespace

void binary_fields(auto& visit, MaybeConst<Greeting> auto& v) {
    auto version = greeting_version;
    visit.fixed(version);
    visit.fixed(v.process);
    visit(v.name);
    visit.count_max(seeds_max);
    visit(v.seeds, v.standing, v.cluster, v.peer_address, v.has_replica, v.is_formed);
    visit.require(version == greeting_version && v.standing <= Standing::member);
}

std::string encode(const Greeting& greeting) { return encode_fields(greeting); }

Result<Greeting> decode_greeting(std::string_view bytes) {
    Decoder in(bytes);
    Greeting greeting;
    FieldReader{in}(greeting);
    if (!in.ok()) return fail(Code::corrupt, "not a greeting");
    return greeting;
}

Bootstrap::Bootstrap(Greeting self, Planted planted, std::chrono::seconds quiet)
    : self_(std::move(self)), planted_(planted), quiet_time_(quiet), answers_(self_.seeds.size()) {
    CMQ_CHECK(!self_.seeds.empty());
    CMQ_CHECK(self_.standing != Standing::member);
}

void Bootstrap::answered(std::size_t seed, Greeting answer, Steady now) {
    forget_old(now);  // this process may have been suspended
    auto& last = answers_.at(seed);
    if (!last || last->greeting != answer) quiet_since_.reset();
    if (answer.standing == Standing::member) hear_member(now);
    last = Heard{std::move(answer), now};
}

void Bootstrap::lost(std::size_t seed) {
    if (std::exchange(answers_.at(seed), std::nullopt)) quiet_since_.reset();
}

void Bootstrap::called(Greeting caller, Steady now) {
    if (caller.standing != Standing::member || planted_ == Planted::ignore_callers) return;
    forget_old(now);
    hear_member(now);
    if (caller.peer_address.empty() || callers_.size() > broker::nodes_max) return;
    auto& heard = callers_[caller.peer_address];
    heard = Heard{std::move(caller), now};
}

void Bootstrap::hear_member(Steady now) {
    self_.standing = Standing::joining;
    if (!member_since_) member_since_ = now;
}

void Bootstrap::forget_old(Steady now) {
    const auto is_old = [now](const Heard& heard) { return now - heard.at > greeting_lifetime; };
    for (std::size_t seed = 0; seed < answers_.size(); ++seed)
        if (const auto& answer = answers_[seed]; answer && is_old(*answer)) lost(seed);
    std::erase_if(callers_, [&](const auto& caller) { return is_old(caller.second); });
}

/// Callers count only if no seed is a member: after `cmq repair --alone` at a seed, members of the
/// old cluster may still call.
Bootstrap::Members Bootstrap::members() const {
    Members found;
    for (std::size_t seed = 0; seed < answers_.size(); ++seed)
        if (const auto& answer = answers_[seed];
            answer && answer->greeting.standing == Standing::member)
            found.emplace(self_.seeds[seed], &answer->greeting);
    if (!found.empty()) return found;
    for (const auto& [address, heard] : callers_) found.emplace(address, &heard.greeting);
    return found;
}

Bootstrap::Decision Bootstrap::decide(Steady now) {
    forget_old(now);
    if (const auto found = members(); !found.empty()) return choose_cluster(found, now);
    member_since_.reset();
    if (auto why = obstacle_to_founding()) {
        quiet_since_.reset();
        return Wait{*std::move(why)};
    }
    const auto& first = answers_.front();
    if (!first || first->greeting.process != self_.process)
        return Wait{"all seeds are empty; the first, " + self_.seeds.front() +
                    ", is to found the cluster"};
    const auto since = quiet_since_.value_or(now);
    quiet_since_ = since;
    if (now - since >= quiet_time_) return Found{};
    return Wait{"all seeds are empty; this node founds the cluster unless a member calls within " +
                std::to_string(quiet_time_.count()) + " s"};
}

Bootstrap::Decision Bootstrap::choose_cluster(const Members& found, Steady now) const {
    Join join;
    std::set<std::string> clusters;
    std::string list;
    for (const auto& [address, member] : found) {
        join.members.push_back(address);
        join.is_formed |= member->is_formed;
        clusters.insert(member->cluster);
        append_listed(list, printable(address) + " is in " + printable(member->cluster));
    }
    if (clusters.size() > 1) return Wait{"the nodes belong to different clusters: " + list};
    const auto has_answered = [](const auto& answer) { return answer.has_value(); };
    if (std::ranges::all_of(answers_, has_answered) ||
        now - member_since_.value_or(now) >= conflict_time)
        return join;
    return Wait{"found a cluster; the other seeds have a moment to answer"};
}

std::optional<std::string> Bootstrap::obstacle_to_founding() const {
    if (self_.standing != Standing::empty)
        return "this node has seen a cluster, so it founds none, but no member answers now";
    std::string silent;
    std::map<std::string, std::string> names;  // to the seed that has it
    for (std::size_t seed = 0; seed < answers_.size(); ++seed) {
        const auto& address = self_.seeds[seed];
        const auto& answer = answers_[seed];
        if (!answer) {
            append_listed(silent, address);
            continue;
        }
        const auto& its = answer->greeting;
        if (its.standing != Standing::empty)
            return "the seed " + address + " has seen a cluster, but no member answers now";
        if (its.seeds != self_.seeds) return "the seed " + address + " has other cluster.seeds";
        if (const auto [other, is_new] = names.emplace(its.name, address); !is_new)
            return "the seeds " + other->second + " and " + address + " have the same name, " +
                   printable(its.name) + "; set cluster.name";
    }
    if (silent.empty() || planted_ == Planted::found_on_silence) return std::nullopt;
    return "no member answers, and founding a cluster needs all seeds; silent: " + silent;
}

Formation::Formation(const Greeting& self)
    : cluster_(self.cluster), holders_(self.seeds.size()), is_formed_(self.is_formed) {}

void Formation::answered(std::size_t seed, const Greeting& answer) {
    called(answer);
    const bool holds = answer.cluster == cluster_ && answer.has_replica;
    holders_.at(seed) = holds ? std::optional(answer.process) : std::nullopt;
    is_formed_ |= 2 * replicas() > holders_.size();
}

void Formation::lost(std::size_t seed) { holders_.at(seed).reset(); }

void Formation::called(const Greeting& caller) {
    is_formed_ |= caller.cluster == cluster_ && caller.is_formed;
}

/// One node may be listed under two addresses.
std::size_t Formation::replicas() const {
    std::set<std::uint64_t> processes;
    for (const auto& holder : holders_)
        if (holder) processes.insert(*holder);
    return processes.size();
}

Status Formation::ready() const {
    if (is_formed_) return {};
    return fail(Code::unavailable,
                "the cluster is new, and needs replicas on a majority of its seeds; it has " +
                    std::to_string(replicas()) + " of " + std::to_string(holders_.size()));
}

Result<broker::NodeId> member_to_replace(const broker::ClusterView& cluster, std::string_view name,
                                         std::string_view peer_address) {
    broker::NodeId latest{};
    for (const auto& node : cluster.nodes) {
        if (node.address != peer_address) continue;
        if (node.state != broker::NodeState::down)
            return fail(Code::unavailable, "node " + std::to_string(node.id.value) +
                                               " has the peer address " + node.address +
                                               ", and is up");
        if (node.name.empty() || node.name == name) latest = std::max(latest, node.id);
    }
    return latest;
}

}  // namespace cmq::cluster
