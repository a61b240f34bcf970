// Messages that are not simply received and deleted: released, cancelled, moved, expired.
#include <doctest/doctest.h>

#include <map>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

std::string first_line(const std::string& text) { return text.substr(0, text.find('\n')); }
std::string send(const Words& more) {
    Words words{"send"};
    words.insert(words.end(), more.begin(), more.end());
    return first_line(good(words).out);
}

Json peek(const std::string& queue) {
    return Json::parse(broker().cmq({"queue", "peek", queue, "-o", "json"}).out)["messages"];
}

std::vector<std::string> lines_of(const std::string& text) {
    std::vector<std::string> lines;
    std::istringstream in(text);
    for (std::string line; std::getline(in, line);) lines.push_back(line);
    return lines;
}

/// "EVENT QUEUE DETAIL" of each line.
std::vector<std::string> story(const Broker& at, const std::string& id) {
    const auto told = at.cmq({"trace", id, "-o", "template={event} {queue} {detail}"});
    REQUIRE_MESSAGE(told.status == 0, told.err);
    return lines_of(told.out);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a message that fails again and again is put aside, and goes back when one says so") {
        good({"queue", "create", "failed"});
        good({"queue", "create", "jobs", "--max-receives", "2", "--dead-letter", "failed"});
        const auto id = send({"jobs", "work"});
        for (int failures = 0; failures < 2; ++failures)
            CHECK(broker().cmq({"receive", "jobs", "--", "false"}).status == 1);
        CHECK(broker().cmq({"receive", "jobs"}).status == 4);
        const auto dead = peek("failed");
        REQUIRE(dead.size() == 1);
        CHECK(dead[0]["id"] == id);
        CHECK(dead[0]["body"] == "work");
        CHECK(dead[0]["dead_letter_from"] == "jobs");

        const auto shown = Json::parse(good({"queue", "show", "failed", "-o", "json"}).out);
        CHECK(shown["dead_letter_sources"] == Json{"jobs"});
        CHECK(broker().cmq({"queue", "delete", "failed", "--yes"}).status == 2);

        send({"failed", "no dead letter"});
        CHECK(good({"queue", "redrive", "failed", "--dry-run"}).out ==
              "would move 1 message; 1 to jobs; 1 message left: sent here directly, or their queue "
              "no longer exists, or this key may not send to it. To move them: cmq queue drain "
              "failed QUEUE\n");
        CHECK(peek("failed").size() == 2);
        CHECK(good({"queue", "redrive", "failed", "-o", "template={moved} {left}"}).out == "1 1\n");
        const auto again = Json::parse(good({"receive", "jobs", "-o", "ndjson"}).out);
        CHECK(again["id"] == id);
        CHECK(again["receives"] == 1);
        CHECK(good({"queue", "drain", "failed", "jobs"}).out == "moved 1 message to \"jobs\"\n");
        CHECK(good({"receive", "jobs"}).out == "no dead letter\n");

        good({"queue", "set", "jobs", "--dead-letter", ""});
        good({"queue", "delete", "failed", "--yes"});
    }

    TEST_CASE("a redrive finds out beforehand where nothing can go") {
        good({"queue", "create", "lost"});
        good({"queue", "create", "ended", "--max-receives", "1", "--dead-letter", "lost"});
        send({"ended", "x"});
        CHECK(broker().cmq({"receive", "ended", "--", "false"}).status == 1);
        CHECK(good({"queue", "redrive", "ended"}).out ==
              "moved 0 messages; its own dead letters are in \"lost\": cmq queue redrive lost\n");
        good({"queue", "delete", "ended", "--yes"});
        for (const Words& more : {Words{}, Words{"--dry-run"}}) {
            auto words = Words{"queue", "redrive", "lost", "-o", "template={moved} {left}"};
            words.insert(words.end(), more.begin(), more.end());
            CHECK(good(words).out == "0 1\n");
        }
        CHECK(broker()
                  .cmq({"queue", "drain", "lost", "nowhere"})
                  .with_status({3})
                  .err.find("\"nowhere\"") != std::string::npos);
    }

    TEST_CASE("what was received, or is due already, is not taken back") {
        good({"queue", "create", "taken"});
        const auto id = send({"taken", "x"});
        const auto due = broker().cmq({"cancel", "taken", id, "--delay", "1m"});
        CHECK(due.status == 7);
        CHECK(due.err.find("only a delayed one") != std::string::npos);
        good({"receive", "taken", "--no-ack"});
        CHECK(broker().cmq({"cancel", "taken", id}).status == 7);
    }

    TEST_CASE("dead letters go to a queue that is there, may be shared, and does not lead back") {
        good({"queue", "create", "last"});
        good({"queue", "create", "middle", "--max-age", "5m", "--dead-letter", "last"});
        const auto refusal = [](const Words& words) {
            const auto outcome = broker().cmq(words);
            CHECK(outcome.status != 0);
            return outcome.err;
        };
        const auto has = [](const std::string& text, const std::string& part) {
            return text.find(part) != std::string::npos;
        };
        const Words create{"queue", "create", "first", "--max-receives", "3"};
        const auto to = [&](const std::string& queue) {
            auto words = create;
            words.insert(words.end(), {"--dead-letter", queue});
            return refusal(words);
        };
        CHECK(has(refusal(create), "--dead-letter"));
        CHECK(has(to("nowhere"), "Create it: cmq queue create nowhere"));
        CHECK(has(to("first"), "cannot take its own"));
        CHECK(
            has(refusal({"queue", "set", "last", "--max-receives", "3", "--dead-letter", "middle"}),
                "no cycles"));
        CHECK(has(refusal({"queue", "set", "middle", "--retention", "4m"}), "--max-age"));
        for (int number = 1; number <= 7; ++number)
            good({"queue", "create", "source" + std::to_string(number), "--max-receives", "3",
                  "--dead-letter", "last"});
        const auto shown = Json::parse(good({"queue", "show", "last", "-o", "json"}).out);
        CHECK(shown["dead_letter_sources"].size() == 8);
    }

    TEST_CASE("what is given back waits as long as its queue says, or its consumer") {
        good({"queue", "create", "patient", "--retry-delay", "10m..1h"});
        good({"queue", "create", "hasty"});
        for (const auto* queue : {"patient", "hasty"}) {
            send({queue, "x"});
            const auto handle = good({"receive", queue, "--no-ack", "-o", "template={handle}"}).out;
            Words release{"release", queue, first_line(handle)};
            if (queue == std::string("hasty")) release.insert(release.end(), {"--delay", "1h"});
            good(release);
            const auto waiting = peek(queue);
            REQUIRE(waiting.size() == 1);
            CHECK(waiting[0]["phase"] == "delayed");
        }
        CHECK(broker().cmq({"queue", "create", "odd", "--retry-delay", "10m..1s"}).status == 2);
    }

    SCENARIO("groups come in order, each to one program at a time, and side by side") {
        good({"queue", "create", "ordered", "--fifo"});
        std::string input;
        for (int number = 1; number <= 20; ++number)
            for (const std::string group : {"a", "b", "c", "d"})
                input +=
                    Json{{"group", group}, {"body", group + std::to_string(number)}}.dump() + '\n';
        good({"send", "ordered", "--ndjson"}, input);
        const auto done = good({"receive", "ordered", "--drain", "--parallel", "4", "--", "sh",
                                "-c", "read body; echo \"$CMQ_MESSAGE_GROUP $body\""});
        std::map<std::string, std::string> groups;
        for (const auto& line : lines_of(done.out)) groups[line.substr(0, 1)] += line.substr(2);
        CHECK(lines_of(done.out).size() == 80);
        for (const std::string group : {"a", "b", "c", "d"}) {
            std::string expected;
            for (int number = 1; number <= 20; ++number) expected += group + std::to_string(number);
            CHECK(groups[group] == expected);
        }
        CHECK(broker().cmq({"send", "ordered", "--delay", "5s", "x"}).status == 2);
    }

    TEST_CASE("nothing of a group comes while one before it is out") {
        good({"queue", "create", "strict", "--fifo"});
        send({"strict", "--group", "a", "1"});
        send({"strict", "--group", "a", "2"});
        send({"strict", "--group", "b", "3"});
        const auto taken = Json::parse(good({"receive", "strict", "--no-ack", "-o", "ndjson"}).out);
        CHECK(taken["body"] == "1");
        CHECK(good({"receive", "strict"}).out == "3\n");
        CHECK(broker().cmq({"receive", "strict"}).status == 4);
        good({"delete", "strict", taken["handle"]});
        CHECK(good({"receive", "strict"}).out == "2\n");
    }

    TEST_CASE("a delayed message is taken back, or comes at another time") {
        good({"queue", "create", "later"});
        const auto first = send({"later", "--delay", "1h", "never"});
        const auto second = send({"later", "--delay", "1h", "soon"});
        CHECK(good({"cancel", "later", first}).out == "cancelled " + first + '\n');
        CHECK(good({"cancel", "later", second, "--delay", "1s"}).out ==
              "rescheduled " + second + '\n');
        CHECK(good({"receive", "later", "--wait", "60s"}).out == "soon\n");
        for (const auto& id : {first, second, std::string("1")}) {
            const auto late = broker().cmq({"cancel", "later", id});
            CHECK(late.status == 7);
            CHECK(late.err.find("it was received") != std::string::npos);
        }
        const auto ready = send({"later", "unread"});
        CHECK(broker().cmq({"cancel", "later", ready, "--delay", "1s"}).status == 7);
        good({"cancel", "later", ready});
        CHECK(broker().cmq({"receive", "later"}).status == 4);
    }

    SCENARIO("a message that recurs is sent by the broker, once each time") {
        need_time_zones();
        good({"queue", "create", "ticks"});
        good({"queue", "create", "nights"});  // it may be Monday at three
        good({"schedule", "add", "tick", "--every", "1s", "--to", "ticks", "now"});
        const auto added = good({"schedule", "add", "night", "--cron", "0 3 * * mon", "--time-zone",
                                 "Europe/Berlin", "--to", "nights", "-"},
                                "sleep");
        CHECK(added.out.find("added night; next at 20") == 0);
        CHECK(good({"receive", "ticks", "--count", "2", "--timeout", "60s"}).out == "now\nnow\n");
        const auto all = Json::parse(good({"schedule", "list", "-o", "json"}).out)["schedules"];
        REQUIRE(all.size() == 2);
        CHECK(all[0]["sent"] >= 2);
        CHECK(all[1]["when"] == "0 3 * * mon Europe/Berlin");
        CHECK(all[1]["next"].is_string());
        CHECK(all[1]["body"] == "sleep");
        const auto again =
            broker().cmq({"schedule", "add", "tick", "--every", "1s", "--to", "ticks", "x"});
        CHECK(again.status == 7);
        const auto odd =
            broker().cmq({"schedule", "add", "odd", "--cron", "61 * * * *", "--to", "ticks", "x"});
        CHECK(odd.status == 2);
        CHECK(odd.err.find("is no minute") != std::string::npos);
        good({"schedule", "remove", "tick"});
        CHECK(broker().cmq({"schedule", "remove", "tick"}).status == 3);
        good({"schedule", "remove", "night"});
    }

    TEST_CASE("attributes go with a message to its consumers") {
        good({"queue", "create", "carried"});
        const auto sent = run({cmq_binary(), "send", "carried", "--attribute", "order-id=7",
                               "--attribute", "note=a=b c", "x"},
                              [] {
                                  auto options = broker().options();
                                  options.environment["TRACEPARENT"] =
                                      "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
                                  return options;
                              }());
        REQUIRE(sent.status == 0);
        const Json expected{
            {"order-id", "7"},
            {"note", "a=b c"},
            {"traceparent", "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"}};
        CHECK(peek("carried")[0]["attributes"] == expected);
        // What was received can be sent on as it is.
        const auto line = good({"receive", "carried", "-o", "ndjson"}).out;
        good({"send", "carried", "--ndjson"}, line);
        CHECK(peek("carried")[0]["attributes"] == expected);
        CHECK(good({"receive", "carried", "--", "sh", "-c",
                    "echo \"$CMQ_ATTRIBUTE_ORDER_ID|$CMQ_ATTRIBUTE_NOTE|$TRACEPARENT\""})
                  .out == "7|a=b c|00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01\n");
        for (const Words& bad : {Words{"--attribute", "none"}, Words{"--attribute", "bad name=x"},
                                 Words{"--attribute", "a=1", "--attribute", "a=2"}}) {
            auto words = Words{"send", "carried", "x"};
            words.insert(words.end(), bad.begin(), bad.end());
            CHECK(broker().cmq(words).status == 2);
        }
    }

    SCENARIO("the track of a message tells its story across queues, also after a crash") {
        Broker own;
        const auto good_there = [&own](const Words& words) {
            const auto outcome = own.cmq(words);
            REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
            return first_line(outcome.out);
        };
        good_there({"queue", "create", "dead", "--trace", "on"});
        good_there({"queue", "create", "work", "--trace", "on", "--max-receives", "1",
                    "--dead-letter", "dead", "--rewind", "1h"});
        good_there({"queue", "create", "silent"});
        good_there({"topic", "create", "news", "--trace", "on"});
        good_there({"subscribe", "news", "work", "--to", "queue:work"});
        good_there({"subscribe", "news", "pulled"});
        const auto id = good_there({"publish", "news", "x"});
        good_there({"receive", "news.pulled"});
        CHECK(own.cmq({"receive", "work", "--", "false"}).status == 1);
        good_there({"queue", "redrive", "dead"});
        good_there({"receive", "work"});
        own.kill();
        own.restart();
        good_there({"rewind", "work", "--to", "10m"});
        auto told = story(own, id);
        CHECK(told.back().rfind("rewind work to ", 0) == 0);
        told.pop_back();
        CHECK(told == Words{"publish news for 2 of 2 subscriptions", "arrive work from news.work",
                            "wait news.pulled -", "receive news.pulled receive 1",
                            "delete news.pulled -", "receive work receive 1", "release work -",
                            "dead-letter work to dead: received 1 time", "arrive dead from work",
                            "redrive dead to work", "arrive work from dead",
                            "receive work receive 1", "delete work -"});
        const auto of_queue = own.cmq({"trace", "--queue", "dead", "-o", "plain"});
        CHECK(lines_of(of_queue.out).size() == 2);
        CHECK(own.cmq({"trace", "--queue", "silent"}).status == 4);
    }
}
