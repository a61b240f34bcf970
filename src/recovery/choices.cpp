#include "recovery/choices.h"

#include <algorithm>

#include "base/text.h"

namespace cmq::cmd {

std::string endpoints_for_join(const std::string& endpoints,
                               const client::ClusterDetails& cluster) {
    std::vector<std::string> all;
    for (const auto url : split(endpoints, ',')) all.emplace_back(url);
    for (const auto& node : cluster.nodes)
        if (node.state != "down") all.push_back(node.endpoint);
    std::erase_if(all, [](const auto& one) { return !one.starts_with("https://"); });
    return joined(all, ",");
}

std::vector<ShardId> stopped_shards(const client::ClusterDetails& cluster) {
    std::vector<ShardId> stopped;
    for (const auto& shard : cluster.shards)
        if (shard.stage == "live" && (shard.leader == "0" || shard.is_recovering))
            stopped.push_back(ShardId{shard.id});
    return stopped;
}

Result<std::vector<ShardId>> shards_left_out(const client::ClusterDetails& cluster,
                                             std::optional<std::uint16_t> only_shard,
                                             bool is_partial) {
    const auto stopped = stopped_shards(cluster);
    if (cluster.groups.empty() || std::ranges::count(stopped, broker::first_shard) > 0)
        return fail(Code::unavailable, "shard 1 is down, and every backup needs it");
    if (only_shard && std::ranges::count(stopped, ShardId{*only_shard}) > 0)
        return fail(Code::unavailable, "shard " + std::to_string(*only_shard) + " is down");
    if (!only_shard && !is_partial && !stopped.empty())
        return fail(Code::unavailable,
                    "no leader serves " + shard_names(stopped) + " (--partial saves the others)");
    auto missing = only_shard ? std::vector<ShardId>() : stopped;
    for (const auto& group : cluster.groups)
        if (only_shard && group.id != *only_shard) missing.push_back(ShardId{group.id});
    return missing;
}

Status check_is_whole(const std::filesystem::path& backup, const Manifest& manifest,
                      bool is_partial) {
    const bool has_first = std::ranges::count(manifest.missing, broker::first_shard) == 0;
    if (manifest.missing.empty() || (is_partial && has_first)) return {};
    return fail(Code::invalid,
                backup.string() + " lacks " + shard_names(manifest.missing) +
                    ". Take an earlier backup with --to-time, or one shard with --shard" +
                    (has_first ? ", or restore without the missing shards: --partial" : ""));
}

Result<std::vector<Joining>> nodes_for_shards(const Joining& joining,
                                              const std::vector<std::filesystem::path>& sources) {
    constexpr std::size_t ports_apart = 10;
    if (!joining.advertise.empty() || !joining.peer_address.empty())
        return fail(Code::invalid,
                    "--advertise and --peer-address are for a single node, and this backup has "
                    "several shards; give --listen, and edit each cmq.yaml afterwards");
    std::vector<Joining> nodes;
    for (const auto& source : sources) {
        auto one = joining;
        one.data /= source.filename();
        const std::size_t base = joining.port.value_or(0);
        const auto own_port = base == 0 ? base : base + ports_apart * nodes.size();
        if (own_port > UINT16_MAX)
            return fail(Code::invalid, "--port: too high, as each shard needs ten ports");
        if (!nodes.empty()) one.port = static_cast<std::uint16_t>(own_port);
        nodes.push_back(std::move(one));
    }
    return nodes;
}

bool has_queues_of(const engine::EndOfLog& end, const std::vector<ShardId>& lineage) {
    for (const auto shard : lineage) {
        if (shard == end.shard) return true;
        const bool is_kept = end.split && end.split->child == shard &&
                             end.split->stage == broker::SplitStage::finished;
        if (!is_kept && std::ranges::count(end.directory.owners, shard,
                                           &broker::Owners::value_type::second) > 0)
            return false;
    }
    return false;
}

}  // namespace cmq::cmd
