#include "cluster/shards/recovery.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "base/log.h"
#include "broker/shards/directory_change.h"
#include "broker/shards/owners.h"
#include "engine/members/posts.h"

namespace cmq::cluster {
namespace {

/// For so long a node that is not needed is asked again: the links of a new process take a moment.
constexpr std::chrono::seconds census_grace{2};
constexpr std::chrono::milliseconds census_pause{250};
/// Outlasts the report that still calls the shard recovering.
constexpr std::chrono::seconds pause_after_recovery{2};
constexpr std::size_t recovered_bytes_max = std::size_t{192} << 10;

}  // namespace

struct Recovery::Parts {
    using Commands = std::shared_ptr<std::vector<broker::Action>>;

    explicit Parts(Surroundings& surroundings) : around(surroundings) {}

    const broker::ShardLayout& layout() const { return newest.head.layout; }
    bool is_first() const { return own.shard == broker::first_shard; }
    bool is_own_node(NodeId node) const {
        return engine::post_of(layout(), node).shard == own.shard;
    }

    void consider(const broker::DirectoryCopy& copy);
    bool has_recorded_split(ShardId child) const;
    bool is_finished_child(ShardId shard) const;
    bool is_given_up(ShardId shard) const;
    std::vector<NodeId> silent_founders(const broker::ShardEntry& child) const;
    std::vector<NodeId> awaited_for(ShardId shard, const broker::ShardEntry& entry) const;
    std::vector<NodeId> awaited() const;
    std::set<NodeId> to_ask() const;

    void ask(NodeId node);
    void hear(NodeId node, const CensusAnswer& answer);
    void conclude();
    void commit_from(const Commands& commands, std::size_t at);

