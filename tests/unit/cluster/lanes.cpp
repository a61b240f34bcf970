#include "cluster/route/lanes.h"

#include <doctest/doctest.h>

#include "cluster/route/errand.h"

namespace cmq::cluster {
namespace {

/// One connection. Each function returns the turns that follow: "2>1 " is command 2 to node 1.
struct OneLane {
    std::string add(std::uint64_t number) {
        return turns(lanes.add({this, number}, errand(number)));
    }
    std::string put_back(std::uint64_t number) {
        return turns(lanes.put_back({this, number}, errand(number)));
    }
    std::string end(std::uint64_t number, bool has_succeeded = true) {
        return turns(lanes.end({this, number}, has_succeeded));
    }

    Lanes::Shared errand(std::uint64_t number) {
        const auto made =
            std::make_shared<OwnErrand>(Steady{std::chrono::seconds(number)}, Call{}, nullptr);
        numbers[made] = number;
        return made;
    }
    std::string turns(bool serves) {
        std::string all;
        const auto leader_for = [this](const Errand&) { return leader; };
        while (const auto turn = serves ? lanes.next({this}, leader_for) : std::nullopt) {
            const auto number = numbers.at(turn->errand);
            all += std::to_string(number);
            all += turn->is_refused ? " refused " : '>' + std::to_string(turn->node.value) + ' ';
            if (turn->is_refused) CHECK_FALSE(lanes.end({this, number}, false));
        }
        return all;
    }

    Lanes lanes;
    raft::NodeId leader{1};
    std::map<Lanes::Shared, std::uint64_t> numbers;
};

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("a command skips the queue of its lane only if it can overtake no other") {
        OneLane lane;
        const auto follows = [&](std::uint64_t number, raft::NodeId node) {
            return lane.lanes.follow({&lane, number}, node) == node;
        };
        CHECK_FALSE(follows(1, lane.leader));
        REQUIRE(lane.add(1) == "1>1 ");
        CHECK_FALSE(follows(2, raft::NodeId{2}));
        REQUIRE(follows(2, lane.leader));
        CHECK(lane.put_back(1) == "");
        CHECK_FALSE(follows(3, lane.leader));
        CHECK(lane.put_back(2) == "1>0 ");
        CHECK_FALSE(follows(3, lane.leader));
    }

    SCENARIO("the commands of a connection keep their order") {
        OneLane lane;
        REQUIRE(lane.add(1) == "1>1 ");
        REQUIRE(lane.add(2) == "2>1 ");
        CHECK_FALSE(lane.lanes.goes_alone({&lane, 1}));

        WHEN("another node leads, and the old leader has not answered yet") {
            lane.leader = {2};
            CHECK(lane.add(3) == "");
            CHECK(lane.end(1) == "");
            CHECK(lane.end(2, false) == "3>2 ");
        }
        WHEN("they come back in another order") {
            CHECK(lane.put_back(2) == "");
            CHECK(lane.add(3) == "");
            CHECK(lane.put_back(1) == "1>0 ");
            CHECK(lane.lanes.goes_alone({&lane, 1}));
            lane.leader = {2};
            CHECK(lane.add(4) == "");
            THEN("all follow the first to the leader") { CHECK(lane.end(1) == "2>2 3>2 4>2 "); }
            THEN("those that have waited long are refused if it finds none") {
                lane.lanes.give_up({&lane, 1}, lane.errand(3)->asked_at);
                CHECK(lane.end(1, false) == "2 refused 3 refused 4>2 ");
            }
        }
        WHEN("a node refuses one and carries out the next") {
            CHECK(lane.put_back(1) == "");
            CHECK(lane.add(3) == "");
            CHECK(lane.end(2) == "1 refused 3>1 ");
        }
    }
}

}  // namespace cmq::cluster
