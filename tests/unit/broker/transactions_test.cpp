// Messages that wait until their producer has decided.
#include <doctest/doctest.h>

#include <map>

#include "api/limits.h"
#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

struct Transactions : Broker {
    explicit Transactions(AttributeChanges attributes = {}, FormatVersion format = latest_format) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        REQUIRE(create(attributes));
    }
    /// Of the queue in which they wait.
    Outcome apply_open(Action action) {
        const auto own = std::exchange(space, space_of(space, Kind::transaction));
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }
    std::uint64_t begin(std::string_view body, std::int64_t first_query = 0) {
        const auto sent = apply_open(Send{"q", first_query, {}, {body}});
        REQUIRE(sent);
        return std::get<Sent>(*sent).first.value;
    }
    std::vector<std::uint64_t> end(EndTransactions command) {
        const auto ended = apply(std::move(command));
        REQUIRE(ended);
        return std::get<Deleted>(*ended).failed;
    }
    /// Those about which a producer is to be asked now.
    std::vector<Delivery> due() {
        const auto outcome = apply_open(Receive{"q", 16});
        if (!outcome) return {};
        return std::get<Received>(*outcome).deliveries;
    }
    /// Returns how many of `most` possible check-backs take place.
    int count_check_backs(int most) {
        int count = 0;
        for (; most > 0; --most) {
            now += std::chrono::seconds{query_interval.usual};
            settle();
            count += static_cast<int>(due().size());
        }
        return count;
    }
    void wait(std::chrono::days time) {
        now += time;
        settle();
    }
    std::size_t open() {
        const Query all{space_of(space, Kind::transaction), Peek{"q", {}, 0, 100, false}};
        return std::get<Peeked>(*state->ask(all, now)).items.size();
    }
};

