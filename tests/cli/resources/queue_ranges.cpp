// Messages that are kept forever or wait for long, small queues, and chains of dead-letter queues.
#include <doctest/doctest.h>

#include <chrono>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/text.h"
#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

constexpr int usage_status = 2, empty_status = 4, full_status = 8, partial_status = 10;

nlohmann::json shown_queue(const std::string& queue) {
    return nlohmann::json::parse(good({"queue", "show", queue, "-o", "json"}).out);
}

cmq::Stamp days_ahead(int days) {
    return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()) +
           std::chrono::days{days};
}

/// Checks that the command fails with `status`, and that its error has `part`.
void check_refused(const std::vector<std::string>& words, int status, const std::string& part) {
    const auto outcome = broker().cmq(words);
    CHECK_MESSAGE(outcome.status == status, outcome.err);
    CHECK_MESSAGE(has(outcome.err, part), outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a queue keeps a message forever, and delays another for a year") {
        Broker own;
        good(own.cmq({"queue", "create", "q", "--retention", "forever"}));
        good(own.cmq({"send", "q", "kept"}));
        good(own.cmq({"send", "q", "late", "--delay", "365d"}));
        own.stop();
        own.restart();
        CHECK(has(good(own.cmq({"queue", "show", "q"})).out, "forever"));
        CHECK(good(own.cmq({"queue", "create", "q", "--retention", "forever"})).out ==
              "unchanged q\n");
        good(own.cmq({"clock", "advance", "364d"}));
        CHECK(good(own.cmq({"receive", "q", "--drain"})).out == "kept\n");
        good(own.cmq({"clock", "advance", "1d"}));
        CHECK(good(own.cmq({"receive", "q", "--drain"})).out == "late\n");
    }

    SCENARIO("a long delay can be the queue's, be changed, and be exported and imported") {
        good({"queue", "create", "slow", "--retention", "400d", "--delay", "30d"});
        good({"queue", "create", "slow-copy", "--retention", "forever"});
        CHECK(shown_queue("slow")["delay"] == 2'592'000);
        CHECK(shown_queue("slow-copy")["retention"] == 2'147'483'647);
        const auto id = good({"send", "slow", "x"}).out;
        good({"cancel", "slow", id.substr(0, id.find('\n')), "--delay", "200d"});
        good({"import", "slow-copy"}, good({"export", "slow"}).out);
        const auto copy = nlohmann::json::parse(good({"export", "slow-copy"}).out);
        CHECK(copy["delay"] > 17'193'600);  // 199 days
        check_refused({"queue", "set", "slow", "--retention", "30d"}, usage_status, "would expire");
    }

    SCENARIO("a message is delivered at the time that its send names") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--retention", "30d"}));
        const auto time = days_ahead(10);
        const auto id =
            good(own.cmq({"send", "q", "due", "--at", cmq::to_rfc3339(time), "--dedup-id", "once"}))
                .out;
        const auto unix_time = std::to_string(cmq::milliseconds_of(time) / 1'000);
        CHECK(good(own.cmq({"send", "q", "due", "--at", unix_time, "--dedup-id", "once"})).out ==
              id);
        good(own.cmq({"send", "q", "overdue", "--at", "1999-01-01T00:00:00+01:00"}));
        CHECK(good(own.cmq({"receive", "q", "--drain"})).out == "overdue\n");
        good(own.cmq({"clock", "advance", "9d23h"}));
        CHECK(own.cmq({"receive", "q"}).status == empty_status);
        good(own.cmq({"clock", "advance", "1h"}));
        CHECK(good(own.cmq({"receive", "q", "--drain"})).out == "due\n");
    }

    SCENARIO("a time of delivery that cannot be kept is refused") {
        good({"queue", "create", "timed", "--retention", "4d"});
        good({"queue", "create", "timed.fifo"});
        const auto soon = cmq::to_rfc3339(days_ahead(1));
        check_refused({"send", "timed", "x", "--at", "10m"}, usage_status, "use --delay");
        check_refused({"send", "timed", "x", "--at", "600"}, usage_status, "use --delay");
        check_refused({"send", "timed", "x", "--at", "2030-01-31T09:00 CET"}, usage_status, "zone");
        check_refused({"send", "timed", "x", "--at", soon, "--delay", "1s"}, usage_status, "--at");
        check_refused({"send", "timed", "x", "--at", soon, "--transaction"}, usage_status, "--at");
        check_refused({"send", "timed", "x", "--at", cmq::to_rfc3339(days_ahead(5))}, usage_status,
                      "retention");
        check_refused({"send", "timed", "x", "--at", cmq::to_rfc3339(days_ahead(366))},
                      usage_status, "365 days");
        check_refused({"send", "timed.fifo", "x", "--at", soon}, usage_status, "strict order");
        CHECK(shown_queue("timed")["delayed"] == 0);
    }

    SCENARIO("a queue that is smaller than a batch is filled to its limit") {
        good({"queue", "create", "small", "--max-messages", "3"});
        CHECK(shown_queue("small")["max_messages"] == 3);
        const auto sent = broker().cmq({"send", "small", "--lines"}, numbered_lines(5));
        CHECK_MESSAGE(sent.status == partial_status, sent.err);
        check_refused({"send", "small", "x"}, full_status, "the queue is full");
        CHECK(good({"receive", "small", "--drain"}).out == numbered_lines(3));
        good({"queue", "set", "small", "--max-messages", "1"});
        good({"send", "small", "x"});
        check_refused({"send", "small", "y"}, full_status, "the queue is full");
    }

    SCENARIO("a dead letter moves along a chain of queues, and is redriven a step at a time") {
        good({"queue", "create", "third"});
        good({"queue", "create", "second", "--max-receives", "1", "--dead-letter", "third"});
        good({"queue", "create", "first", "--max-receives", "1", "--dead-letter", "second"});
        check_refused({"queue", "set", "third", "--max-receives", "1", "--dead-letter", "first"},
                      usage_status, "no cycles");
        const auto id = good({"send", "first", "bad"}).out;
        for (const auto* queue : {"first", "second"})
            CHECK(broker().cmq({"receive", queue, "--", "false"}).status == 1);
        CHECK(good({"queue", "peek", "third", "-o", "template={id}"}).out == id);
        good({"queue", "redrive", "third"});
        CHECK(good({"receive", "second"}).out == "bad\n");
    }

    SCENARIO("apply creates, reverses and prunes a chain in any order of the file") {
        const Broker own;
        const TemporaryDirectory files;
        const auto apply = [&](const std::string& text) {
            return good(
                       own.cmq({"apply", files.write("q.yaml", text).string(), "--prune", "--yes"}))
                .out;
        };
        const auto link = [](const std::string& from, const std::string& to) {
            return "  " + from + ": {max_receives: 1, dead_letter: " + to + "}\n";
        };
        CHECK(apply("queues:\n" + link("a", "b") + link("b", "c") +
                    "  c: {retention: forever, max_messages: 5, delay: 2d}\n") ==
              "created c\ncreated b\ncreated a\n");
        const auto exported = good(own.cmq({"apply", "--export"})).out;
        CHECK(has(exported, "retention: forever"));
        CHECK(count(apply(exported), "unchanged") == 3);
        apply("queues:\n" + link("c", "b") + link("b", "a") + "  a: {dead_letter: ''}\n");
        CHECK(has(apply("queues: {other: {}}\n"), "deleted c\ndeleted b\ndeleted a\n"));
    }
}
