// What a leader tells the state of the time.

#include "engine/core/timekeeper.h"

#include <doctest/doctest.h>

#include "tests/support/virtual_clock.h"
#include "tests/unit/engine/world.h"

namespace cmq::engine {
namespace {

using namespace std::chrono_literals;

/// One node of three, and the state that it leads.
struct Lead {
    Lead() {
        timekeeper->lead_gained();
        CHECK_FALSE(look());
        apply(broker::FoundCluster{secret});
        apply(broker::RaiseFormat{broker::latest_format, {}});
    }

    void apply(const broker::Action& action) {
        std::uint32_t slot = 0;
        REQUIRE(state.apply({{}, action}, timekeeper->now(), LogIndex{++index}, slot));
        timekeeper->applied();
    }
    /// Looks, and tells the state.
    std::optional<broker::SetTime> look() {
        timekeeper->heard(raft::NodeId{2}, clock.now + others_are_off);
        timekeeper->heard(raft::NodeId{3}, clock.now - others_are_off);
        const auto news = timekeeper->look(voters);
        if (!news) return news;
        CHECK_FALSE(timekeeper->look(voters));  // it is being told
        apply(*news);
        timekeeper->told();
        return news;
    }
    /// Second after second. How often the state was told something.
    int live(std::chrono::seconds time) {
        int told = 0;
        for (auto second = 0s; second < time; ++second) {
            clock.pass(1s);
            if (look()) ++told;
        }
        return told;
    }
    /// The process begins anew, `off` later by the wall clock; its steady clock knows nothing.
    void restart(std::chrono::milliseconds off) {
        clock.now += off;
        clock.ticks = Steady{1h};
        timekeeper.emplace(clock, raft::NodeId{1}, state);
        timekeeper->lead_gained();
    }
    Stamp shown() const { return state.time().wall(timekeeper->now()); }

    const std::string secret = std::string(32, 's');
    const std::vector<raft::NodeId> voters{{1}, {2}, {3}};
    std::chrono::milliseconds others_are_off{0};
    support::VirtualClock clock;
    MapRows rows;
    broker::State state{1, rows};
    std::uint64_t index = 0;
    std::optional<Timekeeper> timekeeper{std::in_place, clock, raft::NodeId{1}, state};
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a clock that steps while a node runs changes what is shown, and no age") {
        Lead lead;
        const auto began = lead.timekeeper->now();
        CHECK(began == lead.clock.now);
        for (const auto step : {std::chrono::milliseconds{120h}, -std::chrono::milliseconds{120h},
                                -std::chrono::milliseconds{8h}}) {
            lead.clock.now += step;
            CHECK(lead.live(3s) == 1);
            CHECK(lead.shown() == lead.clock.now);
            CHECK_FALSE(lead.state.time().is_open());
        }
        CHECK(lead.timekeeper->now() == began + 9s);
        CHECK(lead.timekeeper->is_sure());
    }

    SCENARIO("late replies are not taken for wrong clocks, and do not hide them") {
        Lead lead;
        std::uint64_t round = 0;
        const auto exchange = [&](std::chrono::milliseconds off) {
            lead.timekeeper->sent({1, ++round});
            const auto wall = lead.clock.now + off;
            lead.clock.pass(3s);
            lead.timekeeper->sent({1, ++round});
            for (const auto node : lead.voters)
                lead.timekeeper->heard_reply(node, wall, {1, round - 1});
            return lead.timekeeper->look(lead.voters);
        };
        for (int times = 0; times < 20; ++times) {
            CHECK_FALSE(exchange(0s));
            CHECK(lead.timekeeper->own_error() == 0s);
        }
        CHECK(lead.shown() == lead.clock.now);
        CHECK(exchange(-10s));
        CHECK(lead.timekeeper->own_error() == 10s);
    }

    SCENARIO("a short break is made up at once, before anybody is served") {
        Lead lead;
        for (int times = 0; times < 5; ++times) {
            lead.restart(300ms);
            CHECK_FALSE(lead.look());
            CHECK(lead.timekeeper->is_sure());
            CHECK(lead.timekeeper->now() == lead.clock.now);
            lead.apply(broker::Tick{});
        }
    }

