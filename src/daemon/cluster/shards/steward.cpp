#include "cluster/shards/steward.h"

#include <algorithm>
#include <set>
#include <string>
#include <tuple>

#include "api/cluster.h"
#include "base/text.h"
#include "broker/shards/owners.h"
#include "engine/core/disk_space.h"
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
/// A copy may stand still for `heal_after`, but at least for this long.
constexpr std::chrono::seconds stall_timeout_min{60};
constexpr std::chrono::hours avoid_after_stall{24};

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

/// Chooses the node that is to copy a shard. A disk that has not been measured counts as large.
class SpareChoice {
public:
    /// `source` null: the shard begins empty.
    SpareChoice(const broker::DirectoryHead& head, const Reports& reports,
                const broker::ShardReport* source, Steady now)
        : reports_(reports), now_(now) {
        if (!source) return;
        replicas_ = counted_replicas(head, source->shard);
        auto used = UINT64_MAX, disk = UINT64_MAX;
        for (const auto* row : replicas_) {
            const auto* heard = recent_report(reports, row->node, now);
            if (!heard || !is_reported_in_sync(*source, row->node)) continue;
            used = std::min(used, heard->report.used_bytes);
            disk = std::min(disk, heard->report.disk_bytes);
        }
        needed_bytes_ = used == UINT64_MAX ? source->stored_bytes : used;
        ample_bytes_ = std::min(ample_bytes_ + 2 * needed_bytes_, disk / 10 * 9);
    }

    std::uint64_t needed_bytes() const { return needed_bytes_; }

    /// Returns null if the shard fits on none. Spares without a stall come first, then those with
    /// room to grow, then the zone in which `staying` are fewest. A tie goes to the zone of
    /// `relieved`, then to the zone with the most spares.
    const broker::NodeEntry* best(NodeRows spares, const NodeRows& staying,
                                  const broker::NodeEntry* relieved = nullptr) const {
        std::erase_if(spares, [this](const auto* row) { return !holds(*row, needed_bytes_); });
        if (spares.empty()) return nullptr;
        return std::ranges::min(spares, {}, [&](const broker::NodeEntry* spare) {
            return std::tuple(now_ < reports_.at(spare->node).avoided_until,
                              !holds(*spare, ample_bytes_), count_in_zone(staying, spare->zone),
                              relieved != nullptr && spare->zone != relieved->zone,
                              -count_in_zone(spares, spare->zone), spare->node);
        });
    }

    /// The same for a move that is not urgent, which takes no doubtful node.
    const broker::NodeEntry* best_steady(NodeRows spares, const NodeRows& staying) const {
        std::erase_if(spares, [this](const broker::NodeEntry* row) {
            const auto* heard = recent_report(reports_, row->node, now_);
            return !heard || heard->has_returned || now_ < heard->avoided_until ||
                   !holds(*row, ample_bytes_);
        });
        return best(std::move(spares), staying);
    }

    /// Returns a steady spare that spreads the shard better than `replica` does; else null.
    const broker::NodeEntry* better_than(const broker::NodeEntry& replica,
                                         const NodeRows& spares) const {
        const auto staying = all_but(replicas_, &replica);
        const auto* spare = best_steady(spares, staying);
        return spare && spreads_better(staying, *spare, replica) ? spare : nullptr;
    }

private:
    bool holds(const broker::NodeEntry& row, std::uint64_t bytes) const {
        const auto disk = reports_.at(row.node).report.disk_bytes;
        return disk == 0 || disk >= bytes;
    }

    const Reports& reports_;
    const Steady now_;
    NodeRows replicas_;
    std::uint64_t needed_bytes_ = 0;
    std::uint64_t ample_bytes_ = std::uint64_t{1} << 30U;
};

