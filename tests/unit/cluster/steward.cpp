// What the first shard's leader makes of reports, where a wrong decision would lose data.

#include "cluster/shards/steward.h"

#include <doctest/doctest.h>

#include <string>

namespace cmq::cluster {
namespace {

using namespace std::chrono_literals;
using broker::Duty;
using broker::first_shard;
using broker::ShardStage;

constexpr ShardId child{2};

NodeId numbered(std::uint64_t number) { return broker::node_id(number, 1); }

/// One node for each letter of `zones`: three of the first shard, which node 1 leads, then spares.
struct Scene {
    explicit Scene(const std::string& zones) {
        auto& head = directory.head;
        head.version = LogIndex{10};
        head.layout.settings.replicas = 3;
        broker::ShardReport led{
            .shard = first_shard, .leader = numbered(1), .adopted = head.version};
        for (const char zone : zones) {
            const auto id = numbered(head.nodes.size() + 1);
            head.nodes.push_back({id, "peer", "endpoint", std::string(1, zone)});
            reports[id].at = reports[id].well_since = now;
            if (head.nodes.size() > 3) {
                head.layout.posts[id] = {ShardId{}, Duty::spare};
                continue;
            }
            auto& view = led.members.emplace_back().view;
            view.id = id;
            view.in_sync = true;
        }
        reports[numbered(1)].report.shard = led;
    }

    broker::ShardReport& report() { return reports.at(numbered(1)).report.shard.value(); }
    broker::NodePost& post(std::uint64_t number) {
        return directory.head.layout.posts[numbered(number)];
    }
    ShardStage stage() const { return directory.head.layout.shards.at(child).stage; }

    void silence(std::size_t member, std::chrono::milliseconds time) {
        report().members.at(member).view.in_sync = false;
        report().members.at(member).silent_ms = time.count();
    }

    /// Applies the change, which the shard has not adopted yet.
    void apply(const broker::ChangeLayout& change) {
        auto& head = directory.head;
        for (const auto& [node, its] : change.posts) head.layout.posts[node] = its;
        for (const auto& [shard, entry] : change.shards) head.layout.shards[shard] = entry;
        for (const auto& [name, shard] : change.owners) directory.owners[name] = shard;
        std::erase_if(head.nodes, [&](const broker::NodeEntry& row) {
            return std::ranges::count(change.dropped, row.node) > 0;
        });
        ++head.version.value;
    }

    bool decide() {
        const auto change = next_layout(directory, reports, now);
        if (change) apply(*change);
        return change.has_value();
    }

    /// The replicas use 600 bytes of 1,000; the spares have these disks.
    void measure(std::vector<std::uint64_t> disks) {
        disks.insert(disks.begin(), 3, 1'000);
        for (std::size_t at = 0; at < disks.size(); ++at) {
            reports.at(numbered(at + 1)).report.disk_bytes = disks[at];
            reports.at(numbered(at + 1)).report.used_bytes = at < 3 ? 600 : 0;
        }
    }

    /// All nodes report each second, and nothing else changes.
    void pass(std::chrono::seconds time) {
        for (const auto until = now + time; now < until;) {
            now += 1s;
            for (auto& heard : reports) heard.second.at = now;
            note_progress(reports, report(), now);
        }
    }

    void adopt() { report().adopted = directory.head.version; }

    void plan_split() {
        const auto change = plan_shard(directory, reports, {first_shard}, now);
        REQUIRE(change.has_value());
        apply(*change);
        adopt();
    }

    Steady now{1h};
    broker::DirectoryCopy directory;
    Reports reports;
};

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a lost replica is relieved by a spare of its zone that reports") {
        Scene scene("abcabcc");
        scene.reports.erase(numbered(6));
        scene.silence(2, 599'999ms);
        CHECK_FALSE(scene.decide());
        scene.silence(2, 600s);
        REQUIRE(scene.decide());
        CHECK(scene.post(7) == broker::NodePost{first_shard, Duty::replica, numbered(3)});
        CHECK_FALSE(scene.decide());
        CHECK(is_healing(scene.directory, first_shard));
    }

    SCENARIO("a spare needs room for the shard, and room to grow counts before its zone") {
        Scene scene("abccca");
        scene.measure({599, 600, 900});
        const auto refused = plan_shard(scene.directory, scene.reports, {first_shard}, scene.now);
        REQUIRE_FALSE(refused.has_value());
        CHECK(refused.error().field ==
              "a shard needs 3 with room for 600 bytes, and the cluster has 2");
        scene.silence(2, 600s);
        for (const auto number : {6U, 5U}) {
            REQUIRE(scene.decide());
            CHECK(scene.post(number).relieves == numbered(3));
            scene.post(number) = {first_shard, Duty::released};
        }
        CHECK_FALSE(scene.decide());
    }

