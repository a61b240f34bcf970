// The ranges beyond those of the CMQ API: who may use them, and from which format on.
#include <doctest/doctest.h>

#include <string>

#include "api/attributes.h"
#include "broker_in_memory.h"

namespace cmq::broker::test {
namespace {

struct RangesBroker : Broker {
    explicit RangesBroker(FormatVersion format = jobs_format) {
        REQUIRE(apply(RaiseFormat{format, {}}));
    }

    Outcome send_at(Stamp at, std::string_view dedup_id = {}) {
        Send command{"q", 0, dedup_id, {"body"}};
        command.at = at;
        return apply(command);
    }
    /// Gives `queue` a dead-letter queue, with the ranges that `changes` name.
    Outcome link(std::string_view queue, std::string_view to, AttributeChanges changes = {}) {
        changes.max_receives = 1;
        changes.dead_letters = to;
        return apply(SetQueueAttributes{queue, changes});
    }
};

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("ranges: a command without any_range keeps its format and is refused as before") {
        for (const auto format : {content_format, jobs_format})
            for (auto changes :
                 {AttributeChanges{.max_messages = 999'999},
                  AttributeChanges{.retention = 1'296'001}, AttributeChanges{.retention = forever},
                  AttributeChanges{.delay = 3'601}}) {
                RangesBroker broker(format);
                CHECK(exceeds_cmq_ranges(changes));
                CHECK(version_of(changes) <= sqs_format);
                CHECK(refused(broker.create(changes)) == Reason::out_of_range);
                changes.any_range = true;
                CHECK(version_of(changes) == jobs_format);
                CHECK(changed(usual_attributes(), changes));
            }
    }

    TEST_CASE("ranges: a visibility timeout of 0 needs any_range and format 21") {
        const AttributeChanges zero{.visibility_timeout = 0, .any_range = true};
        RangesBroker broker(format_20);
        CHECK(refused(broker.create(zero)) == Reason::format_too_old);
        REQUIRE(broker.apply(RaiseFormat{format_21, {}}));
        CHECK(refused(broker.create({.visibility_timeout = 0})) == Reason::out_of_range);
        CHECK(broker.create(zero));
    }

    TEST_CASE("ranges: a retention is at most ten years, or forever") {
        RangesBroker broker;
        REQUIRE(broker.create({.retention = finite_retention_max, .any_range = true}));
        for (const auto seconds : {finite_retention_max + 1, forever - 1, forever + 1})
            CHECK(refused(broker.set({.retention = seconds, .any_range = true})) ==
                  Reason::out_of_range);
        CHECK(refused(broker.set({.max_messages = 0, .any_range = true})) == Reason::out_of_range);
        CHECK(refused(broker.set({.delay = year + 1, .any_range = true})) == Reason::out_of_range);
    }

    TEST_CASE("ranges: a long delay needs format 12") {
        RangesBroker broker(content_format);
        REQUIRE(broker.create());
        const auto id = std::get<Sent>(*broker.send("b", 3'600)).first;
        CHECK(refused(broker.send("b", 3'601)) == Reason::format_too_old);
        CHECK(refused(broker.apply(CancelMessage{"q", id, 3'601})) == Reason::format_too_old);
        REQUIRE(broker.apply(RaiseFormat{jobs_format, {}}));
        CHECK(broker.send("b", 3'601));
        CHECK(broker.apply(CancelMessage{"q", id, 3'601}));
    }

    TEST_CASE("ranges: a message that is kept forever outlives the number that stands for it") {
        RangesBroker broker;
        REQUIRE(broker.create({.retention = 60}));
        REQUIRE(broker.send());
        REQUIRE(broker.set({.retention = forever, .any_range = true}));
        REQUIRE(broker.send());
        broker.settle();
        CHECK_FALSE(broker.state->next_due());
        broker.flush();
        REQUIRE(broker.reload());
        broker.now += std::chrono::seconds{2 * forever};
        REQUIRE(broker.set({.visibility_timeout = 5}));
        CHECK(broker.view().ready == 2);
        REQUIRE(broker.set({.retention = 60}));
        CHECK(broker.view().ready == 0);
    }

    TEST_CASE("ranges: a delay of a year ends on time, also after a restart") {
        RangesBroker broker;
        REQUIRE(broker.create({.retention = year, .any_range = true}));
        CHECK(refused(broker.send("b", year)) == Reason::delay_out_of_range);
        REQUIRE(broker.set({.retention = forever, .any_range = true}));
        CHECK(refused(broker.send("b", year + 1)) == Reason::delay_out_of_range);
        REQUIRE(broker.send("b", year));
        broker.flush();
        REQUIRE(broker.reload());
        broker.now += std::chrono::seconds{year} - 1ms;
        CHECK(broker.take().empty());
        broker.now += 1ms;
        CHECK(broker.take().size() == 1);
    }

    TEST_CASE("ranges: messages for one time come then, in the order of their sends") {
        RangesBroker broker;
        REQUIRE(broker.create({.delay = 600}));
        const auto at = broker.now + 2h + 300ms;
        for (const auto* id : {"a", "b", "a", "c"}) {
            REQUIRE(broker.send_at(at, id));
            broker.now += 1'700ms;
        }
        CHECK(refused(broker.send_at(at + 1ms, "a")) == Reason::dedup_id_used);
        REQUIRE(broker.send_at(broker.now - 1h));
        CHECK(broker.consume(9) == 1);  // a past time also overrides the delay of the queue
        broker.now = at - 1ms;
        CHECK(broker.take().empty());
        broker.now = at;
        CHECK(ids(broker.take()) == std::vector<std::uint64_t>{1, 2, 3});
    }

    TEST_CASE("ranges: a time of delivery has the limits of a delay") {
        RangesBroker broker;
        REQUIRE(broker.create({.retention = 60}));
        CHECK(broker.send_at(broker.now + 59'999ms));
        CHECK(broker.send_at(broker.now + 60s).error().field == "retention");
        REQUIRE(broker.set({.retention = forever, .any_range = true}));
        const auto latest = broker.now + std::chrono::seconds{year};
        CHECK(broker.send_at(latest));
        CHECK(broker.send_at(latest + 1ms).error().field == "deliverTime");
    }

    TEST_CASE("ranges: any_range and a time of delivery survive the log") {
        Send send{"q", 0, {}, {"body"}};
        send.at = stamp_of(1'900'000'000'123);
        std::string sent, set;
        encode(Command{Namespace{1}, send}, sent);
        encode(Command{Namespace{1}, SetQueueAttributes{"q", {.any_range = true}}}, set);
        CHECK(version_of(sent) == jobs_format);
        CHECK(std::get<Send>(decode(sent).value().action).at == send.at);
        CHECK(std::get<SetQueueAttributes>(decode(set).value().action).attributes.any_range);
    }

    TEST_CASE("ranges: dead-letter queues form chains, but no cycles") {
        RangesBroker broker(content_format);
        for (const auto* name : {"a", "b", "c"}) REQUIRE(broker.apply(CreateQueue{name, {}}));
        REQUIRE(broker.link("a", "b"));
        CHECK(refused(broker.link("b", "c", {.sqs_ranges = true})) == Reason::dead_letters);
        REQUIRE(broker.apply(RaiseFormat{jobs_format, {}}));
        CHECK(refused(broker.link("b", "c")) == Reason::dead_letters);
        CHECK(broker.link("b", "c", {.sqs_ranges = true}));
        for (const auto* to : {"a", "b", "c"})
            CHECK(refused(broker.link("c", to, {.any_range = true})) == Reason::dead_letters);
        // A client of the CMQ API can still change a queue of the chain.
        CHECK(broker.link("a", "b", {.visibility_timeout = 5}));
        CHECK(broker.apply(SetQueueAttributes{"b", {.visibility_timeout = 5}}));
    }
}

}  // namespace cmq::broker::test
