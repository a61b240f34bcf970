// broker/apply/quotas.h: the usage of a namespace, and the quotas that apply checks against it.
//
// Each block has the sizes of its messages, each chunk their sum, and Store::stored_bytes the sum
// for each namespace. A message counts until its block marks it as gone: so it does while a rewind
// can bring it back, and after a purge or its expiry until the next ticks have swept it.
//
// Only new messages are refused. Dead letters, redrives and commits move what is counted already.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/apply/core.h"

namespace cmq::broker {

Usage usage_of(const Core& core, Namespace space);  // in this shard
/// Returns what counts against the quotas: with QuotaScope::cluster, also what other shards use.
Usage charged_usage(const Core& core, Namespace space);

/// Returns whether `space` may have one more queue, topic or subscription, depending on its Kind.
bool quota_allows_another(const Core& core, Namespace space);
bool quota_allows_schedule(const Core& core, Namespace space);
/// Returns whether the namespace, given by a space of any Kind, may store `bytes` more.
bool quota_allows_bytes(const Core& core, Namespace space, std::uint64_t bytes);
bool quota_allows_delayed(const Core& core, Namespace space, std::uint64_t messages);

/// Has the leader stop or resume the namespace's pushes. Call it before its quotas become `next`.
void follow_suspension(Core& core, Namespace space, const Quotas& next);

/// Returns whether `command` is a send or a publish for which its namespace has no room now.
/// It is defined in apply_sends.cpp.
bool exceeds_quota(Core& core, const Command& command);

}  // namespace cmq::broker