    Surroundings& around;
    broker::ShardReport own{};
    broker::DirectoryCopy newest{};
    broker::Owners owners{};                // all that anybody knows; each is committed somewhere
    std::set<broker::Namespace> deleted{};  // likewise; the answer to a join lacks them
    std::set<NodeId> asked{}, answered{};
    std::set<ShardId> forked{};  // some node has the log of these
    std::set<ShardId> led{};     // their leaders have answered
    std::set<ShardId> lost{};    // an operator has given them up
    std::vector<NodeId> logged{};
    std::optional<Steady> began{};
    Steady next{};  // max: calls or commands are under way
    std::size_t open_calls = 0;
};

Recovery::Recovery(Surroundings& surroundings) : parts_(std::make_unique<Parts>(surroundings)) {}
Recovery::~Recovery() = default;

void Recovery::advance(const broker::DirectoryCopy& directory, const broker::ShardReport& report) {
    auto& parts = *parts_;
    const auto now = parts.around.now();
    if (now < parts.next) return;
    if (!parts.began) parts.began = now;
    parts.own = report;
    parts.consider(directory);
    parts.next = Steady::max();
    const auto nodes = parts.to_ask();
    if (nodes.empty()) return parts.conclude();
    for (const auto node : nodes) parts.ask(node);
    if (now - *parts.began < census_grace) return;
    const auto lacking = parts.awaited();
    if (std::exchange(parts.logged, lacking) == lacking || lacking.empty()) return;
    std::string numbers;
    for (const auto node : lacking)
        numbers += (numbers.empty() ? "" : ",") + std::to_string(broker::number_of(node));
    log::warn("recovery_waits", {{"shard", report.shard.value}, {"nodes", numbers}});
}

std::optional<Steady> Recovery::next_wake() const {
    if (parts_->next == Steady::max()) return std::nullopt;
    return parts_->next;
}

std::vector<NodeId> Recovery::awaited() const {
    return parts_->began ? parts_->awaited() : std::vector<NodeId>();
}

bool Recovery::misses(ShardId shard) const {
    const auto& parts = *parts_;
    const auto entry = parts.layout().shards.find(shard);
    return parts.began && parts.around.now() - *parts.began >= census_grace &&
           entry != parts.layout().shards.end() && !parts.awaited_for(shard, entry->second).empty();
}

void Recovery::give_up(ShardId shard) { parts_->lost.insert(shard); }

void Recovery::Parts::consider(const broker::DirectoryCopy& copy) {
    broker::merge_owners(owners, copy.owners);
    deleted.insert(copy.deleted_namespaces.begin(), copy.deleted_namespaces.end());
    const bool lists_self =
        std::ranges::count(copy.head.nodes, around.self().node, &broker::NodeEntry::node) > 0;
    if (copy.head.version > newest.head.version && lists_self) newest = copy;
}

/// Then this shard's own state knows which names the child took.
bool Recovery::Parts::has_recorded_split(ShardId child) const {
    return own.split && own.split->child == child &&
           own.split->stage >= broker::SplitStage::finished;
}

/// Whether this shard committed the end of that split, perhaps in entries that are lost.
bool Recovery::Parts::is_finished_child(ShardId shard) const {
    const auto entry = layout().shards.find(shard);
    if (entry == layout().shards.end() || entry->second.parent != own.shard) return false;
    return entry->second.stage == broker::ShardStage::live || has_recorded_split(shard) ||
           forked.contains(shard) ||
           std::ranges::any_of(owners, [shard](const auto& one) { return one.second == shard; });
}

/// Whether the shard was abandoned and its founders were released. It then owns nothing, although a
/// node that missed an earlier repair may say so.
bool Recovery::Parts::is_given_up(ShardId shard) const {
    return broker::stage_of_shard(layout(), shard) == broker::ShardStage::abandoned &&
           std::ranges::none_of(layout().posts, [shard](const auto& one) {
               return one.second.shard == shard && one.second.duty == broker::Duty::incoming;
           });
}

/// Returns none once a majority cannot fork any more: the child then never gets a leader.
std::vector<NodeId> Recovery::Parts::silent_founders(const broker::ShardEntry& child) const {
    auto silent = child.founders;
    std::erase_if(silent, [this](NodeId node) {
        return answered.contains(node) ||
               engine::post_of(layout(), node).duty != broker::Duty::incoming;
    });
    if (2 * silent.size() < child.founders.size()) silent.clear();
    return silent;
}

/// Names leave a shard only for its children, and the first shard knows them all. The first shard
/// needs every other one, as any may have adopted the newest directory.
std::vector<NodeId> Recovery::Parts::awaited_for(ShardId shard,
                                                 const broker::ShardEntry& entry) const {
    if (shard == own.shard || led.contains(shard) || lost.contains(shard)) return {};
    const bool has_directory =
        entry.stage == broker::ShardStage::live && (is_first() || shard == broker::first_shard);
    if (!has_directory && has_recorded_split(shard)) return {};
    const bool is_child = entry.parent == own.shard;
    if (is_child && !is_finished_child(shard)) return silent_founders(entry);
    std::vector<NodeId> nodes;
    if (!is_child && !has_directory) return nodes;
    for (const auto& row : newest.head.nodes) {
        const auto post = engine::post_of(layout(), row.node);
        if (post.shard == shard && post.duty != broker::Duty::released) nodes.push_back(row.node);
    }
    return nodes;
}

std::vector<NodeId> Recovery::Parts::awaited() const {
    auto shards = layout().shards;
    shards.try_emplace(broker::first_shard);
    std::vector<NodeId> all;
    for (const auto& [shard, entry] : shards)
        for (const auto node : awaited_for(shard, entry)) all.push_back(node);
    return all;
}

/// Every node is asked: any may have a newer directory, or have heard that a split finished.
std::set<NodeId> Recovery::Parts::to_ask() const {
    const auto needed = awaited();
    std::set<NodeId> nodes(needed.begin(), needed.end());
    const bool is_early = began && around.now() - *began < census_grace;
    for (const auto& row : newest.head.nodes) {
        const bool asks_again = is_early && !answered.contains(row.node) && !is_own_node(row.node);
        if (asks_again || !asked.contains(row.node)) nodes.insert(row.node);
    }
    nodes.erase(around.self().node);
    return nodes;
}

/// A node that fails to answer is asked in the next round, if it is needed.
void Recovery::Parts::ask(NodeId node) {
    Census census{own.shard, own.epoch};
    const auto its_shard = engine::post_of(layout(), node).shard;
    if (is_finished_child(its_shard)) census.finished = its_shard;
    asked.insert(node);
    ++open_calls;
    around.call(node, census, [this, node](const Result<ShardAnswer>& result) {
        if (const auto* answer = result ? std::get_if<CensusAnswer>(&*result) : nullptr)
            hear(node, *answer);
        if (--open_calls > 0) return;
        next = to_ask().empty() ? around.now() : around.now() + census_pause;
    });
}

void Recovery::Parts::hear(NodeId node, const CensusAnswer& answer) {
    answered.insert(node);
    forked.insert(answer.shard);
    if (answer.leads) led.insert(answer.shard);
    broker::merge_owners(owners, answer.owners);
    // A node that has just joined has no copy yet.
    if (broker::DirectoryCopy copy; broker::apply_change(copy, answer.directory)) consider(copy);
}

void Recovery::Parts::conclude() {
    const auto commands = std::make_shared<std::vector<broker::Action>>();
    if (is_first() && newest.head.version > own.adopted) {
        newest.deleted_namespaces = deleted;
        for (const auto& view : newest.tenants.namespaces)
            newest.deleted_namespaces.erase(view.number);
        const auto change = broker::change_between({}, newest);
        for (auto& part : broker::adoption_of(change, recovered_bytes_max))
            commands->emplace_back(std::move(part));
    }
    std::erase_if(owners, [this](const auto& owned) { return is_given_up(owned.second); });
    commands->emplace_back(broker::EndRecovery{owners});
    for (const auto shard : lost) commands->emplace_back(broker::DropShard{shard, true});
    commit_from(commands, 0);
}

/// After a refusal the next attempt starts from a new report.
void Recovery::Parts::commit_from(const Commands& commands, std::size_t at) {
    const auto committed = [this, commands, at](const broker::Answer& answer) {
        if (answer.outcome && at + 1 < commands->size()) return commit_from(commands, at + 1);
        next = around.now() + pause_after_recovery;
        if (answer.outcome)
            log::info("shard_recovered", {{"shard", own.shard.value}, {"epoch", own.epoch.value}});
    };
    around.submit(engine::request_of({{}, commands->at(at)}, {}), committed);
}

}  // namespace cmq::cluster