/// Counts the running nodes that are spares, or on their way to becoming one.
std::int64_t count_future_spares(const broker::DirectoryCopy& directory, const Reports& reports,
                                 Steady now) {
    const auto& layout = directory.head.layout;
    std::set<std::uint64_t> numbers;  // A renewed node is listed twice for a while.
    for (const auto* row : ready_spares(directory, reports, now))
        numbers.insert(broker::number_of(row->node));
    for (const auto& [node, post] : layout.posts) {
        const bool leaves = post.duty >= Duty::leaving ||
                            broker::stage_of_shard(layout, post.shard) == ShardStage::abandoned;
        const auto freed = leaves ? node : post.relieves;
        if (recent_report(reports, freed, now)) numbers.insert(broker::number_of(freed));
    }
    return std::ssize(numbers);
}

/// Whether a shard whose replicas all run will exchange one of them for a spare of another zone.
bool awaits_spreading(const broker::DirectoryCopy& directory, const Reports& reports, Steady now) {
    const auto spares = ready_spares(directory, reports, now);
    const auto runs = [&](const auto* row) {
        return recent_report(reports, row->node, now) != nullptr;
    };
    return std::ranges::any_of(leader_reports(directory, reports, now), [&](const auto& led) {
        const auto replicas = counted_replicas(directory.head, led.first);
        const SpareChoice choice(directory.head, reports, led.second, now);
        return !replicas.empty() && std::ranges::all_of(replicas, runs) &&
               choice.better_than(*most_dispensable(replicas, *led.second), spares) != nullptr;
    });
}

