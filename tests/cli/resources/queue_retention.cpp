// What becomes of messages that grow too old, and the rules of a queue at each of its entrances.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/raw_server.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

std::string line_of(const Words& words) {
    const auto out = good(words).out;
    return out.substr(0, out.find('\n'));
}

/// Returns these fields of a queue, or of TOPIC.NAME.
std::string shown(const std::string& name, const std::string& fields) {
    return line_of(
        {has(name, ".") ? "subscription" : "queue", "show", name, "-o", "template=" + fields});
}

void await_shown(const std::string& name, const std::string& fields, const std::string& wanted) {
    await(name + ' ' + fields + ": " + wanted, [&] { return shown(name, fields) == wanted; });
}

void check_refused(const Words& words, const std::string& cause, int status = 2) {
    const auto outcome = broker().cmq(words);
    CHECK_MESSAGE(outcome.status == status, outcome.err);
    CHECK_MESSAGE(has(outcome.err, cause), outcome.err);
}

constexpr auto fates = "{waiting} {dead_lettered} {dropped}";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("retention: a webhook that is down for a day loses nothing") {
        const RawServer silent;
        good({"queue", "create", "missed", "--max-messages", "60"});
        good({"topic", "create", "shop"});
        good({"subscribe", "shop", "web", "--to", silent.url(), "--dead-letter", "missed",
              "--max-receives", "1000", "--retention", "1d"});
        good({"subscribe", "shop", "plain", "--retention", "1d"});
        good({"subscribe", "shop", "kept"});
        std::string bodies;
        for (int number = 0; number < 100; ++number) bodies += std::to_string(number) + '\n';
        good({"publish", "shop", "--lines"}, bodies);
        good({"clock", "advance", "25h"});
        await_shown("shop.web", fates, "40 60 0");
        CHECK(shown("shop.plain", fates) == "0 0 100");
        CHECK(shown("shop.kept", fates) == "100 0 0");

        good({"queue", "set", "missed", "--max-messages", "100"});
        good({"clock", "advance", "1m"});
        await_shown("shop.web", fates, "0 100 0");
        CHECK(has(good({"queue", "peek", "missed", "--count", "60", "-o",
                        "template={dead_letter_from} {dead_letter_reason}"})
                      .out,
                  "shop.web retention\n"));
        CHECK(good({"receive", "missed", "--drain"}).out == bodies);

        good({"subscription", "set", "shop.kept", "--retention", "1h", "--yes"});
        CHECK(shown("shop.kept", fates) == "0 0 100");
        good({"subscription", "delete", "shop.web", "--yes"});
    }

    SCENARIO("retention: that of a subscription is in files and exports") {
        const TemporaryDirectory folder;
        const auto file = folder.write(
            "seed.yaml", "topics: {seeded: {subscriptions: {a: {retention: 77d}, b: {}}}}\n");
        good({"apply", file});
        CHECK(has(good({"subscription", "show", "seeded.b", "-o", "json"}).out, "2147483647"));
        const auto exported = good({"apply", "--export"}).out;
        CHECK(has(exported, "retention: 77d\n"));
        good({"subscription", "set", "seeded.a", "--retention", "forever"});
        check_refused({"subscribe", "seeded", "a", "--retention", "77d"}, "retention forever", 7);
        good({"apply", folder.write("export.yaml", exported)});
        good({"apply", file, "--diff"});
        check_refused({"subscribe", "seeded", "c", "--retention", "59s"}, "or forever");
    }

    SCENARIO("retention: a maximum age of the same length makes dead letters in every phase") {
        good({"queue", "create", "old"});
        good({"queue", "create", "jobs", "--retention", "4d", "--max-age", "4d", "--dead-letter",
              "old"});
        check_refused({"queue", "set", "jobs", "--max-age", "97h"}, "greater than --retention");
        good({"queue", "set", "jobs", "--max-age", "1h"});
        good({"queue", "set", "jobs", "--retention", "1h"});
        good({"queue", "set", "jobs", "--visibility-timeout", "12h"});
        good({"send", "jobs", "in flight"});
        good({"receive", "jobs", "--no-ack"});
        good({"send", "jobs", "delayed", "--delay", "59m"});
        good({"send", "jobs", "ready"});
        good({"clock", "advance", "61m"});
        await_shown("old", "{ready}", "3");
        good({"queue", "purge", "old", "--yes"});
        good({"send", "jobs", "undecided", "--transaction"});
        good({"clock", "advance", "15d"});
        await_shown("old", "{ready}", "1");
        CHECK(shown("jobs", "{dropped}") == "0");
    }

    SCENARIO("entrances: no delay outlasts the retention") {
        good({"queue", "create", "later", "--retention", "60d"});
        good({"send", "later", "--lines", "--delay", "30d"}, "a\nb\n");
        good({"send", "later", "c", "--delay", "6d"});
        check_refused({"queue", "set", "later", "--retention", "7d"}, "2 delayed messages");
        check_refused({"queue", "set", "later", "--retention", "30d"}, "--retention is too short");
        good({"queue", "set", "later", "--retention", "31d"});

        good({"queue", "create", "brief", "--retention", "2h", "--visibility-timeout", "1h"});
        good({"send", "brief", "x"});
        const auto handle = line_of({"receive", "brief", "--no-ack", "-o", "template={handle}"});
        check_refused({"release", "brief", handle, "--delay", "2h"}, "would expire");
        good({"release", "brief", handle, "--delay", "1h"});
    }

    SCENARIO("entrances: a message of a FIFO queue is postponed, and holds up its group") {
        good({"queue", "create", "strict", "--fifo", "--delay", "1h", "--retention", "4d"});
        const auto id = line_of({"send", "strict", "a1", "--group", "a"});
        const auto middle = line_of({"send", "strict", "a2", "--group", "a"});
        const auto last = line_of({"send", "strict", "a3", "--group", "a"});
        good({"send", "strict", "b1", "--group", "b"});
        good({"cancel", "strict", id, "--delay", "2h"});
        good({"cancel", "strict", middle, "--delay", "3h"});
        good({"cancel", "strict", last, "--delay", "0s"});
        check_refused({"cancel", "strict", id, "--delay", "30d"}, "would expire");
        for (const auto* due : {"b1\n", "a1\n", "a2\na3\n"}) {
            good({"clock", "advance", "61m"});
            CHECK(good({"receive", "strict", "--drain"}).out == due);
        }
    }

    SCENARIO("entrances: a published message gets the delay of its queue, but not its size limit") {
        good({"queue", "create", "inbox"});
        good({"topic", "create", "news"});
        good({"subscribe", "news", "all", "--to", "queue:inbox"});
        good({"queue", "delete", "inbox", "--yes"});
        const auto publish = [] { return good({"publish", "news", std::string(1'025, 'x')}).out; };
        auto ids = publish();
        good({"queue", "create", "inbox", "--max-message-size", "1KiB", "--delay", "1h"});
        await_shown("news.all", fates, "0 0 0");
        ids += publish();
        CHECK(shown("news.all", fates) == "0 0 0");
        CHECK(shown("inbox", "{ready} {delayed}") == "0 2");
        good({"clock", "advance", "1h"});
        CHECK(good({"receive", "inbox", "--drain", "-o", "template={id}"}).out == ids);
    }

    SCENARIO("entrances: a move stops at a message that is too large, but a dead letter fits") {
        good({"queue", "create", "small", "--max-message-size", "1KiB"});
        good({"queue", "create", "large", "--max-receives", "1", "--dead-letter", "small"});
        good({"send", "large", std::string(1'024, 'x')});
        const auto id = line_of({"send", "large", std::string(1'025, 'x')});
        const auto cause = "message " + id + " has 1025 bytes";
        check_refused({"queue", "drain", "large", "small"}, cause, 10);
        check_refused({"queue", "drain", "large", "small"}, cause);
        CHECK(broker().cmq({"receive", "large", "--", "false"}).status == 1);
        CHECK(shown("small", "{ready}") == "2");
        good({"queue", "set", "large", "--max-message-size", "1KiB"});
        for (const auto& back :
             {Words{"queue", "redrive", "small"}, Words{"queue", "redrive", "small", "--id", id}}) {
            CHECK(has(good(back).out, "moved 1 message"));
            CHECK(broker().cmq({"receive", "large", "--", "false"}).status == 1);
        }
        good({"receive", "small"});
        good({"queue", "create", "third", "--max-message-size", "1KiB"});
        check_refused({"queue", "drain", "small", "third"}, "--allow-oversize");
        good({"queue", "drain", "small", "large"});
        good({"queue", "drain", "large", "third", "--allow-oversize"});
        CHECK(line_of({"receive", "third"}) == std::string(1'025, 'x'));
    }

    SCENARIO("entrances: a redrive stops at the size limit of a backlog") {
        good({"queue", "create", "stale"});
        good({"topic", "create", "films", "--max-message-size", "1MiB"});
        good({"subscribe", "films", "all", "--dead-letter", "stale", "--max-receives", "9",
              "--retention", "1d"});
        for (const char letter : {'a', 'b'})
            good({"publish", "films"}, std::string(600'000, letter));
        good({"clock", "advance", "25h"});
        await_shown("films.all", fates, "0 2 0");
        good({"subscription", "set", "films.all", "--max-size", "1MiB"});
        check_refused({"queue", "redrive", "stale"}, "is full", 10);
        good({"publish", "films", "c"});
        CHECK(shown("films.all", fates) == "2 2 0");
    }
}
