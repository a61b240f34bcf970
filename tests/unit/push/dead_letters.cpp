// What follows a failed push: Retry-After, final statuses, and dead letters.
#include "base/text.h"
#include "push/retrying.h"
#include "tests/unit/push/world.h"

using namespace cmq;
using namespace cmq::push::test;

namespace {

Answer asks_to_wait(std::string value) {
    return net::HttpClient::Response{503, "", "", std::move(value)};
}

/// The endpoint takes every message but "bad". The queue "q" is for dead letters.
struct Rejecting : World {
    explicit Rejecting(const broker::SubscriptionChanges& attributes,
                       Retry retry = Retry::exponential_decay) {
        REQUIRE(create());
        broker::Subscribe command;
        command.to = {Protocol::http, "http://example.com/hook", {}};
        command.attributes = attributes;
        command.retry = retry;
        subscribe(std::move(command));
        endpoint = [this](const push::Letter& letter) {
            return letter.request.body == "bad" ? refusal : taken;
        };
        publish("bad");
        publish("good");
    }
    broker::Origin only_dead_letter() {
        const auto letters = take();
        REQUIRE(letters.size() == 1);
        REQUIRE(letters[0].origin);
        return *letters[0].origin;
    }

    Answer refusal = status(500);
};

broker::SubscriptionChanges dead_after(std::int64_t attempts) {
    return {.max_receives = attempts, .dead_letters = "q"};
}

}  // namespace

TEST_SUITE("unit/push") {
    SCENARIO("a message that uses up its attempts is a dead letter, and the next one follows") {
        Rejecting world(dead_after(3));
        world.live(3s);
        CHECK(world.pushed() == Bodies{"bad", "bad", "bad", "good"});
        const auto origin = world.only_dead_letter();
        CHECK(origin.queue == "news.web");
        CHECK(origin.receives == 3);
        CHECK(origin.reason == "HTTP 500");
        CHECK(world.show().dead_lettered == 1);
        CHECK(world.show().delivered == 1);
        CHECK(world.show().dropped == 0);
        CHECK(world.figures.given_up == 0);
    }

    SCENARIO("attempts beyond the schedule's own are its longest pause apart") {
        Rejecting world(dead_after(6), Retry::backoff);
        world.live(1h);
        REQUIRE(world.attempts.size() == 7);
        CHECK(world.attempts[5].at - world.attempts[4].at == 20s);
        CHECK(world.only_dead_letter().receives == 6);
    }

    SCENARIO("a dead letter says what kind of failure it met last") {
        const std::pair<Answer, const char*> failures[] = {
            {status(302), "HTTP 302"},
            {fail(Code::unknown_outcome, "lost the connection to http://a: no answer in time"),
             "timeout"},
            {fail(Code::unreachable, "cannot connect to http://a: timed out"), "timeout"},
            {fail(Code::unreachable,
                  "cannot connect to http://a: timed out; the broker ignores "
                  "http_proxy: set push.proxy in its cmq.yaml"),
             "timeout"},
            {fail(Code::unreachable, "cannot connect to http://a: Connection refused"),
             "connection error: Connection refused"}};
        for (const auto& failure : failures) {
            Rejecting world(dead_after(2));
            world.live(500ms);
            world.refusal = failure.first;
            world.live(1s);
            CHECK(world.only_dead_letter().reason == failure.second);
        }
    }

    SCENARIO("a dead-letter queue that is added later takes the message that blocks the rest") {
        Rejecting world({});
        world.live(10s);
        REQUIRE(world.attempts.size() == 4);
        broker::SetSubscription set{"news", "web"};
        set.attributes = dead_after(3);
        REQUIRE(world.apply(set));
        world.live(12s);
        CHECK(world.pushed() == Bodies{"bad", "bad", "bad", "bad", "good"});
        CHECK(world.only_dead_letter().reason == "answered with HTTP status 500");
    }

    SCENARIO("a 4xx status is final only if that is asked for, and never 407, 408 or 429") {
        for (const int code : {399, 400, 404, 407, 408, 422, 429, 499, 500})
            for (const bool is_on : {false, true}) {
                CAPTURE(code);
                auto attributes = dead_after(5);
                attributes.final_4xx = is_on;
                Rejecting world(attributes);
                world.refusal = status(code);
                world.live(1min);
                const bool is_final =
                    is_on && (code == 400 || code == 404 || code == 422 || code == 499);
                CHECK(world.only_dead_letter().receives == (is_final ? 1U : 5U));
            }
    }

    SCENARIO("without a dead-letter queue, a final status drops the message") {
        Rejecting world({.final_4xx = true});
        world.refusal = status(410);
        world.live(1ms);
        CHECK(world.pushed() == Bodies{"bad", "good"});
        CHECK(world.show().dropped == 1);
        CHECK(world.figures.given_up == 1);
    }

    SCENARIO("while the dead-letter queue is full, nothing is dropped") {
        for (const int code : {422, 500}) {
            auto attributes = dead_after(2);
            attributes.final_4xx = true;
            Rejecting world(attributes, Retry::backoff);
            world.refusal = status(code);
            REQUIRE(world.set({.max_messages = 1, .any_range = true}));
            REQUIRE(world.send());
            world.live(5min);
            CHECK(world.attempts.size() <= 31);
            CHECK(world.pushed().back() == "bad");
            REQUIRE(world.consume(1) == 1);
            world.live(5min + 11s);
            CHECK(world.pushed().back() == "good");
            CHECK(world.only_dead_letter().reason == "HTTP " + std::to_string(code));
            CHECK(world.show().dropped == 0);
        }
    }

    SCENARIO("Retry-After lengthens the pause, up to the longest of the schedule") {
        const std::pair<const char*, milliseconds> pauses[] = {
            {"30", 30s},
            {"512", 512s},
            {"513", 512s},
            {"99999999999999999999999", 512s},
            {"0", 1s},
            {"-5", 1s},
            {"2.5", 1s},
            {"soon", 1s},
            {"", 1s},
            {"Tue, 14 Nov 2023 22:14:20 GMT", 60s},  // The world begins a minute earlier.
            {"Tuesday, 14-Nov-23 22:14:20 GMT", 60s},
            {"Tue Nov 14 22:14:20 2023", 60s},
            {"Tue, 14 Nov 2023 22:13:00 GMT", 1s},
            {"Fri, 31 Dec 2100 23:59:59 GMT", 512s}};
        for (const auto& pause : pauses) {
            CAPTURE(std::string(pause.first));
            Rejecting world({});
            world.refusal = asks_to_wait(pause.first);
            world.live(10min);
            CHECK(world.attempts.at(1).at == pause.second);
        }
        Rejecting world({}, Retry::backoff);
        world.refusal = asks_to_wait("3600");
        world.live(1h);
        CHECK(world.attempts.at(3).at == 60s);
        CHECK(world.show().dropped == 1);
    }
}
