// Publishing and subscribing from a shell.
#include <doctest/doctest.h>
#include <signal.h>

#include <nlohmann/json.hpp>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

TEST_SUITE("cli") {
    SCENARIO("events go to two queues by their tags, in order, and none twice") {
        for (const auto* queue : {"sports", "everything"}) good({"queue", "create", queue});
        good({"topic", "create", "news"});
        const auto unheard = broker().cmq({"publish", "news", "hello"});
        CHECK(unheard.status == 3);
        CHECK(unheard.err.find("nobody subscribes") != std::string::npos);
        good({"subscribe", "news", "sports", "--to", "queue:sports", "--tag", "sport"});
        good({"subscribe", "news", "all", "--to", "queue:everything"});
        good({"publish", "news", "--tag", "sport", "--lines"}, "1\n2\n3\n");
        good({"publish", "news", "--tag", "money", "4"});
        CHECK(good({"receive", "sports", "--drain"}).out == "1\n2\n3\n");
        CHECK(good({"receive", "everything", "--drain"}).out == "1\n2\n3\n4\n");
        const auto shown = Json::parse(good({"topic", "show", "news", "-o", "json"}).out);
        CHECK(shown["subscriptions"] == 2);
        CHECK(shown["waiting"] == 0);
        CHECK(broker().cmq({"topic", "delete", "news"}).status == 7);
        for (const auto* name : {"sports", "all"}) good({"subscription", "delete", "news", name});
        good({"topic", "delete", "news"});
    }

    SCENARIO("messages wait for a subscription that has no queue") {
        good({"topic", "create", "waiting"});
        good({"subscribe", "waiting", "later"});
        good({"publish", "waiting", "--lines"}, "1\n2\n");
        const auto shown =
            Json::parse(good({"subscription", "show", "waiting", "later", "-o", "json"}).out);
        CHECK(shown["waiting"] == 2);
        CHECK(good({"receive", "waiting.later", "--drain"}).out == "1\n2\n");
        CHECK(broker().cmq({"send", "waiting.later", "x"}).status == 2);
        CHECK(broker().cmq({"receive", "waiting.nobody"}).status == 3);
    }

    SCENARIO("what is published is printed until one has seen enough") {
        good({"topic", "create", "live"});
        Words words{cmq_binary(), "subscribe", "live", "--tag", "a"};
        Process watching(words, broker().options());
        await("a subscriber", [&] {
            return broker().cmq({"publish", "live", "--tag", "a", "hello"}).status == 0;
        });
        CHECK(watching.read_line() == "hello");
        watching.signal(SIGINT);
        CHECK(watching.finish().status == 130);
        CHECK(good({"subscription", "list", "live", "-o", "plain"}).out.empty());
    }

    SCENARIO("a script may make its topics and subscriptions each time") {
        good({"queue", "create", "copies"});
        good({"topic", "create", "again", "--max-message-size", "1MiB"});
        CHECK(good({"topic", "create", "again"}).out == "unchanged again\n");
        const auto other = broker().cmq({"topic", "create", "again", "--by-routing-key"});
        CHECK(other.status == 7);
        CHECK(other.err.find("already exists and filters by tag") != std::string::npos);
        good({"subscribe", "again", "some", "--to", "queue:copies", "--tag", "a"});
        CHECK(good({"subscribe", "again", "some", "--tag", "a"}).out == "unchanged again.some\n");
        CHECK(broker().cmq({"subscribe", "again", "some", "--tag", "b"}).status == 7);

        CHECK(good({"subscription", "show", "again.some", "-o", "json"}).out ==
              good({"subscription", "show", "again", "some", "-o", "json"}).out);
        CHECK(broker().cmq({"subscription", "show", "again"}).status == 2);
        good({"subscription", "set", "again.some", "--tag", "b"});
        good({"subscription", "delete", "again.some", "--yes"});
        CHECK(good({"subscription", "list", "again", "-o", "plain"}).out.empty());
    }

    SCENARIO("a publish that cannot work says what to do") {
        good({"topic", "create", "routes", "--by-routing-key"});
        good({"subscribe", "routes", "all"});
        good({"queue", "create", "jobs"});
        const auto keyless = broker().cmq({"publish", "routes", "x"}).with_status({2});
        CHECK_MESSAGE(keyless.err.find("give --routing-key") != std::string::npos, keyless.err);
        const auto queue = broker().cmq({"publish", "jobs", "x"});
        CHECK(queue.status == 3);
        CHECK_MESSAGE(queue.err.find("It is a queue: cmq send jobs") != std::string::npos,
                      queue.err);
    }

    SCENARIO("a wide table has all that a message carries") {
        good({"queue", "create", "wide"});
        good({"send", "wide", "x", "--attribute", "colour=red"});
        for (const auto& words : {Words{"queue", "peek", "wide"}, {"receive", "wide"}}) {
            auto all = words;
            all.insert(all.end(), {"-o", "wide"});
            const auto table = good(all).out;
            CHECK_MESSAGE(table.find("ATTRIBUTES") != std::string::npos, table);
            CHECK_MESSAGE(table.find("colour=red") != std::string::npos, table);
        }
    }
}
