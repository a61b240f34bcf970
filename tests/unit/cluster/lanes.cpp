#include "cluster/lanes.h"

#include <doctest/doctest.h>

#include "cluster/errand.h"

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
    std::string end(std::uint64_t number, Lanes::End how = Lanes::End::done) {
        return turns(lanes.end({this, number}, how));
    }

    Lanes::Shared errand(std::uint64_t number) {
        const auto made = std::make_shared<OwnErrand>(Steady{}, Call{}, nullptr);
        numbers[made] = number;
        return made;
    }
    std::string turns(bool serves) {
        std::string all;
        while (const auto turn = serves ? lanes.next(this, leader) : std::nullopt) {
            const auto number = numbers.at(turn->errand);
            all += std::to_string(number);
            all += turn->is_refused ? " refused " : '>' + std::to_string(turn->node.value) + ' ';
            if (turn->is_refused) CHECK_FALSE(lanes.end({this, number}, Lanes::End::refused));
        }
        return all;
    }

    Lanes lanes;
    raft::NodeId leader{1};
    std::map<Lanes::Shared, std::uint64_t> numbers;
};

}  // namespace

TEST_SUITE("unit/cluster") {
    SCENARIO("the commands of a connection keep their order") {
        OneLane lane;
        REQUIRE(lane.add(1) == "1>1 ");
        REQUIRE(lane.add(2) == "2>1 ");
        CHECK_FALSE(lane.lanes.goes_alone({&lane, 1}));

        WHEN("another node leads, and the old leader has not answered yet") {
            lane.leader = {2};
            CHECK(lane.add(3) == "");
            CHECK(lane.end(1) == "");
            CHECK(lane.end(2, Lanes::End::given_up) == "3>2 ");
        }
        WHEN("they come back in another order") {
            CHECK(lane.put_back(2) == "");
            CHECK(lane.add(3) == "");
            CHECK(lane.put_back(1) == "1>0 ");
            CHECK(lane.lanes.goes_alone({&lane, 1}));
            lane.leader = {2};
            CHECK(lane.add(4) == "");
            THEN("all follow the first to the leader") { CHECK(lane.end(1) == "2>2 3>2 4>2 "); }
            THEN("all are refused if it finds none") {
                CHECK(lane.end(1, Lanes::End::given_up) == "2 refused 3 refused 4 refused ");
                CHECK(lane.add(5) == "5>2 ");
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
