// A leader of three, and what it hears from the others.

#include <doctest/doctest.h>

#include "broker/codec.h"
#include "engine/core/entry.h"
#include "tests/unit/engine/world.h"

namespace cmq::engine {

using namespace std::chrono_literals;

namespace {

constexpr raft::NodeId two{2}, three{3};

/// Node 1 leads, and node 2 has all that it writes.
struct Leader : World {
    explicit Leader(bool at_once = true) : World(broker::newest_format(), {{1}, two, three}) {
        if (at_once) lead();
    }

    void lead() {
        clock.pass(1s);
        group.advance();
        const auto next = group.figures().term + 1;
        hear(two, next, raft::VoteReply{true, true});
        settle();
        hear(two, next, raft::VoteReply{false, true});
        live(2s);  // until the time is known
        REQUIRE(group.figures().leads);
    }
    template <class Body>
    void hear(raft::NodeId from, std::uint64_t term, Body body) {
        group.handle(FromPeer{{from, {1}, {term}, std::move(body)}, clock.wall(), {}});
        group.advance();
    }
    void live(std::chrono::milliseconds time) {
        for (auto passed = 0ms; passed < time; passed += 50ms) {
            settle();
            raft::AppendReply reply;
            reply.accepted = true;
            reply.match = reply.verified = disk.back().index;
            for (const auto& message : std::exchange(sent, {}))
                if (const auto* append = std::get_if<raft::Append>(&message.body))
                    reply.round = append->round;
            hear(two, group.figures().term, reply);
            clock.pass(50ms);
        }
        settle();
    }
};

/// A leader that cannot read one entry, and cannot reach the nodes that have it.
struct AwayBody : Leader {
    raft::Entry write(const broker::Action& action, broker::Namespace space = {1}) {
        group.handle(Submit{{++tickets},
                            request_of({space, action}, {}),
                            [](const broker::Answer& answer) { CHECK(answer.outcome); }});
        live(1s);
        return disk.back();
    }
    void lose(const raft::Entry& entry) {
        restart();
        lead();
        damaged.insert(entry.index);
        away = entry;
    }
    void come_back(std::chrono::seconds after) {
        live(after);
        others_say = BodiesFound{away.index, 1, {away}};
    }
    /// The bodies that it gives.
    std::string receive(const Poll& wish) {
        const auto ticket = poll(wish);
        for (int round = 0; round < 10 && !answered(ticket); ++round) {
            live(100ms);
            for (const auto& [whom, question] : std::exchange(asked, {}))
                group.handle(Answered{question, others_say});
        }
        std::string bodies;
        for (const auto& each : answer(ticket).bodies) bodies += std::string(each.text) + ' ';
        return bodies;
    }

