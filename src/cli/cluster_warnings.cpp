#include "cli/cluster_warnings.h"

#include <algorithm>
#include <map>

#include "base/text.h"
#include "engine/members/membership.h"

namespace cmq::cmd {
namespace {

ClusterWarning replica_warning(const client::ClusterDetails& cluster,
                               const client::ClusterNode& node) {
    const auto sound = std::ranges::find_if(cluster.nodes, [](const client::ClusterNode& other) {
        return other.digest == "matches" && other.state == "up" &&
               other.endpoint != engine::copier_endpoint;
    });
    const bool has_sound = sound != cluster.nodes.end();
    std::string remedy;
    if (node.role == "leader")  // a replacement copies the leader's state
        remedy = "cmq cluster transfer" + (has_sound ? ' ' + shell_word(sound->id) : "") + " && ";
    remedy += "cmq cluster replace " + shell_word(node.id) + ' ' +
              (has_sound ? shell_word(sound->endpoint) : "ADDRESS") +
              " --token \"$(cmq cluster token)\" --data NEW_DIRECTORY";
    if (!node.zone.empty()) remedy += " --zone " + shell_word(node.zone);
    return {"replica-differs",
            "the state of node " + std::to_string(node.number) + " differs from that of the others",
            "whenever it leads, clients may see other messages, ids or settings", remedy};
}

ClusterWarning zone_warning(const std::string& zone) {
    return {"zone-critical",
            "the loss of " + (zone.empty() ? "the nodes without a zone" : "zone \"" + zone + '"') +
                " would stop service",
            "the other zones have no quorum; that takes a running node in each of three zones",
            "cmq cluster join ADDRESS --token \"$(cmq cluster token)\" --data DIRECTORY --zone "
            "ANOTHER_ZONE"};
}

}  // namespace

std::vector<std::string> critical_zones(const client::ClusterDetails& cluster) {
    std::map<std::string, std::size_t> votes_by_zone;
    std::size_t nodes = 0, votes = 0;
    bool has_zones = false;
    for (const auto& node : cluster.nodes) {
        if (node.endpoint == engine::copier_endpoint) continue;
        ++nodes;
        has_zones = has_zones || !node.zone.empty();
        if (node.role == "learner") continue;
        ++votes;
        ++votes_by_zone[node.zone];
    }
    std::vector<std::string> critical;
    if (nodes < 2 || !has_zones) return critical;
    for (const auto& [zone, its_votes] : votes_by_zone)
        if (2 * its_votes >= votes) critical.push_back(zone);
    return critical;
}

std::vector<ClusterWarning> warnings_about(const client::ClusterDetails& cluster) {
    std::vector<ClusterWarning> warnings;
    for (const auto& node : cluster.nodes)
        if (node.digest == "differs" && node.endpoint != engine::copier_endpoint)
            warnings.push_back(replica_warning(cluster, node));
    for (const auto& zone : critical_zones(cluster)) warnings.push_back(zone_warning(zone));
    return warnings;
}

}  // namespace cmq::cmd
