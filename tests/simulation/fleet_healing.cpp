// A shard replaces its lost nodes with spares, whatever interrupts that.
//
// SEEDS=1000 looks longer, SEED=17 replays one.

#include <doctest/doctest.h>

#include <array>
#include <set>

#include "tests/simulation/fleet.h"
#include "tests/simulation/settings.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;
using broker::Duty;
using broker::first_shard;

namespace {

constexpr std::int64_t heal_seconds = 3;
constexpr std::size_t stored_messages = 12;
constexpr std::size_t first_spare = 4;

/// A settled cluster whose first shard has some messages.
void prepare(Fleet& fleet, std::int64_t rezone_seconds = 3'600) {
    REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
    fleet.live(1s);  // New replicas get their votes shortly after they are in sync.
    REQUIRE(fleet.set({.replicas = 3, .heal_after = heal_seconds, .rezone_after = rezone_seconds}));
    REQUIRE(fleet.call(request_of(broker::CreateQueue{"kept", {}})).has_value());
    const std::vector<std::string_view> bodies(stored_messages, "stored before the trouble");
    REQUIRE(fleet.call(request_of(broker::Send{"kept", 0, {}, bodies})).has_value());
}

void await(Fleet& fleet, const std::function<bool()>& done) {
    const bool came = fleet.live_until(2min, done);
    REQUIRE_MESSAGE(came, (fleet.problem().value_or("") + fleet.standing()));
}

void await_settled(Fleet& fleet) {
    await(fleet, [&] { return fleet.is_settled(); });
}

/// Finishes, and finds the messages of `prepare`.
void check_whole(Fleet& fleet) {
    REQUIRE(fleet.finish().value_or("") == "");
    const auto received = fleet.call(request_of(broker::Receive{"kept", 16}, 0s));
    REQUIRE(received.has_value());
    CHECK(std::get<broker::Received>(*received).deliveries.size() == stored_messages);
}

std::string zones_of(const Fleet& fleet, ShardId shard) {
    std::multiset<std::string> zones;
    for (const auto number : fleet.replicas_of(shard)) zones.insert(fleet.zone(number));
    std::string text;
    for (const auto& zone : zones) text += zone;
    return text;
}

std::size_t count_spares(const Fleet& fleet) {
    std::size_t spares = 0;
    for (std::size_t number = 1; number <= fleet.count(); ++number)
        if (fleet.is_up(number) && fleet.post(number).duty == Duty::spare) ++spares;
    return spares;
}

enum class Stage : std::uint8_t { borrowed, learning, leaving, released, renewing };
enum class Strike : std::uint8_t { old_returns, leader_killed, leader_cut_off, spare_cut, all_cut };

/// Node 1 is the one that was lost.
void await_stage(Fleet& fleet, Stage stage) {
    await(fleet, [&] { return fleet.post(first_spare).duty == Duty::replica; });
    if (stage == Stage::borrowed) return;
    await(fleet, [&] { return fleet.local(first_spare).leader != NodeId{}; });
    if (stage == Stage::learning) return;
    await(fleet, [&] { return fleet.post(1).duty >= Duty::leaving; });
    if (stage == Stage::leaving) return;
    await(fleet, [&] { return fleet.post(1).duty == Duty::released; });
    if (stage == Stage::released) return;
    fleet.start(1);
    await(fleet, [&] { return fleet.directory().head.nodes.size() > fleet.count(); });
}

/// Whoever is struck is back after a time that may or may not count as a loss.
void interrupt(Fleet& fleet, Strike strike, std::chrono::milliseconds time) {
    const bool was_up = fleet.is_up(1);
    const auto leader = fleet.leader_of(first_shard);
    REQUIRE(leader != 0);
    switch (strike) {
        case Strike::old_returns:
            fleet.kill(1);  // while it renews, if it is back already
            return fleet.start(1);
        case Strike::leader_killed:
            fleet.kill(leader);
            break;
        case Strike::leader_cut_off:
            fleet.cut_off(leader);
            break;
        case Strike::spare_cut:
            fleet.cut_power(first_spare, support::Survive::random);
            break;
        case Strike::all_cut:
            for (std::size_t number = 1; number <= fleet.count(); ++number)
                fleet.cut_power(number, support::Survive::torn);
            break;
    }
    fleet.live(time);
    fleet.mend_links();
    for (std::size_t number = was_up ? 1 : 2; number <= fleet.count(); ++number)
        fleet.start(number);
}

void heal_with_interruption(std::uint64_t seed, Stage stage, Strike strike) {
    CAPTURE(seed);
    CAPTURE(static_cast<int>(stage));
    CAPTURE(static_cast<int>(strike));
    Fleet fleet(seed, {.customers = false});
    prepare(fleet, 2);
    fleet.lose(1);
    await_stage(fleet, stage);
    interrupt(fleet, strike, seed % 2 == 0 ? 5s : 1s);
    if (!fleet.is_up(1) && stage != Stage::renewing) {  // so it heals without that node
        await(fleet, [&] { return fleet.post(1).duty == Duty::released && fleet.is_settled(); });
        CHECK(fleet.replicas_of(first_shard) == std::vector<std::size_t>{2, 3, 4});
    }
    fleet.start(1);
    await(fleet, [&] { return zones_of(fleet, first_shard) == "abc" && fleet.is_settled(); });
    check_whole(fleet);
    CHECK(count_spares(fleet) == 1);
    CHECK(fleet.directory().head.nodes.size() == 4);
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("a fleet restores three replicas, however each stage of that is interrupted") {
        for_seeds(sample_of(2), [](std::uint64_t seed) {
            auto each = seed * 101;
            for (const auto stage : {Stage::borrowed, Stage::learning, Stage::leaving,
                                     Stage::released, Stage::renewing})
                for (const auto strike :
                     {Strike::old_returns, Strike::leader_killed, Strike::leader_cut_off,
                      Strike::spare_cut, Strike::all_cut})
                    heal_with_interruption(++each, stage, strike);
        });
    }

    SCENARIO("a fleet replaces no node that returns in time, and none without a majority") {
        Fleet fleet(1, {.customers = false});
        prepare(fleet);
        fleet.kill(2);
        fleet.live(1s);
        fleet.start(2);
        await_settled(fleet);
        fleet.kill(1);
        fleet.kill(2);
        fleet.live(20s);
        CHECK(fleet.post(first_spare).duty == Duty::spare);
        check_whole(fleet);
        CHECK(fleet.replicas_of(first_shard) == std::vector<std::size_t>{1, 2, 3});
    }

    SCENARIO("a fleet without a spare fills the gap with the next node that joins") {
        Fleet fleet(2, {.nodes = 3, .customers = false});
        prepare(fleet);
        fleet.lose(3);
        fleet.live(10s);
        CHECK(fleet.post(3).duty == Duty::replica);
        REQUIRE(fleet.join("c") == 4);
        await(fleet, [&] { return fleet.post(3).duty == Duty::released; });
        check_whole(fleet);
        CHECK(fleet.replicas_of(first_shard) == std::vector<std::size_t>{1, 2, 4});
    }

    SCENARIO("a fleet heals two shards after the loss of a zone, and returns to that zone") {
        const ShardId second{2};
        Fleet fleet(3, {.nodes = 8, .customers = false});
        prepare(fleet, 10);
        REQUIRE(fleet.plan({}).has_value());
        await_settled(fleet);
        REQUIRE(zones_of(fleet, second) == "abc");
        for (const auto number : {3U, 6U}) fleet.lose(number);
        await(fleet, [&] {
            return fleet.post(3).duty == Duty::released && fleet.post(6).duty == Duty::released;
        });
        await_settled(fleet);
        for (const auto shard : {first_shard, second}) {
            CHECK(zones_of(fleet, shard).size() == 3);
            CHECK(zones_of(fleet, shard).find('c') == std::string::npos);
        }

        const auto returned = fleet.now();
        for (const auto number : {3U, 6U}) fleet.start(number);
        await(fleet, [&] { return zones_of(fleet, first_shard).find('c') != std::string::npos; });
        CHECK(fleet.now() - returned >= 10s);
        await(fleet, [&] {
            return zones_of(fleet, first_shard) == "abc" && zones_of(fleet, second) == "abc";
        });
        check_whole(fleet);
        CHECK(count_spares(fleet) == 2);
    }

    SCENARIO("six nodes that join zone by zone form two shards that span all zones") {
        Fleet fleet(6, {.nodes = 2, .zones = 1, .customers = false});
        REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
        fleet.join("b");
        await(fleet, [&] { return zones_of(fleet, first_shard) == "aab" && fleet.is_settled(); });
        for (const auto* zone : {"b", "c", "c"}) fleet.join(zone);
        for (int tries = 0; !fleet.plan({}); fleet.live(200ms)) REQUIRE(++tries < 300);
        await(fleet, [&] { return fleet.replicas_of(ShardId{2}).size() == 3; });
        for (const auto shard : {first_shard, ShardId{2}}) CHECK(zones_of(fleet, shard) == "abc");
        CHECK(fleet.finish().value_or("") == "");
    }

    SCENARIO("a new spare of a better zone waits for a delay that an operator has set") {
        Fleet fleet(6, {.nodes = 3, .zones = 1, .customers = false});
        prepare(fleet, 20);
        const auto joined = fleet.now();
        fleet.join("b");
        await(fleet, [&] { return zones_of(fleet, first_shard) == "aab"; });
        CHECK(fleet.now() - joined >= 20s);
    }

    SCENARIO("two shards exchange replicas through a spare whose zone neither lacks") {
        Fleet fleet(7, {.nodes = 2, .zones = 1, .customers = false});
        prepare(fleet);
        fleet.join("b");
        await(fleet, [&] { return zones_of(fleet, first_shard) == "aab" && fleet.is_settled(); });
        REQUIRE(fleet.set({.heal_after = 600}));
        fleet.live(2s);
        fleet.kill(3);  // The first shard does not spread meanwhile.
        fleet.live(6s);
        for (const auto* zone : {"b", "c", "c"}) fleet.join(zone);
        for (int tries = 0; !fleet.plan({}); fleet.live(200ms)) REQUIRE(++tries < 300);
        await(fleet, [&] { return zones_of(fleet, ShardId{2}) == "bcc"; });
        fleet.start(3);
        fleet.join("b");
        await(fleet, [&] {
            return zones_of(fleet, first_shard) == "abc" && zones_of(fleet, ShardId{2}) == "abc";
        });
        check_whole(fleet);
    }

    SCENARIO("a spare whose disk fills up makes way for another") {
        // With a disk size the log files are small, so the copy needs new ones.
        Fleet fleet(8, {.nodes = 5, .customers = false, .disk_bytes = std::uint64_t{1} << 36U});
        prepare(fleet);
        const std::string body(65'536, 'x');
        REQUIRE(fleet.call(request_of(broker::CreateQueue{"large", {}})));
        for (int sent = 0; sent < 48; ++sent)
            REQUIRE(fleet.call(request_of(broker::Send{"large", 0, {}, {body}})));
        fleet.disk(first_spare).set_capacity(16 * body.size());
        fleet.lose(1);
        await_stage(fleet, Stage::borrowed);
        await(fleet, [&] {
            return fleet.replicas_of(first_shard) == std::vector<std::size_t>{2, 3, 5};
        });
        fleet.disk(first_spare).set_capacity(UINT64_MAX);
        check_whole(fleet);
    }

    SCENARIO("a fleet in which every node has a copy sheds those that it does not need") {
        Fleet fleet(4, {.nodes = 5, .replicas = 0, .customers = false});
        prepare(fleet);
        await(fleet, [&] { return count_spares(fleet) == 2; });
        check_whole(fleet);
        CHECK(zones_of(fleet, first_shard) == "abc");
        for (std::size_t number = 1; number <= fleet.count(); ++number) {
            const bool is_spare = fleet.post(number).duty == Duty::spare;
            CHECK(broker::incarnation_of(fleet.id(number)) == (is_spare ? 2U : 1U));
            CHECK(fleet.local(number).is_log_empty == is_spare);
        }
    }

    SCENARIO("a fleet drops a removed node with its data, and gives its place to a spare") {
        const ShardId second{2};
        Fleet fleet(5, {.nodes = 8, .customers = false});
        prepare(fleet);
        REQUIRE(fleet.plan({}).has_value());
        for (const auto shard : {first_shard, second}) {
            await_settled(fleet);
            const auto number = fleet.leader_of(shard);
            const auto id = fleet.id(number);
            CHECK(fleet.call(engine::ClusterRequest{broker::RemoveNode{id, false}}).has_value());
            await(fleet, [&] { return fleet.is_dropped(number); });
            CHECK(fleet.id(number) == id);  // so its disk was not erased
        }
        check_whole(fleet);
        CHECK(fleet.directory().head.nodes.size() == 6);
        CHECK(fleet.replicas_of(first_shard).size() == 3);
        CHECK(fleet.replicas_of(second).size() == 3);
    }

    SCENARIO("a fleet that heals under every trouble keeps its promises to its customers") {
        for_seeds(sample_of(4), [](std::uint64_t seed) {
            CAPTURE(seed);
            Fleet fleet(seed, {.nodes = 5, .troubles = true, .forgets = seed % 4 == 0});
            prepare(fleet, 10);
            fleet.lose(1);
            CHECK(fleet.run(40s).value_or("") == "");
            CHECK(fleet.post(1).duty >= Duty::leaving);
            CHECK(fleet.customers().counts().deleted > 0);
        });
    }
}
