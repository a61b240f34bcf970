// A cluster that gets nothing but nodes and messages splits by itself.

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "tests/simulation/fleet.h"
#include "tests/simulation/settings.h"
#include "tests/simulation/shop.h"

namespace {

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;
using broker::Duty;

constexpr std::uint64_t small_disk_bytes = std::uint64_t{32} << 20U;
constexpr std::size_t growing_queues = 16, grown_nodes = 13;
constexpr std::size_t growth_body_bytes = 65'536, growth_batch = 8;

std::string growing_queue(std::size_t number) { return "q" + std::to_string(number); }

std::size_t spares_in(const Fleet& fleet) {
    std::size_t spares = 0;
    for (std::size_t number = 1; number <= fleet.count(); ++number)
        if (fleet.post(number).duty == Duty::spare) ++spares;
    return spares;
}

std::uint64_t fullest_disk(const Fleet& fleet) {
    std::uint64_t most = 0;
    for (std::size_t number = 1; number <= fleet.count(); ++number)
        most = std::max(most, fleet.local(number).used_bytes);
    return most;
}

/// Whether a founder of a new shard follows a leader that is neither its parent's nor its own.
bool copies_from_stranger(const Fleet& fleet) {
    for (std::size_t number = 1; number <= fleet.count(); ++number) {
        const auto post = fleet.post(number);
        if (post.duty != Duty::incoming) continue;
        const auto leader = fleet.number_of(fleet.local(number).leader);
        if (leader == 0) continue;
        const auto source = fleet.post(leader).shard;
        if (source != post.shard && source != fleet.layout().shards.at(post.shard).parent)
            return true;
    }
    return false;
}

/// Sends to every queue in turn while the disks have room, and lets nodes join while a split would
/// leave no spare. Returns how many messages each queue got.
std::uint64_t fill_twice_a_disk(Fleet& fleet) {
    const std::string body(growth_body_bytes, 'x');
    const std::vector<std::string_view> bodies(growth_batch, body);
    const auto until = fleet.now() + 6min;
    std::uint64_t sends = 0;
    while (sends * growth_batch * growth_body_bytes < 2 * small_disk_bytes) {
        REQUIRE_MESSAGE((fleet.now() < until && !fleet.problem()),
                        (fleet.problem().value_or("the cluster stays full") + fleet.standing()));
        if (spares_in(fleet) <= 3 && fleet.count() < grown_nodes)
            fleet.join(std::string(1, static_cast<char>('a' + fleet.count() % 3)));
        fleet.live(1500ms);
        if (fullest_disk(fleet) > small_disk_bytes / 100 * 85) continue;
        const auto queue = growing_queue(sends++ % growing_queues);
        REQUIRE(fleet.call(request_of(broker::Send{queue, 0, {}, bodies})).has_value());
    }
    return sends * growth_batch / growing_queues;
}

constexpr unsigned counted_sends = 21;

/// Sends messages through all nodes in turn. Returns how many of them each node was sent to store.
std::map<std::size_t, unsigned> bodies_sent_among(std::size_t nodes) {
    const std::string body = "a body that is counted";
    std::map<std::size_t, unsigned> counts;
    Fleet fleet(1, {.nodes = nodes, .customers = false});
    REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
    for (std::size_t number = 1; number <= nodes; ++number) {
        auto& send = fleet.settings(number).send;
        send = [&, pass_on = send](const raft::Message& message, const engine::JournalNote& note) {
            if (const auto* append = std::get_if<raft::Append>(&message.body))
                for (const auto& entry : append->entries)
                    if (entry.payload && entry.payload->find(body) != std::string::npos)
                        ++counts[fleet.number_of(message.to)];
            pass_on(message, note);
        };
        fleet.kill(number);
        fleet.start(number);
    }
    REQUIRE(fleet.live_until(1min, [&] { return fleet.is_settled(); }));
    REQUIRE(fleet.call(request_of(broker::CreateQueue{"counted", {}})));
    for (std::size_t turn = 0; turn < counted_sends; ++turn) {
        std::optional<bool> is_stored;
        fleet.ask(1 + turn % nodes, request_of(broker::Send{"counted", 0, {}, {body}}),
                  [&](const broker::Answer& answer) { is_stored = answer.outcome.has_value(); });
        REQUIRE(fleet.live_until(1min, [&] { return is_stored.has_value(); }));
        CHECK(is_stored == true);
    }
    CHECK(fleet.finish().value_or("") == "");
    for (std::size_t number = 1; number <= nodes; ++number)
        CHECK(fleet.local(number).is_log_empty == (number > 3));
    return counts;
}

/// What the first shard's leader knows of three replicas and four spares.
struct GrowthScene {
    broker::DirectoryCopy directory{};
    cluster::Reports reports{};
    const Steady now = Steady{} + 1h;

    GrowthScene() {
        directory.head.layout.settings.replicas = 3;
        broker::ShardReport led{.shard = broker::first_shard, .leader = id(1), .can_split = true};
        for (std::uint64_t number = 1; number <= 7; ++number) {
            directory.head.nodes.push_back({id(number), "peer", "endpoint", "zone"});
            heard(number).at = now;
            heard(number).report.disk_bytes = 100;
            if (number > 3) {
                directory.head.layout.posts[id(number)] = {ShardId{}, Duty::spare};
                continue;
            }
            auto& member = led.members.emplace_back();
            member.view.id = id(number);
            member.view.in_sync = true;
        }
        heard(1).report.shard = led;
    }