    SCENARIO("after a start it is as late as the clocks say, once the state knows") {
        Lead lead;
        const auto before = lead.timekeeper->now();
        lead.restart(48h);
        CHECK_FALSE(lead.timekeeper->is_sure());
        CHECK(lead.timekeeper->now() == before);
        REQUIRE(lead.look());
        CHECK(lead.timekeeper->now() == before + 48h);
        CHECK_FALSE(lead.look());
        CHECK(lead.timekeeper->is_sure());
        CHECK(lead.state.time().is_open());

        WHEN("it holds for ten minutes") {
            CHECK(lead.live(time_holds - 1s) == 0);
            CHECK(lead.live(1s) == 1);
            CHECK_FALSE(lead.state.time().is_open());
            CHECK(lead.live(time_holds * 2) == 0);
        }
        WHEN("no majority agrees") {
            lead.others_are_off = 20s;
            lead.live(1s);
            lead.others_are_off = 0s;
            CHECK(lead.live(time_holds - 2s) == 0);
        }
        WHEN("the process begins anew meanwhile") {
            lead.live(time_holds - 10s);
            lead.restart(500ms);
            CHECK(lead.live(time_holds) == 1);  // nobody knows how much of ten minutes it was off
            CHECK(lead.state.time().is_open());
            lead.live(1s);
            CHECK_FALSE(lead.state.time().is_open());
        }
        WHEN("the clocks go back") {
            lead.clock.now -= 48h;
            CHECK(lead.live(1s) == 1);
            CHECK_FALSE(lead.state.time().is_open());
            CHECK(lead.live(time_holds * 2) == 0);
            CHECK(lead.state.time().born_by(lead.timekeeper->now(), 1h) < before);
        }
    }

    SCENARIO("a follower that heard of the last stamp in time goes on from there") {
        Lead lead;
        Timekeeper follower(lead.clock, raft::NodeId{2}, lead.state);
        lead.clock.pass(1s);
        lead.apply(broker::Tick{});
        follower.applied();
        lead.clock.pass(20min);
        lead.clock.now += 48h;
        follower.lead_gained();
        const auto news = follower.look(lead.voters);
        REQUIRE(news);
        CHECK(news->now == follower.now());
        CHECK(news->now == lead.timekeeper->now());
    }

    SCENARIO("a follower whose clock was wrong when it heard of the last stamp goes on, too") {
        Lead lead;
        Timekeeper follower(lead.clock, raft::NodeId{2}, lead.state);
        const auto hear = [&] {
            lead.clock.pass(1s);
            lead.apply(broker::Tick{});
            follower.applied();
        };
        hear();
        lead.clock.now += 1h;
        hear();
        follower.lead_gained();
        const auto news = follower.look(lead.voters);
        REQUIRE(news);
        CHECK(news->now == lead.timekeeper->now());
    }

    SCENARIO("who loses leadership while it catches up with the clocks goes no further than that") {
        Lead lead;
        for (const auto off : {500ms, -500ms}) {
            lead.clock.now += off;
            lead.live(1s);
            lead.timekeeper->lead_lost();
            lead.clock.pass(10h);
            CHECK(std::chrono::abs(lead.timekeeper->now() - lead.clock.now) <= 10ms);
            lead.timekeeper->lead_gained();
        }
    }

    SCENARIO("a follower whose clock is faster keeps to the leader's time") {
        Lead lead;
        support::VirtualClock fast;
        Timekeeper follower(fast, raft::NodeId{2}, lead.state);
        for (auto time = 0min; time < 10h; ++time) {
            lead.clock.pass(1min);
            fast.pass(1min + 60ms);
            lead.apply(broker::Tick{});
            follower.applied();
        }
        CHECK(follower.now() - lead.timekeeper->now() <= 100ms);
    }
}

}  // namespace cmq::engine
