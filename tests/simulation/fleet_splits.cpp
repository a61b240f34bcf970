// A shard splits, with a crash or a partition at every stage (engine/split/splitter.h).

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <memory>

#include "tests/simulation/fleet.h"
#include "tests/simulation/settings.h"
#include "tests/simulation/shop.h"

namespace {

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;
using broker::first_shard;
using broker::SplitStage;

using Problem = std::optional<std::string>;

constexpr ShardId child_shard{2};
constexpr std::array<std::size_t, 3> founders{4, 5, 6};

/// Whether some node that is up has the state of `shard`, with a split at one of these stages.
bool is_at(Fleet& fleet, ShardId shard, std::initializer_list<SplitStage> stages) {
    for (std::size_t node = 1; node <= fleet.count(); ++node) {
        if (!fleet.is_up(node)) continue;
        const auto view = fleet.view(node);
        const auto& split = view.split();
        if (view.id() == shard && split && std::ranges::count(stages, split->stage) > 0)
            return true;
    }
    return false;
}

enum class Stage : std::uint8_t { copying, frozen, finished, forked, child_trimmed };
constexpr std::array all_stages{Stage::copying, Stage::frozen, Stage::finished, Stage::forked,
                                Stage::child_trimmed};

bool has_reached(Fleet& fleet, Stage stage) {
    const auto any_founder = [&fleet](auto suits) {
        return std::ranges::any_of(founders, [&](std::size_t node) {
            return fleet.is_up(node) && suits(fleet.local(node));
        });
    };
    using enum SplitStage;
    switch (stage) {
        case Stage::copying:
            return any_founder([](const auto& local) { return !local.is_log_empty; });
        case Stage::frozen:
            return is_at(fleet, first_shard, {frozen, cancelled, finished, trimmed});
        case Stage::finished:
            return is_at(fleet, first_shard, {finished, trimmed});
        case Stage::forked:
            return any_founder([](const auto& local) { return local.label.shard == child_shard; });
        case Stage::child_trimmed:
            return is_at(fleet, child_shard, {trimmed});
    }
    return false;
}

void heal(Fleet& fleet) {
    fleet.mend_links();
    for (std::size_t node = 1; node <= fleet.count(); ++node) fleet.start(node);
}

constexpr std::uint64_t kinds_of_strikes = 5;

void strike(Fleet& fleet, std::uint64_t kind, std::size_t founder) {
    const auto leader = std::max<std::size_t>(fleet.leader_of(first_shard), 1);
    if (kind == 0) fleet.cut_power(leader, support::Survive::random);
    if (kind == 1) fleet.cut_off(founder);
    if (kind == 2) fleet.cut_off(leader);
    if (kind == 3) fleet.cut_power(founder, support::Survive::torn);
    if (kind == 4)
        for (std::size_t node = 1; node <= fleet.count(); ++node) fleet.cut_power(node);
}

broker::PlanShard departure_of(std::initializer_list<const char*> queues) {
    broker::PlanShard wish{first_shard, {}, false};
    for (const auto* queue : queues) wish.names.push_back({broker::Namespace{1}, queue});
    return wish;
}

bool has_split(Fleet& fleet) {
    return fleet.replicas_of(child_shard).size() == founders.size() && fleet.is_settled();
}

engine::Request sending(std::string_view queue) {
    return request_of(broker::Send{queue, 0, {}, {"a message"}});
}

/// Three replicas with the queues "leaves" and "stays", three spares, and no customers.
std::unique_ptr<Fleet> quiet_fleet(engine::Planted planted = {}, bool forgets = false) {
    auto fleet = std::make_unique<Fleet>(
        1, Fleet::Options{
               .nodes = 6, .planted = {.engine = planted}, .forgets = forgets, .customers = false});
    REQUIRE_MESSAGE(fleet->grow(), fleet->problem().value_or(""));
    for (const auto* queue : {"leaves", "stays"})
        REQUIRE(fleet->call(request_of(broker::CreateQueue{queue, {}})));
    return fleet;
}

constexpr std::size_t bulky_body_bytes = 32'768;

/// Sends about `bytes` in all, to each of `queues` in turn.
void send_bulk(Fleet& fleet, std::initializer_list<const char*> queues, std::size_t bytes) {
    const std::string body(bulky_body_bytes, 'x');
    const std::vector<std::string_view> bodies(3, body);
    for (std::size_t sent = 0; sent < bytes; sent += body.size() * bodies.size() * queues.size())
        for (const auto* queue : queues)
            REQUIRE(fleet.call(request_of(broker::Send{queue, 0, {}, bodies})));
}

std::uint64_t ready_in(Fleet& fleet, const char* queue) {
    const broker::Query look{broker::Namespace{1}, broker::GetQueue{queue}};
    const auto seen = fleet.call(engine::Look{look, nullptr});
    REQUIRE(seen);
    return std::get<broker::QueueView>(*seen).ready;
}

/// The log's open segment and its pool, whose sizes depend on the traffic alone.
bool is_for_new_entries(support::Disk& disk, std::filesystem::path path) {
    if (path.extension() != ".seg-wal") return path.parent_path().filename() == "pool";
    return !disk.exists(path.replace_extension(".kept")).value();
}

void await_split(Fleet& fleet) {
    REQUIRE_MESSAGE(fleet.live_until(2min, [&] { return has_split(fleet); }),
                    fleet.problem().value_or(fleet.standing()));
}

/// A founder misses the entry that freezes, and the leader forgets that entry. So only a snapshot
/// could bring the founder there, and every snapshot is from after it.
Problem split_with_late_founder() {
    constexpr std::size_t forgotten_bytes = std::size_t{3} << 19U;
    const auto made = quiet_fleet({}, true);
    auto& fleet = *made;
    const auto late = founders[2];
    REQUIRE(fleet.plan(departure_of({"leaves"})));
    const auto leader = fleet.leader_of(first_shard);
    const auto is_frozen = [&] { return is_at(fleet, first_shard, {SplitStage::frozen}); };
    REQUIRE(fleet.live_until(1min, is_frozen));
    fleet.kill(late);
    const auto barrier = fleet.view(leader).split().value_or(broker::SplitRecord{}).index.value;
    send_bulk(fleet, {"stays"}, forgotten_bytes);
    REQUIRE(fleet.call(request_of(broker::ClearQueue{"stays"})));
    REQUIRE(fleet.call(sending("stays")));
    fleet.live(1200ms);  // a checkpoint
    REQUIRE(is_frozen());
    fleet.start(late);
    const auto has_snapshot = [&] { return fleet.machine(late).installed() > 0; };
    REQUIRE(fleet.live_until(1min, has_snapshot));
    REQUIRE(fleet.machine(late).figures().applied > barrier);
    if (!is_at(fleet, first_shard, {SplitStage::cancelled}))
        return "a founder has a snapshot from after the split";
    await_split(fleet);
    CHECK(ready_in(fleet, "stays") == 1);
    return fleet.finish();
}

/// The leader does not hear that one founder has the split, and the other two restart meanwhile.
Problem cancel_a_split(Fleet& fleet) {
    REQUIRE(fleet.plan(departure_of({"leaves"})));
    REQUIRE(fleet.live_until(1min, [&] { return has_reached(fleet, Stage::frozen); }));
    fleet.cut_link(founders[2], 0);
    const auto leader = fleet.leader_of(first_shard);
    const auto frozen_at = fleet.view(leader).split().value_or(broker::SplitRecord{}).index;
    fleet.ask(leader, sending("stays"), [](const broker::Answer&) {});
    fleet.live(500ms);
    if (fleet.problem()) return fleet.problem();
    for (const auto node : {founders[0], founders[1]}) {
        const bool follows = fleet.local(node).label.shard == first_shard;
        if (follows && fleet.machine(node).figures().applied > frozen_at.value)
            return "a founder has entries from after the split";
        fleet.kill(node);
        fleet.start(node);
    }
    fleet.live(5s);
    if (fleet.problem()) return fleet.problem();
    if (!is_at(fleet, first_shard, {SplitStage::cancelled})) return "the split is not cancelled";
    return {};
}

Problem split_at_second_attempt(engine::Planted planted) {
    const auto made = quiet_fleet(planted);
    auto& fleet = *made;
    if (auto problem = cancel_a_split(fleet)) return problem;
    fleet.mend_links();
    const auto is_trimmed = [&] { return is_at(fleet, first_shard, {SplitStage::trimmed}); };
    if (!fleet.live_until(1min, is_trimmed))
        return fleet.problem().value_or("the split does not end:" + fleet.standing());
    if (!has_reached(fleet, Stage::child_trimmed)) return "the parent has trimmed before the child";
    return fleet.finish();
}

/// Two hops and a commit take up to half of this.
constexpr auto usual_send_max = 25ms;

/// Sends to one queue again and again.
struct Prober {
    std::string queue;
    unsigned under_way = 0, refused = 0, sent = 0;
    Steady::duration longest{0};