broker::ShardEntry as_abandoned(broker::ShardEntry entry) {
    entry.stage = ShardStage::abandoned;
    entry.names.clear();
    return entry;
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
    LayoutStep trade(const Report& report) const;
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
    bool is_stalled(NodeId node) const;
    const broker::NodeEntry* movable_replica(const Report& report) const;
    bool is_wanted_elsewhere(const Report& report, const broker::NodeEntry* replica) const;
    SpareChoice choice_for(const Report& report) const { return {head_, reports_, &report, now_}; }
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
    for (const auto rule : {&LayoutRules::end_relief, &LayoutRules::heal, &LayoutRules::spread,
                            &LayoutRules::trade, &LayoutRules::shed})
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

/// A founder also gets the time that a log file takes at the copy rate: its disk shows nothing
/// less.
bool LayoutRules::is_stalled(NodeId node) const {
    constexpr std::int64_t file_bytes = std::int64_t{64} << 20U;
    auto timeout = std::max(heal_after(), stall_timeout_min);
    if (engine::post_of(head_.layout, node).duty == Duty::incoming)
        timeout += std::chrono::seconds{file_bytes / head_.layout.settings.copy_rate};
    const auto heard = reports_.find(node);
    return heard != reports_.end() && heard->second.progress.stalled_for >= timeout;
}

/// Either side of a finished split may tell of it, and that holds against an abandoned plan.
LayoutStep LayoutRules::record_birth(const Report& report) const {
    const auto& split = report.split;
    if (split && split->stage >= SplitStage::finished &&
        !broker::was_live(head_.layout, split->child))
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
        step.shards[child] = as_abandoned(planned);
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
        const auto patience =
            broker::is_following_node(*row) ? engine::following_patience : engine::copier_patience;
        const bool is_dead_copier =
            broker::is_backup_node(*row) && is_silent_for(report, row->node, patience);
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
        for (const auto shard : broker::owners_of(directory_.owners, head_.layout, space)) {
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
/// or stalled newcomer is waited for if nobody else could take that place.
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
    const bool is_trade =
        !spreads_better(others, *old, *newcomer) && is_wanted_elsewhere(report, old);
    const bool is_needless = is_old_back && !is_trade && !spreads_better(others, *newcomer, *old);
    const bool is_given_up =
        (is_old_back || choice_for(report).best(spares_, others) != nullptr) &&
        (is_stalled(newcomer->node) ||
         is_silent_for(report, newcomer->node, std::min(heal_after(), newcomer_silence_max)));
    if (!is_needless && !is_given_up) return {};
    return assign(newcomer->node, {shard, Duty::leaving});
}

LayoutStep LayoutRules::heal(const Report& report) const {
    const auto shard = report.shard;
    if (reliever_in(shard) != nullptr) return {};
    const auto replicas = counted_replicas(head_, shard);
    const auto wanted = head_.layout.settings.replicas;
    const auto lost = std::ranges::find_if(replicas, [&](const broker::NodeEntry* row) {
        return is_silent_for(report, row->node, heal_after()) || is_stalled(row->node);
    });
    const auto* relieved = lost == replicas.end() ? nullptr : *lost;
    if (relieved && std::ssize(replicas) > wanted)
        return assign(relieved->node, {shard, Duty::leaving});
    if (!relieved && std::ssize(replicas) >= wanted) return {};
    const auto* spare = choice_for(report).best(spares_, all_but(replicas, relieved), relieved);
    if (!spare) return {};
    return assign(spare->node, {shard, Duty::replica, relieved ? relieved->node : NodeId{}});
}

/// Returns the replica that should make way for a spare of another zone; null if none may now.
const broker::NodeEntry* LayoutRules::movable_replica(const Report& report) const {
    const auto replicas = counted_replicas(head_, report.shard);
    if (std::ssize(replicas) != head_.layout.settings.replicas || !is_calm(report)) return nullptr;
    return most_dispensable(replicas, report);
}

LayoutStep LayoutRules::spread(const Report& report) const {
    const auto* relieved = movable_replica(report);
    const auto* spare = relieved ? choice_for(report).better_than(*relieved, spares_) : nullptr;
    if (!spare) return {};
    return assign(spare->node, {report.shard, Duty::replica, relieved->node});
}

/// Frees a replica that another shard needs for its zones, if this shard is spread no worse for it.
LayoutStep LayoutRules::trade(const Report& report) const {
    const auto is_changing = [this](const auto& led) { return is_healing(directory_, led.first); };
    const auto* relieved = movable_replica(report);
    if (!relieved || std::ranges::any_of(leaders_, is_changing) ||
        count_future_spares(directory_, reports_, now_) > std::ssize(spares_))
        return {};
    const auto staying = all_but(counted_replicas(head_, report.shard), relieved);
    const auto* spare = choice_for(report).best_steady(spares_, staying);
    if (!spare || spreads_better(staying, *relieved, *spare)) return {};
    if (!is_wanted_elsewhere(report, relieved)) return {};
    return assign(spare->node, {report.shard, Duty::replica, relieved->node});
}

bool LayoutRules::is_wanted_elsewhere(const Report& report,
                                      const broker::NodeEntry* replica) const {
    return std::ranges::any_of(serving_by_need(), [&](const Report* other) {
        const auto* crowded = other == &report ? nullptr : movable_replica(*other);
        return crowded != nullptr && choice_for(*other).better_than(*crowded, {replica}) != nullptr;
    });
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
            return !listed_node(head_, node) || is_silent_for(*parent, node, heal_after()) ||
                   is_stalled(node);
        };
        const bool is_hopeless = parent ? std::ranges::any_of(entry.founders, is_lost)
                                        : 2 * founders.size() <= entry.founders.size();
        if (!is_hopeless) return {};
        step.shards[shard] = as_abandoned(entry);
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
        const bool owns =
            owned.name.empty()
                ? std::ranges::count(broker::owners_of(directory.owners, head.layout, owned.space),
                                     wish.parent) > 0
                : broker::owner_of(directory.owners, head.layout, owned) == wish.parent;
        if (!owns)
            return Refusal{
                Reason::cannot_split,
                name + " does not own " + (owned.name.empty() ? "that namespace" : owned.name)};
    }
    return std::nullopt;
}

}  // namespace

