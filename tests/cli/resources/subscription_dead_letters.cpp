// One bad message does not block a subscription, and its owner can see what became of it.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/clock.h"
#include "base/text.h"
#include "tests/support/await.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/raw_server.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::chrono_literals;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

/// Returns what `subscription show` says once the value of `key` is `wanted`.
Json shown_when(const std::string& subscription, const char* key, int wanted) {
    Json shown;
    await(subscription + ' ' + key, [&] {
        shown = broker().json({"subscription", "show", subscription});
        return shown[key] == wanted;
    });
    return shown;
}

/// Answers the next push with `status`, and returns the message.
std::string answer_push(RawServer& server, int status) {
    auto connection = server.accept();
    const auto request = connection.read_request();
    connection.write("HTTP/1.1 " + std::to_string(status) +
                     " X\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    return request.substr(request.find("\r\n\r\n") + 4);
}

Json first_dead_letter(const std::string& queue) {
    return Json::parse(good({"queue", "peek", queue, "--count", "1", "-o", "ndjson"}).out);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a message that a webhook rejects becomes a dead letter, and can be redriven") {
        RawServer server;
        good({"queue", "create", "rejected"});
        good({"topic", "create", "shop"});
        good({"subscribe", "shop", "web", "--to", server.url(), "--content", "body",
              "--dead-letter", "rejected", "--max-receives", "2"});
        const auto id = good({"publish", "shop", "bad"}).out;
        good({"publish", "shop", "fine"});
        CHECK(answer_push(server, 500) == "bad");
        CHECK(answer_push(server, 422) == "bad");
        CHECK(answer_push(server, 200) == "fine");
        const auto shown = shown_when("shop.web", "delivered", 1);
        CHECK(shown["dead_lettered"] == 1);
        CHECK(shown["dropped"] == 0);
        CHECK(shown["dead_letter"] == "rejected");
        CHECK(shown["max_receives"] == 2);

        const auto letter = first_dead_letter("rejected");
        CHECK(letter["id"].get<std::string>() + '\n' == id);
        CHECK(letter["dead_letter_from"] == "shop.web");
        CHECK(letter["dead_letter_attempts"] == 2);
        CHECK(letter["dead_letter_reason"] == "HTTP 422");
        CHECK(has(broker().cmq({"queue", "delete", "rejected", "--yes"}).with_status({2}).err,
                  "shop.web"));

        CHECK(has(good({"queue", "redrive", "rejected", "--dry-run"}).out, "1 to shop.web"));
        CHECK(good({"queue", "redrive", "rejected"}).out == "moved 1 message\n");
        CHECK(answer_push(server, 204) == "bad");
        CHECK(shown_when("shop.web", "delivered", 2)["waiting"] == 0);

        good({"subscription", "set", "shop.web", "--dead-letter", ""});
        CHECK(broker().json({"subscription", "show", "shop.web"})["max_receives"].is_null());
        good({"queue", "delete", "rejected", "--yes"});
    }

    SCENARIO("a 4xx status can be final, and a refused connection is named") {
        RawServer server;
        good({"queue", "create", "final"});
        good({"topic", "create", "strict"});
        good({"subscribe", "strict", "web", "--to", server.url(), "--final-4xx", "on"});
        good({"publish", "strict", "dropped"});
        answer_push(server, 404);
        shown_when("strict.web", "dropped", 1);

        good(
            {"subscription", "set", "strict.web", "--dead-letter", "final", "--max-receives", "9"});
        good({"publish", "strict", "kept"});
        answer_push(server, 429);
        answer_push(server, 400);
        shown_when("strict.web", "dead_lettered", 1);
        CHECK(first_dead_letter("final")["dead_letter_reason"] == "HTTP 400");
        CHECK(first_dead_letter("final")["dead_letter_attempts"] == 2);

        const std::string closed = "http://127.0.0.1:1";
        good({"subscription", "set", "strict.web", "--to", closed, "--max-receives", "1"});
        good({"queue", "redrive", "final"});
        shown_when("strict.web", "dead_lettered", 2);
        CHECK(first_dead_letter("final")["dead_letter_reason"] ==
              "connection error: Connection refused");
    }

    SCENARIO("a subscription that is read has dead letters as a queue does") {
        good({"queue", "create", "unread"});
        good({"topic", "create", "pulled"});
        good({"subscribe", "pulled", "jobs", "--dead-letter", "unread", "--max-receives", "1"});
        good({"publish", "pulled", "job"});
        broker().cmq({"receive", "pulled.jobs", "--", "false"}).with_status({1});
        shown_when("pulled.jobs", "dead_lettered", 1);
        CHECK(first_dead_letter("unread")["dead_letter_from"] == "pulled.jobs");
        good({"queue", "redrive", "unread"});
        CHECK(good({"receive", "pulled.jobs"}).out == "job\n");
        CHECK(broker().json({"subscription", "show", "pulled.jobs"})["delivered"] == 1);
    }

    SCENARIO("Retry-After postpones the next attempt, even if the response stalls after it") {
        const auto date = cmq::to_http_date(cmq::SystemClock().wall() + 24h);
        const std::pair<std::string, std::chrono::seconds> cases[] = {
            {"Retry-After: 300\r\nContent-Length: 0\r\n\r\n", 300s},
            {"retry-after: " + date + "\r\n", 512s}};
        for (const auto& [rest, pause] : cases) {
            RawServer server;
            const auto topic = "busy" + std::to_string(pause.count());
            good({"topic", "create", topic});
            good({"subscribe", topic, "web", "--to", server.url()});
            good({"publish", topic, "later"});
            auto connection = server.accept();
            connection.read_request();
            connection.write("HTTP/1.1 503 Busy\r\n" + rest);
            const auto shown = shown_when(topic + ".web", "failed_attempts", 1);
            CHECK(shown["failure"] == "answered with HTTP status 503");
            const auto next = cmq::parse_rfc3339(shown["next_attempt"].get<std::string>());
            const auto failed = cmq::parse_rfc3339(shown["failing_since"].get<std::string>());
            CHECK((next.value() - failed.value() == pause));
            good({"subscription", "delete", topic, "web", "--yes"});
        }
    }

    SCENARIO("subscription list and top show the backlog, the deliveries and the last error") {
        RawServer server;
        good({"queue", "create", "listed-copy"});
        good({"topic", "create", "listed"});
        good({"subscribe", "listed", "copy", "--to", "queue:listed-copy"});
        good({"subscribe", "listed", "web", "--to", server.url()});
        good({"publish", "listed", "--lines"}, "1\n2\n3\n");
        answer_push(server, 200);
        answer_push(server, 503);
        shown_when("listed.web", "delivered", 1);
        await("the failure", [] {
            return !broker().json({"subscription", "show", "listed.web"})["failure"].is_null();
        });

        const auto rows = broker().json({"subscription", "list", "listed"})["subscriptions"];
        CHECK(rows[0]["delivered"] == 3);
        CHECK(rows[0]["failure"].is_null());
        CHECK(rows[1]["waiting"] == 2);
        CHECK(rows[1]["delivered"] == 1);
        CHECK(rows[1]["failure"].is_string());
        CHECK(good({"subscription", "list", "listed"}).out == "copy\nweb\n");
        CHECK(has(good({"subscription", "list", "listed", "-o", "table"}).out, "LAST ERROR"));

        const auto top = [](Words words) {
            words.insert(words.begin(), {"top", "listed", "--count", "1", "--interval", "100ms"});
            return good(words).out;
        };
        const auto report = Json::parse(top({"-o", "ndjson"}))["subscriptions"];
        REQUIRE(report.size() == 2);
        CHECK(report[0]["subscription"] == "listed.web");
        CHECK(report[0]["waiting"] == 2);
        CHECK(report[0]["failure"].is_string());
        CHECK(report[1]["delivered"] == 3);
        CHECK(has(top({"-o", "table"}), "listed.web"));
        CHECK(count(top({}), "\n") == 1);  // Scripts get only the queue.
        CHECK(has(top({"--subscriptions"}), "\nlisted.copy\t0.0\t0\t3\t0\t0\t"));

        auto options = broker().options();
        options.on_terminal = OnTerminal::all;
        options.environment["TERM"] = "xterm";
        Process screen({cmq_binary(), "top", "listed"}, options);
        await("the table of subscriptions", [&] { return has(screen.read_line(), "SUBSCRIPTION"); },
              {.pause_max = std::chrono::milliseconds{1}});
        CHECK(has(screen.read_line(), "listed.web"));
        good({"subscription", "delete", "listed.web", "--yes"});
    }

    SCENARIO("dead-letter settings that cannot work are refused, and change nothing") {
        good({"queue", "create", "spare"});
        good({"topic", "create", "refused"});
        const std::pair<Words, const char*> mistakes[] = {
            {{"--dead-letter", "spare"}, "--max-receives is missing"},
            {{"--max-receives", "3"}, "--dead-letter is missing"},
            {{"--dead-letter", "spare", "--max-receives", "1001"}, "not within"},
            {{"--dead-letter", "absent", "--max-receives", "3"}, "cmq queue create absent"},
            {{"--dead-letter", "spare", "--max-receives", "3", "--to", "queue:spare"},
             "delivers to a queue"},
            {{"--final-4xx", "on"}, "--final-4xx is for a subscription that pushes"}};
        for (const auto& [options, cause] : mistakes) {
            Words words{"subscribe", "refused", "one"};
            words.insert(words.end(), options.begin(), options.end());
            const auto outcome = broker().cmq(words);
            CHECK(outcome.status != 0);
            CHECK_MESSAGE(has(outcome.err, cause), outcome.err);
        }
        CHECK(good({"subscription", "list", "refused"}).out.empty());
    }

    SCENARIO("a file describes the dead letters of a subscription, and an export keeps them") {
        const Broker own;
        const TemporaryDirectory files;
        const auto file_with = [&](const std::string& settings) {
            const auto text =
                "queues: {failed: {}}\n"
                "topics: {news: {subscriptions: {web: {to: 'http://127.0.0.1:9/', " +
                settings + "}}}}\n";
            return files.write("broker.yaml", text).string();
        };
        CHECK(has(own.cmq({"apply", file_with("dead_letter: failed")}).with_status({2}).err,
                  "max_receives"));
        CHECK(has(own.cmq({"apply", file_with("dead_letter: absent, max_receives: 3")})
                      .with_status({2})
                      .err,
                  "no queue \"absent\""));
        CHECK(good(own.cmq({"queue", "list"})).out.empty());

        good(own.cmq({"apply", file_with("dead_letter: failed, max_receives: 3, final_4xx: on")}));
        const auto exported = good(own.cmq({"apply", "--export"})).out;
        CHECK(has(exported, "max_receives: 3\n"));
        CHECK(has(exported, "final_4xx: on\n"));
        const auto saved = files.write("saved.yaml", exported).string();
        good(own.cmq({"apply", saved, "--diff"}));
        good(own.cmq({"apply", file_with("dead_letter: ''")}));
        good(own.cmq({"apply", file_with("dead_letter: ''"), "--diff"}));
        CHECK(has(good(own.cmq({"apply", saved})).out, "max_receives none -> 3"));
    }
}
