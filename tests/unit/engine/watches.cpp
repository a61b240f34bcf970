// Watches: every message is read, or the watcher is told that some were missed.

#include "engine/serve/watches.h"

#include <doctest/doctest.h>

#include "api/limits.h"
#include "tests/unit/engine/world.h"

namespace cmq::engine {

namespace {

void create_orders(World& world, std::int64_t rewind = 0) {
    broker::AttributeChanges attributes;
    attributes.max_message_bytes = broker::max_message_bytes.most;
    attributes.rewind = rewind;
    world.put(broker::CreateQueue{"orders", attributes});
    world.settle();
}

void send_orders(World& world, std::size_t count, const std::string& body) {
    for (std::size_t at = 0; at < count; ++at) world.put(one(body));
    world.settle();
}

void delete_orders(World& world) {
    while (true) {
        const auto ticket = world.put(broker::Receive{"orders", 16}, std::chrono::seconds{0});
        world.settle();
        const auto& outcome = world.answer(ticket).outcome;
        if (!outcome) return;
        broker::DeleteMessages command{"orders", {}};
        for (const auto& delivery : std::get<broker::Received>(*outcome).deliveries)
            command.handles.push_back(delivery.handle.value);
        world.put(command);
        world.settle();
    }
}

/// A client of one watch. Its reads return the first byte of each body, and "!" for a gap.
struct WatchClient {
    explicit WatchClient(World& its_world) : world(its_world), first_page(page()) {}

    std::string page() {
        const auto ticket = world.ask(question);
        world.settle();
        const auto& answer = world.answer(ticket);
        is_done = true;
        if (!answer.outcome) {
            REQUIRE(answer.outcome.error().reason == broker::Reason::watch_gap);
            cause = answer.outcome.error().field;
            return "!";
        }
        const auto& watched = std::get<broker::Watched>(*answer.outcome);
        auto cursor = watched.cursor;
        cursor.next = watched.page.next.value_or(0);
        question.cursor = cursor;
        is_done = cursor.next >= watched.end;
        std::string letters;
        for (const auto& body : answer.bodies) letters += body.is_damaged() ? '?' : body.text[0];
        return letters;
    }
    std::string read() {
        auto letters = page();
        while (!is_done) letters += page();
        return letters;
    }

    World& world;
    broker::Watch question{"orders"};
    bool is_done = false;
    std::string cause;
    std::string first_page;
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a watcher reads the backlog of its start and later arrivals, in order and once") {
        for (const std::int64_t rewind : {0, 3'600}) {
            World world;
            create_orders(world, rewind);
            send_orders(world, 3, "x");
            delete_orders(world);
            send_orders(world, 150, "a");
            WatchClient watch(world);
            CHECK(watch.first_page == std::string(100, 'a'));
            send_orders(world, 120, "b");
            delete_orders(world);
            send_orders(world, 2, "c");
            CHECK(WatchClient(world).first_page == "cc");

            const auto before = watch.question;
            const auto page = watch.page();
            watch.question = before;  // the answer was lost
            CHECK(watch.page() == page);
            CHECK(page + watch.read() == std::string(50, 'a') + std::string(120, 'b') + "cc");
            CHECK(watch.read().empty());
        }
    }

    SCENARIO("purged and expired messages are read, unless too many go at once") {
        World world;
        create_orders(world);
        WatchClient watch(world);
        send_orders(world, 70, "p");
        world.put(broker::ClearQueue{"orders"});
        world.settle();
        CHECK(watch.read() == std::string(70, 'p'));

        send_orders(world, 1, "e");
        world.put(broker::MoveClock{(broker::retention.usual + 2) * 1'000, {}});
        world.settle();
        REQUIRE(world.state.counts().ready == 0);
        CHECK(watch.read() == "e");

        const broker::Send batch{"orders", 0, {}, std::vector<std::string_view>(16, "m")};
        for (std::int64_t sent = 0; sent <= broker::due_at_once_max; sent += 16) world.put(batch);
        world.put(broker::ClearQueue{"orders"});
        world.settle();
        CHECK(watch.read() == "!");
    }

    SCENARIO("watching does not change the replicated state or the work of a tick") {
        const auto run = [](bool is_watched) {
            World world;
            create_orders(world);
            if (is_watched) CHECK(WatchClient(world).first_page.empty());
            const auto steps = world.state.counts().steps;
            send_orders(world, 200, "a");
            world.put(broker::ClearQueue{"orders"});
            send_orders(world, 20, "b");
            delete_orders(world);
            return std::pair{world.state.hash(), world.state.counts().steps - steps};
        };
        CHECK(run(true) == run(false));
    }

    SCENARIO("messages that a rewind brings back are read, although they are deleted again") {
        World world;
        create_orders(world, 3'600);
        const auto start = world.state.time().wall(world.state.clock());
        send_orders(world, 2, "r");
        delete_orders(world);
        WatchClient watch(world);
        CHECK(watch.first_page.empty());
        world.put(broker::RewindQueue{"orders", start});
        send_orders(world, 1, "n");
        delete_orders(world);
        CHECK(watch.read() == "rrn");
        CHECK(watch.read().empty());
    }

    SCENARIO("a buffer that overflows fails the watcher that is behind, and no other") {
        World world;
        create_orders(world);
        WatchClient slow(world), quick(world), slowest(world);
        const std::string body(broker::max_message_bytes.most, 'm');
        const auto pass = [&](std::size_t count) {
            send_orders(world, count, body);
            delete_orders(world);
        };
        constexpr auto half = watch_buffer_bytes_max / broker::max_message_bytes.most / 2;
        pass(half);
        CHECK(quick.read().size() == half);
        pass(half - 1);
        CHECK(slow.read() == std::string(2 * half - 1, 'm'));
        pass(1);
        CHECK(slowest.read() == "!");
        CHECK(slowest.cause.find("overflowed") != std::string::npos);
        CHECK(quick.read().size() == half);
    }

    SCENARIO("an abandoned watch expires; its cursor goes on as far as the queue has everything") {
        World world;
        create_orders(world);
        WatchClient watch(world);
        const auto wait = [&world](std::chrono::seconds time) {
            world.clock.pass(time);
            world.settle();
        };
        wait(watch_timeout - std::chrono::seconds{1});
        send_orders(world, 1, "a");
        delete_orders(world);
        CHECK(watch.read() == "a");

        wait(watch_timeout);
        send_orders(world, 1, "b");
        CHECK(watch.read() == "b");

        wait(watch_timeout);
        send_orders(world, 1, "c");
        delete_orders(world);
        CHECK(world.state.take_changes().empty());  // nothing is watched
        CHECK(watch.read() == "!");
    }

    SCENARIO("after a restart, a backlog that was deleted meanwhile is a gap") {
        World world;
        create_orders(world, 3'600);
        send_orders(world, 101, "a");
        WatchClient intact(world), gapped(world);
        world.restart();
        CHECK(intact.read() == "a");
        delete_orders(world);
        CHECK(gapped.read() == "!");
    }

    SCENARIO("a closed watch buffers nothing, and a new queue of the same name is a gap") {
        World world;
        create_orders(world);
        WatchClient closed(world);
        auto end = closed.question;
        end.ends = true;
        world.ask(end);
        send_orders(world, 1, "a");
        delete_orders(world);
        CHECK(closed.read() == "!");

        WatchClient watch(world);
        world.put(broker::DeleteQueue{"orders"});
        create_orders(world);
        CHECK(watch.read() == "!");
        CHECK(watch.cause == "the queue was deleted and created again");
    }
}

}  // namespace cmq::engine