    raft::Entry away;
    Result<BulkAnswer> others_say = fail(Code::unreachable, "it is off");
};

raft::Entry entry_behind(const raft::Entry& last, std::uint64_t term,
                         const std::vector<broker::Action>& actions,
                         broker::FormatVersion format = broker::oldest_served_format) {
    EntryWriter writer(Stamp{}, format);
    for (const auto& action : actions) {
        std::string command;
        broker::encode(broker::Command{broker::Namespace{1}, action}, command);
        writer.add(command);
    }
    raft::Entry entry{raft::next(last.index),
                      {term},
                      raft::Kind::command,
                      0,
                      make_blob(std::move(writer).take())};
    entry.chain = raft::chain_of(entry.kind, *entry.payload, last.chain);
    return entry;
}

/// Node 1 has an entry of an old release in its log, and has not applied it. Node 3 stays down.
struct Upgraded : Leader {
    Upgraded(broker::FormatVersion format, std::vector<broker::Action> actions) : Leader(false) {
        const auto secret = options().secret;
        actions.insert(actions.begin(),
                       {broker::FoundCluster{secret}, broker::RaiseFormat{format, {}}});
        hear(two, 1, raft::Append{{}, {}, {entry_behind({}, 1, actions, format)}, {}, 0});
        settle();
        REQUIRE(disk.size() == 1);
        REQUIRE(state.format() == broker::oldest_format);
    }
    /// Returns the commands of the entries that this node has written as the leader.
    std::vector<std::vector<broker::Command>> written() const {
        std::vector<std::vector<broker::Command>> entries;
        for (const auto& entry : disk) {
            if (entry.term == raft::Term{1} || entry.kind != raft::Kind::command) continue;
            auto& commands = entries.emplace_back();
            const auto view = read_entry(*entry.payload, newest).value();
            for (const auto bytes : view.commands)
                commands.push_back(broker::decode(bytes).value());
        }
        return entries;
    }
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a leader raises an old format in its first entry, without the node that is down") {
        const auto founder = broker::node_id(1, 1), added = broker::node_id(2, 1);
        Upgraded leader(broker::outcome_format, {broker::SetNode{founder, "a:1", "https://a:2", ""},
                                                 broker::AddNode{"0123456789abcdef",
                                                                 stamp_of(1'000),
                                                                 "b:1",
                                                                 "https://b:2",
                                                                 "",
                                                                 {},
                                                                 broker::outcome_format}});
        leader.clock.pass(900ms);
        const auto created = leader.put(broker::CreateQueue{"orders", {}});
        leader.lead();
        CHECK(leader.answer(created).outcome);
        CHECK(leader.state.format() == broker::oldest_served_format);
        const auto first = leader.written().at(0);
        REQUIRE(first.size() == 1);
        const auto& raise = std::get<broker::RaiseFormat>(first.front().action);
        CHECK(raise.to == broker::oldest_served_format);
        CHECK(raise.heard == std::vector{founder, added});
    }

    SCENARIO("another shard in an old format serves only once it has adopted the directory") {
        Upgraded leader(broker::shard_format, {broker::BecomeShard{ShardId{2}}});
        leader.lead();
        const auto early = leader.put(broker::CreateQueue{"orders", {}});
        leader.live(10s);
        CHECK(leader.refused(early) == broker::Reason::not_leader);
        CHECK(leader.written().empty());

        broker::AdoptDirectory adoption;
        adoption.change.head = {LogIndex{9}, broker::oldest_served_format, leader.options().secret};
        adoption.change.head.layout.settings.replicas = 3;
        const auto adopted = leader.put(adoption);
        leader.live(1s);
        CHECK(leader.answer(adopted).outcome);
        CHECK(leader.state.format() == broker::oldest_served_format);
        const auto late = leader.put(broker::CreateQueue{"orders", {}});
        leader.live(1s);
        CHECK(leader.refused(late) == broker::Reason::moved);  // It owns no name yet.
    }

    SCENARIO("the limits of check-backs from before format 11 are repaired after the raise") {
        Upgraded leader(broker::skip_format, {broker::CreateQueue{"payments", {.max_queries = 2}}});
        leader.lead();
        std::size_t repairs = 0;
        for (const auto& entry : leader.written())
            for (const auto& command : entry)
                repairs += holds<broker::RepairQueryLimits>(command.action) ? 1 : 0;
        CHECK(repairs == 1);
        CHECK(leader.state.query_limits_to_repair().limits.empty());
    }

    SCENARIO("a peer that knows no served format is ignored, whatever format it writes in") {
        for (const auto knows : {broker::outcome_format, broker::oldest_served_format}) {
            Leader follower(false);
            JournalNote note;
            note.knows = knows;
            note.format = broker::oldest_format;
            follower.group.handle(
                FromPeer{{two, {1}, {5}, raft::Append{}}, follower.clock.wall(), note});
            follower.settle();
            const bool is_heard = knows == broker::oldest_served_format;
            CHECK((follower.group.figures().leader == two) == is_heard);
            CHECK(follower.sent.empty() != is_heard);
        }
    }

