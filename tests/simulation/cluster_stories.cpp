// Stories of whole clusters that happened to others, or must not happen to us.

#include <doctest/doctest.h>

#include <memory>
#include <optional>

#include "tests/simulation/cluster.h"
#include "tests/simulation/long_polls.h"
#include "tests/simulation/settings.h"

using namespace cmq;
using namespace cmq::simulation;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t everybody[] = {1, 2, 3};

/// Three nodes with some messages in them, without troubles of its own.
struct Tale : Cluster {
    explicit Tale(ClusterPlanted planted = {}, bool forgets = false)
        : Cluster(1, {.nodes = 3, .troubles = false, .forgets = forgets, .planted = planted}) {
        REQUIRE(grow());
        live(5s);
    }
    std::uint64_t sent() { return customers().counts().sent; }
    std::size_t follower() { return leader_number() == 1 ? 2 : 1; }
    std::size_t other_follower() { return 6 - leader_number() - follower(); }
    void good() {
        const auto problem = finish();
        CHECK_MESSAGE(!problem, problem.value_or(""));
    }
};

/// The leader's disk is slow, its followers' are not; it ends just when its state was due.
std::optional<std::string> crash_ahead_of_log(ClusterPlanted planted) {
    Tale tale(planted);
    const auto leader = tale.leader_number();
    tale.stall_log(leader, 60s);
    tale.live(30s);
    tale.kill(leader);
    tale.start(leader);
    tale.live(5s);
    return tale.finish();
}