void note_progress(Reports& reports, const broker::ShardReport& report, Steady now) {
    for (const auto& member : report.members) {
        const auto& view = member.view;
        const auto found = reports.find(view.id);
        if (found == reports.end()) continue;
        auto& heard = found->second;
        auto& progress = heard.progress;
        const bool has_all =
            view.in_sync || (view.lag == 0 && view.catching == broker::Catching::log);
        if (has_all) heard.avoided_until = {};
        if (has_all || progress.term != report.term || now - progress.at > report_lifetime)
            progress = {report.term, now};
        if (recent_report(reports, view.id, now)) progress.stalled_for += now - progress.at;
        progress.at = now;
        const decltype(progress.peaks) marks{report.commit - std::min(report.commit, view.lag),
                                             view.percent, member.copied_percent,
                                             heard.report.used_bytes};
        for (std::size_t at = 0; at < marks.size(); ++at) {
            if (marks.at(at) <= progress.peaks.at(at)) continue;
            progress.peaks.at(at) = marks.at(at);
            progress.stalled_for = {};
        }
        if (progress.stalled_for >= stall_timeout_min / 2)
            heard.avoided_until = now + avoid_after_stall;
    }
}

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
        if (broker::is_removed(directory.head.layout, report.shard)) continue;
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
    // Without a spare, no shard can change its zones any more.
    if ((std::ssize(spares) == wanted && awaits_spreading(directory, reports, now)) ||
        (std::ssize(spares) < wanted && count_future_spares(directory, reports, now) >= wanted))
        return refuse(broker::Reason::no_spares,
                      std::string(broker::spares_pending) + "; try again");
    if (std::ssize(spares) < wanted)
        return refuse(broker::Reason::no_spares, "a shard needs " + std::to_string(wanted) +
                                                     ", and the cluster has " +
                                                     std::to_string(spares.size()));
    const ShardId shard{last.value + 1};
    ChangeLayout step{.seen = directory.head.version};
    auto& entry = step.shards[shard];
    entry = {.stage = ShardStage::planned, .parent = wish.parent, .names = wish.names};
    const SpareChoice choice(directory.head, reports,
                             leader_reports(directory, reports, now)[wish.parent], now);
    for (NodeRows founders; std::ssize(founders) < wanted;) {
        const auto* row = choice.best(spares, founders);
        if (!row)
            return refuse(broker::Reason::no_spares,
                          "a shard needs " + std::to_string(wanted) + " with room for " +
                              rounded_size(choice.needed_bytes()) + ", and the cluster has " +
                              std::to_string(founders.size()));
        founders.push_back(row);
        std::erase(spares, row);
        entry.founders.push_back(row->node);
        step.posts[row->node] = {shard, Duty::incoming};
    }
    std::ranges::sort(entry.founders);
    return step;
}

tl::expected<ChangeLayout, broker::Refusal> cancel_shard(const broker::DirectoryCopy& directory,
                                                         const Reports& reports, ShardId shard,
                                                         Steady now) {
    using broker::Reason;
    using broker::Refusal;
    const auto entry = layout_entry(directory.head.layout, shard);
    if (!entry) return tl::unexpected(Refusal{Reason::shard_missing, {}});
    const auto* parent = leader_reports(directory, reports, now)[entry->parent];
    const bool is_open =
        entry->stage == ShardStage::planned || entry->stage == ShardStage::abandoned;
    if (!is_open || (parent && is_giving_to(*parent, shard)))
        return tl::unexpected(
            Refusal{Reason::cannot_split, "it is too late to cancel this attempt"});
    if (entry->parent != ShardId{} && (!parent || parent->is_recovering))
        return tl::unexpected(
            Refusal{Reason::shard_unavailable, "shard " + std::to_string(entry->parent.value)});
    ChangeLayout step{.seen = directory.head.version};
    step.shards[shard] = as_abandoned(*entry);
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

std::vector<DueSplit> due_to_split(const broker::DirectoryCopy& directory, const Reports& reports,
                                   Steady now) {
    const auto& settings = directory.head.layout.settings;
    if (settings.replicas == 0) return {};
    if (std::ssize(ready_spares(directory, reports, now)) <= settings.replicas) return {};
    std::vector<DueSplit> due;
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
        if (is_full) due.push_back({shard, broker::SplitCause::disk});
        if (is_busy) due.push_back({shard, broker::SplitCause::load});
    }
    std::ranges::stable_sort(due, std::ranges::greater{}, [&](const DueSplit& split) {
        return disk_percent_of(directory, reports, split.shard, now);
    });
    return due;
}

}  // namespace cmq::cluster
