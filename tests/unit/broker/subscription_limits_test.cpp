// Limits on the size and age of the messages that wait for a subscription.
#include <doctest/doctest.h>

#include <map>
#include <random>

#include "api/limits.h"
#include "broker/repair/audit.h"
#include "news.h"

namespace cmq::broker::test {
namespace {

constexpr auto one_mebibyte = static_cast<std::size_t>(backlog_bytes.least);

struct Limited : Broker {
    explicit Limited(std::int64_t max_bytes, FormatVersion format = latest_format) {
        REQUIRE(apply(RaiseFormat{format, {}}));
        REQUIRE(apply(
            CreateTopic{"news", {.max_message_bytes = max_message_bytes.most}, FilterType::tags}));
        REQUIRE(
            apply(Subscribe{.topic = "news", .name = "s", .attributes = {.max_bytes = max_bytes}}));
    }

    MessageId publish(std::size_t bytes) {
        const std::string body(bytes, 'x');
        const auto sent = apply(Publish{"news", {}, {}, {body}});
        REQUIRE(sent);
        return std::get<Sent>(*sent).first;
    }
    Outcome on_waiting(Action action) {
        const auto own = std::exchange(space, space_of(space, Kind::subscription));
        auto outcome = apply(std::move(action));
        space = own;
        return outcome;
    }
    Delivery lease() {
        const auto taken = on_waiting(Receive{"news.s", 1});
        REQUIRE(taken);
        return std::get<Received>(*taken).deliveries[0];
    }
    void acknowledge(const Delivery& delivery) {
        REQUIRE(on_waiting(DeleteMessages{"news.s", {delivery.handle.value}}));
    }
    SubscriptionView show() {
        return std::get<SubscriptionView>(
            *state->ask(Query{space, GetSubscription{"news", "s"}}, now));
    }
    std::size_t waiting() {
        const auto queue = show().queue;
        return static_cast<std::size_t>(queue.ready + queue.in_flight + queue.delayed);
    }
    void restart() {
        flush();
        const auto hash = state->hash();
        REQUIRE(reload());
        CHECK(state->hash() == hash);
        const auto found = audit(7, rows, options, [](LogIndex) { return true; });
        CHECK_MESSAGE(found, found.error().message);
    }
};

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("max-size does not count what was delivered behind a message that is stuck") {
        Limited broker(backlog_bytes.least);
        broker.publish(10);
        (void)broker.lease();
        for (int round = 0; round < 100; ++round) {
            broker.publish(50'000);
            broker.acknowledge(broker.lease());
        }
        CHECK(broker.show().dropped == 0);
        broker.publish(one_mebibyte - 10);
        CHECK(broker.show().dropped == 0);
        broker.publish(1);
        CHECK(broker.show().dropped == 1);
        CHECK(broker.waiting() == 2);
    }

    SCENARIO("max-size does not count what was delivered before it was lowered, or purged") {
        Limited broker(backlog_bytes.usual);
        for (int round = 0; round < 30; ++round) {
            broker.publish(50'000);
            broker.acknowledge(broker.lease());
        }
        broker.publish(50'000);
        SetSubscription lower{"news", "s"};
        lower.attributes.max_bytes = backlog_bytes.least;
        REQUIRE(broker.apply(lower));
        broker.publish(900'000);
        CHECK(broker.waiting() == 2);
        REQUIRE(broker.on_waiting(ClearQueue{"news.s"}));
        broker.publish(500'000);
        broker.publish(500'000);
        CHECK(broker.waiting() == 2);
        CHECK(broker.show().dropped == 0);
    }

    SCENARIO("max-size drops exactly what a model drops, whatever the order of deletes") {
        for (unsigned seed = 1; seed <= 3; ++seed) {
            CAPTURE(seed);
            std::mt19937 random(seed);
            Limited broker(backlog_bytes.least);
            std::map<MessageId, std::size_t> sizes;
            std::map<MessageId, Delivery> leased;
            std::size_t total = 0, dropped = 0;
            for (int step = 0; step < 1'500; ++step) {
                const auto choice = random() % 10;
                if (choice < 5) {
                    const std::size_t bytes = 1 + random() % (random() % 30 == 0 ? 400'000 : 2'000);
                    sizes[broker.publish(bytes)] = bytes;
                    for (total += bytes; total > one_mebibyte; ++dropped) {
                        leased.erase(sizes.begin()->first);
                        total -= sizes.extract(sizes.begin()).mapped();
                    }
                } else if (choice < 8 && leased.size() < sizes.size()) {
                    const auto delivery = broker.lease();
                    leased[delivery.id] = delivery;
                } else if (!leased.empty()) {
                    const auto place = static_cast<std::ptrdiff_t>(random() % leased.size());
                    const auto delivery = leased.extract(std::next(leased.begin(), place)).mapped();
                    broker.acknowledge(delivery);
                    total -= sizes.extract(delivery.id).mapped();
                }
                if (step % 300 == 0) broker.restart();
                REQUIRE(broker.waiting() == sizes.size());
                REQUIRE(broker.show().dropped == dropped);
            }
            CHECK(dropped > 0);
        }
    }

    SCENARIO("max-size holds across the rise of the format") {
        Limited broker(backlog_bytes.least, skip_format);
        for (int round = 0; round < 30; ++round) broker.publish(60'000);
        CHECK(broker.waiting() == 17);
        broker.restart();
        for (const auto table : {Table::block, Table::queue, Table::subscription})
            for (const auto& row : broker.rows.scan(table))
                CHECK(static_cast<unsigned char>(row.value->front()) <= skip_format.value);
        REQUIRE(broker.apply(RaiseFormat{push_format, {}}));
        for (int round = 0; round < 30; ++round) broker.publish(60'000);
        broker.restart();
        CHECK(broker.waiting() == 17);
        CHECK(broker.show().dropped == 43);
    }

    SCENARIO("expired messages become dead letters, once the format allows it") {
        constexpr std::uint64_t count = 2'400;  // more than one tick moves
        for (const auto format : {shard_format, ledger_format}) {
            Limited broker(backlog_bytes.usual, shard_format);
            REQUIRE(broker.create({.max_messages = count - 1, .any_range = true}));
            REQUIRE(broker.apply(
                SetSubscription{.topic = "news",
                                .name = "s",
                                .attributes = {.max_receives = 5, .dead_letters = "q"}}));
            for (auto left = count; left > 0; --left) broker.publish(1);
            REQUIRE(broker.apply(RaiseFormat{format, {}}));
            const bool keeps = format == ledger_format;
            CHECK(broker
                      .apply(CreateQueue{
                          "aged",
                          {.max_age = retention.usual, .dead_letters = "q", .any_range = true}})
                      .has_value() == keeps);
            broker.now += 24h - 1s;
            broker.settle();
            CHECK(broker.waiting() == count);
            broker.now += 1s;
            if (keeps) CHECK(broker.show().dropped == 0);  // before any tick
            broker.settle();
            CHECK(broker.show().dropped == (keeps ? 0 : count));
            broker.restart();
            broker.now += 1h;
            broker.settle();
            CHECK(broker.waiting() == (keeps ? 1 : 0));
            broker.consume(1);
            broker.now += 10s;
            broker.settle();
            CHECK(broker.show().dead_lettered == (keeps ? count : 0));
        }
    }

    SCENARIO("only format 16 drops what waited for a queue whose delay exceeds its retention") {
        for (const auto format : {shard_format, ledger_format, successor_format}) {
            Limited broker(backlog_bytes.usual, skip_format);
            AttributeChanges delayed{.retention = 60};
            delayed.delay = 90;
            REQUIRE(broker.create(delayed));
            broker.publish(1);
            REQUIRE(broker.apply(RaiseFormat{format, {}}));
            REQUIRE(broker.apply(SetSubscription{
                .topic = "news", .name = "s", .to = Endpoint{Protocol::queue, "q", {}}}));
            broker.settle();
            CHECK(broker.view().ready == (format == ledger_format ? 0 : 1));
        }
    }

    SCENARIO("a redrive policy of SNS takes what waited too long, or is too large by then") {
        Limited broker(backlog_bytes.usual);
        REQUIRE(broker.create({.max_messages = 1, .any_range = true}));
        REQUIRE(broker.apply(CreateQueue{"dead", {}}));
        REQUIRE(broker.apply(
            SetSubscription{.topic = "news",
                            .name = "s",
                            .to = Endpoint{Protocol::queue, "q", {}},
                            .attributes = {.redrive_queue = "dead", .sns_rules = true}}));
        const auto pass = [&broker](std::chrono::hours time) {
            broker.restart();
            broker.now += time;
            broker.settle();
        };
        broker.publish(1);
        broker.publish(1);
        pass(24h);
        CHECK(broker.show().dead_lettered == 1);

        const std::string large(2'000, 'x');
        broker.publish(large.size());
        Publish notification{"news", {}, {}, {large, large}};
        notification.has_envelope = true;
        REQUIRE(broker.apply(notification));
        REQUIRE(broker.set(
            {.max_messages = 2, .max_message_bytes = 1'024, .any_range = true, .sqs_sizes = true}));
        pass(1h);
        CHECK(broker.show().dead_lettered == 2);
        CHECK(broker.view().ready == 2);

        REQUIRE(broker.apply(DeleteQueue{"dead"}));
        broker.publish(1);
        pass(24h);
        CHECK(broker.show().dropped == 1);
    }

    SCENARIO("a redrive policy of SNS takes what waited for a queue that is deleted") {
        Limited broker(backlog_bytes.usual);
        REQUIRE(broker.create({.max_messages = 1, .any_range = true}));
        REQUIRE(broker.apply(CreateQueue{"dead", {}}));
        SetSubscription link{
            .topic = "news", .name = "s", .to = Endpoint{Protocol::queue, "q", {}}};
        link.attributes.redrive_queue = "dead";
        link.attributes.sns_rules = true;
        REQUIRE(broker.apply(link));
        for (int count = 0; count < 3; ++count) broker.publish(1);
        REQUIRE(broker.apply(DeleteQueue{"q"}));
        broker.settle();
        CHECK(broker.show().dead_lettered == 2);
        CHECK(broker.show().dropped == 0);
    }

    SCENARIO("messages that expire count as dropped, once the format allows it") {
        for (const auto format : {skip_format, push_format, latest_format}) {
            const std::uint64_t each = format >= push_format ? 1 : 0;
            Limited broker(backlog_bytes.usual, format);
            for (int round = 0; round < 3; ++round) broker.publish(10);
            broker.acknowledge(broker.lease());
            broker.now += 1h;
            broker.publish(10);
            broker.now += 23h + 1s;
            broker.settle();
            CHECK(broker.waiting() == 1);
            CHECK(broker.show().dropped == 2 * each);
            broker.now += 1h;
            if (format == latest_format) CHECK(broker.show().dropped == 3);  // before any tick
            CHECK_FALSE(broker.on_waiting(Receive{"news.s", 1}));
            broker.restart();
            CHECK(broker.show().dropped == 3 * each);
        }
    }
}

}  // namespace cmq::broker::test