    void send(Fleet& fleet, std::size_t node) {
        ++under_way;
        fleet.ask(node, sending(queue),
                  [this, &fleet, began = fleet.now()](const broker::Answer& answer) {
                      --under_way;
                      ++(answer.outcome ? sent : refused);
                      longest = std::max(longest, fleet.now() - began);
                  });
    }
};

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("a split survives a crash or a partition at every stage") {
        // Five seeds in a row try each kind of strike at each stage.
        for_seeds(sample_of(kinds_of_strikes), [](std::uint64_t seed) {
            CAPTURE(seed);
            Fleet fleet(seed, {.nodes = 6, .forgets = seed % 2 == 0});
            REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
            fleet.live(2s);
            REQUIRE(fleet.plan(departure_of({"orders", "ledger", "reminders", "repairs"})));
            auto turn = seed;
            for (const auto stage : all_stages) {
                const auto is_there = [&] { return has_reached(fleet, stage); };
                (void)fleet.live_until(3s, is_there);  // longer than a split stays frozen
                heal(fleet);
                REQUIRE_MESSAGE(fleet.live_until(2min, is_there),
                                fleet.problem().value_or(fleet.standing()));
                strike(fleet, turn % kinds_of_strikes, founders.at(turn % founders.size()));
                ++turn;
            }
            fleet.live(2s);
            CHECK(fleet.finish().value_or("") == "");
            CHECK(has_split(fleet));
        });
    }

