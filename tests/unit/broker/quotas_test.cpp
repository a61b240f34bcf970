// The usage of a namespace, and its quotas of queues, topics and stored bytes.
#include <doctest/doctest.h>

#include "comparison.h"

namespace cmq::broker::test {
namespace {

/// A broker with the queue "q".
class BrokerWithQuotas : public Broker {
public:
    explicit BrokerWithQuotas(FormatVersion format = tenant_format) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        REQUIRE(create());
    }
    void limit(const Quotas& quotas) {
        std::uint32_t slot = 0;
        const Command command{space, SetNamespace{"1", {}, quotas}, owner_caller()};
        REQUIRE(state->apply(command, now, LogIndex{++index}, slot));
    }
    std::uint64_t bytes() {
        settle();
        return usage_in(*state, now).stored_bytes;
    }
    bool is_refused_early(const Action& action) {
        std::string encoded;
        encode(Command{space, action}, encoded);
        return state->exceeds_quota(encoded);
    }
};

bool is_over_quota(const Outcome& outcome, Reason reason) {
    return refused(outcome) == reason && outcome.error().field == "quota";
}

}  // namespace

TEST_SUITE("unit/broker") {
    TEST_CASE("random commands under a quota give what the model gives") {
        for (const std::uint64_t seed : {1U, 5U, 7U}) {
            CAPTURE(seed);
            CHECK(Comparison(seed, Planted::none).differs_under_quota(800) == "");
        }
    }

    SCENARIO("queues and topics are limited apart, and only in their own namespace") {
        BrokerWithQuotas broker;
        broker.limit({.queues = 2, .topics = 1});
        CHECK(broker.apply(CreateQueue{"second", {.query_interval = 5}}));
        CHECK(is_over_quota(broker.apply(CreateQueue{"third", {}}), Reason::too_many_queues));
        CHECK(refused(broker.create()) == Reason::queue_exists);
        CHECK(broker.apply(CreateTopic{"news", {}}));
        CHECK(broker.apply(Subscribe{.topic = "news", .name = "all"}));
        CHECK(is_over_quota(broker.apply(CreateTopic{"more", {}}), Reason::too_many_topics));
        CHECK(broker.apply(DeleteQueue{"second"}));
        CHECK(broker.apply(CreateQueue{"third", {}}));
        broker.space = Namespace{2};
        for (const auto* name : {"a", "b", "c"}) CHECK(broker.apply(CreateQueue{name, {}}));
    }

    SCENARIO("a batch fits whole or not at all, and attributes count for each message") {
        BrokerWithQuotas broker;
        broker.limit({.stored_bytes = 20});
        Send send{"q", 0, {}, {"a", "bcd"}};
        send.properties.attributes = {{"k", "12345678"}};
        CHECK(broker.is_refused_early(send));
        CHECK(is_over_quota(broker.apply(send), Reason::queue_full));
        CHECK(broker.bytes() == 0);
        send.properties.attributes = {{"k", "1234567"}};
        CHECK_FALSE(broker.is_refused_early(send));
        CHECK(broker.apply(send));
        CHECK(broker.bytes() == 20);
        CHECK(broker.consume(1) == 1);
        CHECK(broker.bytes() == 11);
    }

    SCENARIO("a full namespace still answers a repeated send, and names other faults") {
        BrokerWithQuotas broker;
        broker.limit({.stored_bytes = 4});
        CHECK(broker.send("body", 0, "once"));
        CHECK_FALSE(broker.is_refused_early(Send{"q", 0, "once", {"body"}}));
        CHECK(broker.send("body", 0, "once"));
        CHECK(broker.is_refused_early(Send{"q", 0, "other", {"body"}}));
        CHECK_FALSE(broker.is_refused_early(Send{"missing", 0, {}, {"body"}}));
        CHECK_FALSE(broker.is_refused_early(Send{"q", 0, {}, {"body", ""}}));
    }

    SCENARIO("each copy of a published message counts, wherever it waits") {
        BrokerWithQuotas broker;
        REQUIRE(broker.apply(CreateTopic{"news", {}}));
        REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "pulled"}));
        Subscribe queued{.topic = "news", .name = "queued"};
        queued.to = {Protocol::queue, "q", {}};
        REQUIRE(broker.apply(queued));
        broker.limit({.stored_bytes = 15});
        const Publish publish{"news", {}, {}, {"12345"}};
        CHECK(broker.apply(publish));
        CHECK(broker.bytes() == 10);
        CHECK(is_over_quota(broker.apply(publish), Reason::queue_full));
        CHECK(broker.is_refused_early(Publish{"news", {}, {}, {"123456"}}));
        REQUIRE(broker.apply(Unsubscribe{"news", "pulled"}));
        CHECK(broker.bytes() == 5);
        REQUIRE(broker.apply(DeleteQueue{"q"}));
        CHECK(broker.bytes() == 0);
    }

    SCENARIO("a transaction counts from its send, and a lower quota does not stop its commit") {
        BrokerWithQuotas broker;
        broker.space = space_of(broker.space, Kind::transaction);
        const auto sent = broker.send_many(2);
        REQUIRE(sent);
        broker.space = Namespace{1};
        CHECK(broker.bytes() == 8);
        broker.limit({.stored_bytes = 0});
        const auto first = std::get<Sent>(*sent).first.value;
        CHECK(broker.apply(EndTransactions{"q", {first}, {first + 1}}));
        CHECK(broker.bytes() == 4);
        CHECK(broker.consume(2) == 1);
        CHECK(broker.bytes() == 0);
    }

    SCENARIO("messages from before the upgrade count as empty, beside later ones in their block") {
        BrokerWithQuotas broker(amazon_format);
        REQUIRE(broker.send_many(3));
        REQUIRE(broker.apply(RaiseFormat{tenant_format, {}}));
        REQUIRE(broker.send("new"));
        broker.flush();
        REQUIRE(broker.reload());
        CHECK(broker.consume(3) == 3);
        CHECK(broker.bytes() == 3);
        CHECK(broker.consume(1) == 1);
        CHECK(broker.bytes() == 0);
    }
}

}  // namespace cmq::broker::test
