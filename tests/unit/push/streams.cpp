// Pushing to a queue of another cluster: each message takes effect once, whatever gets lost.
#include "protocol/http_actions.h"
#include "tests/unit/push/world.h"

using namespace cmq;
using namespace cmq::push::test;

namespace {

constexpr auto nobody = Code::unavailable;

/// The other cluster, as far as a source can tell.
struct Far : broker::test::Broker {
    Far() {
        REQUIRE(apply(broker::RaiseFormat{broker::latest_format, {}}));
        REQUIRE(create({.max_message_bytes = 1'024}));
    }

    Answer answer(const push::Letter& letter) {
        const auto& request = letter.request;
        HeaderFields headers;
        for (const auto& [name, value] : request.headers) headers.add(name, value);
        auto parsed =
            protocol::parse({request.method, request.target, "", "far", request.body, &headers});
        REQUIRE(parsed);
        const auto call = protocol::decode(*parsed, space);
        REQUIRE(call);
        const auto& action = std::get<broker::Command>(call->what).action;
        auto outcome = apply(action);
        if (outcome) keep(std::get<broker::Send>(action), std::get<broker::Sent>(*outcome));
        const auto json = protocol::encode(*parsed, {std::move(outcome), {}}, {"1", {}});
        return net::HttpClient::Response{200, "application/json", json};
    }
    /// What it had before are the first ones.
    void keep(const broker::Send& send, const broker::Sent& sent) {
        for (auto at = send.bodies.size() - sent.count; at < send.bodies.size(); ++at)
            kept.emplace_back(send.bodies[at]);
    }

    Bodies kept;
};

struct Stream : World {
    Stream() {
        broker::Subscribe command;
        command.to = {Protocol::stream, "https://far/q", "id:key"};
        subscribe(std::move(command));
        endpoint = [this](const push::Letter& letter) { return far.answer(letter); };
    }
    Bodies publish_many(int count) {
        Bodies all;
        for (int number = 0; number < count; ++number)
            publish(all.emplace_back(std::to_string(number)));
        return all;
    }

    Far far;
};

}  // namespace

TEST_SUITE("unit/push") {
    SCENARIO("a redriven dead letter is not mistaken for one that the other cluster has seen") {
        Stream world;
        REQUIRE(world.create());
        broker::SetSubscription set{"news", "web"};
        set.attributes = {.max_receives = 3, .dead_letters = "q"};
        REQUIRE(world.apply(set));
        const std::string large(2'000, 'x');
        world.publish(large);
        world.publish("small");
        world.live(1s);
        CHECK(world.far.kept == Bodies{"small"});
        CHECK(world.view().ready == 1);
        REQUIRE(world.far.set({.max_message_bytes = 4'096}));
        REQUIRE(world.apply(broker::MoveMessages{"q"}));
        world.live(2s);
        CHECK(world.far.kept == Bodies{"small", large});
    }

    SCENARIO("a queue of another cluster gets each message once, through an outage of an hour") {
        Stream stream;
        bool is_away = true;
        stream.endpoint = [&](const push::Letter& letter) {
            return is_away ? Answer(fail(nobody, "no route to host")) : stream.far.answer(letter);
        };
        const auto published = stream.publish_many(100);
        stream.live(1h);
        CHECK(stream.far.kept.empty());
        CHECK(stream.show().failure == "no route to host");
        CHECK(stream.attempts.size() > 360);  // ten seconds apart
        CHECK(stream.attempts.size() < 370);
        is_away = false;
        stream.live(1h + 10s);
        CHECK(stream.far.kept == published);
        CHECK(stream.show().queue.ready == 0);
        CHECK(stream.show().dropped == 0);
    }

    SCENARIO("a queue that is smaller than a batch gets all messages, as it has room") {
        Stream stream;
        REQUIRE(stream.far.set({.max_messages = 3, .any_range = true}));
        stream.endpoint = [&](const push::Letter& letter) { return stream.far.answer(letter); };
        const auto published = stream.publish_many(6);
        stream.live(1min);
        CHECK(stream.far.kept.size() == 3);
        CHECK(stream.far.consume(3) == 3);
        stream.live(2min);
        CHECK(stream.far.kept == published);
    }

    SCENARIO("answers that get lost repeat nothing") {
        Stream stream;
        int calls = 0;
        stream.endpoint = [&](const push::Letter& letter) {
            auto answer = stream.far.answer(letter);
            return ++calls % 3 == 0 ? answer : Answer(fail(nobody, "connection reset"));
        };
        const auto published = stream.publish_many(50);
        stream.live(1h);
        CHECK(calls > 10);
        CHECK(stream.far.kept == published);
    }

    SCENARIO("what the other queue rejects waits until that queue takes it") {
        Stream stream;
        const std::string large(2'000, 'x');
        for (const auto& body : {std::string("1"), large, std::string("2")}) stream.publish(body);
        stream.live(1h);
        CHECK(stream.far.kept == Bodies{"1"});
        REQUIRE(stream.far.set({.max_message_bytes = 4'096}));
        stream.live(1h + 10s);
        CHECK(stream.far.kept == Bodies{"1", large, "2"});
        CHECK(stream.show().dropped == 0);
    }

    SCENARIO("what is too much at once goes one by one, and is never given up") {
        Stream world;
        int small = 0;
        world.endpoint = [&](const push::Letter& letter) {
            const bool is_one = letter.request.body.find("msgBody.1") == std::string::npos;
            if (!is_one || small++ == 0) return status(413);
            return world.far.answer(letter);
        };
        const auto all = world.publish_many(20);
        world.live(10s);
        CHECK(world.far.kept == all);
        CHECK(world.show().dropped == 0);
    }

    SCENARIO("a queue that is missing there may come back") {
        Stream stream;
        REQUIRE(stream.far.apply(broker::DeleteQueue{"q"}));
        stream.publish("1");
        stream.live(1h);
        CHECK(stream.show().dropped == 0);
        REQUIRE(stream.far.create());
        stream.live(1h + 10s);
        CHECK(stream.far.kept == Bodies{"1"});
    }
}
