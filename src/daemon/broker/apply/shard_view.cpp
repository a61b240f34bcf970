#include "broker/shards/shard_view.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "broker/apply/apply_outboxes.h"
#include "broker/apply/apply_shards.h"
#include "broker/apply/quotas.h"

namespace cmq::broker {
namespace {

/// Messages from before tenant_format have no recorded size, and every other has at least a byte.
/// So a chunk with more messages than bytes holds old ones, and is weighed by their number.
std::uint64_t estimated_bytes(const Queue& queue) {
    constexpr std::uint64_t assumed_message_bytes = 1'024;
    std::uint64_t bytes = 0;
    for (const auto& [number, chunk] : queue.chunks) {
        const auto messages = chunk.tally.undeleted;
        bytes += chunk.bytes < messages ? messages * assumed_message_bytes : chunk.bytes;
    }
    return bytes;
}

void note_link(NameLoad& load, Namespace space, std::string_view queue) {
    if (queue.empty()) return;
    auto target = owned_name(space_of(space, Kind::queue), queue);
    if (std::ranges::find(load.links, target) == load.links.end())
        load.links.push_back(std::move(target));
}

}  // namespace

std::vector<std::string> ShardView::lost_backups(Stamp now) const {
    const auto& log = core_->audit_log;
    const auto horizon = core_->store.time.born_by(now, std::chrono::days{1});
    const auto follows = "zone=" + std::string(following_zone);
    std::vector<std::string> lost;
    for (const auto* record = log.previous(whole_cluster, UINT64_MAX);
         record && record->at > horizon; record = log.previous(whole_cluster, record->number)) {
        const auto& detail = record->detail;
        if (record->action == "StartBackup" && detail.find(follows) != std::string::npos) break;
        if (record->action == "EndBackup" && !detail.empty()) lost.push_back(detail);
    }
    return lost;
}

ShardId ShardView::id() const { return core_->shards.id(); }
ShardEpoch ShardView::epoch() const { return core_->shards.own().epoch; }
LogIndex ShardView::version() const { return core_->shards.own().version; }
const ShardLayout& ShardView::layout() const { return core_->shards.layout(); }
BackupKey ShardView::backup_key(NodeId node, Stamp now) const {
    return backup_key_of(*core_, node, now);
}
const Owners& ShardView::owners() const { return core_->shards.owners(); }
const std::optional<SplitRecord>& ShardView::split() const { return core_->shards.own().split; }
bool ShardView::is_recovering() const { return core_->shards.own().is_recovering; }

std::optional<std::uint64_t> ShardView::pause() const {
    if (!core_->shards.is_paused(core_->clock)) return std::nullopt;
    return core_->shards.own().pause_token;
}

std::optional<Refusal> ShardView::objection_to(Namespace space, std::string_view name) const {
    return core_->shards.objection_to(space, name);
}

bool ShardView::is_leased(QueueId queue, Handle handle) const {
    auto* found = core_->find(queue);
    return found != nullptr && find_leased(*found, handle.value, core_->clock) != nullptr;
}

DirectoryCopy ShardView::directory() const {
    const auto& core = *core_;
    const auto& nodes = core.directory;
    return {{version(), core.format, core.secret, nodes.nodes(),
             nodes.is_founded() ? number_of(nodes.next_number()) : 0, layout(), rotation_of(core),
             core.audit_log.limits()},
            owners(),
            core.tenants.view(),
            core.tenants.deleted_namespaces()};
}

std::vector<QueueLedger> ShardView::ledgers(std::size_t most) const {
    std::vector<const Queue*> found;
    for (const auto& [id, queue] : core_->queues)
        if (!queue.ended && !queue.is_foreign) found.push_back(&queue);
    const auto end = found.begin() + static_cast<std::ptrdiff_t>(std::min(most, found.size()));
    std::partial_sort(found.begin(), end, found.end(), [](const Queue* a, const Queue* b) {
        return a->ledger.value_or(Ledger{}).dropped() > b->ledger.value_or(Ledger{}).dropped();
    });
    std::vector<QueueLedger> ledgers;
    for (const auto* queue : std::span(found.begin(), end))
        if (queue->ledger)
            ledgers.push_back({queue->space, queue->name, *queue->ledger, queue->tally.undeleted});
    return ledgers;
}

std::vector<QueueTraffic> ShardView::traffic() const {
    std::vector<QueueTraffic> all;
    for (const auto& [id, queue] : core_->queues)
        if (!queue.ended && !is_outbox(queue)) all.push_back({id, traffic_of(*core_, queue)});
    return all;
}

std::vector<NameLoad> ShardView::loads() const {
    auto& core = *core_;
    std::map<OwnedName, NameLoad> by_name;
    for (const auto& [number, queue] : core.queues) {
        if (queue.ended || queue.is_foreign) continue;
        if (core.shards.serves(queue.space, {})) by_name.try_emplace(rest_of(queue.space));
        auto& load = by_name[owned_name(queue.space, queue.name)];
        load.stored_bytes += estimated_bytes(queue);
        load.recent_messages += queue.arrivals.recent(core.clock);
        note_link(load, queue.space, queue.attributes.dead_letters);
        const auto* subscription = core.topics.subscription(queue.id());
        if (!subscription || subscription->protocol != Protocol::queue) continue;
        note_link(load, queue.space, subscription->address);
        note_link(load, queue.space, subscription->attributes.redrive_queue);
    }
    for (const auto& [number, schedule] : core.schedules.all())
        if (const auto& view = schedule.view; !schedule.is_foreign)
            note_link(by_name[rest_of(view.space)], view.space, view.queue);
    std::vector<NameLoad> all;
    all.reserve(by_name.size());
    for (auto& [name, load] : by_name) {
        load.name = name;
        all.push_back(std::move(load));
    }
    return all;
}

SharedUsage ShardView::shared_usage() const {
    SharedUsage all;
    for (const auto& view : core_->tenants.namespaces())
        if (view.quotas.is_cluster_wide() && owners_of(owners(), layout(), view.number).size() > 1)
            all[view.number] = usage_of(*core_, view.number);
    return all;
}

std::uint64_t ShardView::stored_bytes() const {
    auto sum = core_->store.added.bytes;
    for (const auto& [space, bytes] : core_->store.stored_bytes) sum += bytes;
    return sum;
}

void ShardView::add_to(ShardReport& report) const {
    auto& core = *core_;
    report.shard = id();
    report.epoch = epoch();
    report.adopted = version();
    report.split = split();
    report.is_recovering = is_recovering();
    std::set<ShardId> named;
    for (const auto& [name, owner] : owners()) named.insert(owner);
    report.known_owners.assign(named.begin(), named.end());
    report.still_in_use.clear();
    for (const auto space : layout().closing)
        if (is_recovering() || is_in_use(core, space)) report.still_in_use.push_back(space);
    report.queues = report.messages = report.stored_bytes = report.outbox_messages = 0;
    std::uint64_t names = 0;
    for (const auto& [number, queue] : core.queues) {
        if (queue.ended || queue.is_foreign) continue;
        switch (queue.role) {
            case QueueRole::queue:
                ++report.queues;
                [[fallthrough]];
            case QueueRole::topic:
                ++names;
                break;
            case QueueRole::outbox:
                report.outbox_messages += queue.tally.undeleted;
                break;
            case QueueRole::subscription:
            case QueueRole::transactions:
            case QueueRole::ticket:
                break;
        }
        report.messages += queue.tally.undeleted;
        report.stored_bytes += estimated_bytes(queue);
    }
    report.can_split = names >= 2;
    const auto rotation = rotation_of(core);
    report.has_stale_secrets =
        rotation.phase != RotationPhase::done && has_secrets_under(core, rotation.from);
}

}  // namespace cmq::broker