    static NodeId id(std::uint64_t number) { return broker::node_id(number, 1); }
    cluster::HeardReport& heard(std::uint64_t number) { return reports[id(number)]; }
    bool is_due() const { return !cluster::due_to_split(directory, reports, now).empty(); }
};

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("the leader sends each message to two nodes, of seven as of three") {
        for (const std::size_t nodes : {3U, 7U}) {
            CAPTURE(nodes);
            const auto counts = bodies_sent_among(nodes);
            CHECK(counts.size() == 2);
            for (const auto& receiver : counts) CHECK(receiver.second == counted_sends);
        }
    }

    SCENARIO("with no command but joins, thirteen nodes come to hold twice what fits on one") {
        for_seeds(sample_of(2), [](std::uint64_t seed) {
            CAPTURE(seed);
            Fleet fleet(seed, {.nodes = 3, .customers = false, .disk_bytes = small_disk_bytes});
            REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
            for (std::size_t number = 0; number < growing_queues; ++number) {
                const auto queue = growing_queue(number);
                REQUIRE(fleet.call(request_of(broker::CreateQueue{queue, {}})).has_value());
            }
            bool has_strayed = false;
            std::uint64_t peak = 0;
            fleet.on_step([&] {
                has_strayed = has_strayed || copies_from_stranger(fleet);
                peak = std::max(peak, fullest_disk(fleet));
            });
            const auto each = fill_twice_a_disk(fleet);
            const auto has_four_shards = [&] {
                return fleet.layout().shards.size() == 3 && fleet.is_settled();
            };
            REQUIRE_MESSAGE(fleet.live_until(5min, has_four_shards), fleet.standing());
            CHECK(fleet.finish().value_or("") == "");
            CHECK_FALSE(has_strayed);
            CHECK(peak <= small_disk_bytes);
            CHECK(fleet.count() == grown_nodes);
            CHECK(spares_in(fleet) == 1);
            CHECK(fleet.replicas_of(broker::first_shard) == std::vector<std::size_t>{1, 2, 3});
            for (std::size_t number = 0; number < growing_queues; ++number) {
                const auto queue = growing_queue(number);
                const broker::Query look{broker::default_namespace, broker::GetQueue{queue}};
                const auto seen = fleet.call(engine::Look{look, nullptr});
                REQUIRE(seen.has_value());
                CHECK(std::get<broker::QueueView>(*seen).ready == each);
            }
        });
    }

    SCENARIO("a full shard splits only once that divides its bytes") {
        Fleet fleet(1, {.nodes = 7, .customers = false, .disk_bytes = small_disk_bytes});
        REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
        REQUIRE(fleet.set({.split_at_disk = 10}));
        const auto fill = [&fleet](const char* queue, std::size_t body_bytes, int batches) {
            const std::string body(body_bytes, 'x');
            const std::vector<std::string_view> bodies(growth_batch, body);
            REQUIRE(fleet.call(request_of(broker::CreateQueue{queue, {}})));
            for (; batches > 0; --batches)
                REQUIRE(fleet.call(request_of(broker::Send{queue, 0, {}, bodies})));
        };
        fill("backlog", growth_body_bytes, 8);
        fill("busy", 1, 50);
        fleet.live(15s);
        CHECK(fleet.layout().shards.empty());
        fill("other", growth_body_bytes, 4);
        const auto has_split = [&] { return !fleet.layout().shards.empty() && fleet.is_settled(); };
        REQUIRE_MESSAGE(fleet.live_until(2min, has_split), fleet.standing());
        const auto owner = [&fleet](const char* queue) {
            return broker::owner_of(fleet.directory().owners, {broker::default_namespace, queue});
        };
        CHECK(owner("backlog") != owner("other"));
        CHECK(fleet.finish().value_or("") == "");
    }

    SCENARIO("a shard is due to split when its fullest disk reaches the limit") {
        GrowthScene scene;
        scene.heard(2).report.used_bytes = 59;
        CHECK_FALSE(scene.is_due());
        scene.heard(2).report.used_bytes = 60;
        CHECK(scene.is_due());
        SUBCASE("but not if that takes the last spare") {
            scene.heard(7).at -= 1min;
            CHECK_FALSE(scene.is_due());
        }
        SUBCASE("but not if that is turned off") {
            scene.directory.head.layout.settings.split_at_disk = 0;
            CHECK_FALSE(scene.is_due());
        }
        SUBCASE("but not within a minute of its last split") {
            scene.heard(1).trimmed_since = scene.now - 59s;
            CHECK_FALSE(scene.is_due());
            scene.heard(1).trimmed_since = scene.now - 60s;
            CHECK(scene.is_due());
        }
        SUBCASE("but not while a replica leaves") {
            scene.directory.head.layout.posts[GrowthScene::id(3)].duty = Duty::leaving;
            CHECK_FALSE(scene.is_due());
        }
    }

    SCENARIO("a shard is due to split when its leader has been busy for long enough") {
        GrowthScene scene;
        scene.heard(1).busy_since = scene.now - 299s;
        CHECK_FALSE(scene.is_due());
        scene.heard(1).busy_since = scene.now - 300s;
        CHECK(scene.is_due());
    }
}
