// Replicas that restart stay alike; limits that an earlier release lost are repaired; and the
// digest shows a difference.

#include <doctest/doctest.h>

#include <functional>
#include <random>

#include "broker/queue/queue.h"
#include "tests/unit/broker/broker_in_memory.h"

namespace cmq::broker::test {
namespace {

struct Replica : Broker {
    explicit Replica(FormatVersion format) { REQUIRE(apply(RaiseFormat{format, {}})); }

    Outcome apply_undecided(Action action) {
        const auto own = std::exchange(space, space_of(space, Kind::transaction));
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }
    void restart() {
        flush();
        REQUIRE(reload());
    }
    /// Restarts with the row that releases before `digest_format` wrote for undecided messages.
    void restart_earlier_release() {
        flush();
        const Key key{
            state->find(space_of(space, Kind::transaction), "q").value_or(QueueId{}).value, 0};
        Totals totals;
        Queue undecided(key, totals);
        auto& row = rows.at(Table::queue, key);
        REQUIRE(undecided.decode(row));
        undecided.attributes.max_receives = 0;
        undecided.due.age = never;
        row = undecided.encoded();
        REQUIRE(FormatVersion{Decoder(row).u8()} == oldest_format);
        REQUIRE(reload());
    }
    std::int64_t max_queries() {
        return view().transactions.value_or(TransactionPolicy{}).max_queries;
    }
};

constexpr FormatVersion before_digests{digest_format.value - 1};

/// Applies a random command about transactions to `replica`; the same for the same `draw`.
void act(Replica& replica, std::uint64_t draw) {
    const auto number = static_cast<std::int64_t>(draw / 16 % 3) + 1;
    const auto message = (std::uint64_t{7} << 53) | (1 + draw / 64 % 40);
    replica.now += std::chrono::milliseconds{draw / 4'096 % 1'500};
    const std::vector<std::function<Outcome()>> commands{
        [&] { return replica.create({.query_interval = 1, .max_queries = number}); },
        [&] { return replica.create(); },
        [&] { return replica.set({.max_queries = number}); },
        [&] { return replica.set({.max_messages = number * 1'000'000}); },
        [&] { return replica.set({.max_receives = number, .dead_letters = "dead"}); },
        [&] { return replica.set({.dead_letters = ""}); },
        [&] { return replica.apply(number == 1 ? Action{DeleteQueue{"q"}} : ClearQueue{"q"}); },
        [&] {
            return replica.apply(EndTransactions{"q", {message}, {message + 1}});
        },
        [&] {
            return replica.apply_undecided(Send{"q", 1, {}, {"one", "two"}});
        },
        [&] {
            return replica.apply_undecided(Send{"q", 0, number == 1 ? "id" : "", {"one"}});
        },
        [&] {
            return replica.apply_undecided(Receive{"q", 16});
        },
        [&] {
            return replica.apply_undecided(Receive{"q", 1});
        },
        [&] { return replica.receive(2); },
        [&] { return replica.apply(Tick{}); },
    };
    (void)commands[draw % 16 % commands.size()]();  // a refusal must be the same everywhere, too
}

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a restart keeps how often a producer is asked about a transaction") {
        for (const auto format : {before_digests, latest_format}) {
            Replica replica(format);
            REQUIRE(replica.create({.max_queries = 2}));
            const auto digest = replica.state->digest();
            replica.restart();
            CHECK(replica.max_queries() == 2);
            CHECK(replica.state->digest() == digest);
        }
    }

    SCENARIO("a replica that restarts at random treats transactions like one that never does") {
        for (std::uint64_t seed = 1; seed <= 20; ++seed) {
            CAPTURE(seed);
            std::mt19937_64 random(seed);
            Replica running(latest_format), restarting(latest_format);
            for (auto* replica : {&running, &restarting})
                REQUIRE(replica->apply(CreateQueue{"dead", {}}));
            for (int step = 0; step < 150; ++step) {
                CAPTURE(step);
                const auto draw = random();
                for (auto* replica : {&running, &restarting}) act(*replica, draw);
                if (random() % 2 == 0) restarting.restart();
                REQUIRE(restarting.state->next_due() == running.state->next_due());
                REQUIRE(restarting.state->hash() == running.state->hash());
            }
        }
    }

    SCENARIO("limits that an earlier release lost are repaired when the format rises") {
        Replica kept(before_digests), lost(before_digests);
        const auto apply = [&](const Action& action) {
            for (auto* replica : {&kept, &lost}) REQUIRE(replica->apply(action));
        };
        apply(CreateQueue{"q", {.max_queries = 2}});
        lost.restart_earlier_release();
        REQUIRE(lost.max_queries() == 0);
        CHECK(lost.state->digest().attributes != kept.state->digest().attributes);
        CHECK(kept.state->query_limits_to_repair().limits.empty());
        apply(RaiseFormat{digest_format, {}});
        CHECK(lost.state->digest() == kept.state->digest());  // no alarm while the repair is due
        kept.restart();
        auto expected = max_queries.usual;
        WHEN("the leader has the value") {
            apply(kept.state->query_limits_to_repair());
            expected = 2;
        }
        WHEN("the leader has lost it") { apply(lost.state->query_limits_to_repair()); }
        WHEN("a client sets another one after the leader has looked") {
            const auto repair = kept.state->query_limits_to_repair();
            apply(SetQueueAttributes{"q", {.max_queries = 5}});
            apply(repair);
            expected = 5;
        }
        for (auto* replica : {&kept, &lost}) {
            replica->restart();
            CHECK(replica->max_queries() == expected);
            CHECK(replica->state->query_limits_to_repair().limits.empty());
        }
        CHECK(lost.state->hash() == kept.state->hash());
    }

    SCENARIO("the digest shows which part differs") {
        Replica one(latest_format), other(latest_format);
        for (auto* replica : {&one, &other}) REQUIRE(replica->create());
        REQUIRE(one.state->digest() == other.state->digest());
        const auto digests = [&](const Action& for_one, const Action& for_other) {
            REQUIRE(one.apply(for_one));
            REQUIRE(other.apply(for_other));
            return std::pair(one.state->digest(), other.state->digest());
        };
        WHEN("a message is missing") {
            const auto [a, b] = digests(Send{"q", 0, {}, {"body"}}, Tick{});
            CHECK((a.catalogue == b.catalogue && a.attributes == b.attributes));
            CHECK(a.counters != b.counters);
        }
        WHEN("an attribute differs") {
            const auto [a, b] = digests(SetQueueAttributes{"q", {.retention = 600}}, Tick{});
            CHECK((a.catalogue == b.catalogue && a.counters == b.counters));
            CHECK(a.attributes != b.attributes);
        }
        WHEN("a schedule differs") {
            const auto [a, b] =
                digests(AddSchedule{"s", "q", "body", 60}, AddSchedule{"s", "q", "body", 61});
            CHECK(a.catalogue != b.catalogue);
        }
    }

    SCENARIO("a digest reads no messages") {
        Replica replica(latest_format);
        REQUIRE(replica.create());
        for (int batch = 0; batch < 100; ++batch) REQUIRE(replica.send_many(16));
        REQUIRE(replica.take().size() == 16);
        const auto digest = replica.state->digest();
        replica.restart();
        const auto before = replica.state->counts();
        CHECK(replica.state->digest() == digest);
        CHECK(replica.state->counts().steps == before.steps);
        CHECK(replica.state->counts().blocks_in_memory == before.blocks_in_memory);
    }
}

}  // namespace cmq::broker::test
