#include "engine/serve/held_requests.h"

#include <doctest/doctest.h>

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

namespace {

const Steady t0{1h};
const raft::NodeId nobody{}, first{1}, second{2};

Submit request(std::uint64_t ticket, raft::NodeId tried = {}) {
    return {Ticket{ticket}, Look{}, {}, tried};
}

std::string tickets(const std::vector<Submit>& requests) {
    std::string all;
    for (const auto& each : requests) all += std::to_string(each.ticket.value) + ' ';
    return all;
}

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("requests wait for a leader, and go on in order of arrival") {
        HeldRequests held;
        CHECK_FALSE(held.next_wake());
        for (const auto ticket : {1, 2, 3}) held.add(request(static_cast<unsigned>(ticket)), t0);
        held.drop(Ticket{2});
        CHECK(tickets(held.take_ready(nobody, t0 + 1s)) == "");
        CHECK(held.next_wake() == t0 + leader_patience);
        WHEN("one leads") { CHECK(tickets(held.take_ready(first, t0 + 1s)) == "1 3 "); }
        WHEN("nobody does for too long") {
            CHECK(tickets(held.take_ready(nobody, t0 + leader_patience - 1ms)) == "");
            CHECK(tickets(held.take_ready(nobody, t0 + leader_patience)) == "1 3 ");
        }
        CHECK_FALSE(held.next_wake());
    }

    SCENARIO("a leader that was asked in vain is asked again after a pause, another one at once") {
        HeldRequests held;
        CHECK(held.take_ready(first, t0).empty());
        held.add(request(1, first), t0);
        held.add(request(2, second), t0);
        CHECK(tickets(held.take_ready(first, t0)) == "2 ");
        CHECK(held.next_wake() == t0 + retry_pause);
        CHECK(tickets(held.take_ready(first, t0 + retry_pause - 1ms)) == "");
        WHEN("it still leads") { CHECK(tickets(held.take_ready(first, t0 + retry_pause)) == "1 "); }
        WHEN("another one does") { CHECK(tickets(held.take_ready(second, t0 + 1ms)) == "1 "); }
    }
}
