// Splits, recoveries and pauses, and what follows from them for the queues of this shard.
#include "broker/apply/apply_shards.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "broker/apply/apply_outboxes.h"

namespace cmq::broker {
namespace {

template <class... Commands>
bool is_one_of(const Action& action) {
    return (holds<Commands>(action) || ...);
}

bool edits_directory(const Action& action) {
    return is_one_of<AddNode, SetNode, DropNode, RaiseFormat, CreateNamespace, SetNamespace,
                     DeleteNamespace, CreateKey, SetKey, RotateKey, DeleteKey, DeclareKeys,
                     SetAuditRetention, AdvanceRotation, SetScale, ChangeLayout, DropShard>(action);
}

void sum_up_foreign(Core& core) {
    auto& foreign = core.store.foreign;
    foreign = {};
    for (const auto& [id, queue] : core.queues) {
        if (!queue.is_foreign) continue;
        foreign.tally += queue.tally;
        foreign.added += queue.added;
        foreign.bytes[space_of(queue.space, Kind::queue).value] += queue.stored_bytes();
        foreign.deferred[space_of(queue.space, Kind::queue).value] += queue.tally.deferred();
    }
}

void mark_foreign_schedules(Core& core) {
    for (const auto& [id, schedule] : core.schedules.all())
        core.schedules.set_foreign(id, !core.shards.serves(schedule.view.space, {}));
}

/// Deletes what is foreign. Unlike DeleteQueue it tells nobody: the queues live on elsewhere.
template <class Predicate>
void trim_foreign_if(Core& core, Stamp now, const Predicate& is_meant) {
    for (const bool takes_topics : {false, true})  // A topic outlives its subscriptions.
        for (auto& [id, queue] : core.queues) {
            if (!queue.is_foreign || (queue.role == QueueRole::topic) != takes_topics ||
                !is_meant(queue.space, queue.name))
                continue;
            raise_floor(core.store, queue, queue.next, now, Ending::moved);
            core.end(queue, now);
        }
    std::vector<std::uint64_t> schedules;
    for (const auto& [id, schedule] : core.schedules.all())
        if (schedule.is_foreign && is_meant(schedule.view.space, {})) schedules.push_back(id);
    for (const auto id : schedules) {
        core.tenants.links.erase(id);
        core.schedules.remove(*core.schedules.find(id));
    }
    sum_up_foreign(core);
}

void trim_foreign(Core& core, Stamp now) {
    trim_foreign_if(core, now, [](Namespace, std::string_view) { return true; });
}

/// Such a child never says that it can stand alone, so no TrimShard would come.
void trim_for_removed_child(Core& core, Stamp now) {
    auto split = core.shards.own().split;
    if (!split || split->stage != SplitStage::finished ||
        !is_removed(core.shards.layout(), split->child))
        return;
    split->stage = SplitStage::trimmed;
    core.shards.edit_own().split = std::move(split);
    trim_foreign(core, now);
}

/// Whether the directory knows the outcome of every split that this shard has taken part in.
bool has_ended_splits(const Shards& shards) {
    const auto is_planned_child = [&shards](const auto& numbered) {
        return numbered.second.parent == shards.id() &&
               numbered.second.stage == ShardStage::planned;
    };
    const auto& split = shards.own().split;
    return shards.is_live(shards.id()) &&
           std::ranges::none_of(shards.layout().shards, is_planned_child) &&
           (!split || split->stage == SplitStage::cancelled ||
            (split->stage == SplitStage::trimmed && was_live(shards.layout(), split->child)));
}

tl::expected<void, Refusal> check_shard_is_empty(const Core& core) {
    const auto holds = [](const char* kind, const std::string& name) {
        return refuse(Reason::cannot_remove, std::string("it holds ") + kind + " \"" + name + '"');
    };
    std::uint64_t waiting = 0;
    for (const auto& [id, queue] : core.queues) {
        if (queue.ended) continue;
        switch (queue.role) {
            case QueueRole::queue:
                return holds("queue", queue.name);
            case QueueRole::topic:
                return holds("topic", queue.name);
            case QueueRole::outbox:
                waiting += queue.tally.undeleted;
                break;
            case QueueRole::subscription:
            case QueueRole::transactions:
            case QueueRole::ticket:
                break;  // These end with their queue or topic.
        }
    }
    if (const auto& schedules = core.schedules.all(); !schedules.empty())
        return holds("schedule", schedules.begin()->second.view.name);
    if (waiting == 0) return {};
    return refuse(Reason::removal_waits, "its outboxes hold messages; see: cmq cluster outboxes");
}

/// Nothing: the layout and the previous split allow this one.
std::optional<std::string> obstacle_to_split(const Core& core, const BeginSplit& command,
                                             Stamp now) {
    const auto& shards = core.shards;
    const auto& previous = shards.own().split;
    if (shards.own().is_recovering) return "it is recovering from a repair";
    if (shards.is_paused(now)) return "a backup is being made";
    if (previous && previous->stage != SplitStage::cancelled &&
        previous->stage != SplitStage::trimmed)
        return "its previous split is not complete";
    const auto entry = shards.layout().shards.find(command.child);
    const bool is_planned =
        entry != shards.layout().shards.end() && entry->second.stage == ShardStage::planned &&
        entry->second.parent == shards.id() && entry->second.founders == command.nodes;
    const bool was_founded =
        previous && previous->child == command.child && previous->stage == SplitStage::trimmed;
    if (!is_planned || was_founded || command.child <= shards.id())
        return "no such split is planned";
    if (command.names.empty()) return "nothing would depart";
    return std::nullopt;
}

/// Returns `names`, sorted. The rest of a namespace stands for all that this shard owns of it.
tl::expected<std::vector<OwnedName>, Refusal> departing_names(const Shards& shards,
                                                              const std::vector<OwnedName>& names) {
    std::set<OwnedName> wanted, all, spaces;
    for (const auto& given : names) wanted.insert(owned_name(given.space, given.name));
    for (const auto& [name, owner] : shards.owners()) {
        if (heir_of(shards.layout(), owner) != shards.id() || !wanted.contains(rest_of(name.space)))
            continue;
        all.insert(name);
        spaces.insert(rest_of(name.space));
    }
    for (const auto& name : wanted) {
        if (!shards.objection_to(name)) {
            all.insert(name);
        } else if (!spaces.contains(name)) {
            return refuse(Reason::cannot_split, "it does not own all of these names");
        }
    }
    return std::vector<OwnedName>(all.begin(), all.end());
}

bool would_own_anything(const Core& core, const std::vector<OwnedName>& departing) {
    const auto stays = [&](const OwnedName& name) {
        return !core.shards.objection_to(name) && !is_among(departing, name);
    };
    for (const auto& [name, owner] : core.shards.owners())
        if (stays(name)) return true;
    for (const auto& view : core.tenants.namespaces())
        if (stays(rest_of(view.number))) return true;
    return false;
}

/// Finishes the frozen split, in the parent or in the child.
void hand_over(Shards& shards, SplitRecord split, std::uint64_t term, std::uint64_t chain) {
    Owners given;
    for (const auto& name : split.names) given.emplace(name, split.child);
    shards.merge(given);
    split.stage = SplitStage::finished;
    split.term = term;
    split.chain = chain;
    shards.edit_own().split = std::move(split);
}

/// Drops what only the parent answers for.
void forget_parent(Core& core) {
    core.audit_log.expire(Stamp::max(), INT64_MAX);
    core.directory.forget_tokens(core.store.time, Stamp::max());
    const auto as_of = core.tenants.as_of();
    for (const auto& [node, file] : core.tenants.files().all())
        core.tenants.put(NodeId{node}, KeyFile{file.value.is_read});
    core.tenants.set_as_of(as_of);
    core.shards.closers.clear();
}

/// Lost entries may have admitted nodes and planned shards that nobody has heard of yet.
void resume_directory(Core& core, LogIndex index) {
    constexpr std::uint64_t shards_skipped = 4;
    auto& directory = core.directory;
    if (directory.is_founded()) directory.skip_to(number_of(directory.next_number()) + nodes_max);
    auto& layout = core.shards.edit_layout();
    const auto last = layout.shards.empty() ? first_shard : layout.shards.rbegin()->first;
    layout.reserved = ShardId{std::max(last, layout.reserved).value + shards_skipped};
    core.tenants.set_as_of(core.shards.version_at(index));
}

}  // namespace

std::optional<Refusal> objection_to(const Core& core, const Command& command) {
    const auto& shards = core.shards;
    const auto& closing = shards.layout().closing;
    if (shards.serves_all() && closing.empty()) return std::nullopt;
    const auto& action = command.action;
    if (const auto name = owned_name_of(command)) {
        if (is_one_of<CreateQueue, CreateTopic, AddSchedule>(action) &&
            std::ranges::find(closing, space_of(command.space, Kind::queue)) != closing.end())
            return Refusal{Reason::moving, {}};  // until it is deleted or reopened
        return shards.objection_to(*name);
    }
    if (const auto* run = std::get_if<RunSchedule>(&action)) {
        const auto found = core.schedules.all().find(run->id);
        if (found == core.schedules.all().end()) return std::nullopt;
        return shards.objection_to(rest_of(found->second.view.space));
    }
    if (shards.keeps_directory() || !edits_directory(action)) return std::nullopt;
    if (!shards.is_first()) return Refusal{Reason::moved, {}, {}, first_shard};
    if (holds<SetNode>(action)) return std::nullopt;  // A survivor may have moved.
    return Refusal{Reason::moving, {}};
}

std::optional<Refusal> objection_to(const Core& core, const Query& query) {
    if (core.shards.serves_all()) return std::nullopt;
    if (const auto name = owned_name_of(query)) return core.shards.objection_to(*name);
    if (traits_of(query.question).scope != Scope::merged) return std::nullopt;
    return core.shards.objection_to_list(query.space, query.asked);
}

void mark_foreign(Core& core) {
    for (auto& [id, queue] : core.queues) {
        if (queue.ended) continue;
        const bool is_foreign = !core.shards.serves(queue.space, queue.name);
        if (is_foreign == queue.is_foreign) continue;
        set_foreign(core, queue, is_foreign);
        if (core.topics.subscription(queue.id())) core.topics.announce(queue.id());
        if (!is_foreign && queue.role == QueueRole::queue) core.feed(queue);
        core.wake(queue);
        core.reschedule(queue);
    }
    mark_foreign_schedules(core);
    sum_up_foreign(core);
}

void mark_foreign_at_start(Core& core) {
    if (core.shards.serves_all()) return;
    for (auto& [id, queue] : core.queues) {
        if (queue.ended || core.shards.serves(queue.space, queue.name)) continue;
        set_foreign(core, queue, true);
        core.reschedule(queue);
    }
    mark_foreign_schedules(core);
    sum_up_foreign(core);
}

void forget_shard(Core& core, ShardId shard, Stamp now) {
    if (!core.shards.own().is_recovering) trim_for_removed_child(core, now);
    // A repaired shard may have missed the split.
    trim_foreign_if(core, now, [&](Namespace space, std::string_view name) {
        return owner_of(core.shards.owners(), owned_name(space, name)) == shard;
    });
    hold_outboxes_to(core, shard);
    core.shards.usage_elsewhere.erase(shard.value);
}

void trim_deleted_namespaces(Core& core, Stamp now) {
    const auto& tenants = core.tenants;
    for (auto& [id, queue] : core.queues)
        if (!queue.ended && !queue.is_foreign && tenants.is_deleted(queue.space))
            set_foreign(core, queue, true);
    for (const auto& [id, schedule] : core.schedules.all())
        if (tenants.is_deleted(schedule.view.space)) core.schedules.set_foreign(id, true);
    trim_foreign_if(core, now,
                    [&](Namespace space, std::string_view) { return tenants.is_deleted(space); });
}

Outcome on(Core& core, const Context& context, const BeginSplit& command) {
    if (auto obstacle = obstacle_to_split(core, command, context.now))
        return refuse(Reason::cannot_split, *std::move(obstacle));
    auto names = CMQ_TRY(departing_names(core.shards, command.names));
    if (!would_own_anything(core, names)) return refuse(Reason::cannot_split, "nothing would stay");
    core.shards.edit_own().split = SplitRecord{
        SplitStage::frozen, command.child, command.nodes, std::move(names), context.index, 0, 0,
        context.now};
    mark_foreign(core);
    return Done{};
}

Outcome on(Core& core, const Context&, const DecideSplit& command) {
    auto split = core.shards.own().split;
    if (!split || split->index != command.index)
        return refuse(Reason::cannot_split, "no split began at that entry");
    // A decision that a lost leader made may be known elsewhere.
    if (core.shards.own().is_recovering) return refuse(Reason::moving);
    if (split->stage != SplitStage::frozen) return Done{};
    if (command.finishes) {
        hand_over(core.shards, *std::move(split), command.term, command.chain);
    } else {
        split->stage = SplitStage::cancelled;
        core.shards.edit_own().split = std::move(split);
    }
    mark_foreign(core);
    return Done{};
}

Outcome on(Core& core, const Context&, const BecomeShard& command) {
    auto& shards = core.shards;
    const auto split = shards.own().split;
    const bool is_restored = core.format >= successor_format && shards.own().is_recovering;
    const bool is_fork = !is_restored && split && split->stage == SplitStage::frozen &&
                         split->child == command.shard;
    const bool is_empty = shards.is_first() && !shards.is_scaled() && core.queues.empty() &&
                          !core.directory.is_founded();
    if (command.shard <= shards.id() || command.shard > shard_max ||
        !(is_fork || is_empty || is_restored))
        return refuse(Reason::shard_missing);
    if (is_fork) hand_over(shards, *split, command.term, command.chain);
    auto& own = shards.edit_own();
    own.id = command.shard;
    if (is_restored) {
        own.split.reset();  // EndRecovery then trims all that belongs to other shards.
        shards.usage_elsewhere.erase(command.shard.value);
    } else {
        own.epoch = {};
    }
    own.layout_version = {};
    core.next_queue = shards.in_own_range(core.next_queue);
    forget_parent(core);
    if (is_empty) core.tenants.set_as_of({});
    mark_foreign(core);
    return Done{};
}

Outcome on(Core& core, const Context& context, const TrimShard& command) {
    auto split = core.shards.own().split;
    if (core.shards.own().is_recovering) return refuse(Reason::moving);
    if (!split || split->child != command.child || split->stage < SplitStage::finished)
        return refuse(Reason::cannot_split, "that split is not finished");
    if (split->stage == SplitStage::trimmed) return Done{};
    split->stage = SplitStage::trimmed;
    core.shards.edit_own().split = std::move(split);
    trim_foreign(core, context.now);
    return Done{};
}

Outcome on(Core& core, const Context&, const BeginEpoch& command) {
    if (command.epoch <= core.shards.own().epoch || command.epoch > shard_epoch_max)
        return refuse(Reason::out_of_range, "epoch");
    auto& own = core.shards.edit_own();
    own.epoch = command.epoch;
    own.is_recovering = true;
    own.pause_ends = {};
    mark_foreign(core);
    return Done{};
}

Outcome on(Core& core, const Context& context, const EndRecovery& command) {
    auto& shards = core.shards;
    if (!shards.own().is_recovering) return Done{};
    shards.merge(command.owners);
    auto& own = shards.edit_own();
    own.is_recovering = false;
    // The lost entries may have repeated the split with other names, so only the owners count.
    if (auto& split = own.split; split && split->stage < SplitStage::finished) {
        std::vector<OwnedName> given;
        for (const auto& [name, owner] : shards.owners())
            if (owner == split->child) given.push_back(name);
        split->stage = given.empty() ? SplitStage::cancelled : SplitStage::finished;
        if (!given.empty()) split->names = std::move(given);
    }
    if (shards.is_first() && shards.is_scaled()) resume_directory(core, context.index);
    mark_foreign(core);
    trim_for_removed_child(core, context.now);
    // Whole splits may have been lost, and no TrimShard will come for those.
    if (!own.split || own.split->stage != SplitStage::finished) trim_foreign(core, context.now);
    return Done{};
}

Outcome on(Core& core, const Context& context, const PauseShard& command) {
    auto& shards = core.shards;
    if (command.token == 0) return refuse(Reason::out_of_range, "token");
    // A pause that has ended must not begin again: its backup would not notice the gap.
    const bool is_known = command.token == shards.own().pause_token;
    if (command.ends && is_known) shards.edit_own().pause_ends = {};
    if (command.ends || is_known) return Done{};
    if (shards.own().is_recovering) return refuse(Reason::moving);
    if (shards.is_paused(context.now))
        return refuse(Reason::change_under_way);  // by another backup
    if (const auto& split = shards.own().split;
        split && (split->stage == SplitStage::frozen ||
                  (split->stage == SplitStage::finished && core.format < successor_format)))
        return refuse(Reason::change_under_way);
    auto& own = shards.edit_own();
    own.pause_token = command.token;
    own.pause_ends = context.now + std::chrono::seconds(backup_pause_seconds);
    return Done{};
}

Outcome on(Core& core, const Context&, const NoteUsage& command) {
    auto& shards = core.shards;
    if (command.shard == shards.id() || is_removed(shards.layout(), command.shard))
        return refuse(Reason::shard_missing);
    shards.usage_elsewhere.edit(command.shard.value) = command.usage;
    return Done{};
}

Outcome on(Core& core, const Context& context, const RetireShard& command) {
    auto& shards = core.shards;
    if (command.shard != shards.id() || shards.is_first()) return refuse(Reason::shard_missing);
    if (shards.is_retired()) return Done{};
    if (shards.own().is_recovering)
        return refuse(Reason::removal_waits, "it is recovering from a repair");
    if (shards.is_paused(context.now))
        return refuse(Reason::removal_waits, "a backup is being made");
    if (!has_ended_splits(shards)) return refuse(Reason::removal_waits, "its split has not ended");
    CMQ_TRY(check_shard_is_empty(core));
    shards.edit_own().split = SplitRecord{SplitStage::retired, first_shard};
    mark_foreign(core);
    return Done{};
}

}  // namespace cmq::broker