    SCENARIO("a fleet that splits twice under every trouble keeps its promises to its customers") {
        for_seeds(sample_of(4), [](std::uint64_t seed) {
            CAPTURE(seed);
            Fleet fleet(seed, {.nodes = 9, .forgets = seed % 2 == 0});
            REQUIRE_MESSAGE(fleet.grow(), fleet.problem().value_or(""));
            // Both cut a link: from a topic, and to a dead-letter queue.
            for (const auto& wish : {departure_of({"news", "orders", "reminders"}),
                                     departure_of({"disputes", "ledger", "rounds"})}) {
                REQUIRE(fleet.plan(wish));
                fleet.trouble(true);
                fleet.live(10s);
                fleet.trouble(false);
                heal(fleet);
                REQUIRE_MESSAGE(fleet.live_until(2min, [&] { return fleet.is_settled(); }),
                                fleet.problem().value_or(fleet.standing()));
                fleet.live(2s);  // the directory hears of the trim with the next report
            }
            CHECK(fleet.finish().value_or("") == "");
            CHECK(fleet.replicas_of(ShardId{3}).size() == 3);
            CHECK(fleet.customers().counts().deleted > 0);
        });
    }

    SCENARIO("a split pauses the departing queues briefly, and the others not at all") {
        Prober leaving{"leaves"}, staying{"stays"};
        const auto made = quiet_fleet();
        auto& fleet = *made;
        REQUIRE(fleet.call(sending("leaves")));
        const auto leased = fleet.call(request_of(broker::Receive{"leaves", 1, 3'600}, 0s));
        REQUIRE(leased);
        const auto handle = std::get<broker::Received>(*leased).deliveries.at(0).handle;
        REQUIRE(fleet.plan(departure_of({"leaves"})));
        for (std::size_t round = 0; round < 1'200 && !has_split(fleet); ++round) {
            leaving.send(fleet, 1 + round % fleet.count());
            staying.send(fleet, 1 + round % fleet.count());
            fleet.live(50ms);
        }
        REQUIRE_MESSAGE(has_split(fleet), fleet.problem().value_or(fleet.standing()));
        REQUIRE(fleet.live_until(10s, [&] { return leaving.under_way + staying.under_way == 0; }));
        CHECK(leaving.refused + staying.refused == 0);
        CHECK(leaving.longest < 2s);
        CHECK(staying.longest < usual_send_max);
        const auto deleted =
            fleet.call(request_of(broker::DeleteMessages{"leaves", {handle.value}}));
        REQUIRE(deleted);
        CHECK(std::get<broker::Deleted>(*deleted).failed.empty());
        const auto& state = fleet.machine(fleet.leader_of(child_shard)).state();
        const auto queue = state.find(broker::Namespace{1}, "leaves");
        CHECK(state.ready(queue.value_or(broker::QueueId{})) == leaving.sent);
        CHECK_FALSE(state.find(broker::Namespace{1}, "stays"));
        CHECK(fleet.finish().value_or("") == "");
    }

    SCENARIO("a queue that stays is served as usual for as long as others are frozen") {
        Prober leaving{"leaves"}, staying{"stays"};
        const auto made = quiet_fleet();
        auto& fleet = *made;
        REQUIRE(fleet.plan(departure_of({"leaves"})));
        REQUIRE(fleet.live_until(1min, [&] { return has_reached(fleet, Stage::frozen); }));
        fleet.cut_off(founders[2]);
        for (std::size_t round = 0; round < 50; ++round) {
            leaving.send(fleet, 1 + round % 5);
            staying.send(fleet, 1 + round % 5);
            fleet.live(50ms);
        }
        REQUIRE(fleet.live_until(10s, [&] { return leaving.under_way + staying.under_way == 0; }));
        CHECK(leaving.refused + staying.refused == 0);
        CHECK(leaving.longest > 1900ms);
        CHECK(leaving.longest < 2500ms);
        CHECK(staying.longest < usual_send_max);
        CHECK(fleet.finish().value_or("") == "");
        CHECK(ready_in(fleet, "leaves") == leaving.sent);
    }

    SCENARIO("the founders copy a shard no faster than the set rate, and not much slower") {
        constexpr std::int64_t rate = 589'824;
        constexpr auto expected = 8s;
        for (const bool forgets : {false, true}) {  // the log, or else the state and the bodies
            CAPTURE(forgets);
            const auto made = quiet_fleet({}, forgets);
            auto& fleet = *made;
            REQUIRE(fleet.set({.copy_rate = rate}));
            send_bulk(fleet, {"leaves", "stays"}, rate * expected.count());
            fleet.live(3s);
            const auto began = fleet.now();
            REQUIRE(fleet.plan(departure_of({"leaves"})));
            REQUIRE(fleet.live_until(1min, [&] { return has_reached(fleet, Stage::frozen); }));
            const auto took = (fleet.now() - began) / 1ms;
            CHECK(took > expected / 1ms * 5 / 8);  // The first piece goes at once.
            CHECK(took < expected / 1ms * 3 / 2);
            CHECK((fleet.machine(founders[0]).installed() > 0) == forgets);
            REQUIRE(fleet.live_until(500ms, [&] { return has_reached(fleet, Stage::finished); }));
            await_split(fleet);
            CHECK(fleet.finish().value_or("") == "");
        }
    }

    SCENARIO("after a split each disk holds at most 1.3 times its live data") {
        constexpr std::size_t live_bytes = std::size_t{6} << 20U;
        const auto made = quiet_fleet({}, true);
        auto& fleet = *made;
        send_bulk(fleet, {"leaves", "stays"}, 2 * live_bytes);
        REQUIRE(fleet.plan(departure_of({"leaves"})));
        await_split(fleet);
        fleet.live(2min);  // Nothing is sent. The pool keeps extra files for a minute.
        for (std::size_t node = 1; node <= fleet.count(); ++node) {
            CAPTURE(node);
            std::uint64_t used = 0, for_new_entries = 0;
            for (const auto& path : fleet.disk(node).paths())
                (is_for_new_entries(fleet.disk(node), path) ? for_new_entries : used) +=
                    fleet.disk(node).size_of(path);
            // A few files, each of which may have grown to hold an answer with bodies.
            CHECK(for_new_entries < 3 * engine::bodies_bytes_max);
            CHECK(used > live_bytes);
            CHECK(used <= live_bytes * 13 / 10);
        }
        for (const auto* queue : {"leaves", "stays"})
            CHECK(ready_in(fleet, queue) == live_bytes / bulky_body_bytes);
        CHECK(fleet.finish().value_or("") == "");
    }

    SCENARIO("a receive that waits follows its queue to the new shard") {
        std::optional<broker::Answer> answer;
        const auto made = quiet_fleet();
        auto& fleet = *made;
        fleet.ask(2, request_of(broker::Receive{"leaves"}, 30s),
                  [&answer](broker::Answer got) { answer = std::move(got); });
        REQUIRE(fleet.plan(departure_of({"leaves"})));
        REQUIRE(fleet.live_until(25s, [&] { return has_split(fleet); }));
        REQUIRE_FALSE(answer.has_value());
        REQUIRE(fleet.call(sending("leaves")));
        REQUIRE(fleet.live_until(2s, [&] { return answer.has_value(); }));
        CHECK((answer && answer->bodies.size() == 1 && answer->bodies[0].text == "a message"));
    }

    SCENARIO("one founder that has forked tells the others, although the parent is gone") {
        const auto made = quiet_fleet();
        auto& fleet = *made;
        REQUIRE(fleet.call(sending("leaves")));
        REQUIRE(fleet.plan(departure_of({"leaves"})));
        REQUIRE(fleet.live_until(1min, [&] { return has_reached(fleet, Stage::finished); }));
        fleet.kill(founders[1]);
        fleet.kill(founders[2]);
        REQUIRE(fleet.live_until(10s, [&] { return has_reached(fleet, Stage::forked); }));
        for (std::size_t node = 1; node <= 3; ++node) fleet.kill(node);
        fleet.live(1s);
        fleet.start(founders[1]);
        fleet.start(founders[2]);
        CHECK(fleet.live_until(30s, [&] { return has_reached(fleet, Stage::child_trimmed); }));
        CHECK(fleet.finish().value_or("") == "");
    }

    SCENARIO("a split that a founder does not confirm is cancelled, and tried again") {
        CHECK(split_at_second_attempt({}).value_or("") == "");
    }

    SCENARIO("a split that an operator cancels ends on one side or the other, at every stage") {
        for (const auto stage : all_stages) {
            CAPTURE(static_cast<int>(stage));
            const auto made = quiet_fleet();
            auto& fleet = *made;
            REQUIRE(fleet.call(sending("leaves")));
            REQUIRE(fleet.plan(departure_of({"leaves"})));
            if (stage == Stage::copying) fleet.kill(founders[2]);
            REQUIRE(fleet.live_until(1min, [&] { return has_reached(fleet, stage); }));
            const auto cancelled = fleet.plan({.cancels = child_shard});
            CHECK(fleet.finish().value_or("") == "");
            CHECK(ready_in(fleet, "leaves") == 1);
            if (stage >= Stage::finished) {
                CHECK(has_split(fleet));
            } else if (stage == Stage::copying) {
                CHECK(cancelled.has_value());
                CHECK(fleet.post(founders[0]).duty == broker::Duty::spare);
            }
        }
    }

    SCENARIO("a founder that needs a snapshot gets none until the split is cancelled") {
        CHECK(split_with_late_founder().value_or("") == "");
    }

    SCENARIO("each planted bug of a split is found") {
        using enum engine::Planted;
        const auto is_found = [](engine::Planted planted, std::string_view words) {
            const auto problem = split_at_second_attempt(planted).value_or("nothing");
            CHECK_MESSAGE(problem.find(words) != std::string::npos, problem);
        };
        is_found(fork_without_finish, "served by two shards");
        is_found(fork_on_restart, "served by two shards");
        is_found(snapshot_beyond_split, "from after the split");
        is_found(trim_early, "trimmed before the child");
    }
}
