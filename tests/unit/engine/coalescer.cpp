#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/unit/engine/world.h"

namespace cmq::engine {
namespace {

using namespace std::chrono_literals;
using Burst = std::vector<broker::Action>;

/// Returns what a client learns from an answer.
std::string gist_of(const broker::Answer& answer) {
    if (!answer.outcome) {
        const auto& refusal = answer.outcome.error();
        return "refused " + std::to_string(static_cast<int>(refusal.reason)) + ' ' + refusal.field;
    }
    std::string gist = "reply " + std::to_string(answer.outcome->index());
    const auto add = [&gist](std::uint64_t number) { gist += ' ' + std::to_string(number); };
    if (const auto* sent = std::get_if<broker::Sent>(&*answer.outcome)) {
        add(sent->first.value);
        add(sent->count);
        add(sent->salt);
        add(sent->duplicate);
    }
    if (const auto* received = std::get_if<broker::Received>(&*answer.outcome))
        for (const auto& delivery : received->deliveries) {
            add(delivery.id.value);
            add(delivery.handle.value);
            add(static_cast<std::uint64_t>(milliseconds_of(delivery.next_visible)));
        }
    if (const auto* deleted = std::get_if<broker::Deleted>(&*answer.outcome))
        for (const auto handle : deleted->failed) add(handle);
    for (const auto& body : answer.bodies) gist.append(" ").append(body.text);
    return gist;
}

/// Two groups that get the same requests: one in a single turn, the other one after the other.
struct MergingTwins {
    explicit MergingTwins(const broker::AttributeChanges& attributes = {}) {
        run({broker::CreateQueue{"orders", attributes}, broker::CreateQueue{"others", {}}});
    }

    /// Checks that both give the same answers, and returns how many commands the burst became.
    std::uint64_t run(const Burst& burst) {
        const auto before = together.group.figures().commands;
        tickets.clear();
        for (const auto& action : burst) {
            const auto ticket = alone.put(action, 0s);
            alone.settle();
            tickets.push_back(ticket);
            const auto keep = [this, ticket](broker::Answer answer) {
                CHECK(together.answers.emplace(ticket, std::move(answer)).second);
            };
            together.group.handle(
                Submit{ticket, request_of({broker::Namespace{1}, action}, 0s), keep});
        }
        together.settle();
        for (const auto ticket : tickets)
            CHECK(gist_of(together.answer(ticket)) == gist_of(alone.answer(ticket)));
        return together.group.figures().commands - before;
    }

    bool succeeded(std::size_t at) const {
        return together.answer(tickets.at(at)).outcome.has_value();
    }
    broker::Reason refused(std::size_t at) const { return together.refused(tickets.at(at)); }
    /// Returns the delete for what a receive of the last burst got.
    broker::DeleteMessages delete_of(std::size_t at) const {
        REQUIRE(succeeded(at));
        const auto& reply = *together.answer(tickets.at(at)).outcome;
        return {"orders", {std::get<broker::Received>(reply).deliveries.at(0).handle.value}};
    }

    World together, alone;
    std::vector<Ticket> tickets;  // of the last burst
};

const broker::Receive single_receive{"orders", 1};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("single sends, receives and deletes of one turn become batches of 16") {
        MergingTwins twins;
        std::vector<std::string> bodies(20);
        Burst sends, deletes;
        for (std::size_t at = 0; at < bodies.size(); ++at) {
            bodies[at] = "body " + std::to_string(at);
            sends.emplace_back(one(bodies[at]));
        }
        CHECK(twins.run(sends) == 2);
        CHECK(twins.run(Burst(20, single_receive)) == 2);
        CHECK(twins.together.body(twins.tickets.back()) == "body 19");
        for (std::size_t at = 0; at < bodies.size(); ++at)
            deletes.emplace_back(twins.delete_of(at));
        CHECK(twins.run(deletes) == 2);
        CHECK(twins.together.state.counts().in_flight == 0);
    }

    SCENARIO("a bad or repeated send does not affect the sends around it") {
        MergingTwins twins({.max_message_bytes = 1024});
        const std::string largest(1024, 'x'), too_large(1025, 'x');
        const broker::Send once{"orders", 0, "id", {"once"}};
        CHECK(twins.run({one("a"), one(largest), one(too_large), one("b"), one("c"), one(""),
                         one("d"), once, once, one("e"), one("f")}) == 8);
        CHECK(twins.refused(2) == broker::Reason::body_too_large);
        CHECK(twins.refused(5) == broker::Reason::body_empty);
        CHECK(twins.together.state.counts().ready == 8);
    }