    SCENARIO("a request that loses its permit while it waits is not served") {
        struct Revocable final : Permit {
            std::optional<broker::Reason> objection() const override { return reason; }
            std::optional<broker::Reason> reason;
        } permit;
        Leader leader;
        const auto put = [&](const broker::Action& action) {
            const Ticket ticket{++leader.tickets};
            const auto done = [&leader, ticket](broker::Answer answer) {
                leader.answers.emplace(ticket, std::move(answer));
            };
            leader.group.handle(Submit{ticket, request_of({{1}, action}, 20s), done, {}, &permit});
            leader.group.advance();
            return ticket;
        };
        const auto created = put(broker::CreateQueue{"orders", {}});
        leader.live(1s);
        REQUIRE(leader.answer(created).outcome);
        const auto poll = put(broker::Receive{"orders", 1});
        leader.group.handle(Recheck{});
        REQUIRE(leader.group.figures().parked == 1);

        SUBCASE("parked") {
            permit.reason = broker::Reason::key_refused;
            leader.group.handle(Recheck{});
        }
        SUBCASE("held during an election") {
            leader.hear(three, leader.group.figures().term + 1, raft::VoteReply{});
            REQUIRE_FALSE(leader.group.figures().leads);
            const auto send = put(one("a"));
            leader.settle();
            REQUIRE_FALSE(leader.answered(send));
            permit.reason = broker::Reason::key_refused;
            leader.lead();
            CHECK(leader.refused(send) == broker::Reason::key_refused);
        }
        CHECK(leader.refused(poll) == broker::Reason::key_refused);
    }

    SCENARIO("what the next leader put in the place of a request does not answer it") {
        Leader leader;
        leader.put(broker::CreateQueue{"orders", {}});
        leader.live(1s);
        const auto last = leader.disk.back();
        const auto send = leader.put(one("lost"));
        const auto term = leader.group.figures().term + 1;
        const auto other =
            entry_behind(last, term, {broker::CreateQueue{"others", {}}, broker::Tick{}});
        leader.hear(three, term, raft::Append{last.index, last.term, {other}, other.index});
        REQUIRE(leader.group.figures().applied == other.index.value);
        CHECK(leader.refused(send) == broker::Reason::unknown_outcome);
    }

    SCENARIO("a request does not overtake those that were held during a hand-over") {
        Leader leader;
        leader.put(broker::CreateQueue{"orders", {}});
        leader.live(1s);
        const auto first = leader.put(one("written"));
        const auto second = leader.put(one("not proposed"));
        leader.group.handle(
            Submit{{}, ClusterRequest{broker::TransferLead{{three.value}}}, [](const auto&) {}});
        const auto third = leader.put(one("held"));
        leader.hear(three, leader.group.figures().term + 1, raft::AppendReply{});
        REQUIRE(leader.refused(first) == broker::Reason::unknown_outcome);
        leader.settle();
        leader.lead();
        const auto id_of = [&](Ticket send) {
            return std::get<broker::Sent>(leader.answer(send).outcome.value()).first;
        };
        CHECK(id_of(second) < id_of(third));
    }

    SCENARIO("the next commit waits for the other nodes, but not for long") {
        Leader leader;
        leader.put(broker::CreateQueue{"orders", {}});
        leader.live(1s);
        leader.put(one("first"));
        leader.write_one();
        leader.put(one("second"));
        CHECK(leader.writes.empty());
        CHECK(leader.group.wake_at() == leader.clock.steady() + GroupCommit::wait_max);
        leader.clock.pass(GroupCommit::wait_max);
        leader.group.advance();
        CHECK(leader.writes.size() == 1);
    }

    SCENARIO("a damaged entry that is found twice is asked for once, of one node after the other") {
        Leader leader;
        leader.put(broker::CreateQueue{"orders", {}});
        leader.put(one("here"));
        leader.live(1s);
        const auto entry = leader.disk.back();
        leader.restart();
        leader.lead();
        leader.damaged.insert(entry.index);
        leader.group.handle(Damaged{entry.index, {Code::corrupt, "a turned bit"}, false});
        const auto receive = leader.put(broker::Receive{"orders", 1}, 0s);
        leader.live(1s);
        REQUIRE(!leader.asked.empty());
        leader.group.handle(Answered{leader.asked[0].second, fail(Code::unreachable, "it is off")});
        leader.group.advance();
        REQUIRE(leader.asked.size() == 2);
        CHECK_FALSE(leader.answered(receive));
        leader.group.handle(Answered{leader.asked[1].second, BodiesFound{entry.index, 1, {entry}}});
        leader.live(1s);
        CHECK(leader.group.figures().messages_set_aside == 0);
        CHECK(leader.body(receive) == "here");
    }

