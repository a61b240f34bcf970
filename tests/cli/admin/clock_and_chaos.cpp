// `cmq clock` and `cmq chaos`: what only a broker in development does.
#include <doctest/doctest.h>

#include <chrono>
#include <ctime>
#include <nlohmann/json.hpp>
#include <thread>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/raw_server.h"

using namespace cmq::support;

namespace {

std::string lines_of(const Outcome& outcome) {
    REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
    return outcome.out;
}

/// A broker with a queue.
struct Queue : Broker {
    explicit Queue(const std::vector<std::string>& attributes = {}) {
        std::vector<std::string> words{"queue", "create", "orders"};
        words.insert(words.end(), attributes.begin(), attributes.end());
        good(cmq(words));
    }
    void send(const std::string& body, const std::vector<std::string>& more = {}) const {
        std::vector<std::string> words{"send", "orders", body};
        words.insert(words.end(), more.begin(), more.end());
        good(cmq(words));
    }
    Outcome receive(const std::vector<std::string>& more = {}) const {
        std::vector<std::string> words{"receive", "orders", "-o", "template={body}"};
        words.insert(words.end(), more.begin(), more.end());
        return cmq(words);
    }
    void advance(const std::string& time) const { good(cmq({"clock", "advance", time})); }
    std::string step(const std::string& time) const {
        return lines_of(cmq({"clock", "advance", time, "--step"}));
    }
    /// A slow machine may need more than one attempt to get an answer within the timeout.
    void check_busy(std::vector<std::string> words, const std::string& what) const {
        words.insert(words.end(), {"--timeout", "500ms"});
        await(what, [&] {
            const auto outcome = cmq(words);
            REQUIRE(outcome.status != 0);
            return outcome.status == 5 && outcome.err.find(what) != std::string::npos;
        });
    }
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("time passes at once for delays, leases and retention") {
        const Queue queue({"--retention", "1h", "--visibility-timeout", "10m"});
        queue.send("late", {"--delay", "30m"});
        CHECK(queue.receive().status == 4);
        queue.advance("29m");
        CHECK(queue.receive().status == 4);
        queue.advance("1m");
        CHECK(lines_of(queue.receive({"--no-ack"})) == "late\n");
        CHECK(queue.receive().status == 4);
        queue.advance("10m");
        CHECK(lines_of(queue.receive({"--no-ack"})) == "late\n");
        queue.advance("1h");
        CHECK(queue.receive().status == 4);
        const auto left = queue.cmq({"queue", "list", "-o", "template={ready} {in_flight}"});
        CHECK(lines_of(left) == "0 0\n");
    }

    SCENARIO("a consumer that waits gets what becomes due") {
        const Queue queue;
        queue.send("late", {"--delay", "1h"});
        const auto waiting = queue.start_cmq({"receive", "orders", "--wait", "25s", "-o", "raw"});
        queue.advance("1h");
        CHECK(waiting->finish().out == "late");
    }

    SCENARIO("people see right times, and what happened before is older") {
        const Queue queue;
        queue.send("old");
        queue.advance("2h");
        queue.send("new");
        const auto ages = queue.cmq({"queue", "list", "-o", "wide"});
        CHECK_MESSAGE(lines_of(ages).find("2h") != std::string::npos, ages.out);
    }

    SCENARIO("messages that recur come for all the time that passes") {
        const Queue queue;
        good(queue.cmq({"schedule", "add", "tick", "--every", "10m", "--to", "orders", "now"}));
        const auto next = [&] {
            return lines_of(queue.cmq({"schedule", "list", "-o", "template={next}"}));
        };
        await("the next run to be scheduled", [&] { return next().size() >= 5; });
        queue.advance("1h");
        const auto come =
            queue.cmq({"expect", "orders", "--count", "6", "--no-extra", "--settle", "1500ms"});
        CHECK_MESSAGE(come.status == 0, come.err);
    }

    SCENARIO("a lease keeps the broker busy, and only a plain advance ends it") {
        const Queue queue({"--retry-delay", "1m..1m"});
        good(queue.cmq({"clock", "freeze"}));
        queue.send("one");
        CHECK(lines_of(queue.cmq({"wait"})).empty());  // Nobody receives it.
        good(queue.cmq({"wait", "--timeout", "0s"}));
        good(queue.receive({"--no-ack"}));
        const auto once = queue.cmq({"wait", "--timeout", "0s"});
        CHECK(once.status == 5);
        CHECK(once.err.find("orders: 1 message in flight") != std::string::npos);
        queue.check_busy({"wait"}, "orders: 1 message in flight; the clock is frozen");
        queue.check_busy({"clock", "advance", "1h", "--step"}, "by 0s, then stopped");
        queue.advance("30s");
        CHECK(queue.step("10s") ==
              "advanced the clock by 10s\n"
              "still waiting: orders: 1 retry in 50s; the clock is frozen\n");
    }

