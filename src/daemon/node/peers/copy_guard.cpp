#include "node/peers/copy_guard.h"

#include <algorithm>

#include "broker/codec.h"
#include "engine/core/bulk.h"
#include "engine/core/entry.h"

namespace cmq::node {

/// What cannot be read passes: the engine reports it.
bool CopyGuard::must_wait(const raft::Entry& entry) {
    if (entry.kind != raft::Kind::command) return false;
    const auto view = engine::read_entry(*entry.payload, broker::newest_format());
    if (!view) return false;
    return std::ranges::any_of(view->commands, [&](std::string_view bytes) {
        const auto command = broker::decode(bytes);
        if (!command) return false;
        const auto& action = command->action;
        const auto* adoption = std::get_if<broker::AdoptDirectory>(&action);
        const auto* step = std::get_if<broker::AdvanceRotation>(&action);
        if (step || adoption) {
            const auto& rotation = step ? step->next : adoption->change.head.rotation;
            awaits_secrets_ =
                rotation.phase != broker::RotationPhase::started && lacks_secrets(rotation);
            if (awaits_secrets_) return true;
        }
        const bool may_name_shard = adoption != nullptr ||
                                    std::holds_alternative<broker::ChangeLayout>(action) ||
                                    std::holds_alternative<broker::DecideSplit>(action) ||
                                    std::holds_alternative<broker::EndRecovery>(action);
        if (!may_name_shard || entry.index.value <= allowed_) return false;
        is_waiting_ = true;
        return true;
    });
}

void CopyGuard::filter(raft::Message& message) {
    auto* append = std::get_if<raft::Append>(&message.body);
    if (!is_whole_ || !append) return;
    auto& entries = append->entries;
    const auto waits = [this](const raft::Entry& entry) { return must_wait(entry); };
    entries.erase(std::ranges::find_if(entries, waits), entries.end());
}

bool CopyGuard::may_send(const raft::Message& message) {
    const auto* reply = std::get_if<raft::AppendReply>(&message.body);
    if (reply && reply->accepted) durable_ = reply->match.value;
    return !is_waiting();
}

void CopyGuard::describe(broker::NodeHealth& health, Stamp now) const {
    health.backup_state = !is_whole_                       ? "copying"
                          : is_waiting_ || awaits_secrets_ ? "paused"
                                                           : "following";
    if (const auto as_of = current_as_of_.load(); as_of != Stamp{})
        health.backup_lag = std::max(now, as_of) - as_of;
}

bool CopyGuard::may_take(std::string_view bulk_request) {
    if (!is_whole_) return true;
    const auto request = engine::decode_bulk_request(bulk_request);
    if (!request || !std::holds_alternative<engine::SnapshotChunk>(*request)) return true;
    needs_snapshot_ = true;
    return false;
}

}  // namespace cmq::node
