// broker/apply/quotas.h: computes a namespace's usage, and checks commands against its quotas.
//
// Message sizes are summed per namespace in Store::stored_bytes. A message counts until it is
// garbage-collected. So a deleted message still counts while it is kept for replay, and a purged or
// expired message counts until a periodic sweep removes it.
//
// Quotas refuse only new messages, never a dead-lettering, a redrive or a transaction's commit,
// because the usage already includes those messages.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

Usage usage_of(const Core& core, Namespace space);  // counts only this shard
/// Returns a namespace's usage in this shard, or in all shards if its quotas are cluster-wide.
Usage charged_usage(const Core& core, Namespace space);

/// Returns whether a namespace's quota allows one more queue, topic or subscription. The id `space`
/// identifies both the namespace and which of these three kinds to check (see space_of).
bool quota_allows_another(const Core& core, Namespace space);
bool quota_allows_schedule(const Core& core, Namespace space);
/// Returns whether a namespace may store `bytes` more. Ignores any kind tag in `space` (see Kind).
bool quota_allows_bytes(const Core& core, Namespace space, std::uint64_t bytes);
bool quota_allows_delayed(const Core& core, Namespace space, std::uint64_t messages);

/// Makes the leader stop or resume a namespace's pushes if the new quotas `next` suspend the
/// namespace or end its suspension. Call it before `next` takes effect.
void follow_suspension(Core& core, Namespace space, const Quotas& next);

/// Returns whether `command` is a send or publish that would exceed a quota of its namespace. This
/// function is defined in apply_sends.cpp.
bool exceeds_quota(Core& core, const Command& command);

}  // namespace cmq::broker