using Ids = std::vector<std::uint64_t>;

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("a message of a transaction comes when it is committed, and keeps its id") {
        Transactions broker;
        CHECK(broker.open() == 0);
        const auto first = broker.begin("a"), second = broker.begin("b"), third = broker.begin("c");
        REQUIRE(broker.send("later"));
        CHECK(broker.take().size() == 1);  // that one
        CHECK(broker.open() == 3);
        CHECK(broker.end({"q", {first}, {second}}).empty());
        const auto taken = broker.take();
        REQUIRE(taken.size() == 1);
        CHECK(taken[0].id.value == first);
        CHECK(taken[0].receives == 1);
        CHECK(broker.open() == 1);
        THEN("it is decided once") {
            CHECK(broker.end({"q", {second}, {first, 12'345}}) == Ids{second, first, 12'345});
            CHECK(broker.take().empty());
        }
        THEN("a restart changes nothing") {
            broker.flush();
            REQUIRE(broker.reload());
            CHECK(broker.end({"q", {third}, {}}).empty());
            CHECK(broker.take().size() == 1);
        }
        THEN("a purge ends the others, too") {
            REQUIRE(broker.apply(ClearQueue{"q"}));
            CHECK(broker.end({"q", {third}, {}}) == Ids{third});
        }
        THEN("they go with the queue") {
            REQUIRE(broker.apply(DeleteQueue{"q"}));
            REQUIRE(broker.create());
            CHECK(broker.open() == 0);
        }
    }

    SCENARIO("a producer is asked a few times, and then the message goes") {
        Transactions broker({.query_interval = 20, .max_queries = 2});
        const auto silent = broker.begin("a", 5);
        CHECK(broker.due().empty());
        broker.now += 5s;
        REQUIRE(broker.due().size() == 1);
        CHECK(broker.due().empty());
        broker.now += 20s;
        REQUIRE(broker.due().size() == 1);
        THEN("it may still answer") {
            CHECK(broker.end({"q", {silent}, {}}).empty());
            CHECK(broker.take().size() == 1);
        }
        THEN("or not") {
            broker.now += 20s;
            broker.settle();
            CHECK(broker.due().empty());
            CHECK(broker.end({"q", {silent}, {}}) == Ids{silent});
        }
        THEN("where the queue has a place for dead letters it goes there") {
            REQUIRE(broker.apply(CreateQueue{"dead", {}}));
            REQUIRE(broker.set({.max_receives = 3, .dead_letters = "dead"}));
            broker.now += 20s;
            broker.settle();
            const auto dead = broker.apply(Receive{"dead", 16});
            REQUIRE(dead);
            CHECK(std::get<Received>(*dead).deliveries.at(0).id.value == silent);
            const auto moved = broker.apply(RedriveSelected{"dead", {{{0}, {silent}}}});
            CHECK(std::get<Moved>(moved.value()).uncommitted == 1);
        }
    }

    SCENARIO("the dead letter of an expired transaction has the reason retention") {
        Transactions broker;
        REQUIRE(broker.apply(CreateQueue{"dead", {}}));
        REQUIRE(broker.set({.max_receives = 3, .dead_letters = "dead"}));
        const auto id = broker.begin("undecided");
        broker.now += std::chrono::days{15} + 1min;
        broker.settle();
        const auto dead = broker.apply(Receive{"dead", 16});
        REQUIRE(dead);
        CHECK(std::get<Received>(*dead).deliveries.at(0).origin->reason == "retention");
        const auto moved = broker.apply(RedriveSelected{"dead", {{{0}, {id}}}});
        CHECK(std::get<Moved>(moved.value()).uncommitted == 1);
    }

    SCENARIO("without a named limit, check-backs go on where giving up would drop") {
        Transactions broker({.retention = forever, .any_range = true});
        broker.begin("a");
        CHECK(broker.count_check_backs(20) == 20);
        broker.flush();
        REQUIRE(broker.reload());
        CHECK(broker.view().transactions->max_queries == no_query_limit);
        REQUIRE(broker.apply(CreateQueue{"dead", {}}));
        WHEN("a limit is named, and taken back") {
            REQUIRE(broker.set({.max_queries = 22}));
            CHECK(broker.count_check_backs(5) == 2);
            REQUIRE(broker.set({.max_queries = no_query_limit}));
            broker.begin("b");
            CHECK(broker.count_check_backs(30) == 30);
        }
        WHEN("the queue has a dead-letter queue for a while") {
            REQUIRE(broker.set({.max_receives = 3, .dead_letters = "dead"}));
            CHECK(broker.count_check_backs(5) == 0);
            CHECK(broker.apply(Receive{"dead", 16}));
            REQUIRE(broker.set({.dead_letters = ""}));
            broker.begin("b");
            CHECK(broker.count_check_backs(30) == 30);
        }
        WHEN("the retention is finite") {
            REQUIRE(broker.apply(ClearQueue{"q"}));
            REQUIRE(broker.set({.retention = retention.usual}));
            broker.begin("b");
            CHECK(broker.count_check_backs(30) == max_queries.usual);
        }
    }

    SCENARIO("a transaction of format 19 gains its queue's retention, and keeps its limit") {
        Transactions broker({.retention = forever, .any_range = true}, format_19);
        broker.begin("a");
        broker.wait(std::chrono::days{14});
        broker.begin("b");
        broker.wait(std::chrono::days{2});
        REQUIRE(broker.open() == 1);
        REQUIRE(broker.apply(RaiseFormat{format_20, {}}));
        broker.wait(std::chrono::days{300});
        broker.begin("c");
        broker.wait(std::chrono::days{14});
        CHECK(broker.open() == 2);
        CHECK(broker.view().transactions->max_queries == max_queries.usual);
        REQUIRE(broker.set({.retention = retention.least}));
        CHECK(broker.open() == 1);
        broker.wait(std::chrono::days{2});
        CHECK(broker.open() == 0);
    }

    SCENARIO("from format 20 on, a redrive skips a transaction that was never committed") {
        for (const auto format : {format_19, format_20}) {
            Transactions broker({}, format);
            REQUIRE(broker.apply(CreateQueue{"dead", {}}));
            REQUIRE(broker.set({.max_receives = 3, .dead_letters = "dead"}));
            broker.begin("undecided");
            broker.wait(std::chrono::days{16});
            const auto moved = std::get<Moved>(broker.apply(MoveMessages{"dead"}).value());
            CHECK(moved.skipped_transactions == (format == format_20 ? 1 : 0));
            CHECK(broker.take().size() == 1 - moved.skipped_transactions);
        }
    }

    SCENARIO("transactions have their limits") {
        Transactions broker;
        CHECK(refused(broker.apply_open(Send{"nowhere", 0, {}, {"a"}})) == Reason::queue_missing);
        CHECK(refused(broker.apply_open(Send{"q", 0, {}, {""}})) == Reason::body_empty);
        CHECK(refused(broker.apply(EndTransactions{"q", {}, {}})) == Reason::batch_size);
        CHECK(refused(broker.apply(EndTransactions{"nowhere", {1}, {}})) == Reason::queue_missing);
        REQUIRE(broker.apply(CreateQueue{"line", {.fifo = true}}));
        CHECK(refused(broker.apply_open(Send{"line", 0, {}, {"a"}})) == Reason::no_transactions);
        CHECK(refused(broker.set({.query_interval = 0})) == Reason::out_of_range);
        CHECK(refused(broker.set({.max_queries = max_queries.most + 1})) == Reason::out_of_range);
    }

    SCENARIO("a dedupId is free again once all messages of its send were rolled back") {
        Transactions broker;
        const std::vector<std::string> names{"a", "b", "c", "d", "e", "f", "g"};
        const auto send = [&](std::string_view name) {
            const auto sent = broker.apply_open(Send{"q", 0, name, {"one", "two"}});
            REQUIRE(sent);
            return std::get<Sent>(*sent);
        };
        std::map<std::string, std::uint64_t> first;
        for (const auto& name : names) first[name] = send(name).first.value;
        const auto roll_back = [&](const std::string& name) {
            const auto id = first[name];
            CHECK(broker.end({"q", {}, {id, id + 1}}).empty());
        };
        for (const auto* name : {"d", "a", "g", "c"}) roll_back(name);
        CHECK(broker.end({"q", {first["b"]}, {first["b"] + 1}}).empty());
        CHECK(broker.end({"q", {}, {first["f"]}}).empty());
        broker.flush();
        REQUIRE(broker.reload());
        CHECK(broker.end({"q", {}, {first["f"] + 1}}).empty());
        CHECK(broker.end({"q", {first["e"], first["e"] + 1}, {}}).empty());
        broker.flush();
        REQUIRE(broker.reload());
        for (const auto& name : names) {
            CAPTURE(name);
            CHECK(send(name).duplicate == (name == "b" || name == "e"));
        }
    }

    SCENARIO("a receive may say for how long it hides what it gets") {
        Transactions broker;
        REQUIRE(broker.send());
        const auto taken = broker.apply(Receive{"q", 1, 5});
        REQUIRE(taken);
        CHECK(std::get<Received>(*taken).deliveries[0].next_visible == broker.now + 5s);
        CHECK(refused(broker.apply(Receive{"q", 1, -1})) == Reason::out_of_range);
        broker.now += 5s;
        CHECK(broker.take().size() == 1);
    }
}

}  // namespace cmq::broker::test
