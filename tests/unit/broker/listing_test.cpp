// Lists in pages, and the indexes that keep them and the creation of queues linear.
#include <doctest/doctest.h>

#include "broker/apply/core.h"
#include "news.h"

namespace cmq::broker::test {
namespace {

std::string names_listed(Broker& broker, const Question& question) {
    const auto answer = broker.state->ask(Query{broker.space, question}, broker.now).value();
    std::string names;
    for (const auto& [id, name] : std::get<QueueList>(answer).queues) names += name + ' ';
    return names;
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("listing: pages and searches follow every creation and deletion") {
        Broker broker;
        for (const auto* name : {"b1", "a1", "a2"}) REQUIRE(broker.apply(CreateQueue{name, {}}));
        CHECK(names_listed(broker, ListQueues{"", 1, 5}) == "a2 b1 ");
        CHECK(names_listed(broker, ListQueues{"1"}) == "a1 b1 ");
        CHECK(names_listed(broker, ListQueues{"A"}) == "a1 a2 ");
        broker.now += 1s;
        REQUIRE(broker.apply(CreateQueue{"a0", {}}));
        CHECK(names_listed(broker, ListQueues{"A"}) == "a1 a2 a0 ");
        REQUIRE(broker.apply(DeleteQueue{"a1"}));
        broker.settle();
        CHECK(names_listed(broker, ListQueues{"A"}) == "a2 a0 ");
        CHECK(names_listed(broker, ListQueues{}) == "a2 b1 a0 ");
    }

    TEST_CASE("listing: a page of names has only those that were asked for, in byte order") {
        Broker broker;
        CHECK(names_listed(broker, ListNames{"", "", 9}).empty());
        for (const auto* name : {"b1", "a1", "A3", "a2"})
            REQUIRE(broker.apply(CreateQueue{name, {}}));
        CHECK(names_listed(broker, ListNames{"", "", 9}) == "A3 a1 a2 b1 ");
        CHECK(names_listed(broker, ListNames{"", "a1", 2}) == "a1 a2 ");
        CHECK(names_listed(broker, ListNames{"a", "", 9}) == "a1 a2 ");
        CHECK(names_listed(broker, ListNames{"a", "a11", 9}) == "a2 ");
        REQUIRE(broker.apply(DeleteQueue{"a1"}));
        REQUIRE(broker.apply(CreateQueue{"a0", {}}));
        CHECK(names_listed(broker, ListNames{"a", "", 9}) == "a0 a2 ");
    }

    TEST_CASE("listing: only the subscriptions with a name or a target are described") {
        News news;
        for (const auto* name : {"first", "second"}) REQUIRE(news.apply(CreateQueue{name, {}}));
        REQUIRE(news.subscribe("named"));
        REQUIRE(news.subscribe("other", {}, "first"));
        REQUIRE(news.subscribe("target", {}, "second"));
        const auto answer =
            news.state->ask({news.space, FindSubscriptions{"news", "named", "second"}}, news.now);
        std::string names;
        for (const auto& one : std::get<Described>(answer.value()).subscriptions)
            names += one.name + ' ';
        CHECK(names == "named target ");
    }

    TEST_CASE("listing: further pages use the order that the first one computed") {
        MapRows rows;
        Core core(1, rows, {});
        const Namespace space{1};
        for (const auto* name : {"a", "b"}) core.create(space, name);
        REQUIRE(answer(core, {space, ListQueues{"", 0, 1}}, {}));
        auto& cached = core.queues_of.at(space).listing.value().all;
        std::swap(cached.at(0), cached.at(1));  // a page that sorted again would undo this
        core.create(Namespace{2}, "c");
        const auto page = answer(core, {space, ListQueues{"", 1, 1}}, {}).value();
        CHECK(std::get<QueueList>(page).queues.at(0).second == "a");
    }

    TEST_CASE("listing: a new queue finds the subscriptions that wait for it, and only those") {
        News news;
        for (const auto* name : {"first", "second"}) REQUIRE(news.apply(CreateQueue{name, {}}));
        for (const auto* name : {"stays", "moves", "leaves"})
            REQUIRE(news.subscribe(name, {}, "first"));
        REQUIRE(news.apply(SetSubscription{
            .topic = "news", .name = "moves", .to = Endpoint{Protocol::queue, "second", {}}}));
        REQUIRE(news.apply(Unsubscribe{"news", "leaves"}));
        for (const auto* name : {"first", "second"}) REQUIRE(news.apply(DeleteQueue{name}));
        REQUIRE(news.publish("body"));

        REQUIRE(news.apply(CreateQueue{"first", {}}));
        news.settle();
        CHECK(news.show("stays").queue.ready == 0);
        CHECK(news.show("moves").queue.ready == 1);
        news.flush();
        REQUIRE(news.reload());
        REQUIRE(news.apply(CreateQueue{"second", {}}));
        news.settle();
        CHECK(news.show("moves").queue.ready == 0);
    }

    TEST_CASE("listing: a page of schedules has those of one namespace, up to its limit") {
        News news;
        for (const auto space : {Namespace{2}, Namespace{1}}) {
            news.space = space;
            REQUIRE(news.create());
            for (std::uint64_t at = 0; at <= schedule_page_max; ++at)
                REQUIRE(news.apply(AddSchedule{'s' + std::to_string(at), "q", "x", 60}));
        }
        const auto page = [&](std::uint64_t offset, std::uint64_t limit) {
            const auto found =
                news.state->ask({news.space, ListSchedulePage{offset, limit}}, news.now);
            return std::get<ScheduleList>(found.value()).schedules;
        };
        CHECK(page(0, 1'000).size() == schedule_page_max);
        const auto last = page(schedule_page_max, 5);
        REQUIRE(last.size() == 1);
        CHECK(last[0].name == "s50");
        CHECK(last[0].space == news.space);
    }
}

}  // namespace cmq::broker::test
