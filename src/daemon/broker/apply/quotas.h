// broker/apply/quotas.h: computes a namespace's usage, and checks commands against its quotas.
//
// Each block stores the sizes of its messages, each chunk their sum, and Store::stored_bytes the
// sum per namespace. A message counts until its block marks it as gone. So it still counts while a
// rewind can restore it, and after a purge or its expiry until timer ticks have swept it away.
//
// Only new messages are refused: dead letters, redrives and committed transactions already count.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

Usage usage_of(const Core& core, Namespace space);  // counts only this shard
/// Returns what counts against the quotas: with QuotaScope::cluster, also what other shards use.
Usage charged_usage(const Core& core, Namespace space);

/// Returns whether `space` may have one more queue, topic or subscription, depending on its Kind.
bool quota_allows_another(const Core& core, Namespace space);
bool quota_allows_schedule(const Core& core, Namespace space);
/// Returns whether the byte quota of the namespace allows `bytes` more. `space` may be of any Kind.
bool quota_allows_bytes(const Core& core, Namespace space, std::uint64_t bytes);
bool quota_allows_delayed(const Core& core, Namespace space, std::uint64_t messages);

/// Has the leader stop or resume a namespace's pushes if the quotas `next` change its suspension.
/// Call it before `next` takes effect.
void follow_suspension(Core& core, Namespace space, const Quotas& next);

/// Returns whether `command` is a send or a publish for which its namespace has no room now.
/// It is defined in apply_sends.cpp.
bool exceeds_quota(Core& core, const Command& command);

}  // namespace cmq::broker