    SCENARIO("the broker is not idle while its consumer is between two receives") {
        const Queue queue;
        good(queue.cmq({"send", "orders", "--lines"}, "a\nb\n"));
        const auto before = std::chrono::steady_clock::now();
        good(queue.receive());
        good(queue.cmq({"wait"}));
        CHECK((std::chrono::steady_clock::now() - before >= std::chrono::seconds{2}));
    }

    SCENARIO("steps take a worker through a delay, a pause, a rate and its retries") {
        const Queue queue;
        good(queue.cmq({"clock", "freeze"}));
        good(queue.cmq({"queue", "create", "jobs", "--retry-delay", "1m..1m", "--max-receives", "3",
                        "--dead-letter", "orders"}));
        const auto worker = queue.start_cmq({"receive", "jobs", "--follow", "--", "sh"});
        good(queue.cmq({"send", "jobs", "echo started"}));
        REQUIRE(worker->read_line().starts_with("started"));
        good(queue.cmq({"send", "jobs", "false", "--delay", "5m"}));
        CHECK(queue.step("1h") ==
              "+5m jobs: delay\n+6m jobs: retry\n+7m jobs: retry\nadvanced the clock by 1h\n"
              "still waiting: orders: 1 message ready, no consumer; the clock is frozen\n");

        good(queue.cmq({"queue", "purge", "orders", "--yes"}));
        good(queue.cmq({"queue", "set", "jobs", "--rate", "1/m"}));
        good(queue.cmq({"queue", "pause", "jobs", "--for", "10m"}));
        good(queue.cmq({"send", "jobs", "--lines"}, "true\ntrue\n"));
        good(queue.cmq({"wait"}));
        const auto report = nlohmann::json::parse(
            lines_of(queue.cmq({"clock", "advance", "11m", "--step", "-o", "json"})));
        CHECK(report.at("events").dump() == R"(["+10m jobs: pause","+11m jobs: rate"])");
        CHECK(report.at("waiting").is_null());
    }

    SCENARIO("a push in progress outlasts an advance of the clock") {
        const Queue queue;
        RawServer hook;
        good(queue.cmq({"topic", "create", "news"}));
        good(queue.cmq({"subscribe", "news", "hook", "--to", hook.url(), "--max-receives", "1",
                        "--dead-letter", "orders"}));
        good(queue.cmq({"publish", "news", "hello"}));
        auto push = hook.accept();
        push.read_request();
        queue.advance("1h");
        push.write(plain_answer("ok"));
        good(queue.cmq({"wait"}));
        CHECK(lines_of(queue.cmq(
                  {"subscription", "show", "news.hook", "-o", "template={delivered}"})) == "1\n");
        CHECK(queue.receive().status == 4);
    }

    SCENARIO("a daily schedule runs once in a day of the broker's clock, also across a restart") {
        Queue queue;
        good(queue.cmq({"clock", "freeze"}));
        const auto soon = std::time(nullptr) / 60 + 30;
        const auto cron =
            std::to_string(soon % 60) + ' ' + std::to_string(soon / 60 % 24) + " * * *";
        good(queue.cmq({"schedule", "add", "daily", "--cron", cron, "--to", "orders", "now"}));
        const auto runs = [&] {
            good(queue.cmq({"wait"}));
            return lines_of(queue.cmq({"schedule", "list", "-o", "template={sent} {missed}"}));
        };
        for (int hour = 0; hour < 4; ++hour) {
            queue.advance("1h");
            CHECK(runs() == "1 0\n");
        }
        queue.stop();
        queue.restart();
        queue.step("68h");
        CHECK(runs() == "3 0\n");
    }

    SCENARIO("time stands still, also after a restart, and goes on from there") {
        Queue queue({"--visibility-timeout", "1s"});
        queue.send("one");
        good(queue.cmq({"clock", "freeze"}));
        const auto told = queue.cmq({"doctor"}).with_status({1});
        CHECK_MESSAGE(told.out.find("time stands still") != std::string::npos, told.out);
        CHECK(lines_of(queue.receive({"--no-ack"})) == "one\n");
        CHECK(queue.receive({"--wait", "1500ms"}).status == 4);
        queue.restart();
        CHECK(queue.receive({"--wait", "1500ms"}).status == 4);
        WHEN("it is moved") {
            queue.advance("1s");
            CHECK(lines_of(queue.receive()) == "one\n");
        }
        WHEN("it goes on") {
            good(queue.cmq({"clock", "resume"}));
            CHECK(lines_of(queue.receive({"--wait", "20s"})) == "one\n");
            AND_THEN("what is sent next has the present time") {
                // Both `before` and the deletion of "one" are rounded to a second.
                std::this_thread::sleep_for(std::chrono::seconds{2});
                const auto before = std::to_string(std::time(nullptr));
                queue.send("two");
                CHECK(lines_of(queue.receive()) == "two\n");
                good(queue.cmq({"rewind", "orders", "--to", before}));
                CHECK(lines_of(queue.receive()) == "two\n");
            }
        }
    }

