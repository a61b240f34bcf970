// broker/apply/quotas.h: computes a namespace's usage, and checks commands against its quotas.
//
// Message sizes are summed per namespace in Store::stored_bytes. A message counts until it is
// garbage-collected. So a deleted message still counts while it is kept for replay, and a purged or
// expired message counts until a periodic sweep removes it.
//
// Only new messages are refused: dead letters, redrives and committed transactions already count.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

Usage usage_of(const Core& core, Namespace space);  // counts only this shard
/// Returns the usage that counts against the quotas, including other shards' if cluster-wide.
Usage charged_usage(const Core& core, Namespace space);

/// Checks the quota on queues, topics or subscriptions; the top bits of the id `space` say which.
bool quota_allows_another(const Core& core, Namespace space);
bool quota_allows_schedule(const Core& core, Namespace space);
/// Returns whether the byte quota allows `bytes` more. `space` may be an internal namespace.
bool quota_allows_bytes(const Core& core, Namespace space, std::uint64_t bytes);
bool quota_allows_delayed(const Core& core, Namespace space, std::uint64_t messages);

/// Makes the leader stop or resume a namespace's pushes if the new quotas `next` suspend the
/// namespace or end its suspension. Call it before `next` takes effect.
void follow_suspension(Core& core, Namespace space, const Quotas& next);

/// Returns whether `command` is a send or publish that its namespace's quotas have no room for now.
/// It is defined in apply_sends.cpp.
bool exceeds_quota(Core& core, const Command& command);

}  // namespace cmq::broker
