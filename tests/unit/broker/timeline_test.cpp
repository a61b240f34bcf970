// Ages and shown times while clocks jump, are wrong, and go back.
#include <doctest/doctest.h>

#include <numeric>

#include "comparison.h"

namespace cmq::broker::test {
namespace {

using Span = std::chrono::milliseconds;

/// A broker whose leader tells it what the wall clocks show.
struct Timed : Broker {
    explicit Timed(AttributeChanges attributes = {}) { REQUIRE(create(attributes)); }

    Stamp wall() const { return now - ahead; }
    /// All were off, for so long as the clocks say.
    void resume(Span off) {
        const auto later = now + off;
        REQUIRE(apply(SetTime{later, later - ahead}));
        now = later;
        settle();
    }
    void step(Span by) {
        ahead -= by;
        REQUIRE(apply(SetTime{now, wall()}));
    }
    void confirm() {
        REQUIRE(apply(SetTime{now, wall(), true}));
        settle();
    }
    void pass(Span time) {
        now += time;
        settle();
    }
    std::vector<Peeked::Item> messages() {
        return std::get<Peeked>(*state->ask({space, Peek{"q", {}, 0, 100}}, now)).items;
    }

    Span ahead{0};  // state time, of what clocks show
};

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a clock that is five days ahead at a start, and returns, costs no message") {
        Timed broker({.retention = 86'400});
        const auto sent = broker.now;
        broker.send();
        broker.pass(1h);
        broker.resume(120h);
        CHECK(broker.view().ready == 1);
        broker.step(-120h);
        CHECK(broker.view().ready == 1);
        CHECK(broker.messages().at(0).enqueued == sent);
        CHECK(broker.view().oldest == sent);
        broker.send();
        CHECK(broker.messages().at(1).enqueued == broker.wall());
        WHEN("later starts are confirmed") {
            broker.resume(1h);
            broker.confirm();
            THEN("it is as old as it is") {
                broker.pass(22h - 1ms);
                CHECK(broker.view().ready == 2);
                broker.pass(1ms);
                CHECK(broker.view().ready == 1);
            }
        }
        WHEN("the state is loaded again") {
            REQUIRE(broker.apply(RaiseFormat{timed_format, {}}));
            const auto hash = broker.state->hash();
            broker.flush();
            REQUIRE(broker.reload());
            CHECK(broker.state->hash() == hash);
            CHECK(broker.messages().at(0).enqueued == sent);
        }
    }

    SCENARIO("a clock that somebody moves makes all older at once, and shows right times") {
        Timed broker({.visibility_timeout = 600, .retention = 3'600});
        const auto sent = broker.now;
        broker.send();
        broker.pass(1min);
        REQUIRE(broker.apply(MoveClock{30 * 60'000, true}));
        CHECK(broker.state->clock() == sent + 31min);
        CHECK(broker.state->time().is_still());
        broker.now = broker.state->clock();
        CHECK(broker.messages().at(0).enqueued == sent - 30min);
        CHECK(broker.view().ready == 1);
        REQUIRE(broker.apply(MoveClock{29 * 60'000, {}}));
        CHECK(broker.state->time().is_still());
        broker.now = broker.state->clock();
        broker.settle();
        CHECK(broker.view().ready == 0);
        REQUIRE(broker.apply(MoveClock{0, false}));
        CHECK_FALSE(broker.state->time().is_still());
        CHECK_FALSE(broker.apply(MoveClock{-1, {}}));
    }

    SCENARIO("a step of the clock leaves a lease the time that it had") {
        Timed broker({.visibility_timeout = 30});
        REQUIRE(broker.apply(RaiseFormat{ledger_format, {}}));
        broker.send();
        REQUIRE(broker.apply(Receive{"q", 1}));
        REQUIRE(broker.apply(MoveClock{3'600'000, {}, true}));
        REQUIRE(broker.apply(MoveClock{29'999}));
        CHECK(broker.view().in_flight == 1);
        REQUIRE(broker.apply(MoveClock{1}));
        CHECK(broker.view().ready == 1);
    }

    SCENARIO("under a hold, only a step of one millisecond ends a lease") {
        Timed broker({.visibility_timeout = 30});
        REQUIRE(broker.apply(RaiseFormat{successor_format, {}}));
        broker.send();
        REQUIRE(broker.apply(Receive{"q", 1}));
        for (const int by : {3'600'000, 30'000, 29'999, 1}) {
            CHECK(broker.view().in_flight == 1);
            REQUIRE(broker.apply(MoveClock{by, {}, false, 10'000}));
        }
        CHECK(broker.view().ready == 1);
    }

    SCENARIO("what expired while all were off goes when that time is confirmed") {
        Timed broker({.retention = 86'400, .rewind = 3'600});
        const auto sent = broker.now;
        broker.send();
        broker.send();
        broker.consume(1);
        broker.resume(48h);
        CHECK(broker.view().ready == 1);
        CHECK(broker.view().rewindable == 1);
        CHECK(broker.messages().at(0).enqueued == sent);
        const auto again = broker.now;
        broker.send();
        CHECK(broker.messages().at(2).enqueued == again);
        broker.confirm();
        CHECK(broker.view().ready == 1);
        CHECK(broker.view().rewindable == 0);
        CHECK(broker.messages().at(0).enqueued == again);
        CHECK_FALSE(broker.state->time().is_open());
        broker.pass(1s);  // a queue is cleared up once a second
        CHECK(broker.state->counts().ready == 1);
    }

    SCENARIO("a clock that steps while nodes run, and returns, leaves an earlier jump as it was") {
        Timed broker;
        const auto sent = broker.now;
        broker.send();
        broker.resume(2h);
        broker.step(-5h);
        broker.step(5h);
        broker.step(5h);
        CHECK(broker.messages().at(0).enqueued == sent + 5h);
        broker.step(-5h);
        CHECK(broker.messages().at(0).enqueued == sent);
        broker.step(-2h);
        CHECK(broker.messages().at(0).enqueued == sent);
        broker.step(3h);
        CHECK(broker.messages().at(0).enqueued == sent + 1h);
    }

    SCENARIO("a clock that stepped and returned before a jump leaves that as it was, too") {
        Timed broker({.retention = 3'600});
        broker.step(46min);
        broker.step(-46min);
        const auto sent = broker.now;
        broker.send();
        broker.resume(30s);
        broker.step(39min);
        broker.step(-39min);
        CHECK(broker.messages().at(0).enqueued == sent);
        const RewindQueue rewind{"q", broker.wall() - 10s};
        CHECK(broker.state->time().at_wall(rewind.to) == broker.now - 10s);
        CHECK(broker.state->time().at_wall(sent) == sent);
    }

    SCENARIO("state time that is eight hours ahead for ever bothers nobody") {
        Timed broker({.rewind = 3'600});
        const auto ahead = broker.now;
        broker.send();
        broker.consume(1);
        broker.pass(1min);
        broker.step(-8h);
        const auto before = ahead - 8h;
        CHECK(broker.messages().at(0).enqueued == before);
        CHECK(std::get<RewindPeeked>(*broker.peek_rewind(before)).count == 1);
        CHECK(std::get<RewindPeeked>(*broker.peek_rewind(MessageId{(7ULL << 53) + 1})).to ==
              before);
        CHECK(std::get<RewindPeeked>(*broker.peek_rewind(broker.wall())).count == 0);
        CHECK(refused(broker.rewind(broker.wall() + 1s)) == Reason::rewind_time);
        CHECK(refused(broker.rewind(broker.wall() - 3'601s)) == Reason::rewind_time);
        REQUIRE(broker.rewind(broker.wall() - 2min));
        const auto back = broker.take();
        REQUIRE(back.size() == 1);
        CHECK(back[0].enqueued == before);
        CHECK(back[0].next_visible == broker.wall() + 30s);
        THEN("a delay takes as long as it says") {
            broker.send("late", 10);
            broker.pass(10s - 1ms);
            CHECK(broker.take().empty());
            broker.pass(1ms);
            CHECK(broker.take().size() == 1);
        }
        THEN("a token to join is good until its time") {
            REQUIRE(broker.apply(SetNode{node_id(1, 1), "a:1", "https://a:2", ""}));
            const AddNode add{"0123456789abcdef", broker.wall() + 1h, "b:1", "https://b:2", "", {}};
            REQUIRE(broker.apply(add));
            broker.pass(59min);
            CHECK(refused(broker.apply(add)) == Reason::token_used);
            broker.pass(1min);
            CHECK(refused(broker.apply(add)) == Reason::token_expired);
        }
    }

    SCENARIO("what counts once still does after a clock jumped and returned") {
        Timed broker;
        REQUIRE(broker.apply(SetNode{node_id(1, 1), "a:1", "https://a:2", ""}));
        const AddNode add{"0123456789abcdef", broker.wall() + 1h, "b:1", "https://b:2", "", {}};
        REQUIRE(broker.apply(add));
        broker.send("once", 0, "id");
        broker.pass(1min);
        broker.resume(48h);
        const AddNode other{"fedcba9876543210", broker.wall() + 1h, "c:1", "https://c:2", "", {}};
        REQUIRE(broker.apply(other));
        broker.step(-48h);
        CHECK(refused(broker.apply(add)) == Reason::token_used);
        broker.pass(4min - 1ms);
        CHECK(std::get<Sent>(*broker.send("once", 0, "id")).duplicate);
        broker.pass(1ms);
        CHECK_FALSE(std::get<Sent>(*broker.send("once", 0, "id")).duplicate);
    }

    SCENARIO("of too many jumps none makes a message older than it is") {
        Timeline time;
        auto now = stamp_of(1'700'000'000'000);
        std::vector<std::pair<Stamp, Span>> born;  // with its age
        for (int jump = 0; jump < 100; ++jump) {
            born.emplace_back(now, 0s);
            now += 1min;
            for (auto& [stamp, age] : born) age += 1min;
            time.jump(now, now + 1h);
            now += 1h;
        }
        for (const auto& [stamp, age] : born) {
            CHECK(time.born_by(now, age + 1ms) < stamp);
            CHECK(time.aged(stamp, age) >= now);
        }
        CHECK(time.aged(born.back().first, 1min) == now);
        std::string bytes;
        FieldWriter{Encoder(bytes), latest_format}(time);
        Decoder in(bytes);
        Timeline read;
        FieldReader{in, latest_format}(read);
        CHECK(in.done());
    }

    /// A message is as old as the time that passed since, and the jumps since that are confirmed;
    /// and was sent when clocks showed it, but for what they took back.
    TEST_CASE("random jumps, returns and confirmations give what a list of them gives") {
        enum class Fate { open, wrong, confirmed };
        struct Jump {
            Span by;
            Fate fate = Fate::open;
        };
        struct Message {
            Span passed{0};
            std::size_t first_jump = 0;
        };
        constexpr auto retention = 36h;
        for (std::uint64_t seed = 1; seed <= 40; ++seed) {
            CAPTURE(seed);
            Random random(seed);
            Timed broker({.retention = std::chrono::seconds(retention).count()});
            std::vector<Jump> jumps;
            std::vector<Message> messages;
            const auto sum = [&](const Message& message, auto counts) {
                return std::accumulate(
                    jumps.begin() + static_cast<std::ptrdiff_t>(message.first_jump), jumps.end(),
                    message.passed, [&](Span all, const Jump& jump) {
                        return counts(jump.fate) ? all + jump.by : all;
                    });
            };
            const auto last = [&](Fate fate) {
                return std::find_if(jumps.rbegin(), jumps.rend(),
                                    [fate](const Jump& jump) { return jump.fate == fate; });
            };
            for (int step = 0; step < 300; ++step) {
                const Span some{random.below(8) == 0 ? random.below(200'000'000)
                                                     : random.below(4'000'000)};
                switch (random.below(8)) {
                    case 0:
                        if (jumps.size() == jumps_max) break;  // more are not told apart
                        broker.resume(some);
                        jumps.push_back({some});
                        break;
                    case 1:
                        if (const auto open = last(Fate::open); open != jumps.rend()) {
                            broker.step(-open->by);
                            open->fate = Fate::wrong;
                        }
                        break;
                    case 2:
                        if (const auto wrong = last(Fate::wrong); wrong != jumps.rend()) {
                            broker.step(wrong->by);
                            wrong->fate = Fate::open;
                        }
                        break;
                    case 3:
                        if (random.below(4) != 0) break;
                        broker.confirm();
                        for (auto& jump : jumps)
                            if (jump.fate == Fate::open) jump.fate = Fate::confirmed;
                        break;
                    case 4:
                    case 5:
                        broker.pass(some);
                        for (auto& message : messages) message.passed += some;
                        break;
                    default:
                        broker.send();
                        messages.push_back({0ms, jumps.size()});
                }
                std::erase_if(messages, [&](const Message& message) {
                    return sum(message, [](Fate fate) { return fate == Fate::confirmed; }) >=
                           retention;
                });
                const auto there = broker.messages();
                REQUIRE(broker.view().ready == messages.size());
                for (std::size_t at = 0; at < there.size(); ++at)
                    REQUIRE(broker.wall() - there[at].enqueued ==
                            sum(messages[at], [](Fate fate) { return fate != Fate::wrong; }));
            }
        }
    }
}

}  // namespace cmq::broker::test
