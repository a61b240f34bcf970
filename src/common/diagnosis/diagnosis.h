// diagnosis/diagnosis.h: pure checks that find out why messages are refused, dropped or blocked.
//
//     shard leaders ──queue state──┐                      ┌─► `cmq doctor`
//                                  ├─► facts ─► diagnose ─┼─► the web console
//     all nodes ──────node health──┘                      └─► the metric cmq_findings
//
// node/monitor/examination.h gathers the facts. The client-side checks are in
// cmd/server/doctor.cpp.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "api/cluster.h"
#include "api/diagnosis.h"

namespace cmq::diagnosis {

using broker::Finding;
using Findings = std::vector<Finding>;

struct Rule {
    std::string_view kind, severity;
    bool attention = false;  // The problem makes `cmq doctor` fail, but only with --strict.
};
/// The kinds of problem that `cmq doctor` reports, with their severity, in report order. Give a new
/// kind the severity "suggestion", since a new warning would fail users' scripts and raise alerts.
/// An entry that ends in `true` causes `cmq doctor --strict` to fail, whatever its severity.
inline constexpr auto rules = std::to_array<Rule>({
    {"shard-down", "critical"},
    {"shard-recovering", "critical"},
    {"disk-full", "critical"},
    {"replica-differs", "critical"},
    {"node-down", "critical"},
    {"quota-exhausted", "critical"},
    {"queue-full", "critical"},
    {"dead-letter-queue-full", "critical"},
    {"messages-damaged", "critical"},
    {"group-blocked", "critical"},
    {"subscription-fails", "critical"},
    {"schedule-fails", "critical"},
    {"rewind-holds-space", "warning"},
    {"messages-dropped", "warning", true},
    {"messages-refused", "warning", true},
    {"faults-pending", "warning"},
    {"clock-stopped", "warning"},
    {"dead-letter-queue-missing", "warning"},
    {"dead-letters", "warning"},
    {"message-fails", "warning"},
    {"paused", "warning"},
    {"no-consumer", "warning"},
    {"consumers-behind", "warning"},
    {"outbox-blocked", "warning"},
    {"outbox-backlog", "warning"},
    {"disk-nearly-full", "warning"},
    {"shard-full", "warning"},
    {"shard-short", "warning"},
    {"split-waits", "warning"},
    {"node-behind", "warning"},
    {"zone-critical", "warning"},
    {"versions-differ", "warning"},
    {"certificate-ends", "warning"},
    {"open-files", "warning"},
    {"key-not-in-force", "warning"},
    {"cluster-changed", "suggestion", true},
    {"files-missing", "suggestion", true},
    {"link-broken", "suggestion", true},
    {"backup-key-revoked", "suggestion", true},
    {"backup-blocked", "suggestion", true},
    {"backup-gone", "suggestion", true},
    {"backup-behind", "suggestion", true},
    {"messages-expire", "suggestion", true},
    {"requests-refused", "suggestion", true},
    {"no-progress", "suggestion", true},
    {"backlog-fills", "suggestion", true},
    {"many-tickets", "suggestion", true},
    {"settings-differ", "suggestion", true},
    {"seed-not-in-force", "suggestion", true},
    {"namespace-suspended", "suggestion"},
    {"quota-reached", "suggestion"},
    {"no-subscriber", "suggestion"},
    {"rewind-short", "suggestion"},
    {"follower-slow", "suggestion"},
    {"no-spare", "suggestion"},
    {"replicas-unset", "suggestion"},
    {"keys-too-wide", "suggestion"},
    {"wrong-signatures", "suggestion"},  // does not fail --strict, since anyone can cause it
});

/// The label in `cmq doctor` and in metrics for the parts of the cluster that could not be checked.
inline constexpr auto not_checked = "not-checked";
inline constexpr std::size_t findings_of_a_kind_max = 100;

struct Facts {
    broker::Diagnose asked{};
    Stamp now{};
    broker::ClusterView cluster{};
    std::map<ShardId, broker::ShardFacts> shards{};
    bool has_all_queues = false;  // `shards` lists every queue, so an unlisted one does not exist.
    std::vector<std::string> unchecked{};
};

/// Runs all health checks on `facts`, and returns the problems that the requesting client may see.
broker::Diagnosis diagnose(const Facts& facts);

/// Keeps at most `most` consecutive findings (reported problems) of one kind, and counts the others
/// in Finding::more. Findings about the objects named in `subjects` are always kept.
Findings abridged(Findings findings, std::size_t most,
                  const std::vector<std::string>& subjects = {});

/// Returns the availability zones whose outage would cost some shard its quorum, sorted; "" stands
/// for the nodes without a zone. Empty for a single node, and if no node has a zone.
std::vector<std::string> critical_zones(const broker::ClusterView& cluster);
std::size_t spares_up(const broker::ClusterView& cluster);
/// Returns the warnings that `cmq cluster status` prints: diverged replicas, availability zones
/// whose outage would cost a quorum, and shards that are down or lack replicas.
Findings warnings_about(const broker::ClusterView& cluster);
/// Returns the `node-down` warning, worded for a node that runs but is cut off from its leader.
Finding cut_off_warning(const broker::NodeView& node);

/// Formats a time to acknowledge, rounded up to a tenth of a millisecond. Example: "20.4ms".
std::string ack_text(std::uint64_t microseconds);

/// Describes, for warnings, a node that runs `cmq backup --follow`: its address, number and access
/// key name. Example: "the continuous backup at 10.1.0.5:7900 (node 2, key ann)".
std::string backup_title(const broker::NodeView& node);

}  // namespace cmq::diagnosis
