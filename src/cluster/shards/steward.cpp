#include "cluster/shards/steward.h"

#include <algorithm>
#include <string>
#include <tuple>

#include "api/cluster.h"
#include "broker/shards/owners.h"
#include "engine/members/posts.h"

namespace cmq::cluster {
namespace {

using broker::ChangeLayout;
using broker::Duty;
using broker::ShardStage;
using broker::SplitStage;
using NodeRows = std::vector<const broker::NodeEntry*>;
using LayoutStep = std::optional<ChangeLayout>;

/// A borrowed spare has nothing worth waiting for, so it is given up sooner than a replica.
constexpr std::chrono::seconds newcomer_silence_max{60};
/// A new incarnation reports for this long before the old one is dropped. Its file of keys is
/// declared by then, so no key goes with the old one.
constexpr std::chrono::seconds successor_overlap{3};
/// Disk space comes back some time after a trim, and the load takes a while to settle.
constexpr std::chrono::seconds rest_after_split{60};

const HeardReport* recent_report(const Reports& reports, NodeId node, Steady now) {
    const auto heard = reports.find(node);
    if (heard == reports.end() || now - heard->second.at > report_lifetime) return nullptr;
    return &heard->second;
}

const broker::NodeEntry* listed_node(const broker::DirectoryHead& head, NodeId node) {
    const auto row = std::ranges::find(head.nodes, node, &broker::NodeEntry::node);
    return row == head.nodes.end() ? nullptr : &*row;
}

/// The first shard is live without an entry.
std::optional<broker::ShardEntry> layout_entry(const broker::ShardLayout& layout, ShardId shard) {
    const auto entry = layout.shards.find(shard);
    if (entry != layout.shards.end()) return entry->second;
    return shard == broker::first_shard ? std::optional(broker::ShardEntry{}) : std::nullopt;
}

NodeRows nodes_with_duty(const broker::DirectoryHead& head, ShardId shard, Duty duty) {
    NodeRows rows;
    for (const auto& row : head.nodes) {
        const auto post = engine::post_of(head.layout, row.node);
        if (post.shard == shard && post.duty == duty) rows.push_back(&row);
    }
    return rows;
}

/// Leaves out nodes that make a backup, and those that an operator is replacing.
NodeRows counted_replicas(const broker::DirectoryHead& head, ShardId shard) {
    auto rows = nodes_with_duty(head, shard, Duty::replica);
    std::erase_if(rows, [&](const broker::NodeEntry* row) {
        const auto* successor = engine::successor_of(head.nodes, row->node);
        return broker::is_backup_node(*row) ||
               (successor && engine::post_of(head.layout, successor->node).shard == shard);
    });
    return rows;
}

std::int64_t count_in_zone(const NodeRows& rows, const std::string& zone) {
    return std::ranges::count(rows, zone, &broker::NodeEntry::zone);
}

NodeRows all_but(NodeRows rows, const broker::NodeEntry* left_out) {
    std::erase(rows, left_out);
    return rows;
}

/// Whether `staying` are spread better over zones with `newcomer` than with `relieved`.
bool spreads_better(const NodeRows& staying, const broker::NodeEntry& newcomer,
                    const broker::NodeEntry& relieved) {
    return count_in_zone(staying, newcomer.zone) < count_in_zone(staying, relieved.zone);
}

/// Returns a spare of the zone in which `staying` are fewest; null if there is none. A tie goes to
/// the zone of `relieved`, then to the zone with the most spares.
const broker::NodeEntry* best_spare(const NodeRows& spares, const NodeRows& staying,
                                    const broker::NodeEntry* relieved) {
    const auto best = std::ranges::min_element(spares, {}, [&](const broker::NodeEntry* spare) {
        return std::tuple(count_in_zone(staying, spare->zone),
                          relieved != nullptr && spare->zone != relieved->zone,
                          -count_in_zone(spares, spare->zone), spare->node);
    });
    return best == spares.end() ? nullptr : *best;
}

const broker::ReplicaReport* reported_member(const broker::ShardReport& report, NodeId node) {
    for (const auto& member : report.members)
        if (member.view.id == node) return &member;
    return nullptr;
}

bool is_reported_in_sync(const broker::ShardReport& report, NodeId node) {
    const auto* member = reported_member(report, node);
    return member != nullptr && member->view.in_sync;
}

bool is_silent_for(const broker::ShardReport& report, NodeId node, std::chrono::seconds time) {
    const auto* member = reported_member(report, node);
    return member != nullptr && std::chrono::milliseconds{member->silent_ms} >= time;
}

bool are_members_in_sync(const broker::ShardReport& report) {
    return std::ranges::all_of(report.members, [](const broker::ReplicaReport& member) {
        return member.view.in_sync || member.is_incoming || broker::is_backup_node(member.view);
    });
}

/// Whether the shard can do without the data of a node that has left: its members are in sync. A
/// minority may be lost instead, as that node may be the only one that can take their place.
bool needs_no_old_data(const broker::ShardReport& report, std::chrono::seconds silence_max) {
    std::size_t in_sync = 0, lost = 0;
    for (const auto& member : report.members) {
        if (member.is_incoming || broker::is_backup_node(member.view)) continue;
        if (!member.view.in_sync && !is_silent_for(report, member.view.id, silence_max))
            return false;
        ++(member.view.in_sync ? in_sync : lost);
    }
    return in_sync > lost;
}

/// Whether `child` has, or may yet get, names of the shard that reports. After a repair the record
/// of that split may be lost, and only the owners tell.
bool is_giving_to(const broker::ShardReport& report, ShardId child) {
    const auto& split = report.split;
    return std::ranges::count(report.known_owners, child) > 0 ||
           (split && split->child == child && split->stage != SplitStage::cancelled);
}

/// Whether a child of `parent` is planned, or abandoned and its founders are not released yet.
bool has_unborn_child(const broker::DirectoryHead& head, ShardId parent) {
    return std::ranges::any_of(head.layout.shards, [&](const auto& numbered) {
        const auto& [shard, entry] = numbered;
        return entry.parent == parent && entry.stage != ShardStage::live &&
               (entry.stage == ShardStage::planned ||
                !nodes_with_duty(head, shard, Duty::incoming).empty());
    });
}

/// One look at the cluster. Each rule returns the change that it wants, if any.
class LayoutRules {
public:
    LayoutRules(const broker::DirectoryCopy& directory, const Reports& reports, Steady now)
        : directory_(directory),
          head_(directory.head),
          reports_(reports),
          now_(now),
          leaders_(leader_reports(directory, reports, now)),
          spares_(ready_spares(directory, reports, now)) {}