    SCENARIO("a split is given up when a founder makes no progress, and the next one avoids it") {
        Scene scene("abcabca");
        const auto before = scene.directory;
        scene.plan_split();
        auto& founder = scene.report().members.emplace_back();
        founder.view.id = numbered(4);
        founder.is_incoming = true;
        for (const auto percent : {10U, 20U}) {
            founder.view.percent = percent;
            scene.pass(590s);
            CHECK_FALSE(scene.decide());
        }
        founder.view.percent = 5;  // It starts again.
        scene.pass(20s);
        REQUIRE(scene.decide());
        CHECK(scene.stage() == ShardStage::abandoned);
        scene.directory = before;
        scene.plan_split();
        CHECK(scene.post(4).duty == Duty::spare);
    }

    SCENARIO("an automatic split divides its cause, unless that gains too little") {
        using enum broker::SplitCause;
        const auto chosen = [](std::uint64_t bytes, broker::SplitCause cause, std::uint64_t least) {
            const broker::Namespace space{1};
            const std::vector<broker::NameLoad> loads{{{space, "backlog"}, 900, 0},
                                                      {{space, "busy"}, bytes, 60},
                                                      {{space, "calm"}, 0, 40}};
            const auto names = broker::choose_departure(loads, cause, least, 10);
            return names.empty() ? std::string() : names.front().name.name;
        };
        CHECK(chosen(99, disk, 0).empty());
        CHECK(chosen(100, disk, 100) == "backlog");
        CHECK(chosen(100, disk, 101).empty());
        CHECK(chosen(0, load, 0) == "busy");
    }

    SCENARIO("a node is released only by a current report in which the others have the data") {
        Scene scene("abca");
        scene.post(4) = {first_shard, Duty::leaving};
        ++scene.directory.head.version.value;
        CHECK_FALSE(scene.decide());
        scene.adopt();
        scene.silence(2, 5s);
        CHECK_FALSE(scene.decide());
        scene.silence(2, 600s);  // and node 4 is the only one that can take its place
        REQUIRE(scene.decide());
        CHECK(scene.post(4).duty == Duty::released);
    }

    SCENARIO("the node of a silent backup is dropped, after a day if the backup is continuous") {
        const auto is_dropped = [](std::string_view zone, std::chrono::milliseconds silent) {
            Scene scene("abc");
            auto& head = scene.directory.head;
            head.nodes.push_back(
                {numbered(4), "peer", std::string(broker::copier_endpoint), std::string(zone)});
            scene.report().members.emplace_back().view.id = numbered(4);
            scene.silence(3, silent);
            scene.decide();
            return head.nodes.size() == 3;
        };
        CHECK_FALSE(is_dropped("", 19s));
        CHECK(is_dropped("", 20s));
        CHECK_FALSE(is_dropped(broker::following_zone, 23h));
        CHECK(is_dropped(broker::following_zone, 24h));
    }

    SCENARIO("a new shard gets spares of three zones, and there is one plan for a parent") {
        Scene scene("abcaaabcabc");
        scene.plan_split();
        CHECK(scene.directory.head.layout.shards.at(child).founders ==
              std::vector{numbered(4), numbered(7), numbered(8)});
        const auto reason = [&](ShardId parent) {
            const auto refused = plan_shard(scene.directory, scene.reports, {parent}, scene.now);
            REQUIRE_FALSE(refused.has_value());
            return refused.error().reason;
        };
        CHECK(reason(first_shard) == broker::Reason::cannot_split);
        CHECK(reason(child) == broker::Reason::shard_missing);
        scene.now += 6s;
        CHECK(reason(ShardId{}) == broker::Reason::no_spares);
    }

    SCENARIO("a finished split holds against a plan that was abandoned") {
        Scene scene("abcabc");
        scene.plan_split();
        auto& founder = scene.report().members.emplace_back();
        founder.view.id = numbered(4);
        founder.is_incoming = true;
        scene.silence(3, 600s);
        REQUIRE(scene.decide());
        CHECK(scene.stage() == ShardStage::abandoned);
        CHECK_FALSE(scene.decide());  // the parent may not know yet

        const broker::OwnedName name{broker::Namespace{1}, "orders"};
        scene.report().split = broker::SplitRecord{broker::SplitStage::finished, child, {}, {name}};
        REQUIRE(scene.decide());
        CHECK(scene.stage() == ShardStage::live);
        CHECK(scene.post(5) == broker::NodePost{child, Duty::replica});
        CHECK(scene.directory.owners.at(name) == child);
    }

    SCENARIO("the founders of a repaired parent's child are released only if they own nothing") {
        for (const bool has_forked : {false, true}) {
            Scene scene("abcabc");
            scene.plan_split();
            scene.report().epoch = ShardEpoch{1};
            scene.report().members.resize(1);
            if (has_forked) scene.report().known_owners = {child};
            for (int steps = 0; steps < 5 && scene.decide(); ++steps) scene.adopt();
            CHECK(scene.directory.head.nodes.size() == 4);
            CHECK(scene.stage() == (has_forked ? ShardStage::planned : ShardStage::abandoned));
            CHECK(scene.post(4).duty == (has_forked ? Duty::incoming : Duty::released));
        }
    }
}

}  // namespace cmq::cluster
