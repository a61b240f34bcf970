#include "engine/catch_up/snapshots.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "broker/shards/shard_view.h"

namespace cmq::engine {
namespace {

/// Times that a node may ask for what it was sent already.
constexpr unsigned standstills_max = 3;
constexpr std::chrono::seconds relief_interval{5};

}  // namespace

void Snapshots::begin(raft::NodeId to) {
    if (is_under_way(to)) return;  // consensus is told when that one ends
    all_[to] = {group_.flushes.durable().index, {}, 0, 0, consensus_.feeds(to)};
    if (!may_send(to, group_.flushes.durable().index)) return end(to, false);
    group_.ports.snapshot(CopyState{to});
}

/// Each snapshot frees a quarter at least, so there are few.
void Snapshots::relieve_full_disks() {
    std::vector<raft::NodeId> full;
    for (const auto& peer : consensus_.raft().leading.peers) {
        const auto low = consensus_.low_disks().find(peer.id);
        if (low == consensus_.low_disks().end() || peer.copy != raft::Peer::Copy::out) continue;
        if (group_.now() < peer.heard + group_.options.raft.election && !is_under_way(peer.id) &&
            group_.state.shard().stored_bytes() < low->second.stored_bytes / 4 * 3)
            full.push_back(peer.id);
    }
    if (full.empty() || group_.stops || group_.now() < next_relief_) return relief_at_.reset();
    if (!relief_at_) relief_at_ = group_.applied.index;
    auto& flushes = group_.flushes;
    if (flushes.durable().index < *relief_at_) {
        if (flushes.is_under_way()) return;
        if (group_.state.dirty() > 0) return flushes.hurry(group_.now());
    }
    next_relief_ = group_.now() + relief_interval;
    for (const auto node : full) begin(node);
}

/// An incoming node gets nothing from beyond a split, and nothing once it has been let go.
bool Snapshots::may_send(raft::NodeId to, raft::Index base) const {
    return !all_.at(to).is_for_incoming || (consensus_.feeds(to) && base <= group_.feed_limit());
}

void Snapshots::take(Copied event) {
    const auto sending = all_.find(event.to);
    if (sending == all_.end()) return group_.ports.snapshot(DropCopy{event.to});
    if (!event.copy) {
        log::error("snapshot_not_made", {{"detail", event.copy.error().message}});
        return end(event.to, false);
    }
    if (!may_send(event.to, event.copy->base.index)) return end(event.to, false);
    log::info("snapshot_begins", {{"node", event.to.value},
                                  {"entry", event.copy->base.index.value},
                                  {"bytes", event.copy->size}});
    sending->second.from = event.copy->base.index;
    sending->second.copy = std::move(*event.copy);
    group_.ports.snapshot(ReadCopy{event.to, 0});
}

void Snapshots::take(CopyRead event) {
    const auto to = event.to;
    const auto sending = all_.find(to);
    if (sending == all_.end() || !sending->second.copy) return;  // it is not wanted any more
    const auto& copy = *sending->second.copy;
    SnapshotChunk chunk{consensus_.raft().hard.term, copy.base, copy.size, event.offset,
                        std::move(event.bytes)};
    // A chunk without a label is from the first shard, before any repair.
    if (const auto label = consensus_.label(); label != ShardLabel{broker::first_shard, {}})
        chunk.label = label;
    if (sending->second.is_for_incoming) *group_.pace.meter(to) += chunk.bytes.size();
    group_.ask(to, std::move(chunk),
               [this, to](const Result<BulkAnswer>& answer) { taken(to, answer); });
}

void Snapshots::taken(raft::NodeId to, const Result<BulkAnswer>& answer) {
    const auto found = all_.find(to);
    if (found == all_.end() || !found->second.copy) return;
    auto& sending = found->second;
    const auto* taken = answer ? std::get_if<ChunkTaken>(&*answer) : nullptr;
    if (!taken) {
        log::warn("snapshot_not_taken",
                  {{"node", to.value},
                   {"detail", answer ? std::string("another answer") : answer.error().message}});
        return end(to, false);
    }
    if (taken->next >= sending.copy->size) return end(to, true);
    if (taken->next <= sending.next && ++sending.standstills > standstills_max)
        return end(to, false);
    sending.next = taken->next;
    const ReadCopy job{to, taken->next};
    if (!sending.is_for_incoming) return group_.ports.snapshot(job);
    group_.pace.add(to, [this, job](bool is_wanted) {
        if (is_wanted && all_.contains(job.to)) group_.ports.snapshot(job);
    });
}

void Snapshots::end(raft::NodeId to, bool ok) {
    const auto from = all_.extract(to).mapped().from;
    if (ok) ++group_.figures.snapshots_sent;
    group_.ports.snapshot(DropCopy{to});
    consensus_.step(raft::SnapshotSent{to, from, ok});
}

void Snapshots::end_all() {
    for (const auto& [to, sending] : std::exchange(all_, {}))
        if (sending.copy) group_.ports.snapshot(DropCopy{to});
}

unsigned Snapshots::percent(raft::NodeId to) const {
    const auto& sending = all_.at(to);
    if (!sending.copy || sending.copy->size == 0) return 0;
    return static_cast<unsigned>(sending.next * 100 / sending.copy->size);
}

std::optional<raft::Index> Snapshots::needed_after() const {
    std::optional<raft::Index> needed;
    for (const auto& [to, sending] : all_)
        needed = std::min(needed.value_or(sending.from), sending.from);
    return needed;
}

}  // namespace cmq::engine
