#include <doctest/doctest.h>

#include "tests/unit/raft/hand.h"

namespace cmq::raft::test {
namespace {

constexpr NodeId five{5};

/// Leads 1, 2 and 3, with node 4 incoming. Entries 1 to 5 are committed.
Hand feeding_four() {
    auto start = start_of({one, two, three});
    start.base.configuration.incoming = {four};
    auto hand = leading(std::move(start));
    for (const auto* command : {"a", "b", "c", "d"}) hand.propose(command);
    hand.persist_all();
    for (const auto voter : {two, three}) hand.acknowledge(voter, 5);
    return hand;
}

/// Incoming, with three entries of term 2, in term `term`.
Start incoming_start(std::uint64_t term) {
    auto start = start_of({two, three}, term, log_of({2, 2, 2}));
    start.base.configuration.incoming = {one, four, five};
    return start;
}

Configuration new_shard() { return {{one, four, five}, {}, {}, ShardId{2}, {}}; }

Fork fork_after(const State& state) {
    Entry entry{next(state.log.last()), next_term(state.log.last_term()), Kind::configuration, 0,
                make_blob(encode(new_shard()))};
    entry.chain = chain_of(entry.kind, *entry.payload, state.log.chain());
    return {{entry}};
}

}  // namespace

TEST_SUITE("unit/raft") {
    SCENARIO("a configuration keeps its shard, its epoch and its incoming nodes") {
        const Configuration plain{{one, two}, {three}};
        CHECK(encode(plain) == std::string("\1\2\1\2\1\3"));
        const Configuration sharded{{one, two}, {three}, {four, five}, ShardId{7}, ShardEpoch{3}};
        CHECK(decode_configuration(encode(sharded)) == sharded);
        CHECK_FALSE(is_member(sharded, four));
        CHECK_FALSE(check(Configuration{{one}, {two}, {two}}));
        CHECK_FALSE(check(Configuration{{one}, {}, {three, two}}));
        CHECK_FALSE(check(Configuration{{one}, {}, {}, ShardId{}}));
    }

    SCENARIO("an incoming node gets no entry and no commit index beyond the limit") {
        auto hand = feeding_four();
        REQUIRE(hand.state.commit == Index{5});
        CHECK(sent<Append>(hand.acknowledge(four, 0), four).empty());
        const auto fed = sent<Append>(hand.give(Feed{Index{3}}), four);
        REQUIRE(fed.size() == 1);
        CHECK(fed[0].entries.size() == 3);
        CHECK(fed[0].commit == Index{3});
        CHECK(sent<Append>(hand.acknowledge(four, 3), four).empty());
        CHECK(sent<Append>(hand.propose("e"), four).empty());
        const auto beats = sent<Append>(hand.tick(50ms), four);
        REQUIRE(beats.size() == 1);
        CHECK(beats[0].entries.empty());
        CHECK(beats[0].commit == Index{3});
    }

    SCENARIO("an incoming node counts for nothing") {
        auto hand = feeding_four();
        hand.propose("e");
        hand.persist_all();
        hand.give(Feed{Index{6}});
        hand.acknowledge(four, 6);
        CHECK(hand.state.commit == Index{5});
        CHECK(copies_in_sync(hand.state, hand.now) == 3);
        hand.give(Transfer{four});
        CHECK(leads(hand.state));
        CHECK(status(hand.state, hand.now).peers.size() == 3);
        CHECK(status(hand.state, hand.now).incoming.at(0).match == Index{6});
    }

    SCENARIO("incoming nodes change all at once, but not together with members") {
        const auto hand = leading(start_of({one, two, three}));
        CHECK(may_change(hand.state, {{one, two, three}, {}, {four, five}}));
        CHECK_FALSE(may_change(hand.state, {{one, two, three}, {four}, {five}}));
        CHECK_FALSE(may_change(hand.state, {{one, two, three}, {four}, {}, ShardId{2}}));
    }

    SCENARIO("a fork is one commit, discards nothing, and never lowers the term") {
        for (const std::uint64_t term : {2U, 9U}) {
            Hand hand(incoming_start(term));
            hand.hear(two, term, Append{});
            const auto output = hand.give(fork_after(hand.state));
            CHECK(hand.writes.size() == 1);
            CHECK(output.append.at(0).index == Index{4});
            CHECK(output.apply.size() == 3);
            CHECK(hand.term() == std::max<std::uint64_t>(term, 3));
            CHECK(hand.state.configuration() == new_shard());
            CHECK(leader(hand.state) == NodeId{});
            hand.persist_all();
            CHECK(sent<VoteRequest>(hand.tick(100ms), four).size() == 1);
        }
    }

    SCENARIO("a fenced node follows nobody, also after a restart, until it forks") {
        Hand before(incoming_start(2));
        const auto written = before.give(Fence{}).hard;
        REQUIRE(written.has_value());
        auto start = incoming_start(2);
        start.hard = written.value_or(HardState{});
        Hand hand(std::move(start));
        CHECK(hand.hear(two, 7, Append{}).send.empty());
        CHECK_FALSE(
            hand.give(Installed{two, Term{7}, {Index{9}, Term{7}, 1, {{two}, {}}}}).install);
        CHECK(is_fenced(hand.state));
        hand.give(fork_after(hand.state));
        hand.persist_all();
        CHECK_FALSE(is_fenced(hand.state));
        hand.hear(four, 4, Append{});
        CHECK(leader(hand.state) == four);
    }
}

}  // namespace cmq::raft::test
