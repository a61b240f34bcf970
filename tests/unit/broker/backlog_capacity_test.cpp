// Without a named limit, a subscription or schedule keeps a message, or its sender is refused.
#include <doctest/doctest.h>

#include <string>
#include <utility>

#include "api/errors.h"
#include "api/limits.h"
#include "broker_in_memory.h"
#include "wire/error_codes.h"

namespace cmq::broker::test {
namespace {

const SubscriptionChanges unlimited{.max_messages = no_backlog_limit,
                                    .max_bytes = no_backlog_limit};

struct Shop : Broker {
    explicit Shop(FormatVersion format = format_20)
        : Broker({.backlog_messages_max = 3, .backlog_bytes_max = 10'000}) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        REQUIRE(apply(CreateTopic{"shop", {}}));
    }

    void subscribe(std::string_view name, const SubscriptionChanges& attributes,
                   const Endpoint& to = {}) {
        REQUIRE(
            apply(Subscribe{.topic = "shop", .name = name, .to = to, .attributes = attributes}));
    }
    Outcome publish(std::size_t bytes, std::string_view dedup_id = {}) {
        const std::string body(bytes, 'x');
        return apply(Publish{"shop", dedup_id, {}, {body}});
    }
    SubscriptionView show(std::string_view name) {
        return std::get<SubscriptionView>(
            state->ask(Query{space, GetSubscription{"shop", name}}, now).value());
    }
    Outcome on_backlog(Action action) {
        const auto own = std::exchange(space, space_of(space, Kind::subscription));
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }
    void restart() {
        flush();
        const auto hash = state->hash();
        REQUIRE(reload());
        CHECK(state->hash() == hash);
    }
};

const Endpoint to_queue{Protocol::queue, "q", {}};

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("capacity: a full backlog refuses a publish, which stores nothing for anybody") {
        Shop broker;
        broker.subscribe("named", {.max_messages = 2});
        broker.subscribe("full", unlimited);
        for (int count = 0; count < 2; ++count) REQUIRE(broker.publish(1));
        CHECK(refused(broker.apply(Publish{"shop", {}, {}, {"a", "b"}})) == Reason::queue_full);
        REQUIRE(broker.publish(1, "third"));
        broker.restart();

        const auto outcome = broker.publish(1, "fourth");
        REQUIRE(refused(outcome) == Reason::queue_full);
        const auto answer = protocol::wire_error(outcome.error());
        const auto shown = api::error_of(answer.code, answer.message());
        CHECK(shown.code == Code::throttled);
        CHECK(shown.message.find("cmq queue drain shop.full") != std::string::npos);
        CHECK(broker.show("full").queue.ready == 3);
        CHECK(broker.show("full").dropped == 0);
        CHECK(broker.show("named").dropped == 1);
        CHECK(std::get<Sent>(broker.publish(1, "third").value()).duplicate);

        REQUIRE(broker.create());
        REQUIRE(broker.on_backlog(MoveMessages{"shop.full", "q", 0, 10}));
        CHECK(broker.view().ready == 3);
        CHECK_FALSE(std::get<Sent>(broker.publish(1, "fourth").value()).duplicate);
    }

