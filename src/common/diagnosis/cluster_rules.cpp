// The rules about nodes, shards and keys.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "diagnosis/report.h"

namespace cmq::diagnosis {
namespace {

using broker::ClusterView, broker::Duty, broker::NodeState, broker::NodeView, broker::ShardSummary;

constexpr auto join_remedy =
    "cmq cluster join ADDRESS --token \"$(cmq cluster token)\" --data DIRECTORY";

/// `cmq doctor` knows some nodes only by their addresses.
std::string node_title(const NodeView& node) {
    if (node.id == NodeId{}) return node.endpoint;
    return "node " + std::to_string(broker::number_of(node.id));
}

std::string shard_title(const ShardSummary& shard) {
    return "shard " + std::to_string(shard.id.value);
}

Finding about_node(const NodeView& node, Finding finding) {
    return about("node", std::to_string(broker::number_of(node.id)), std::move(finding));
}

Finding about_shard(const ShardSummary& shard, Finding finding) {
    return about("shard", std::to_string(shard.id.value), std::move(finding));
}

std::string replacement_of(const NodeView& node, const std::string& address) {
    return "cmq cluster replace " + std::to_string(node.id.value) + ' ' + address +
           " --token \"$(cmq cluster token)\" --data NEW_DIRECTORY" +
           (node.zone.empty() ? "" : " --zone " + shell_word(node.zone));
}

Finding replica_warning(const ClusterView& cluster, const NodeView& node) {
    const auto sound = std::ranges::find_if(cluster.nodes, [&](const NodeView& other) {
        return other.shard == node.shard && other.digest == broker::DigestMatch::matches &&
               other.state == NodeState::up && !broker::is_backup_node(other);
    });
    const bool has_sound = sound != cluster.nodes.end();
    std::string remedy;
    if (node.role == broker::NodeRole::leader)  // A replacement copies the leader's state.
        remedy = "cmq cluster transfer" + (has_sound ? ' ' + std::to_string(sound->id.value) : "") +
                 " && ";
    remedy += replacement_of(node, has_sound ? shell_word(sound->endpoint) : "ADDRESS");
    return {"replica-differs",
            "the state of " + node_title(node) + " differs from that of the others",
            "whenever it leads, clients may see other messages, ids or settings", remedy};
}

Finding zone_warning(const std::string& zone) {
    return {"zone-critical",
            "the loss of " + (zone.empty() ? "the nodes without a zone" : "zone \"" + zone + '"') +
                " would stop service",
            "the other zones have no quorum; that takes a running node in each of three zones",
            std::string(join_remedy) + " --zone ANOTHER_ZONE"};
}

std::optional<Finding> shard_warning(const ClusterView& cluster, const ShardSummary& shard) {
    if (shard.stage != broker::ShardStage::live) return std::nullopt;
    const auto name = shard_title(shard);
    const bool is_first = shard.id == broker::first_shard;
    if (shard.leader == NodeId{})
        return Finding{"shard-down", name + " has no leader",
                       is_first
                           ? "its queues are unavailable, and joins, splits and key changes wait"
                           : "its queues are unavailable",
                       "cmq cluster status   # start or reconnect its nodes; if they are "
                       "destroyed, see \"Only some queues are unavailable\" in cmq-runbook(7)"};
    if (shard.is_recovering)
        return Finding{"shard-recovering", name + " was repaired, and is not serving yet",
                       "it must first hear from all other shards what they own",
                       "cmq cluster status   # start the nodes that are down"};
    const auto replicas = std::ranges::count_if(cluster.nodes, [&](const auto& node) {
        return node.shard == shard.id && node.duty == Duty::replica &&
               node.state != NodeState::down && !broker::is_backup_node(node);
    });
    if (replicas >= cluster.settings.replicas || spares_up(cluster) > 0) return std::nullopt;
    return Finding{"shard-short",
                   name + " has " + std::to_string(replicas) + " of " +
                       std::to_string(cluster.settings.replicas) + " replicas",
                   "there is no spare to fill the gap", join_remedy};
}

constexpr std::uint64_t notable_bytes = 1'048'576;  // on a disk

/// Advises spares only if they would help: a split gives each side at least a tenth of the bytes.
Finding full_shard(Report& report, const ShardSummary& shard) {
    const auto& cluster = report.facts.cluster;
    const auto queues = report.largest_in(shard.id);
    check_rewind(report, queues, notable_bytes);
    std::uint64_t stored = 0;
    for (const auto* queue : queues) stored += queue->bytes;
    const auto replica = std::ranges::min_element(cluster.nodes, {}, [&](const NodeView& node) {
        return std::pair(node.shard != shard.id || broker::is_backup_node(node),
                         node.health ? node.health->disk_free_bytes : UINT64_MAX);
    });
    const auto lacking =
        cluster.settings.replicas + 1 - static_cast<std::int64_t>(spares_up(cluster));
    Finding finding{
        "shard-full",
        shard_title(shard) + " fills " + std::to_string(shard.disk_percent) + " % of a disk",
        "it does not split if its messages take little of that, or if the spares are too small",
        replica == cluster.nodes.end() || replica->shard != shard.id
            ? join_remedy
            : replacement_of(*replica, "ADDRESS") + "   # on a larger disk"};
    if (!queues.empty() && stored - queues.front()->bytes <= stored / 10) {
        finding.why = "it cannot split, as " + title_of(*queues.front()) + " holds nearly all";
    } else if (lacking > 0 && shard.stored_bytes >= notable_bytes) {
        finding.why = "it cannot split by itself without " +
                      counted(static_cast<std::uint64_t>(lacking), "more spare");
        finding.remedy = join_remedy;
    }
    return finding;
}

void check_shard(Report& report, const ShardSummary& shard) {
    using broker::ShardStage;
    constexpr std::uint64_t outbox_backlog_from = 1'000;
    const auto& cluster = report.facts.cluster;
    const auto add = [&](Finding finding) { report.add(about_shard(shard, std::move(finding))); };
    const auto limit = cluster.settings.split_at_disk;
    const bool is_splitting =
        shard.stage == ShardStage::planned || shard.split == broker::SplitStage::finished ||
        std::ranges::any_of(cluster.shards, [&](const auto& other) {
            return other.parent == shard.id && other.stage == ShardStage::planned;
        });
    if (limit > 0 && std::cmp_greater_equal(shard.disk_percent, limit) && !is_splitting)
        add(full_shard(report, shard));
    if (shard.outbox_messages >= outbox_backlog_from)
        add({"outbox-backlog",
             counted(shard.outbox_messages, "message") + " of " + shard_title(shard) +
                 " wait for queues in other shards",
             "a target is full, missing or unavailable",
             "cmq cluster outboxes   # then make room in the targets that it lists"});
    const auto down = std::ranges::find_if(cluster.nodes, [&](const NodeView& node) {
        return node.shard == shard.id && node.state == NodeState::down &&
               node.duty != Duty::released && !broker::is_backup_node(node);
    });
    if (is_splitting && down != cluster.nodes.end())
        add({"split-waits", "a split waits for " + node_title(*down) + " of " + shard_title(shard),
             "no disk space is freed until the node is back or replaced",
             "systemctl start cmq   # on that node"});
}

/// Returns a remedy that keeps all unprocessed messages. It names a queue only if that queue takes
/// enough space.
std::string advice_on_space(const Report& report, const std::vector<const QueueFacts*>& queues,
                            std::uint64_t needed) {
    for (const auto* queue : queues)
        if (queue->type == Type::queue && !queue->rewind_auto && queue->rewind_bytes >= needed)
            return report.set(*queue, "--rewind 0s") + "   # gives up " +
                   rounded_size(queue->rewind_bytes) +
                   " of deleted messages; or make room on that disk";
    for (const auto* queue : queues)
        if (const auto waiting = queue->bytes - std::min(queue->bytes, queue->rewind_bytes);
            (queue->type == Type::queue || queue->type == Type::subscription) && waiting >= needed)
            return "df -h   # there; make room on that disk, or consume the " +
                   rounded_size(waiting) + " of " + title_of(*queue);
    return "df -h   # there; make room on that disk, or enlarge it";
}

void check_disk(Report& report, const NodeView& node, const broker::NodeHealth& health) {
    const auto left = health.disk_free_bytes, reserve = health.disk_reserve_bytes;
    const bool refuses = health.is_disk_low || left < reserve;
    if (!refuses && (left / 2 >= reserve || !report.facts.asked.is_for_operator())) return;
    const auto queues = report.largest_in(node.shard);
    check_rewind(report, queues, notable_bytes);
    const auto wanted = refuses ? reserve : 2 * reserve;
    const auto remedy =
        advice_on_space(report, queues, std::max(notable_bytes, wanted - std::min(wanted, left)));
    report.add(about_node(
        node,
        {refuses ? "disk-full" : "disk-nearly-full",
         node_title(node) + " has " + rounded_size(left) + " of disk space left",
         (refuses ? "" : "below " + rounded_size(reserve) + ' ') + "it refuses messages", remedy}));
}

/// Every key learns of what keeps its messages from passing.
void check_health(Report& report, const NodeView& node, const broker::NodeHealth& health) {
    const auto add = [&](Finding finding) { report.add(about_node(node, std::move(finding))); };
    const auto name = node_title(node);
    check_disk(report, node, health);
    if (!health.missing_files.empty())
        add({"files-missing", name + ": " + health.missing_files,
             "it takes no more messages, and those that only it has are lost when it stops",
             "cmq export QUEUE > FILE   # for each queue, before you stop the broker"});
    if (health.is_clock_stopped)
        add({"clock-stopped", "time stands still on this development broker",
             "no delay or lease ends, and nothing expires", "cmq clock resume"});
    const bool is_alone = report.facts.cluster.nodes.size() == 1;
    if (health.pending_faults > 0)
        add({"faults-pending", name + " has " + counted(health.pending_faults, "pending fault"),
             "requests fail, are delayed or are repeated on purpose",
             "cmq chaos --clear" + (is_alone ? "" : " --endpoint " + shell_word(node.endpoint))});
    if (!report.facts.asked.is_for_operator()) return;
    if (!health.cluster_mismatch.empty())
        add({"cluster-changed", name + " started on other data: " + health.cluster_mismatch,
             "the earlier queues and messages are not here; if a volume is not mounted, stop the "
             "broker and mount it",
             "rm " + shell_word(health.cluster_record) + "   # there, to accept the new cluster"});
    for (const auto& conflict : health.seed_conflicts)
        add({"seed-not-in-force", conflict, "the seed of " + name + " is out of date",
             std::string(conflict.starts_with("setting ") ? "cmq apply --export" : "cmq key list") +
                 "   # correct the seed; the next start reads it"});
    if (health.lacks_files)
        add({"open-files", name + " may open too few files",
             "it cannot take as many clients as it was told to",
             "ulimit -n 524288   # before it starts; in its unit: LimitNOFILE=524288"});
    const auto expires = health.certificate_expires.value_or(Stamp::max());
    if (expires < report.facts.now + std::chrono::weeks{1})
        add({"certificate-ends", "a certificate of " + name + " ends at " + to_rfc3339(expires),
             "then clients or other nodes cannot connect any more",
             "systemctl reload cmq   # there, once a new one is in its place; for the CA: cmq "
             "cluster rotate start"});
}

/// The numbers of the node that connects, and of the node that it connects to.
using LinkEnds = std::pair<std::uint64_t, std::uint64_t>;

/// Returns the links that stay down although both ends run. A node shows that it runs by its own
/// report. If that is missing, a link from a third node shows it, unless its release is too old.
std::set<LinkEnds> broken_links(const ClusterView& cluster) {
    // After a restart or a repair of the network, a node may need 7 s to connect again.
    constexpr std::chrono::seconds lasting_from{10};
    std::map<LinkEnds, bool> lasting;  // whether each is up
    std::set<std::uint64_t> reporting, reached, vouched_for;
    for (const auto& node : cluster.nodes) {
        if (!node.health || broker::is_backup_node(node)) continue;
        for (const auto& link : node.health->links) {
            const auto from = broker::number_of(link.from), to = broker::number_of(link.to);
            reporting.insert(from);
            if (link.age < lasting_from) continue;
            lasting[{from, to}] = link.is_up;
            if (link.is_up) reached.insert(to);
        }
    }
    for (const auto& node : cluster.nodes)
        if (const auto number = broker::number_of(node.id);
            !reporting.contains(number) && reached.contains(number))
            vouched_for.insert(number);
    std::set<LinkEnds> broken;
    for (const auto& [ends, is_up] : lasting) {
        const auto [from, to] = ends;
        if (!is_up && (lasting.contains({to, from}) || vouched_for.contains(to)))
            broken.insert(ends);
    }
    return broken;
}

std::string link_remedy(const std::string& where) {
    return "journalctl -u cmq -g link_down   # on " + where +
           "; names the address and the error. Repair the network or the firewall";
}

/// Both directions of a link give the same `what`, so the report keeps one.
Finding link_warning(const LinkEnds& ends) {
    const auto low = std::to_string(std::min(ends.first, ends.second));
    const auto high = std::to_string(std::max(ends.first, ends.second));
    return about("link", low + '-' + high,
                 {"link-broken",
                  "node " + low + " and node " + high + " run, but the link between them is broken",
                  "neither can follow the other as leader, so the loss of another node may stop "
                  "service",
                  link_remedy("node " + std::to_string(ends.first))});
}

void check_member(Report& report, const NodeView& node, const std::set<LinkEnds>& broken) {
    const auto add = [&](Finding finding) { report.add(about_node(node, std::move(finding))); };
    const auto name = node_title(node);
    const auto down = name + " (" + node.endpoint + ") is down";
    const bool runs = std::ranges::count(broken, broker::number_of(node.id), &LinkEnds::second) > 0;
    if (node.state == NodeState::down && runs) {
        add(cut_off_warning(node));
    } else if (node.state == NodeState::down &&
               (node.duty == Duty::spare || node.duty == Duty::released)) {
        add({"node-down", down, "no shard needs it now, but it cannot serve as a spare",
             "cmq cluster remove " + std::to_string(node.id.value) +
                 "   # if it is lost for good"});
    } else if (node.state == NodeState::down) {
        add({"node-down", down, "there is one copy fewer, and another failure may stop the cluster",
             "systemctl start cmq   # there; if it has a new address: cmq serve --peer; if it is "
             "lost: cmq cluster replace"});
    } else if (!node.in_sync && node.duty == Duty::replica) {
        const auto lag = ": it lacks " + std::to_string(node.lag) + " entries of the log";
        add({"node-behind", name + " is not in sync" + (node.lag == 0 ? "" : lag),
             "it does not count as a copy until then",
             "cmq cluster status   # PROGRESS says how far it is"});
    }
    const auto is_newer = [&node](const NodeView& other) {
        return other.knows > node.knows && !broker::is_backup_node(other);
    };
    if (node.knows.value != 0 && std::ranges::any_of(report.facts.cluster.nodes, is_newer))
        add({"versions-differ", name + " runs an older release than others",
             "what is new works once all nodes know it",
             "systemctl restart cmq   # there, after an upgrade"});
}

/// Names the followers of `leader` that delay its answers. One that is not in sync delays none, and
/// with `--copies majority` no slow follower does.
void check_followers(Report& report, const broker::NodeHealth& leader) {
    const auto copies = leader.settings.find("cluster.copies");
    if (copies != leader.settings.end() && copies->second == "majority") return;
    const auto& nodes = report.facts.cluster.nodes;
    for (const auto& follower : leader.followers) {
        const auto node = std::ranges::find(nodes, follower.node, &NodeView::id);
        if (follower.slow_for < std::chrono::minutes{1} || node == nodes.end() || !node->in_sync ||
            broker::is_backup_node(*node))
            continue;
        report.add(about_node(
            *node,
            {"follower-slow",
             node_title(*node) + " takes " + ack_text(follower.ack_us) +
                 " to acknowledge, and a majority " + ack_text(follower.majority_us),
             "every change waits for it; the usual causes are a distant zone, a slow disk and a "
             "busy "
             "machine",
             "cmq cluster status   # move or repair that node; or run all nodes with --copies "
             "majority, at the price that an acknowledged message may be on fewer disks: two of "
             "three"}));
    }
}

void check_shared_settings(Report& report) {
    std::map<std::string, std::map<std::string, std::vector<std::string>>> nodes_by_key_and_value;
    for (const auto& node : report.facts.cluster.nodes)
        if (node.health && !broker::is_backup_node(node))
            for (const auto& [key, value] : node.health->settings)
                nodes_by_key_and_value[key][value].push_back(node_title(node));
    for (const auto& [key, values] : nodes_by_key_and_value) {
        if (values.size() < 2) continue;
        std::string sides;
        for (const auto& [value, nodes] : values) {
            sides += (sides.empty() ? "" : "; ") + (value.empty() ? "not set" : value) + " on ";
            for (const auto& name : nodes) sides += (&name == nodes.data() ? "" : ", ") + name;
        }
        report.add(about("cluster", key,
                         {"settings-differ", key + " is " + sides,
                          "each node applies its own value, so a failover changes the rules",
                          "systemctl restart cmq   # on each node whose cmq.yaml you correct"}));
    }
}

/// Keys of a file that are in the default namespace are operators. One is needed; where there are
/// more, most of them are probably those of applications.
void check_keys(Report& report, const broker::ShardFacts& shard) {
    for (const auto& warning : shard.key_warnings)
        report.add(
            about("key", "",
                  {"key-not-in-force", warning,
                   "its clients have more or less access than that file gives them",
                   "cmq key list   # change the key by command, or correct the file and reload"}));
    const auto& operators = shard.file_operators;
    if (operators.size() < 2) return;
    report.add(about("key", operators.back(),
                     {"keys-too-wide",
                      "suggestion: " + counted(operators.size(), "key") +
                          " from a file are operators, such as " + operators.back(),
                      "a key that is declared without a namespace controls the cluster, and can "
                      "read every namespace",
                      "cmq key set " + shell_word(operators.back()) +
                          " --allow 'send:QUEUE'   # or to keep it: --role operator"}));
}

}  // namespace

std::vector<std::string> critical_zones(const ClusterView& cluster) {
    std::map<std::pair<std::string, ShardId>, std::size_t> votes_by_zone_and_shard;
    std::map<ShardId, std::size_t> votes_by_shard;
    std::size_t nodes = 0;
    bool has_zones = false;
    for (const auto& node : cluster.nodes) {
        if (broker::is_backup_node(node) || node.id == NodeId{}) continue;
        ++nodes;
        has_zones = has_zones || !node.zone.empty();
        if (node.role == broker::NodeRole::learner || node.duty == Duty::spare) continue;
        ++votes_by_shard[node.shard];
        ++votes_by_zone_and_shard[{node.zone, node.shard}];
    }
    std::vector<std::string> critical;
    if (nodes < 2 || !has_zones) return critical;
    for (const auto& [place, votes] : votes_by_zone_and_shard)
        if (2 * votes >= votes_by_shard[place.second]) critical.push_back(place.first);
    critical.erase(std::unique(critical.begin(), critical.end()), critical.end());
    return critical;
}

std::size_t spares_up(const ClusterView& cluster) {
    return static_cast<std::size_t>(std::ranges::count_if(cluster.nodes, [](const auto& node) {
        return node.duty == Duty::spare && node.state == NodeState::up;
    }));
}

Findings warnings_about(const ClusterView& cluster) {
    Findings warnings;
    for (const auto& node : cluster.nodes)
        if (node.digest == broker::DigestMatch::differs && !broker::is_backup_node(node))
            warnings.push_back(about_node(node, replica_warning(cluster, node)));
    for (const auto& zone : critical_zones(cluster))
        warnings.push_back(about("cluster", "", zone_warning(zone)));
    for (const auto& shard : cluster.shards)
        if (auto warning = shard_warning(cluster, shard))
            warnings.push_back(about_shard(shard, *std::move(warning)));
    return warnings;
}

std::string ack_text(std::uint64_t microseconds) {
    const auto tenths = (microseconds + 99) / 100;
    return std::to_string(tenths / 10) + '.' + std::to_string(tenths % 10) + "ms";
}

Finding cut_off_warning(const NodeView& node) {
    return {"node-down",
            node_title(node) + " (" + node.endpoint + ") runs, but is cut off from its leader",
            "the cluster treats it as down until they are connected again",
            link_remedy("that node and on the leader")};
}

void check_cluster(Report& report) {
    constexpr std::size_t wasteful_from = 5;
    const auto& cluster = report.facts.cluster;
    const bool is_operator = report.facts.asked.is_for_operator();
    const auto broken = broken_links(cluster);
    std::size_t members = 0;
    for (const auto& node : cluster.nodes) {
        if (broker::is_backup_node(node)) continue;
        if (node.health && (is_operator || report.facts.shards.contains(node.shard)))
            check_health(report, node, *node.health);
        if (!is_operator || node.id == NodeId{}) continue;
        check_member(report, node, broken);
        if (node.health && node.role == broker::NodeRole::leader)
            check_followers(report, *node.health);
        ++members;
    }
    if (!is_operator) return;
    for (const auto& ends : broken) report.add(link_warning(ends));
    for (auto& warning : warnings_about(cluster)) report.add(std::move(warning));
    for (const auto& shard : cluster.shards) check_shard(report, shard);
    check_shared_settings(report);
    check_backups(report);
    for (const auto& [id, shard] : report.facts.shards) check_keys(report, shard);
    if (cluster.settings.replicas == 0 && members >= wasteful_from)
        report.add(
            about("cluster", "",
                  {"replicas-unset",
                   "each of the " + counted(members, "node") + " holds a copy of all messages",
                   "more nodes add no capacity, and slow the leader down",
                   "cmq cluster set --replicas 3"}));
    if (cluster.settings.replicas != 0 && spares_up(cluster) == 0)
        report.add(about("cluster", "",
                         {"no-spare", "the cluster has no spare node",
                          "a lost node is not replaced until another one joins", join_remedy}));
}

}  // namespace cmq::diagnosis
