// Pushing to web servers.
#include <algorithm>

#include "tests/unit/push/world.h"

using namespace cmq;
using namespace cmq::push::test;

namespace {

void publish_numbers(World& world, int count) {
    for (int number = 0; number < count; ++number) world.publish(std::to_string(number));
}

/// Lets all lanes of a subscription grow their receives to the limit, and forgets those pushes.
void warm_up(World& world) {
    publish_numbers(world, 400);
    world.live(1s);
    REQUIRE(world.attempts.size() == 400);
    world.attempts.clear();
}

}  // namespace

TEST_SUITE("unit/push") {
    SCENARIO("messages are pushed in order, and an idle subscription costs no entries") {
        World world;
        world.subscribe();
        for (const auto* body : {"1", "2", "3"}) world.publish(body);
        world.live(1s);
        CHECK(world.pushed() == Bodies{"1", "2", "3"});
        CHECK(world.show().queue.in_flight == 0);
        const auto before = world.index;
        world.live(1h);
        CHECK(world.index - before <= 2);  // housekeeping after what was deleted
        CHECK(world.figures.taken == 3);
    }

    SCENARIO("an endpoint that never answers well is tried until the retention ends") {
        World world;
        world.endpoint = [](const push::Letter& letter) {
            return letter.request.body == "bad" ? status(500) : taken;
        };
        world.subscribe();
        world.publish("bad");
        world.live(999ms);
        CHECK(world.show().failure == "answered with HTTP status 500");
        CHECK(world.show().failed == 1);
        CHECK(world.show().next_attempt == world.began + 1s);
        world.live(1h);
        world.publish("good");
        world.live(25h);
        REQUIRE(world.attempts.size() == 178);
        milliseconds expected{0};
        for (int attempt = 0; attempt < 177; ++attempt) {
            CHECK(world.attempts[attempt].body == "bad");
            CHECK(world.attempts[attempt].at == expected);
            expected += 1s * (1 << std::min(attempt, 9));
        }
        CHECK(world.attempts[176].at == 86'015s);
        CHECK(world.pushed().back() == "good");  // not before
        CHECK(world.show().dropped == 1);
        CHECK(world.show().failure.empty());
        CHECK(world.figures.given_up == 0);
    }

    SCENARIO("a subscription that keeps messages forever outlasts an outage of a week") {
        World world;
        bool is_down = true;
        world.endpoint = [&](const auto&) { return is_down ? status(503) : taken; };
        broker::Subscribe command;
        command.to = {Protocol::http, "http://example.com/hook", {}};
        command.attributes.retention = broker::forever;
        world.subscribe(std::move(command));
        world.publish("kept");
        world.live(168h);
        REQUIRE(world.attempts.size() > 1'000);
        CHECK(world.attempts[1'000].at - world.attempts[999].at == 512s);
        is_down = false;
        world.live(168h + 512s);
        CHECK(world.show().delivered == 1);
        CHECK(world.show().dropped == 0);
    }

    SCENARIO("the other strategy tries three more times, 10 to 20 seconds apart") {
        World world;
        world.endpoint = [](const auto&) { return status(302); };  // redirects are not followed
        world.subscribe(Retry::backoff);
        world.publish("bad");
        world.live(24h);
        REQUIRE(world.attempts.size() == 4);
        for (int attempt = 1; attempt < 4; ++attempt) {
            const auto pause = world.attempts[attempt].at - world.attempts[attempt - 1].at;
            CHECK(pause >= 10s);
            CHECK(pause <= 20s);
        }
        CHECK(world.show().dropped == 1);
    }

    SCENARIO("after a failure the rest goes back without counting") {
        World world;
        int calls = 0;
        world.endpoint = [&](const auto&) { return ++calls == 2 ? status(503) : taken; };
        world.subscribe();
        for (const auto* body : {"1", "2", "3"}) world.publish(body);
        world.live(500ms);
        CHECK(world.pushed() == Bodies{"1", "2"});
        CHECK(world.show().failed == 1);
        world.live(10s);
        CHECK(world.pushed() == Bodies{"1", "2", "2", "3"});
    }

    SCENARIO("with several at once a message that fails holds up nobody") {
        World world;
        world.endpoint = [](const push::Letter& letter) {
            return letter.request.body == "2" ? status(503) : taken;
        };
        world.subscribe(Retry::exponential_decay, 4);
        for (const auto* body : {"1", "2", "3", "4"}) world.publish(body);
        world.live(500ms);
        CHECK(world.pushed() == Bodies{"1", "2", "3", "4"});
        CHECK(world.show().queue.delayed == 1);
    }

    SCENARIO("parallel pushes to a fast server need at most twice the entries of ordered ones") {
        const auto entries = [](std::int64_t parallel, int burst) {
            World world;
            world.subscribe(Retry::exponential_decay, parallel);
            const auto before = world.index;
            for (int sent = burst; sent <= 1'000; sent += burst) {
                publish_numbers(world, burst);
                world.live(milliseconds{sent});
            }
            CHECK(world.show().delivered == 1'000);
            CHECK(world.attempts.size() == 1'000);
            return world.index - before - 1'000;
        };
        for (const int burst : {10, 1'000})
            for (const int parallel : {2, 8})
                CHECK(entries(parallel, burst) <= 2 * entries(1, burst));
    }

    SCENARIO("a slow server gets its requests side by side") {
        World world;
        world.latency = 100ms;
        world.subscribe(Retry::exponential_decay, 4);
        publish_numbers(world, 12);
        world.live(1s);
        REQUIRE(world.attempts.size() == 12);
        for (int number = 0; number < 12; ++number)
            CHECK(world.attempts[number].at == 100ms * (number / 4));
    }

    SCENARIO("a fast server that turns slow gets its requests side by side, and each only once") {
        World world;
        world.subscribe(Retry::exponential_decay, 4);
        warm_up(world);
        world.latency = 10s;
        publish_numbers(world, 40);
        world.live(1'100ms);
        CHECK(world.attempts.size() == 4);
        CHECK(world.show().queue.in_flight == 4);
        world.live(102s);
        CHECK(world.attempts.size() == 40);
        CHECK(world.show().delivered == 440);

        publish_numbers(world, 4);  // The receives have shrunk to one message.
        world.live(102s);
        CHECK(world.attempts.size() == 44);
    }

    SCENARIO("a request that hangs within a batch holds up no other message") {
        World world;
        world.subscribe(Retry::exponential_decay, 2);
        warm_up(world);
        world.endpoint = [&](const push::Letter& letter) {
            world.latency = letter.request.body == "5" ? 10s : 0s;
            return taken;
        };
        publish_numbers(world, 16);
        world.live(1'100ms);
        CHECK(world.show().delivered == 415);
        world.live(12s);
        CHECK(world.show().delivered == 416);
        CHECK(world.attempts.size() == 16);
    }

    SCENARIO("a message that a parallel push received but did not try keeps all its attempts") {
        for (const auto latency : {0ms, 100ms}) {
            World world;
            world.subscribe(Retry::backoff, 4);
            warm_up(world);
            world.latency = latency;
            world.endpoint = [](const auto&) { return status(503); };
            publish_numbers(world, 20);
            world.live(1h);
            for (int number = 0; number < 20; ++number)
                CHECK(std::ranges::count(world.pushed(), std::to_string(number)) == 4);
            CHECK(world.show().dropped == 20);
        }
    }

    SCENARIO("the next leader goes on where the last one stopped") {
        World world;
        world.subscribe();
        for (const auto* body : {"1", "2"}) world.publish(body);
        world.push.hear({true, world.state->take_push_changes(true)});
        (void)world.state->take_push_changes();
        while (world.attempts.empty()) {
            world.serve_parked();
            const auto task = std::move(world.tasks.front());
            world.tasks.pop_front();
            task();
        }
        // Its answer never comes.
        world.tasks.clear();
        world.push.hear({true, {}});
        CHECK(world.show().queue.in_flight == 2);
        world.push.hear({true, world.state->take_push_changes(true)});
        world.live(1s);
        CHECK(world.pushed() == Bodies{"1", "1", "2"});
        CHECK(world.show().queue.in_flight + world.show().queue.ready == 0);
    }

    SCENARIO("a subscription that is deleted while its message is pushed costs nothing more") {
        World world;
        world.subscribe();
        world.endpoint = [&](const push::Letter&) {
            CHECK(world.apply(broker::Unsubscribe{"news", "web"}));
            return taken;
        };
        world.publish("1");
        world.live(1s);
        const auto entries = world.index;
        world.live(1h);
        CHECK(world.index == entries);
    }

    SCENARIO("what was taken a second ago does not come again, and a retreat leaves nothing open") {
        World world;
        world.subscribe();
        for (int number = 0; number < 10; ++number) world.publish(std::to_string(number));
        world.endpoint = [&](const push::Letter&) {
            world.now += 400ms;
            if (world.attempts.size() == 8) world.push.retire();
            return taken;
        };
        world.live(10s);
        CHECK(world.attempts.size() == 8);
        CHECK(world.push.is_retired());
        CHECK(world.show().queue.ready == 2);
        CHECK(world.show().queue.in_flight == 0);
    }

    SCENARIO("what found no connection was not tried") {
        World world;
        world.subscribe(Retry::backoff);
        int busy = 10;
        world.endpoint = [&](const push::Letter&) -> Answer {
            if (busy-- > 0) return fail(Code::throttled, "no connection was free");
            return taken;
        };
        world.publish("1");
        world.live(1s);
        CHECK(world.attempts.size() == 11);
        CHECK(world.show().dropped == 0);
        CHECK(world.figures.failed == 0);
    }

    SCENARIO("a new endpoint gets what waits; none gets what comes after the end") {
        World world;
        world.endpoint = [](const push::Letter& letter) {
            return letter.endpoint.host == "example.com" ? status(500) : taken;
        };
        world.subscribe();
        world.publish("1");
        world.live(1ms);
        REQUIRE(world.apply(
            broker::SetSubscription{"news",
                                    "web",
                                    {},
                                    {},
                                    broker::Endpoint{Protocol::http, "http://other/", {}},
                                    {},
                                    {},
                                    {}}));
        world.live(5s);
        CHECK(world.pushed() == Bodies{"1", "1"});
        CHECK(world.show().failure.empty());
        REQUIRE(world.apply(broker::Unsubscribe{"news", "web"}));
        world.live(10s);
        CHECK(world.parked.empty());
    }
}
