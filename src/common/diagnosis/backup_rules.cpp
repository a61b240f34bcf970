// The rules about continuous backups, which have one node for each shard.
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "diagnosis/report.h"

namespace cmq::diagnosis {
namespace {

constexpr std::chrono::minutes backup_lag_max{2};  // as in the alert CmqBackupLags

std::string_view backup_host(const broker::NodeView& node) {
    return std::string_view(node.address).substr(0, node.address.rfind(':'));
}

/// Whether the machine of a silent `node` answers for other shards only. If it answers for this
/// shard, too, `node` is left from an earlier run.
bool is_port_blocked(const broker::ClusterView& cluster, const broker::NodeView& node) {
    bool answers = false;
    for (const auto& other : cluster.nodes) {
        if (!broker::is_following_node(other) || !other.health ||
            backup_host(other) != backup_host(node))
            continue;
        if (other.shard == node.shard) return false;
        answers = true;
    }
    return answers;
}

std::string backup_removal(const broker::NodeView& node) {
    return "cmq cluster remove " + std::to_string(node.id.value);
}

std::optional<Finding> silent_backup(const broker::ClusterView& cluster,
                                     const broker::NodeView& node) {
    if (node.state != broker::NodeState::down) return std::nullopt;
    if (!is_port_blocked(cluster, node))
        return Finding{
            "backup-gone", backup_title(node) + " does not answer",
            "its copy gets no changes, and the cluster forgets it after a day; start cmq backup "
            "--follow there, and check that the nodes can connect to that port",
            backup_removal(node) + "   # only if that backup is retired or lost"};
    const auto port = node.address.substr(node.address.rfind(':') + 1);
    return Finding{
        "backup-blocked",
        "the cluster cannot connect to port " + port + " of " + backup_title(node) +
            ", which is to copy shard " + std::to_string(node.shard.value),
        "its other ports answer, but the copies of all shards pause until a new shard has a copy",
        "cmq doctor   # again, after opening TCP port " + port + " of " +
            std::string(backup_host(node)) + " to all nodes; each shard needs a port"};
}

std::optional<Finding> late_backup(const broker::NodeView& node, const broker::NodeHealth& health) {
    const auto lag = health.backup_lag;
    if (health.backup_state.empty() || (lag && *lag <= backup_lag_max)) return std::nullopt;
    const auto how =
        lag ? " is " + rounded_time(std::chrono::floor<std::chrono::seconds>(*lag)) + " behind"
            : " has no complete copy yet";
    return Finding{
        "backup-behind", backup_title(node) + how,
        lag ? "a restore would lack the changes of that time" : "it cannot be restored",
        "cmq cluster status   # shows its progress; see also the log of cmq backup --follow"};
}

}  // namespace

std::string backup_title(const broker::NodeView& node) {
    const auto& key = node.backup_key;
    return "the continuous backup at " + node.address + " (node " +
           std::to_string(broker::number_of(node.id)) + ", key " +
           (key.id.empty()     ? "unknown"
            : key.name.empty() ? key.id
                               : key.name) +
           ')';
}

void check_backups(Report& report) {
    const auto& cluster = report.facts.cluster;
    for (const auto& lost : cluster.lost_backups)
        report.add(about("cluster", "",
                         {"backup-key-revoked",
                          "a continuous backup was removed because its key is revoked: " + lost,
                          "its copy gets no more changes, but still has the cluster secrets",
                          "cmq backup --follow DIRECTORY   # on its machine, with a valid key"}));
    for (const auto& node : cluster.nodes) {
        if (!broker::is_following_node(node)) continue;
        const auto add = [&](Finding finding) {
            report.add(
                about("node", std::to_string(broker::number_of(node.id)), std::move(finding)));
        };
        if (const auto& key = node.backup_key; !key.revoked.empty())
            add({"backup-key-revoked",
                 backup_title(node) + " joined with " + key.id + ", which is now " + key.revoked,
                 "it needs no key to go on copying all messages, keys and cluster secrets",
                 backup_removal(node) + "   # with a valid key, it then makes a new copy"});
        if (auto late =
                node.health ? late_backup(node, *node.health) : silent_backup(cluster, node))
            add(*std::move(late));
    }
}

}  // namespace cmq::diagnosis