    SCENARIO("sends are not merged across another queue, a delay or properties") {
        MergingTwins twins;
        auto marked = one("marked");
        marked.properties.attributes = {{"name", "value"}};
        CHECK(twins.run({one("a"), broker::Send{"others", 0, {}, {"b"}}, one("c"),
                         broker::Send{"orders", 5, {}, {"d"}}, one("e"), marked, one("f")}) == 7);
    }

    SCENARIO("sends fill a queue to its last place") {
        MergingTwins twins({.max_messages = 3, .any_range = true});
        twins.run(Burst(5, one("a")));
        CHECK(twins.succeeded(2));
        CHECK(twins.refused(3) == broker::Reason::queue_full);
    }

    SCENARIO("sends use up a quota of bytes that was set after others were merged") {
        MergingTwins twins;
        CHECK(twins.run(Burst(2, one("a"))) == 1);
        const auto owner = "127.0.0.1 " + std::string(broker::owner_key_id);
        const broker::Command limit{broker::Namespace{1},
                                    broker::SetNamespace{"1", {}, {.stored_bytes = 2500}}, owner};
        for (auto* world : {&twins.together, &twins.alone}) {
            world->group.handle(Submit{{}, request_of(limit, {}), [](const broker::Answer& answer) {
                                           CHECK(answer.outcome);
                                       }});
            world->settle();
        }
        const std::string body(1000, 'x');
        twins.run(Burst(4, one(body)));
        CHECK(twins.succeeded(1));
        CHECK(twins.refused(2) == broker::Reason::queue_full);
    }

    SCENARIO("sends are not merged behind a change of the queue that is not applied yet") {
        MergingTwins twins;
        const std::string large(60'000, 'x');
        Burst burst{broker::SetQueueAttributes{"orders", {.max_message_bytes = 1024}}};
        for (int pair = 0; pair < 6; ++pair)  // They take several entries.
            burst.insert(burst.end(), {one("small"), one(large)});
        CHECK(twins.run(burst) == burst.size());
        CHECK(twins.together.state.counts().ready == 6);
    }

    SCENARIO("only the deletes with a wrong or used handle fail") {
        MergingTwins twins;
        twins.run(Burst(3, one("a")));
        twins.run(Burst(3, single_receive));
        const broker::DeleteMessages wrong{"orders", {12345}};
        CHECK(twins.run({twins.delete_of(0), wrong, twins.delete_of(1), twins.delete_of(1),
                         twins.delete_of(2)}) == 2);
        CHECK(twins.together.state.counts().in_flight == 0);
    }

    SCENARIO("deletes and receives that come in turns become two commands") {
        MergingTwins twins;
        twins.run(Burst(6, one("a")));
        twins.run(Burst(3, single_receive));
        CHECK(twins.run({twins.delete_of(0), single_receive, twins.delete_of(1), single_receive,
                         twins.delete_of(2), single_receive}) == 2);
    }

    SCENARIO("receives beyond the last message find nothing") {
        MergingTwins twins;
        twins.run({one("a"), one("b")});
        twins.run(Burst(5, single_receive));
        CHECK(twins.together.body(twins.tickets[1]) == "b");
        CHECK(twins.refused(2) == broker::Reason::no_message);
        CHECK(twins.refused(4) == broker::Reason::no_message);
    }

    SCENARIO("each receive keeps its visibility timeout") {
        MergingTwins twins;
        twins.run(Burst(4, one("a")));
        const broker::Receive longer{"orders", 1, 600};
        CHECK(twins.run({single_receive, single_receive, longer, longer}) == 2);
    }

    SCENARIO("two receives of a FIFO queue do not get messages of the same group") {
        MergingTwins twins({.fifo = true});
        auto grouped = one("a");
        grouped.properties.group = "customer";
        twins.run(Burst(2, grouped));
        twins.run(Burst(2, single_receive));
        CHECK(twins.succeeded(0));
        CHECK(twins.refused(1) == broker::Reason::no_message);
    }

    SCENARIO("a merged receive whose client has gone gives back only its own message") {
        World world;
        world.put(broker::CreateQueue{"orders", {}});
        world.put(broker::Send{"orders", 0, {}, {"a", "b"}});
        world.settle();
        world.put(broker::Send{"missing", 0, {}, {"keeps the disk busy"}});
        const auto gone = world.put(single_receive), stays = world.put(single_receive);
        world.write_one();
        world.group.handle(Cancel{gone});
        world.settle();
        CHECK_FALSE(world.answered(gone));
        CHECK(world.body(stays) == "b");
        CHECK(world.state.counts().ready == 1);
    }
}

}  // namespace cmq::engine
