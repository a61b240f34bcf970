// support/shards.h: a cluster of real nodes with `replicas` set, so that it has shards and spares.
//
// It builds on chaos::Nodes, which not every test program links; hence it is all in this header.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "api/node_id.h"
#include "tests/chaos/nodes.h"
#include "tests/support/good.h"
#include "tests/support/process.h"

namespace cmq::support {

class Shards : public chaos::Nodes {
public:
    /// Starts `count` nodes, at least three, in the zones a, b, c, a, ... The first three are shard
    /// 1, and the others spares. `settings` are more options of `cmq cluster set`; unless they say
    /// otherwise, nothing splits by itself. Every node runs like `model`.
    explicit Shards(std::size_t count, const Words& settings = {},
                    chaos::Place model = chaos::steady_place())
        : Nodes({place_in(model, "a"), place_in(model, "b"), place_in(model, "c")}),
          model_(std::move(model)) {
        Words words{"cluster", "set", "--replicas", "3"};
        words.insert(words.end(), settings.begin(), settings.end());
        for (const auto* option : {"--split-at-disk", "--split-at-load"})
            if (std::ranges::count(settings, std::string(option)) == 0)
                words.insert(words.end(), {option, "0"});
        good(cmq(words));
        while (Nodes::count() < count) join();
        await_settled();
    }

    chaos::Nodes& nodes() { return *this; }
    const chaos::Nodes& nodes() const { return *this; }

    /// Starts one more node, by default in the next zone. Shard 1 and node 0 must be up.
    chaos::Number join(const std::string& zone = {}) {
        const std::string next(1, static_cast<char>('a' + count() % 3));
        return add(place_in(model_, zone.empty() ? next : zone));
    }

    /// Runs `cmq` as a client of one node.
    Outcome cmq_at(chaos::Number node, const Words& words, const std::string& input = {},
                   std::source_location place = std::source_location::current()) const {
        return at(node).cmq(words, input, place);
    }

    /// Founds an empty shard on three spares, and returns its number once it is settled.
    std::uint64_t add_shard() const { return grow({"cluster", "add-shard"}); }

    /// Runs `cmq cluster split` with these words, such as {"1", "--queue", "orders"}. Returns the
    /// number of the new shard once it is settled.
    std::uint64_t split(Words words = {}) const {
        words.insert(words.begin(), {"cluster", "split"});
        return grow(words);
    }

    /// Returns the nodes that are up and have a copy of `shard`; with 0, the spares. A node that
    /// has renewed its incarnation is recognised by its number.
    std::vector<chaos::Number> nodes_of(std::uint64_t shard) const {
        std::vector<chaos::Number> found;
        for (const auto& shown : status().nodes)
            if (shown.shard == shard && shown.state != "down" &&
                (shown.duty == "replica" || shown.duty == "spare"))
                found.push_back(number_of(shown));
        std::ranges::sort(found);
        return found;
    }

    chaos::Number spare() const { return nodes_of(0).at(0); }

    /// Waits until the shard has a leader.
    chaos::Number leader_of(std::uint64_t shard) const {
        std::optional<chaos::Number> leader;
        await("leader of shard " + std::to_string(shard), [&] {
            for (const auto& shown : status().nodes)
                if (shown.shard == shard && shown.role == "leader") leader = number_of(shown);
            return leader.has_value();
        });
        return leader.value_or(0);
    }

    /// Waits until some node answers.
    client::ClusterDetails status() const {
        std::optional<client::ClusterDetails> answer;
        await("status", [&] { return (answer = Nodes::status()).has_value(); });
        return answer.value_or(client::ClusterDetails{});
    }

    /// Waits until every listed node is up, and a spare or a replica in sync; and every shard has a
    /// leader, its replicas, and no split under way.
    void await_settled() const {
        await("settled cluster", [this] { return is_settled(status()); });
    }

    static bool is_settled(const client::ClusterDetails& cluster) {
        const auto is_node_settled = [](const client::ClusterNode& node) {
            return node.state == "up" &&
                   (node.duty == "spare" || (node.duty == "replica" && node.in_sync));
        };
        const auto is_shard_settled = [&](const client::ClusterShard& shard) {
            return shard.stage == "abandoned" || shard.stage == "removed" ||
                   (shard.stage == "live" && shard.split != "frozen" && shard.split != "finished" &&
                    std::cmp_equal(shard.copies_in_sync, cluster.settings.replicas));
        };
        return !cluster.shards.empty() && std::ranges::all_of(cluster.nodes, is_node_settled) &&
               std::ranges::all_of(cluster.shards, is_shard_settled);
    }

private:
    static chaos::Place place_in(chaos::Place place, const std::string& zone) {
        place.options.insert(place.options.end(), {"--zone", zone});
        return place;
    }

    chaos::Number number_of(const client::ClusterNode& shown) const {
        for (chaos::Number node = 0; node < count(); ++node)
            if (cmq::broker::number_of(NodeId{std::stoull(id(node))}) == shown.number) return node;
        throw std::runtime_error("the cluster lists an unknown node: " + shown.id);
    }

    std::uint64_t grow(const Words& words) const {
        good(cmq(words));
        await_settled();
        return status().shards.back().id;
    }

    chaos::Place model_;
};

}  // namespace cmq::support
