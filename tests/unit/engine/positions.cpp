// The invariants of a group's positions: each relation by itself, and in a running group with a
// planted bug.
#include "engine/core/positions.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "engine/host.h"
#include "tests/support/disk.h"
#include "tests/support/virtual_clock.h"

using namespace cmq;
using namespace cmq::engine;

namespace {

std::string violation(const Status& checked) { return checked ? "" : checked.error().message; }

/// Moves one position of a healthy group.
std::string violation_with(raft::Index LogPositions::*position, std::uint64_t value) {
    LogPositions at{.checkpoint = {10},
                    .applied = {30},
                    .released = {30},
                    .committed = {40},
                    .durable = {20},
                    .last = {50},
                    .acked_to_clients = {25},
                    .acked_to_leader = {5}};
    (at.*position).value = value;
    return violation(check_invariants(at));
}

/// Checks a follower that has applied a committed entry, which its log has yet to write.
std::string violation_with_slow_log(raft::Planted in_raft, Planted in_engine) {
    constexpr raft::NodeId leader{1}, self{2}, third{3};
    constexpr raft::Term term{1};
    support::Disk disk;
    const support::VirtualClock clock;
    Host::Options options;
    options.directory = "data";
    options.self = self;
    options.first.voters = {leader, self, third};
    options.log.segment_bytes = 256u << 10;
    options.log.pool_files = 1;
    options.group.flush_log_bytes = 0;  // a checkpoint is always due
    options.group.raft.planted = in_raft;
    options.group.planted = in_engine;

    std::vector<Event> events;
    std::vector<WriteJob> writes;
    std::vector<StateJob> states;
    Host::Ports ports;
    ports.event = [&](Event event) { events.push_back(std::move(event)); };
    ports.write = [&](WriteJob job) { writes.push_back(std::move(job)); };
    ports.state = [&](StateJob work) { states.push_back(std::move(work)); };
    ports.background = [](const BackgroundJob&) {};
    ports.send = [](const raft::Message&, const JournalNote&) {};
    ports.fatal = [](const Error& error) { FAIL(error.message); };
    const auto opened = Host::open(std::move(options), disk, clock, std::move(ports));
    REQUIRE(opened);
    auto& host = **opened;
    const auto receive = [&](raft::Append append) {
        host.handle(FromPeer{{leader, self, term, std::move(append)}, clock.wall(), {}});
    };
    const auto deliver_events = [&] {
        for (auto& event : std::exchange(events, {})) host.handle(std::move(event));
    };

    receive({});  // a follower acknowledges nothing until the term is on its disk
    REQUIRE(host.log_writer().write(writes));
    deliver_events();
    CHECK(violation(host.check_invariants()) == "");

    raft::Entry entry{{1}, term, raft::Kind::no_op, 0, make_blob(std::string())};
    entry.chain = raft::chain_of(entry.kind, *entry.payload, 0);
    receive({{}, {}, {entry}, entry.index});
    host.advance();
    for (auto& work : std::exchange(states, {})) REQUIRE(host.state_writer().run(std::move(work)));
    deliver_events();
    CHECK(host.figures().applied == 1);
    return violation(host.check_invariants());
}

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("positions may reach their limits") {
        CHECK(violation(check_invariants(LogPositions{})) == "");
        CHECK(violation_with(&LogPositions::checkpoint, 20) == "");
        CHECK(violation_with(&LogPositions::committed, 30) == "");
        CHECK(violation_with(&LogPositions::committed, 50) == "");
        CHECK(violation_with(&LogPositions::durable, 50) == "");
        CHECK(violation_with(&LogPositions::acked_to_clients, 30) == "");
        CHECK(violation_with(&LogPositions::acked_to_leader, 20) == "");
    }

    SCENARIO("positions beyond their limits are named") {
        using At = LogPositions;
        CHECK(violation_with(&At::applied, 31) == "applied 31 is ahead of released 30");
        CHECK(violation_with(&At::applied, 29) == "released 30 is ahead of applied 29");
        CHECK(violation_with(&At::committed, 29) == "released 30 is ahead of committed 29");
        CHECK(violation_with(&At::committed, 51) == "committed 51 is ahead of last 50");
        CHECK(violation_with(&At::durable, 51) == "durable 51 is ahead of last 50");
        CHECK(violation_with(&At::checkpoint, 31) == "checkpoint 31 is ahead of applied 30");
        CHECK(violation_with(&At::checkpoint, 21) == "checkpoint 21 is ahead of durable 20");
        CHECK(violation_with(&At::acked_to_clients, 31) ==
              "acked_to_clients 31 is ahead of applied 30");
        CHECK(violation_with(&At::acked_to_leader, 21) ==
              "acked_to_leader 21 is ahead of durable 20");
    }

    SCENARIO("the positions of a running group show a planted bug") {
        CHECK(violation_with_slow_log(raft::Planted::none, Planted::none) == "");
        CHECK(violation_with_slow_log(raft::Planted::ack_before_durable, Planted::none) ==
              "acked_to_leader 1 is ahead of durable 0");
        CHECK(violation_with_slow_log(raft::Planted::none, Planted::flush_ahead_of_log) ==
              "checkpoint 1 is ahead of durable 0");
    }
}