/// Receives wait on every node while the leader changes in each way, again and again.
struct Waited {
    LongPolls::Counts counts;
    std::optional<std::string> problem;
};
Waited wait_through_changes(std::uint64_t seed, ClusterPlanted planted = {}) {
    const std::chrono::milliseconds usual = raft::Options{}.heartbeat;
    Cluster cluster(seed, {.nodes = 3,
                           .troubles = false,
                           .planted = planted,
                           .heartbeat_ms = static_cast<std::uint64_t>(usual.count())});
    REQUIRE(cluster.grow());
    cluster.silence();
    cluster.leading()->put(broker::CreateQueue{"letters", {}}, [](const broker::Answer&) {});
    cluster.live(1s);
    LongPolls polls(cluster, "letters", seed);
    std::mt19937_64 chance(seed);
    for (std::size_t change = 0; change < LongPolls::changes; ++change) {
        for (int at = 0; at < 12; ++at) {
            polls.ask(1 + chance() % 3, std::chrono::seconds{2 + chance() % 5});
            polls.live(std::chrono::milliseconds{chance() % 150});
        }
        polls.change_leader(static_cast<LongPolls::Change>(change));
        polls.live(std::chrono::milliseconds{chance() % 2'000});
        for (int at = 0; at < 3; ++at) polls.send();
        polls.settle();
    }
    return {polls.counts(), cluster.problem() ? cluster.problem() : polls.problem()};
}

/// Node 2 hears of the present node 3 from a snapshot alone; then the leader is gone, and the two
/// have to elect one of them.
std::optional<std::string> meet_by_snapshot(ClusterPlanted planted) {
    Tale tale(planted, true);
    if (const auto leader = tale.leader_number(); leader != 1)
        tale.machine(leader).hand_over(raft::NodeId{1 << 16 | 1});
    REQUIRE(tale.live_until(10s, [&] { return tale.leader_number() == 1; }));
    tale.kill(2);
    tale.live(30s);  // what is left of the log tells nothing of the move
    tale.move(3);
    REQUIRE(tale.live_until(20s, [&] { return tale.count() == 4; }));  // its successor is there
    REQUIRE(tale.live_until(20s, [&] { return tale.count() == 3; }));
    tale.silence();
    REQUIRE(tale.live_until(5min, [&] {
        tale.customers().give_up();
        return tale.customers().drain();
    }));
    // Nothing can be rewound any more, and so the log does not reach back.
    tale.live(61min);
    tale.speak();
    const auto before = tale.counts().snapshots;
    tale.start(2);
    REQUIRE(tale.live_until(60s, [&] { return tale.counts().snapshots > before; }));
    tale.live(5s);
    tale.kill(1);
    const auto sent = tale.sent();
    tale.live(20s);
    if (tale.sent() == sent) return "two of three do not go on";
    tale.start(1);
    return tale.finish();
}

/// Wherever `text` lies on the disk, a bit of it is turned.
void damage(support::Disk& disk, std::string_view text) {
    for (const auto& path : disk.paths()) {
        const auto file = disk.open(path, store::Open::existing);
        REQUIRE(file);
        const auto bytes = (*file)->read(0, disk.size_of(path));
        REQUIRE(bytes);
        const auto at = bytes->find(text);
        if (at != std::string::npos) disk.flip_bit(path, at, 0);
    }
}

}  // namespace

TEST_SUITE("simulation") {
    SCENARIO("a receive that waits outlives every leader, and ends when its own time is up") {
        LongPolls::Counts sum;
        for (std::uint64_t seed = 1; seed <= sample_of(20); ++seed) {
            const auto waited = wait_through_changes(seed);
            CHECK_MESSAGE(!waited.problem, "seed " << seed << ": " << waited.problem.value_or(""));
            sum.received += waited.counts.received;
            sum.empty += waited.counts.empty;
            for (std::size_t change = 0; change < LongPolls::changes; ++change)
                sum.outlived[change] += waited.counts.outlived[change];
        }
        MESSAGE(sum.received << " got a message, " << sum.empty << " none; outlived a hand-over "
                             << sum.outlived[0] << ", kill " << sum.outlived[1] << ", power cut "
                             << sum.outlived[2] << ", partition " << sum.outlived[3]);
        CHECK(sum.received >= sample_of(100));
        CHECK(sum.empty >= sample_of(100));
        for (const auto outlived : sum.outlived) CHECK(outlived >= sample_of(50));
        THEN("one that waits its whole time again at each leader is noticed (planted)") {
            CHECK(wait_through_changes(1, {.engine = engine::Planted::polls_begin_anew}).problem);
        }
    }

    SCENARIO("a cluster is killed, restarts, acknowledges, and then the power goes") {
        Tale tale;
        for (const auto number : everybody) tale.kill(number);
        for (const auto number : everybody) tale.start(number);
        const auto before = tale.sent();
        tale.live(5s);
        CHECK(tale.sent() > before);
        for (const auto number : everybody) tale.cut_power(number);
        for (const auto number : everybody) tale.start(number);
        tale.good();
    }

    SCENARIO("a leader ends whose state is ahead of its own log") {
        CHECK(crash_ahead_of_log({}).value_or("") == "");
        THEN("the tests notice when such a state is written (planted)") {
            CHECK(crash_ahead_of_log({.engine = engine::Planted::flush_ahead_of_log}));
        }
    }

    SCENARIO("nodes that know of each other from a snapshot alone elect a leader") {
        CHECK(meet_by_snapshot({}).value_or("") == "");
    }

    SCENARIO("a leader that is cut off does not say that a queue is empty") {
        Tale tale;
        tale.silence();
        const auto leader = tale.leader_number();
        auto& cut = tale.machine(leader);
        const auto ask = [&](std::string queue, std::chrono::seconds wait) {
            auto got = std::make_shared<std::optional<broker::Answer>>();
            cut.put(
                broker::Receive{std::move(queue), 1},
                [got](const broker::Answer& answer) { *got = answer; }, wait);
            return got;
        };
        const auto made = std::make_shared<bool>(false);
        cut.put(broker::CreateQueue{"none", {}},
                [made](const broker::Answer& answer) { *made = answer.outcome.has_value(); });
        REQUIRE(tale.live_until(10s, [&] { return *made; }));
        const auto reason_of = [](const auto& got) { return (*got)->outcome.error().reason; };
        const auto before = ask("none", 0s);
        REQUIRE(tale.live_until(1s, [&] { return before->has_value(); }));
        CHECK(reason_of(before) == broker::Reason::no_message);

        const auto parked = ask("none", 1s);
        tale.live(900ms);
        tale.cut_off(leader);
        const auto at_once = ask("none", 0s);
        tale.live(200ms);  // the poll's time is up; that it leads no more it does not know yet
        REQUIRE(tale.leader_number() != 0);
        REQUIRE(tale.live_until(10s, [&] { return parked->has_value() && at_once->has_value(); }));
        CHECK(reason_of(parked) == broker::Reason::not_leader);
        CHECK(reason_of(at_once) == broker::Reason::not_leader);
        tale.mend_links();
        tale.good();
    }

    SCENARIO("a whole cluster is off for two days") {
        Tale tale;
        for (const auto number : everybody) tale.cut_power(number);
        tale.pass_off(48h);
        for (const auto number : everybody) tale.start(number);
        const auto before = tale.sent();
        tale.live(10s);
        CHECK(tale.sent() > before);
        tale.good();
    }

    SCENARIO("the slowest replica ends, then the leader, right after the copies became fewer") {
        Tale tale;
        const auto slow = tale.follower(), leader = tale.leader_number();
        tale.stall_disk(slow, 5s);
        tale.live(1s);  // it is a copy no more, and others are answered without it
        const auto before = tale.sent();
        tale.live(500ms);
        CHECK(tale.sent() > before);
        tale.cut_power(slow);
        tale.cut_power(leader);
        tale.live(1s);
        tale.start(slow);
        tale.live(5s);
        CHECK(tale.leader_number() != 0);
        tale.start(leader);
        tale.good();
    }

    /// The others remember how far its log was (D3b). When they are gone too, nobody can know.
    SCENARIO("a node comes back from yesterday's copy of its disk") {
        Tale tale;
        const auto old = tale.follower();
        auto copy = tale.copy_of_disk(old);
        tale.live(10s);
        tale.kill(old);
        tale.put_disk(old, std::move(copy));
        tale.start(old);
        tale.live(5s);
        REQUIRE(tale.problem());
        CHECK(tale.problem()->find("this node lost writes") != std::string::npos);
    }

    SCENARIO("a damaged body that nobody could be asked for is given once they can be") {
        Tale tale({}, true);
        const auto leader = tale.leader_number();
        auto& machine = tale.machine(leader);
        const std::string letter = "written once, and read a minute later";
        machine.put(broker::CreateQueue{"letters", {}}, [](const broker::Answer&) {});
        machine.put(broker::Send{"letters", 0, {}, {letter}}, [](const broker::Answer&) {});
        tale.live(60s);  // it lies in a file that is full
        damage(tale.disk(leader), letter);
        tale.cut_off(leader);
        CHECK(machine.scrub() == 1);
        tale.live(20s);
        tale.mend_links();
        tale.live(5s);
        if (const auto other = tale.leader_number(); other != leader)
            tale.machine(other).hand_over(broker::node_id(leader, 1));
        REQUIRE(tale.live_until(10s, [&] { return tale.leader_number() == leader; }));
        std::optional<std::string> got;
        const auto take = [&](const broker::Answer& answer) {
            if (answer.outcome) got = answer.bodies.at(0).text;
        };
        machine.put(broker::Receive{"letters", 1}, take, 60s);
        REQUIRE(tale.live_until(60s, [&] { return got.has_value(); }));
        CHECK(*got == letter);
    }

    SCENARIO("a node gives a body that it has, though it lacks another itself") {
        Tale tale({}, true);
        const auto leader = tale.leader_number(), away = tale.follower(),
                   other = tale.other_follower();
        auto& machine = tale.machine(leader);
        const std::string letters[] = {"everybody was there", "one was away"};
        machine.put(broker::CreateQueue{"letters", {}}, [](const broker::Answer&) {});
        for (const auto& letter : letters) {
            machine.put(broker::Send{"letters", 0, {}, {letter}}, [](const broker::Answer&) {});
            tale.live(60s);  // it lies in a file that is full
            if (letter == letters[0]) tale.kill(away);
        }
        for (const auto& letter : letters) damage(tale.disk(leader), letter);
        tale.kill(other);
        tale.start(away);
        const auto lacks = [&] {
            return tale.is_up(away) && tale.machine(away).figures().bodies_lack != raft::Index{};
        };
        REQUIRE(tale.live_until(20s, lacks));
        std::optional<std::string> got;
        const auto take = [&](const broker::Answer& answer) {
            if (answer.outcome) got = answer.bodies.at(0).text;
        };
        machine.put(broker::Receive{"letters", 1}, take, 60s);
        REQUIRE(tale.live_until(60s, [&] { return got.has_value(); }));
        CHECK(*got == letters[0]);
        CHECK(lacks());
        tale.start(other);
        CHECK(tale.live_until(60s, [&] { return !lacks(); }));
    }

    SCENARIO("a message that is damaged on every node does not keep a new node from having all") {
        Tale tale({}, true);
        auto& machine = *tale.leading();
        const std::string letter = "gone for good";
        machine.put(broker::CreateQueue{"letters", {}}, [](const broker::Answer&) {});
        machine.put(broker::Send{"letters", 0, {}, {letter}}, [](const broker::Answer&) {});
        tale.live(60s);  // it lies in a file that is full
        for (const auto number : everybody) damage(tale.disk(number), letter);
        const auto moved = tale.follower();
        tale.move(moved);
        REQUIRE(tale.live_until(20s, [&] { return tale.count() == 4; }));  // its successor is there
        CHECK(tale.live_until(60s, [&] { return tale.count() == 3; }));
    }
}
