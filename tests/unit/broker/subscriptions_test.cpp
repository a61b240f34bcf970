// Subscriptions that change while messages wait for them, and what may wait.
#include <doctest/doctest.h>

#include "api/limits.h"
#include "news.h"

namespace cmq::broker::test {
namespace {

const Endpoint web{Protocol::http, "http://web/", {}}, to_queue{Protocol::queue, "q", {}};

struct Changing : News {
    Changing() { REQUIRE(create()); }

    Outcome send_to(const Endpoint& to) {
        SetSubscription set{"news", "s"};
        set.to = to;
        return apply(set);
    }
    void publish_some(int count) {
        for (int at = 0; at < count; ++at) REQUIRE(publish("x"));
    }
    std::vector<std::uint64_t> receive(std::uint32_t count) {
        const auto taken = in_subscriptions(Receive{"news.s", count});
        REQUIRE(taken);
        std::vector<std::uint64_t> handles;
        for (const auto& each : std::get<Received>(*taken).deliveries)
            handles.push_back(each.handle.value);
        return handles;
    }
    void live(std::chrono::seconds time) {
        for (const auto end = now + time; now < end; now += 11s) settle();
        settle();
    }
    std::int64_t waiting() {
        const auto view = show("s").queue;
        return view.ready + view.in_flight + view.delayed;
    }
};

}  // namespace

TEST_SUITE("unit/broker") {
    SCENARIO("whatever state messages are in, they follow when the endpoint becomes a queue") {
        for (const auto& before : {Endpoint{}, web}) {
            Changing broker;
            REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "s", .to = before}));
            broker.publish_some(5);
            const auto handles = broker.receive(3);
            // One comes back, and one waits for its next try.
            REQUIRE(broker.in_subscriptions(Unreceive{"news.s", {handles[0]}}));
            REQUIRE(broker.in_subscriptions(
                Settle{"news.s", {}, {}, handles[1], 3'600'000, "it is down"}));
            REQUIRE(broker.send_to(to_queue));
            broker.live(22s);
            CHECK(broker.view().ready == 4);
            broker.publish_some(1);
            broker.live(700s);  // the lease of the third one ends
            CHECK(broker.view().ready == 6);
            CHECK(broker.waiting() == 0);
            CHECK(broker.show("s").dropped == 0);
        }
    }

    SCENARIO("a push that fails after the endpoint became a queue goes there at once") {
        for (const std::int64_t retry_after : {3'600'000, -1}) {
            Changing broker;
            REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "s", .to = web}));
            broker.publish_some(1);
            const auto handles = broker.receive(1);
            REQUIRE(broker.send_to(to_queue));
            broker.settle();
            broker.publish_some(1);
            broker.settle();
            CHECK(broker.view().ready == 1);
            REQUIRE(broker.in_subscriptions(
                Settle{"news.s", {}, {}, handles[0], retry_after, "it is down"}));
            broker.settle();
            CHECK(broker.view().ready == 2);
            CHECK(broker.show("s").failure == "");
        }
    }

    SCENARIO("what a consumer had in flight goes to the new queue when it comes back") {
        Changing broker;
        REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "s"}));
        broker.publish_some(3);
        const auto handles = broker.receive(3);
        broker.now += std::chrono::seconds(visibility_timeout.usual - 1);
        REQUIRE(broker.send_to(to_queue));
        broker.settle();
        CHECK(broker.view().ready == 0);
        REQUIRE(broker.in_subscriptions(Unreceive{"news.s", {handles[0]}}));
        broker.settle();
        CHECK(broker.view().ready == 1);
        REQUIRE(broker.in_subscriptions(ChangeVisibility{"news.s", handles[1], 0}));
        broker.settle();
        CHECK(broker.view().ready == 2);
        broker.now += 1s;
        broker.settle();
        CHECK(broker.view().ready == 3);
    }

    SCENARIO("what waits for a queue follows as soon as that is there, or has room") {
        Changing broker;
        REQUIRE(broker.subscribe("s", {}, "q"));
        REQUIRE(broker.apply(DeleteQueue{"q"}));
        broker.publish_some(3);
        broker.now += 11s;
        broker.settle();
        CHECK(broker.show("s").failure == "the queue does not exist");
        REQUIRE(broker.create());
        broker.settle();
        CHECK(broker.view().ready == 3);
        CHECK(broker.waiting() == 0);
        broker.publish_some(1);
        CHECK(broker.view().ready == 4);
    }

    SCENARIO("an endpoint can be named again without its protocol") {
        Changing broker;
        REQUIRE(broker.subscribe("s", {}, "q"));
        CHECK(broker.send_to({Protocol{}, "q", {}}));
        CHECK(refused(broker.send_to({Protocol{}, "other", {}})) == Reason::queue_missing);
        REQUIRE(broker.send_to(web));
        CHECK(refused(broker.send_to({Protocol{}, "q", {}})) == Reason::out_of_range);
        CHECK(broker.send_to({Protocol{}, "http://other/", {}}));
        CHECK(broker.show("s").address == "http://other/");
    }

    SCENARIO("what waited for a queue waits for a web server then, and is lost on no way") {
        Changing broker;
        REQUIRE(broker.subscribe("s", {}, "q"));
        REQUIRE(broker.apply(DeleteQueue{"q"}));
        broker.publish_some(5);
        REQUIRE(broker.send_to(web));
        const auto handles = broker.receive(3);
        REQUIRE(broker.in_subscriptions(
            Settle{"news.s", {}, {handles[1], handles[2]}, handles[0], 60'000, "it is down"}));
        broker.live(100s);
        CHECK(broker.waiting() == 5);
        CHECK(broker.receive(16).size() == 5);
    }

    SCENARIO("the oldest go, one for one, when more messages or bytes wait than may") {
        Changing broker;
        REQUIRE(broker.apply(
            Subscribe{.topic = "news",
                      .name = "s",
                      .attributes = {.max_messages = 100, .max_bytes = backlog_bytes.least}}));
        broker.publish_some(100);
        std::vector<std::uint64_t> handles;
        for (int at = 0; at < 100; ++at) handles.push_back(broker.receive(1)[0]);
        for (std::size_t at = 50; at < 100; ++at)
            REQUIRE(broker.in_subscriptions(DeleteMessages{"news.s", {handles[at]}}));
        broker.publish_some(50);
        CHECK(broker.show("s").dropped == 0);
        broker.publish_some(1);
        CHECK(broker.show("s").dropped == 1);
        const std::string large(60'000, 'x');
        for (int at = 0; at < 50; ++at) REQUIRE(broker.publish(large));
        CHECK(broker.waiting() >= 16);
        CHECK(broker.waiting() <= 17);
        broker.flush();
        REQUIRE(broker.reload());
        REQUIRE(broker.publish(large));
        CHECK(broker.waiting() <= 17);
        SetSubscription less{"news", "s"};
        less.attributes.max_messages = 5;
        REQUIRE(broker.apply(less));
        broker.publish_some(1);
        CHECK(broker.waiting() == 5);
    }

    SCENARIO("a clock that is ahead for a moment ends no subscription and forgets no stream") {
        Changing broker;
        REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "s", .lifetime = 86'400}));
        REQUIRE(broker.apply(Send{"q", 0, {}, {"x"}, {"far", {5}}}));
        const auto before = broker.now;
        const auto ahead = before + std::chrono::days{16};
        REQUIRE(broker.apply(SetTime{ahead, ahead, false}));
        broker.now = ahead;
        broker.settle();
        REQUIRE(broker.apply(Send{"q", 0, {}, {"y"}, {"near", {1}}}));
        REQUIRE(broker.apply(SetTime{broker.now + 1s, before + 1s, false}));
        CHECK(broker.publish("x"));
        REQUIRE(broker.apply(Send{"q", 0, {}, {"x"}, {"far", {5}}}));
        CHECK(broker.view().ready == 2);
    }

    SCENARIO("a queue remembers a thousand clusters that push to it") {
        Changing broker;
        const auto push = [&](std::size_t number) {
            const auto source = "source" + std::to_string(number);
            return broker.apply(Send{"q", 0, {}, {"x"}, {source, {1}}});
        };
        for (std::size_t at = 0; at < streams_max; ++at) REQUIRE(push(at));
        CHECK(refused(push(streams_max)) == Reason::too_many_streams);
        CHECK(push(0));
        broker.now += std::chrono::days{16};
        CHECK(push(streams_max));
    }

    SCENARIO("what goes to another cluster goes one by one") {
        Changing broker;
        const Endpoint far{Protocol::stream, "https://far/q", "id:key"};
        Subscribe command{.topic = "news", .name = "s", .to = far, .attributes = {.parallel = 2}};
        CHECK(refused(broker.apply(command)) == Reason::out_of_range);
        command.to = web;
        REQUIRE(broker.apply(command));
        CHECK(refused(broker.send_to(far)) == Reason::out_of_range);
        SetSubscription set{"news", "s"};
        set.to = far;
        set.attributes.parallel = 1;
        CHECK(broker.apply(set));
    }

    SCENARIO("the secret of a webhook never becomes the key of another cluster") {
        for (const auto& between : {web, to_queue}) {
            Changing broker;
            const Endpoint hook{Protocol::http, "http://web/", "hunter2"};
            REQUIRE(broker.apply(Subscribe{.topic = "news", .name = "s", .to = hook}));
            REQUIRE(broker.send_to(between));
            SetSubscription set{"news", "s"};
            set.to = Endpoint{Protocol::stream, "https://far/q", {}};
            set.attributes.parallel = 1;
            REQUIRE(broker.apply(set));
            CHECK(broker.state->take_push_changes(true).at(0).secret.empty());
            set.secret = "id:key";
            REQUIRE(broker.apply(set));
            CHECK(broker.state->take_push_changes(true).at(0).secret == "id:key");
        }
    }
}

}  // namespace cmq::broker::test
