#include "recovery/choices.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "tests/support/temporary.h"

namespace {

using namespace cmq;
using namespace cmq::cmd;
using ShardList = std::vector<ShardId>;

/// Three shards. Bit N - 1 of `down` takes the leader from shard N.
client::ClusterDetails three_shards(unsigned down) {
    client::ClusterDetails cluster;
    for (unsigned id = 1; id <= 3; ++id) {
        const bool is_down = (down >> (id - 1) & 1U) != 0;
        auto& shard = cluster.shards.emplace_back();
        shard.id = id;
        shard.stage = "live";
        shard.leader = is_down ? "0" : "65537";
        if (!is_down) cluster.groups.emplace_back().id = id;
    }
    return cluster;
}

}  // namespace

TEST_SUITE("unit/recovery") {
    TEST_CASE("a backup leaves out only the shards that its options allow") {
        for (unsigned down = 0; down < 8; ++down) {
            CAPTURE(down);
            const auto cluster = three_shards(down);
            const bool has_first = (down & 1U) == 0, has_second = (down & 2U) == 0;
            CHECK(shards_left_out(cluster, {}, false).has_value() == (down == 0));
            const auto partial = shards_left_out(cluster, {}, true);
            REQUIRE(partial.has_value() == has_first);
            if (partial) CHECK(*partial == stopped_shards(cluster));
            CHECK(shards_left_out(cluster, 2, false).has_value() == (has_first && has_second));
        }
        CHECK(shards_left_out(three_shards(0), 2, false) == ShardList{ShardId{1}, ShardId{3}});
    }

    TEST_CASE("a recovering shard is down, and a planned one is not") {
        auto cluster = three_shards(4);
        cluster.shards[1].is_recovering = true;
        cluster.shards[2].stage = "planned";
        CHECK(stopped_shards(cluster) == ShardList{ShardId{2}});
    }

    TEST_CASE("a backup joins through the HTTPS endpoints of running nodes") {
        client::ClusterDetails cluster;
        for (const auto* endpoint : {"https://down:1", "backup", "https://up:1"}) {
            auto& node = cluster.nodes.emplace_back();
            node.endpoint = endpoint;
            node.state = cluster.nodes.size() == 1 ? "down" : "up";
        }
        CHECK(endpoints_for_join("http://a:1,https://b:1", cluster) == "https://b:1,https://up:1");
        CHECK(endpoints_for_join("http://a:1", {}).empty());
    }

    TEST_CASE("a partial backup becomes a cluster only on request, and only with shard 1") {
        for (const bool is_partial : {false, true}) {
            CHECK(check_is_whole("b", {}, is_partial));
            CHECK(check_is_whole("b", {{}, {ShardId{2}}}, is_partial).has_value() == is_partial);
            CHECK_FALSE(check_is_whole("b", {{}, {ShardId{1}}}, is_partial));
        }
    }

    TEST_CASE("restored shards get a directory and ten ports each") {
        const std::vector<std::filesystem::path> sources{"b/shard-1", "b/shard-4"};
        Joining wanted{"", "", "new"};
        CHECK(nodes_for_shards(wanted, sources).value()[1].port == 0);
        wanted.port = 7800;
        const auto nodes = nodes_for_shards(wanted, sources).value();
        CHECK(nodes[0].port == 7800);
        CHECK(nodes[1].port == 7810);
        CHECK(nodes[1].data == "new/shard-4");
        SUBCASE("too high") { wanted.port = 65'526; }
        SUBCASE("one URL") { wanted.advertise = "https://a.test:1"; }
        SUBCASE("one peer address") { wanted.peer_address = "a.test:1"; }
        CHECK_FALSE(nodes_for_shards(wanted, sources));
    }

    TEST_CASE("the copy of a parent has the queues of its child until it trims them") {
        const ShardList lineage{ShardId{2}, ShardId{1}};
        engine::EndOfLog end{ShardId{3}};
        CHECK_FALSE(has_queues_of(end, lineage));
        end.shard = ShardId{1};
        CHECK(has_queues_of(end, lineage));
        end.directory.owners[{{}, "orders"}] = ShardId{2};
        end.split = {broker::SplitStage::finished, ShardId{2}};
        CHECK(has_queues_of(end, lineage));
        end.split->stage = broker::SplitStage::trimmed;
        CHECK_FALSE(has_queues_of(end, lineage));
    }

    TEST_CASE("the latest backup up to a time is chosen") {
        const support::TemporaryDirectory folder;
        const auto files = store::system_files();
        CHECK_FALSE(backup_in(*files, folder.path(), Stamp::max()));
        const Stamp early{std::chrono::hours{1}}, late{std::chrono::hours{2}};
        for (const auto& name : {to_rfc3339(early), to_rfc3339(late), std::string("unfinished")})
            folder.write(name + "/node.db", "");
        const auto first = folder.path() / to_rfc3339(early);
        constexpr std::chrono::milliseconds tick{1};
        CHECK(backup_in(*files, folder.path(), Stamp::max()) == folder.path() / to_rfc3339(late));
        CHECK(backup_in(*files, folder.path(), late - tick) == first);
        CHECK(backup_in(*files, first, Stamp::max()) == first);
        CHECK_FALSE(backup_in(*files, folder.path(), early - tick));
    }

    TEST_CASE("a manifest lists shards by number, and a damaged one is refused") {
        const support::TemporaryDirectory folder;
        const auto files = store::system_files();
        for (const std::string name : {"shard-10", "shard-2"}) folder.write(name + "/node.db", "");
        REQUIRE(write_manifest(*files, folder.path(), {ShardId{3}}));
        const auto manifest = read_manifest(*files, folder.path()).value();
        CHECK(manifest.folders ==
              std::vector{folder.path() / "shard-2", folder.path() / "shard-10"});
        CHECK(manifest.missing == ShardList{ShardId{3}});
        for (const auto* text : {"", "shard-2", "shard-2 shard-2", "shard-2 shard-5",
                                 "shard-2 ../shard-10", "shard-2 missing-x"}) {
            CAPTURE(text);
            folder.write(manifest_name, text);
            CHECK(read_manifest(*files, folder.path()).error().code == Code::corrupt);
        }
    }
}