    SCENARIO("capacity: the number and the size of messages each have a limit or a capacity") {
        Shop broker;
        broker.subscribe("s", {.max_messages = 5, .max_bytes = no_backlog_limit});
        for (int count = 0; count < 6; ++count) REQUIRE(broker.publish(1'000));
        CHECK(broker.show("s").dropped == 1);
        broker.settle();
        broker.restart();
        CHECK(refused(broker.publish(5'001)) == Reason::queue_full);
        CHECK(broker.show("s").dropped == 1);
        CHECK(broker.publish(5'000));

        REQUIRE(broker.apply(SetSubscription{
            .topic = "shop",
            .name = "s",
            .attributes = {.max_messages = no_backlog_limit, .max_bytes = backlog_bytes.least}}));
        CHECK(refused(broker.publish(1)) == Reason::queue_full);
        CHECK(broker.show("s").queue.ready == 5);
        REQUIRE(broker.on_backlog(ClearQueue{"shop.s"}));
        CHECK(broker.publish(20'000));
        CHECK(broker.publish(20'000));
    }

    SCENARIO("capacity: a temporary subscription never stops a publisher") {
        Shop broker;
        REQUIRE(broker.apply(
            Subscribe{.topic = "shop", .name = "s", .lifetime = 300, .attributes = unlimited}));
        for (int count = 0; count < 12; ++count) REQUIRE(broker.publish(1'000));
        CHECK(broker.show("s").queue.ready == 10);
    }

    SCENARIO("capacity: a redrive fills a backlog up to its capacity") {
        Shop broker;
        REQUIRE(broker.create());
        auto attributes = unlimited;
        attributes.max_receives = 1;
        attributes.dead_letters = "q";
        broker.subscribe("s", attributes);
        for (int count = 0; count < 3; ++count) {
            REQUIRE(broker.publish(4'000));
            broker.now += 25h;
            broker.settle();
        }
        const auto moved = std::get<Moved>(broker.apply(MoveMessages{"q", {}, 0, 10}).value());
        CHECK(moved.count == 2);
        CHECK(moved.full == "shop.s");
    }

    TEST_CASE("capacity: only a command or row without a limit needs format 20") {
        for (const auto& attributes : {SubscriptionChanges{.max_messages = no_backlog_limit},
                                       SubscriptionChanges{.max_bytes = no_backlog_limit},
                                       SubscriptionChanges{.max_messages = 1}}) {
            const bool is_new = attributes.max_messages != 1;
            const Subscribe create{.topic = "shop", .name = "s", .attributes = attributes};
            const SetSubscription change{.topic = "shop", .name = "s", .attributes = attributes};
            Broker older;
            REQUIRE(older.apply(RaiseFormat{format_19, {}}));
            REQUIRE(older.apply(CreateTopic{"shop", {}}));
            CHECK((refused(older.apply(create)) == Reason::format_too_old) == is_new);
            if (is_new) REQUIRE(older.apply(Subscribe{.topic = "shop", .name = "s"}));
            CHECK((refused(older.apply(change)) == Reason::format_too_old) == is_new);
            Shop broker;
            REQUIRE(broker.apply(create));
            broker.restart();
            const auto row = broker.rows.scan(Table::subscription).at(0).value.value_or("");
            CHECK((version_of(std::string_view(row)) == format_20) == is_new);
        }
    }

    SCENARIO("size: from format 20, a queue's limit drops only what follows Amazon's rules") {
        for (const auto format : {format_19, format_20})
            for (const bool sns_rules : {false, true}) {
                Shop broker(format);
                REQUIRE(broker.create({.max_message_bytes = 1'024}));
                broker.subscribe("direct", {.sns_rules = sns_rules}, to_queue);
                broker.subscribe("waiting", {.sns_rules = sns_rules});
                REQUIRE(broker.publish(2'000));
                REQUIRE(broker.apply(
                    SetSubscription{.topic = "shop", .name = "waiting", .to = to_queue}));
                broker.settle();
                const bool drops = format == format_19 || sns_rules;
                CHECK(broker.view().ready == (drops ? 0 : 2));
                for (const auto* name : {"direct", "waiting"})
                    CHECK(broker.show(name).dropped == (drops ? 1 : 0));
            }
    }

    SCENARIO("size: from format 20, a schedule runs although its queue has lowered its limit") {
        for (const auto format : {format_19, format_20}) {
            Shop broker(format);
            const std::string body(2'000, 'x');
            REQUIRE(broker.create());
            REQUIRE(broker.apply(AddSchedule{"s", "q", body, 60}));
            REQUIRE(broker.set({.max_message_bytes = 1'024}));
            const auto list = broker.state->ask(Query{broker.space, ListSchedules{}}, broker.now);
            const auto id = std::get<ScheduleList>(list.value()).schedules.at(0).id;
            REQUIRE(broker.apply(RunSchedule{id, {}, broker.now, {body}}));
            CHECK(broker.view().ready == (format == format_20 ? 1 : 0));
            CHECK(refused(broker.send(body)) == Reason::body_too_large);
        }
    }

    SCENARIO("from format 20, a message waits if its queue and the redrive queue are missing") {
        for (const auto format : {format_19, format_20}) {
            Shop broker(format);
            REQUIRE(broker.create());
            broker.subscribe("s", {.redrive_queue = "dead"}, to_queue);
            REQUIRE(broker.apply(DeleteQueue{"q"}));
            REQUIRE(broker.publish(1));
            REQUIRE(broker.apply(CreateQueue{"dead", {}}));
            broker.now += 1min;
            broker.settle();
            CHECK(broker.show("s").dead_lettered == (format == format_20 ? 1 : 0));
            CHECK(broker.show("s").dropped == (format == format_20 ? 0 : 1));
        }
    }
}

}  // namespace cmq::broker::test