    LayoutStep next() const;

private:
    using Report = broker::ShardReport;

    LayoutStep record_birth(const Report& report) const;
    LayoutStep record_epoch(const Report& report) const;
    LayoutStep record_departures(const Report& report) const;
    LayoutStep drop_superseded() const;
    LayoutStep close_namespaces() const;
    LayoutStep end_relief(const Report& report) const;
    LayoutStep heal(const Report& report) const;
    LayoutStep spread(const Report& report) const;
    LayoutStep shed(const Report& report) const;
    LayoutStep abandon(ShardId shard, const broker::ShardEntry& entry) const;

    ChangeLayout change() const { return {.seen = head_.version}; }
    ChangeLayout assign(NodeId node, broker::NodePost post) const;
    ChangeLayout make_live(ShardId shard, const std::vector<broker::OwnedName>& names) const;
    bool is_serving(const Report& report) const;
    const Report* current_report(ShardId shard) const;
    std::vector<const Report*> serving_by_need() const;
    const broker::NodeEntry* reliever_in(ShardId shard) const;
    bool is_calm(const Report& report) const;
    std::chrono::seconds heal_after() const {
        return std::chrono::seconds{head_.layout.settings.heal_after};
    }

    const broker::DirectoryCopy& directory_;
    const broker::DirectoryHead& head_;
    const Reports& reports_;
    const Steady now_;
    const std::map<ShardId, const Report*> leaders_;
    const NodeRows spares_;
};

LayoutStep LayoutRules::next() const {
    const auto first = leaders_.find(broker::first_shard);
    if (first == leaders_.end() || first->second->is_recovering) return {};
    for (const auto rule :
         {&LayoutRules::record_birth, &LayoutRules::record_epoch, &LayoutRules::record_departures})
        for (const auto& [shard, report] : leaders_)
            if (auto step = (this->*rule)(*report)) return step;
    if (auto step = drop_superseded()) return step;
    if (auto step = close_namespaces()) return step;
    const auto serving = serving_by_need();
    for (const auto rule :
         {&LayoutRules::end_relief, &LayoutRules::heal, &LayoutRules::spread, &LayoutRules::shed})
        for (const auto* report : serving)
            if (auto step = (this->*rule)(*report)) return step;
    for (const auto& [shard, entry] : head_.layout.shards)
        if (auto step = abandon(shard, entry)) return step;
    return {};
}

ChangeLayout LayoutRules::assign(NodeId node, broker::NodePost post) const {
    auto step = change();
    step.posts[node] = post;
    return step;
}

ChangeLayout LayoutRules::make_live(ShardId shard,
                                    const std::vector<broker::OwnedName>& names) const {
    auto step = change();
    auto entry = layout_entry(head_.layout, shard).value_or(broker::ShardEntry{});
    entry.stage = ShardStage::live;
    entry.names.clear();
    step.shards[shard] = std::move(entry);
    for (const auto* row : nodes_with_duty(head_, shard, Duty::incoming))
        step.posts[row->node] = {shard, Duty::replica};
    for (const auto& name : names) step.owners[name] = shard;
    return step;
}

/// Whether the shard is live, and the directory knows of its last repair.
bool LayoutRules::is_serving(const Report& report) const {
    const auto entry = layout_entry(head_.layout, report.shard);
    return entry && entry->stage == ShardStage::live && entry->epoch == report.epoch &&
           !report.is_recovering;
}

/// Returns the shard's report if it was made with the present directory; else null.
const broker::ShardReport* LayoutRules::current_report(ShardId shard) const {
    const auto found = leaders_.find(shard);
    if (found == leaders_.end()) return nullptr;
    const auto* report = found->second;
    return is_serving(*report) && report->adopted >= head_.version ? report : nullptr;
}

/// The shard with the fewest replicas in sync comes first, and so gets the last spare.
std::vector<const broker::ShardReport*> LayoutRules::serving_by_need() const {
    std::vector<const Report*> serving;
    for (const auto& [shard, report] : leaders_)
        if (is_serving(*report)) serving.push_back(report);
    std::ranges::sort(serving, {}, [](const Report* report) {
        const auto in_sync = std::ranges::count_if(report->members, [](const auto& member) {
            return member.view.in_sync && !member.is_incoming;
        });
        return std::pair(in_sync, report->shard);
    });
    return serving;
}

const broker::NodeEntry* LayoutRules::reliever_in(ShardId shard) const {
    for (const auto* row : nodes_with_duty(head_, shard, Duty::replica))
        if (engine::post_of(head_.layout, row->node).relieves != NodeId{}) return row;
    return nullptr;
}

/// Whether a change that is not urgent may begin.
bool LayoutRules::is_calm(const Report& report) const {
    const auto is_in_sync = [&](const broker::NodeEntry* row) {
        return is_reported_in_sync(report, row->node);
    };
    return reliever_in(report.shard) == nullptr && !has_unborn_child(head_, report.shard) &&
           nodes_with_duty(head_, report.shard, Duty::leaving).empty() &&
           std::ranges::all_of(counted_replicas(head_, report.shard), is_in_sync);
}

/// Either side of a finished split may tell of it, and that holds against an abandoned plan.
LayoutStep LayoutRules::record_birth(const Report& report) const {
    const auto is_live = [this](ShardId shard) {
        const auto entry = layout_entry(head_.layout, shard);
        return entry && entry->stage == ShardStage::live;
    };
    const auto& split = report.split;
    if (split && split->stage >= SplitStage::finished && !is_live(split->child))
        return make_live(split->child, split->names);
    const auto entry = layout_entry(head_.layout, report.shard);
    if (entry && entry->stage == ShardStage::planned && entry->parent == ShardId{})
        return make_live(report.shard, {});
    return {};
}

/// The members that a repair left behind are dropped at once, before they can serve again. Planned
/// children have copied a log that has ended; but the recovery must ask their founders first.
LayoutStep LayoutRules::record_epoch(const Report& report) const {
    auto entry = layout_entry(head_.layout, report.shard);
    if (!entry || report.epoch <= entry->epoch) return {};
    auto step = change();
    for (const auto& row : head_.nodes) {
        const auto post = engine::post_of(head_.layout, row.node);
        const broker::NodePost replica{report.shard, Duty::replica};
        if (post.shard != report.shard) continue;
        if (reported_member(report, row.node) == nullptr) {
            step.dropped.push_back(row.node);
        } else if (post != replica) {
            step.posts[row.node] = replica;
        }
    }
    if (report.is_recovering) {
        if (step.dropped.empty() && step.posts.empty()) return {};
        return step;
    }
    entry->epoch = report.epoch;
    step.shards[report.shard] = *std::move(entry);
    for (const auto& [child, planned] : head_.layout.shards) {
        if (planned.parent != report.shard || planned.stage != ShardStage::planned ||
            is_giving_to(report, child))
            continue;
        step.shards[child] = planned;
        step.shards[child].stage = ShardStage::abandoned;
    }
    return step;
}

LayoutStep LayoutRules::record_departures(const Report& report) const {
    if (current_report(report.shard) == nullptr) return {};
    auto step = change();
    for (const auto* row : nodes_with_duty(head_, report.shard, Duty::leaving))
        if (reported_member(report, row->node) == nullptr &&
            needs_no_old_data(report, heal_after()))
            step.posts[row->node] = {report.shard, Duty::released};
    for (const auto* row : nodes_with_duty(head_, report.shard, Duty::replica)) {
        const bool is_replaced = engine::successor_of(head_.nodes, row->node) != nullptr &&
                                 reported_member(report, row->node) == nullptr;
        const bool is_dead_copier = broker::is_backup_node(*row) &&
                                    is_silent_for(report, row->node, engine::copier_patience);
        if (is_replaced || is_dead_copier) step.dropped.push_back(row->node);
    }
    if (step.posts.empty() && step.dropped.empty()) return {};
    return step;
}

/// An incarnation without a shard stays listed until its successor runs: until then the node may
/// have to ask for its new id again.
LayoutStep LayoutRules::drop_superseded() const {
    auto step = change();
    for (const auto& row : head_.nodes) {
        const auto duty = engine::post_of(head_.layout, row.node).duty;
        if (duty != Duty::spare && duty != Duty::released) continue;
        const auto* successor = engine::successor_of(head_.nodes, row.node);
        const auto* heard = successor ? recent_report(reports_, successor->node, now_) : nullptr;
        if (heard && heard->at - heard->well_since >= successor_overlap)
            step.dropped.push_back(row.node);
    }
    if (step.dropped.empty()) return {};
    return step;
}

/// A shard does not count frozen queues, so a split has to be decided first.
LayoutStep LayoutRules::close_namespaces() const {
    auto step = change();
    for (const auto space : head_.layout.closing) {
        bool is_known = true, is_in_use = false;
        for (const auto shard : broker::owners_of(directory_.owners, space)) {
            const auto* report = current_report(shard);
            if (!report || (report->split && report->split->stage == SplitStage::frozen)) {
                is_known = false;
            } else if (std::ranges::count(report->still_in_use, space) > 0) {
                is_in_use = true;
            }
        }
        if (is_in_use || is_known) (is_in_use ? step.reopened : step.deleted).push_back(space);
    }
    if (step.deleted.empty() && step.reopened.empty()) return {};
    return step;
}

/// Whichever of the two is in sync first stays, unless the newcomer is in a better zone. A silent
/// newcomer is waited for if nobody else could take that place.
LayoutStep LayoutRules::end_relief(const Report& report) const {
    const auto shard = report.shard;
    const auto* newcomer = reliever_in(shard);
    if (!newcomer) return {};
    const auto replicas = counted_replicas(head_, shard);
    const auto* old = listed_node(head_, engine::post_of(head_.layout, newcomer->node).relieves);
    auto stays = assign(newcomer->node, {shard, Duty::replica});
    if (!old || std::ranges::count(replicas, old) == 0) return stays;
    if (is_reported_in_sync(report, newcomer->node)) {
        stays.posts[old->node] = {shard, Duty::leaving};
        return stays;
    }
    const auto others = all_but(all_but(replicas, old), newcomer);
    const bool is_old_back = is_reported_in_sync(report, old->node);
    const bool is_needless = is_old_back && !spreads_better(others, *newcomer, *old);
    const bool is_given_up =
        (is_old_back || !spares_.empty()) &&
        is_silent_for(report, newcomer->node, std::min(heal_after(), newcomer_silence_max));
    if (!is_needless && !is_given_up) return {};
    return assign(newcomer->node, {shard, Duty::leaving});
}

LayoutStep LayoutRules::heal(const Report& report) const {
    const auto shard = report.shard;
    if (reliever_in(shard) != nullptr) return {};
    const auto replicas = counted_replicas(head_, shard);
    const auto wanted = head_.layout.settings.replicas;
    const auto lost = std::ranges::find_if(replicas, [&](const broker::NodeEntry* row) {
        return is_silent_for(report, row->node, heal_after());
    });
    const auto* relieved = lost == replicas.end() ? nullptr : *lost;
    if (relieved && std::ssize(replicas) > wanted)
        return assign(relieved->node, {shard, Duty::leaving});
    if (!relieved && std::ssize(replicas) >= wanted) return {};
    const auto* spare = best_spare(spares_, all_but(replicas, relieved), relieved);
    if (!spare) return {};
    return assign(spare->node, {shard, Duty::replica, relieved ? relieved->node : NodeId{}});
}

/// The replica that a shard can best do without: of its fullest zone, and its leader last.
const broker::NodeEntry* most_dispensable(const NodeRows& replicas,
                                          const broker::ShardReport& report) {
    return std::ranges::max(replicas, {}, [&](const broker::NodeEntry* row) {
        const auto* member = reported_member(report, row->node);
        const bool has_no_vote = !member || member->view.role == broker::NodeRole::learner;
        return std::tuple(count_in_zone(replicas, row->zone), row->node != report.leader,
                          has_no_vote, row->node);
    });
}

LayoutStep LayoutRules::spread(const Report& report) const {
    const auto& settings = head_.layout.settings;
    const auto replicas = counted_replicas(head_, report.shard);
    if (std::ssize(replicas) != settings.replicas || !is_calm(report)) return {};
    auto steady = spares_;
    std::erase_if(steady, [&](const broker::NodeEntry* row) {
        const auto& heard = reports_.at(row->node);
        return heard.at - heard.well_since < std::chrono::seconds{settings.rezone_after};
    });
    const auto* relieved = most_dispensable(replicas, report);
    const auto staying = all_but(replicas, relieved);
    const auto* spare = best_spare(steady, staying, nullptr);
    if (!spare || !spreads_better(staying, *spare, *relieved)) return {};
    return assign(spare->node, {report.shard, Duty::replica, relieved->node});
}

LayoutStep LayoutRules::shed(const Report& report) const {
    const auto replicas = counted_replicas(head_, report.shard);
    if (std::ssize(replicas) <= head_.layout.settings.replicas || !is_calm(report)) return {};
    return assign(most_dispensable(replicas, report)->node, {report.shard, Duty::leaving});
}

/// Gives up a planned shard that has lost a founder. The others are released once the parent can no
/// longer finish the split. A shard without a parent waits while it could still get a majority.
LayoutStep LayoutRules::abandon(ShardId shard, const broker::ShardEntry& entry) const {
    if (entry.stage == ShardStage::live) return {};
    const auto founders = nodes_with_duty(head_, shard, Duty::incoming);
    const bool has_parent = entry.parent != ShardId{};
    const auto* parent = has_parent ? current_report(entry.parent) : nullptr;
    if (has_parent && (!parent || is_giving_to(*parent, shard))) return {};
    auto step = change();
    if (entry.stage == ShardStage::planned) {
        const auto is_lost = [&](NodeId node) {
            return !listed_node(head_, node) || is_silent_for(*parent, node, heal_after());
        };
        const bool is_hopeless = parent ? std::ranges::any_of(entry.founders, is_lost)
                                        : 2 * founders.size() <= entry.founders.size();
        if (!is_hopeless) return {};
        step.shards[shard] = entry;
        step.shards[shard].stage = ShardStage::abandoned;
        return step;
    }
    for (const auto* row : founders)
        if (!parent || reported_member(*parent, row->node) == nullptr)
            step.posts[row->node] = {shard, Duty::released};
    if (step.posts.empty()) return {};
    return step;
}

std::optional<broker::Refusal> objection_to_split(const broker::DirectoryCopy& directory,
                                                  const Reports& reports,
                                                  const broker::PlanShard& wish, Steady now) {
    using broker::Reason;
    using broker::Refusal;
    const auto& head = directory.head;
    const auto name = "shard " + std::to_string(wish.parent.value);
    const auto entry = layout_entry(head.layout, wish.parent);
    if (!entry || entry->stage != ShardStage::live) return Refusal{Reason::shard_missing, {}};
    const auto leaders = leader_reports(directory, reports, now);
    const auto found = leaders.find(wish.parent);
    if (found == leaders.end() || found->second->is_recovering ||
        found->second->epoch != entry->epoch)
        return Refusal{Reason::shard_unavailable, name};
    const auto& split = found->second->split;
    const bool is_splitting =
        split && (split->stage == SplitStage::frozen || split->stage == SplitStage::finished);
    if (is_splitting || has_unborn_child(head, wish.parent))
        return Refusal{Reason::cannot_split, "its previous split has not ended"};
    for (const auto& owned : wish.names) {
        const bool owns = owned.name.empty()
                              ? std::ranges::count(broker::owners_of(directory.owners, owned.space),
                                                   wish.parent) > 0
                              : broker::owner_of(directory.owners, owned) == wish.parent;
        if (!owns)
            return Refusal{
                Reason::cannot_split,
                name + " does not own " + (owned.name.empty() ? "that namespace" : owned.name)};
    }
    return std::nullopt;
}

}  // namespace

std::map<ShardId, const broker::ShardReport*> leader_reports(const broker::DirectoryCopy& directory,
                                                             const Reports& reports, Steady now) {
    const auto progress = [](const broker::ShardReport& report) {
        return std::tuple(report.epoch, report.term, report.commit);
    };
    std::map<ShardId, const broker::ShardReport*> leaders;
    for (const auto& row : directory.head.nodes) {
        const auto* heard = recent_report(reports, row.node, now);
        if (!heard || !heard->report.shard) continue;
        const auto& report = *heard->report.shard;
        auto& latest = leaders[report.shard];
        if (!latest || progress(*latest) < progress(report)) latest = &report;
    }
    return leaders;
}

std::vector<const broker::NodeEntry*> ready_spares(const broker::DirectoryCopy& directory,
                                                   const Reports& reports, Steady now) {
    auto spares = nodes_with_duty(directory.head, ShardId{}, Duty::spare);
    std::erase_if(spares, [&](const broker::NodeEntry* row) {
        return recent_report(reports, row->node, now) == nullptr || broker::is_backup_node(*row) ||
               engine::successor_of(directory.head.nodes, row->node) != nullptr;
    });
    return spares;
}

bool is_healing(const broker::DirectoryCopy& directory, ShardId shard) {
    const auto& head = directory.head;
    return std::ssize(counted_replicas(head, shard)) != head.layout.settings.replicas ||
           std::ranges::any_of(head.layout.posts, [shard](const auto& numbered) {
               const auto& post = numbered.second;
               return post.shard == shard &&
                      (post.duty == Duty::leaving || post.relieves != NodeId{});
           });
}

std::optional<ChangeLayout> next_layout(const broker::DirectoryCopy& directory,
                                        const Reports& reports, Steady now) {
    if (directory.head.layout.settings.replicas == 0) return std::nullopt;
    return LayoutRules(directory, reports, now).next();
}

tl::expected<ChangeLayout, broker::Refusal> plan_shard(const broker::DirectoryCopy& directory,
                                                       const Reports& reports,
                                                       const broker::PlanShard& wish, Steady now) {
    const auto refuse = [](broker::Reason reason, std::string why) {
        return tl::unexpected(broker::Refusal{reason, std::move(why)});
    };
    const auto& layout = directory.head.layout;
    const auto wanted = layout.settings.replicas;
    if (wanted == 0)
        return refuse(broker::Reason::no_spares,
                      "every node holds a copy; first run: cmq cluster set --replicas 3");
    if (wish.parent != ShardId{})
        if (auto objection = objection_to_split(directory, reports, wish, now))
            return tl::unexpected(*std::move(objection));
    const auto last =
        std::max(layout.reserved,
                 layout.shards.empty() ? broker::first_shard : layout.shards.rbegin()->first);
    if (last >= broker::shard_max)
        return refuse(broker::Reason::cannot_split, "all shard numbers are used up");
    auto spares = ready_spares(directory, reports, now);
    if (std::ssize(spares) < wanted)
        return refuse(broker::Reason::no_spares, "a shard needs " + std::to_string(wanted) +
                                                     ", and the cluster has " +
                                                     std::to_string(spares.size()));
    const ShardId shard{last.value + 1};
    ChangeLayout step{.seen = directory.head.version};
    auto& entry = step.shards[shard];
    entry = {.stage = ShardStage::planned, .parent = wish.parent, .names = wish.names};
    for (NodeRows founders; std::ssize(founders) < wanted;) {
        const auto* row = best_spare(spares, founders, nullptr);
        founders.push_back(row);
        std::erase(spares, row);
        entry.founders.push_back(row->node);
        step.posts[row->node] = {shard, Duty::incoming};
    }
    std::ranges::sort(entry.founders);
    return step;
}

unsigned disk_percent_of(const broker::DirectoryCopy& directory, const Reports& reports,
                         ShardId shard, Steady now) {
    std::uint64_t most = 0;
    for (const auto* row : counted_replicas(directory.head, shard)) {
        const auto* heard = recent_report(reports, row->node, now);
        if (!heard || heard->report.disk_bytes == 0) continue;
        most = std::max(most, heard->report.used_bytes * 100 / heard->report.disk_bytes);
    }
    return static_cast<unsigned>(std::min<std::uint64_t>(most, 100));
}

std::optional<ShardId> due_to_split(const broker::DirectoryCopy& directory, const Reports& reports,
                                    Steady now) {
    const auto& settings = directory.head.layout.settings;
    if (settings.replicas == 0) return std::nullopt;
    if (std::ssize(ready_spares(directory, reports, now)) <= settings.replicas) return std::nullopt;
    std::optional<ShardId> due;
    unsigned fullest = 0;
    for (const auto& [shard, report] : leader_reports(directory, reports, now)) {
        const auto* leader = recent_report(reports, report->leader, now);
        if (!leader || !report->can_split || !are_members_in_sync(*report)) continue;
        if (leader->trimmed_since && now - *leader->trimmed_since < rest_after_split) continue;
        if (is_healing(directory, shard)) continue;
        if (objection_to_split(directory, reports, broker::PlanShard{shard}, now)) continue;
        const auto disk = disk_percent_of(directory, reports, shard, now);
        const bool is_full = settings.split_at_disk > 0 && disk >= settings.split_at_disk;
        const bool is_busy =
            settings.split_at_load > 0 && leader->busy_since &&
            now - *leader->busy_since >= std::chrono::seconds{settings.split_load_for};
        if ((!is_full && !is_busy) || (due && disk <= fullest)) continue;
        due = shard;
        fullest = disk;
    }
    return due;
}

}  // namespace cmq::cluster