    SCENARIO("while time stands still, ages and remaining delays do not change") {
        const Queue queue;
        good(queue.cmq({"queue", "create", "others"}));
        queue.send("later", {"--delay", "10m"});
        const auto delay_in = [&](const char* from) {
            return nlohmann::json::parse(lines_of(queue.cmq({"export", from})))["delay"].get<int>();
        };
        good(queue.cmq({"clock", "freeze"}));
        const auto before = delay_in("orders");
        std::this_thread::sleep_for(std::chrono::seconds{5});
        CHECK(before - delay_in("orders") <= 2);  // the times in answers have whole seconds
        good(queue.cmq({"queue", "copy", "orders", "others"}));
        CHECK(before - delay_in("others") <= 3);
        good(queue.cmq({"rewind", "orders", "--to", "1s", "--dry-run"}));
    }

    SCENARIO("requests fail as often as somebody asks for") {
        const Queue queue;
        good(queue.cmq({"chaos", "--fail-next", "1", "--action", "sendmessage", "--code", "4410"}));
        CHECK(queue.cmq({"queue", "list"}).status == 0);
        const auto refused = queue.cmq({"send", "orders", "hello"});
        CHECK(refused.status == 8);
        CHECK_MESSAGE(refused.err.find("10240") != std::string::npos, refused.err);
        queue.send("hello");
        CHECK(lines_of(queue.receive()) == "hello\n");
    }

    SCENARIO("an answer is lost, and the message is there") {
        const Queue queue;
        good(queue.cmq({"chaos", "--lose-next", "1", "--action", "SendMessage"}));
        queue.send("hello");  // asks again, and the broker knows that it is the same
        CHECK(lines_of(queue.receive({"--drain"})) == "hello\n");
        good(queue.cmq({"chaos", "--lose-next", "9", "--action", "CreateQueue"}));
        CHECK(queue.cmq({"queue", "create", "others", "--timeout", "2s"}).status != 0);
        CHECK(queue.cmq({"queue", "show", "others"}).status == 0);
        good(queue.cmq({"chaos", "--clear"}));
        good(queue.cmq({"queue", "create", "more"}));
    }

    SCENARIO("a message comes twice, and a request takes long") {
        const Queue queue;
        queue.send("hello");
        good(queue.cmq({"chaos", "--repeat-next", "1", "--delay-next", "1", "--by", "700ms",
                        "--action", "ReceiveMessage"}));
        const auto begun = std::chrono::steady_clock::now();
        CHECK(lines_of(queue.receive({"--no-ack"})) == "hello\n");
        CHECK(std::chrono::steady_clock::now() - begun >= std::chrono::milliseconds{700});
        CHECK(lines_of(queue.receive({"--wait", "20s"})) == "hello\n");
        CHECK(queue.receive().status == 4);
    }

    SCENARIO("a change of the clock is confirmed") {
        const Broker broker;
        CHECK(lines_of(broker.cmq({"clock", "advance", "90m"})) == "advanced the clock by 1h30m\n");
        CHECK(lines_of(broker.cmq({"clock", "freeze"})) == "froze the clock\n");
        CHECK(lines_of(broker.cmq({"clock", "resume"})) == "resumed the clock\n");
        CHECK(lines_of(broker.cmq({"clock", "advance", "1500ms", "-o", "json"})) ==
              "{\"version\":1,\"change\":\"advanced\",\"milliseconds\":1500}\n");
    }

    SCENARIO("what cannot be is refused") {
        const Queue queue;
        const auto refused = [&](const std::vector<std::string>& words, const char* why) {
            const auto outcome = queue.cmq(words);
            CHECK(outcome.status == 2);
            CHECK_MESSAGE(outcome.err.find(why) != std::string::npos, outcome.err);
        };
        refused({"clock", "advance", "400d"}, "366d");
        refused({"clock", "advance", "0s"}, "1ms");
        refused({"chaos"}, "specify a fault:");
        refused({"chaos", "--fail-next", "1", "--code", "1"}, "code");
        refused({"chaos", "--fail-next", "1", "--action", "Nothing"}, "unknown action \"Nothing\"");
        refused({"chaos", "--lose-next", "1", "--code", "4410"}, "--fail-next");
    }
}