    SCENARIO("no message overtakes one of its group whose body is on a node that is away") {
        AwayBody leader;
        broker::AttributeChanges in_order;
        in_order.fifo = true;
        leader.write(broker::CreateQueue{"orders", in_order});
        const auto send = [&](std::string_view group, std::string_view body) {
            auto message = one(body);
            message.properties.group = group;
            return leader.write(message);
        };
        const auto first = send("a", "first");
        send("a", "second");
        send("b", "other");
        leader.lose(first);
        Poll poll{.space = {1}, .queue = "orders", .wait = 0s, .count = 16};
        SUBCASE("an ordinary receive") {}
        SUBCASE("one with an attempt id") { poll.attempt = 7; }
        SUBCASE("one that hides nothing") {
            poll.sqs_rules = true;
            poll.visibility_timeout = broker::unhidden;
        }
        const auto entries = leader.disk.size();
        CHECK(leader.receive(poll) == "other ");
        CHECK(leader.receive(poll).find("second") == std::string::npos);
        CHECK(leader.disk.size() < entries + 30);
        leader.come_back(31s);
        CHECK(leader.receive(poll).starts_with("first "));
        CHECK(leader.group.figures().messages_set_aside == 0);
    }

    SCENARIO("nor is one pushed before an earlier one whose body is on a node that is away") {
        AwayBody leader;
        const auto topics = broker::space_of({1}, broker::Kind::topic);
        leader.write(broker::CreateTopic{"news", {}}, topics);
        leader.write(
            broker::Subscribe{"news", "hook", {broker::Protocol::http, "http://a.org/", {}}},
            topics);
        const auto publish = [&](std::string_view body) {
            return leader.write(broker::Publish{"news", {}, {}, {body}}, topics);
        };
        publish("first");
        const auto second = publish("second");
        publish("third");
        leader.lose(second);
        const auto subscriptions = broker::space_of({1}, broker::Kind::subscription);
        CHECK(leader.receive(
                  {.space = subscriptions, .queue = "news.hook", .wait = 0s, .count = 16}) ==
              "first ");
    }

    SCENARIO("who drains a node is answered, though the leader that was asked is given a state") {
        Leader leader;
        leader.put(broker::CreateQueue{"orders", {}});
        leader.live(1s);
        int answers = 0;
        leader.group.handle(Submit{{99},
                                   ClusterRequest{broker::DrainNode{broker::NodeId{3}}},
                                   [&](const broker::Answer&) { ++answers; }});
        leader.group.advance();
        REQUIRE(!leader.asked.empty());
        CHECK(answers == 0);
        const auto question = leader.asked.back().second;
        const auto term = leader.group.figures().term + 1;
        leader.hear(three, term, raft::Append{});
        int replies = 0;
        const raft::Base base{{1000}, {term}, 7, {{{1}, two, three}, {}}};
        leader.group.handle(SnapshotCame{three, {term}, base, [&](const auto&) { ++replies; }});
        while (!leader.writes.empty()) {
            auto job = std::move(leader.writes.front());
            leader.writes.pop_front();
            leader.group.handle(Written{job.persisted, {}, {}});
        }
        REQUIRE(leader.group.replaced());
        CHECK(replies == 1);
        leader.group.handle(Answered{question, fail(Code::timed_out, "late")});
        std::destroy_at(&leader.group);  // as Host::replace does
        CHECK(answers == 1);
        std::construct_at(&leader.group, leader.options(), leader.clock, leader.node, leader.state,
                          leader.start(), leader.ports());
    }
}

}  // namespace cmq::engine
