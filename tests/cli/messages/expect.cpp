// `cmq expect`: what it says of messages that came, and of those that did not.
#include <doctest/doctest.h>
#include <sys/stat.h>

#include <algorithm>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

constexpr int exit_unmet = 11;

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("messages that are there are found, and stay") {
        REQUIRE(broker().cmq({"queue", "create", "expected"}).status == 0);
        for (const auto* body : {R"({"type":"paid","seq":1})", R"({"type":"paid","seq":2})"})
            REQUIRE(broker().cmq({"send", "expected", body}).status == 0);
        const auto met = broker().cmq({"expect", "expected", "--count", "2", "--no-extra",
                                       "--match", "/type == \"paid\"", "--order-by", "/seq"});
        CHECK_MESSAGE(met.status == 0, met.err);
        CHECK(met.out ==
              "ok: exactly 2 messages in \"expected\" where /type == \"paid\", in the "
              "order of /seq\n");

        const auto missing = broker().cmq(
            {"expect", "expected", "--match", "/type == \"open\"", "--within", "100ms"});
        CHECK(missing.status == exit_unmet);
        CHECK_MESSAGE(has(missing.err, "found 0 messages, and 2 that did not match"), missing.err);
        CHECK_MESSAGE(has(missing.err, ": /type is \"paid\""), missing.err);
        CHECK(broker().cmq({"expect", "expected", "--none", "--within", "50ms"}).status ==
              exit_unmet);

        CHECK(broker().cmq({"expect", "expected", "--count", "2", "--consume"}).status == 0);
        CHECK(broker().cmq({"expect", "expected", "--none", "--within", "50ms"}).status == 0);
    }

    SCENARIO("a program runs once watching has begun, and its failure is an error in the report") {
        const TemporaryDirectory home;
        broker().out({"topic", "create", "ran"});
        broker().out({"expect", "--topic", "ran", "--count", "2", "--within", "0s", "--",
                      cmq_binary(), "publish", "ran", "--lines"},
                     "a\nb\n");
        broker().out({"queue", "create", "kept-by-failure"});
        broker().out({"send", "kept-by-failure", "a"});
        const auto report = home.path() / "new/folder/report.xml";
        for (const auto* program : {"false", "./missing"}) {
            const auto failed = broker().cmq({"expect", "kept-by-failure", "--consume", "--junit",
                                              report.string(), "--", program});
            CHECK(failed.status == 1);
            CHECK_MESSAGE(has(failed.err, program), failed.err);
            CHECK(has(read_file(report), "tests=\"2\" failures=\"0\""));
            CHECK(has(read_file(report), "errors=\"1\""));
        }
        broker().out({"expect", "--", "kept-by-failure"});

        // A program that went on would keep the pipes open.
        const auto hanging = broker().start_cmq(
            {"expect", "kept-by-failure", "--", "sh", "-c", "sleep 1000 & echo runs; wait"});
        CHECK(hanging->read_line() == "runs");
        hanging->signal(SIGTERM);
        CHECK(hanging->finish().status == 130);
        CHECK(broker()
                  .cmq({"expect", "kept-by-failure", "--timeout", "300ms", "--", "sleep", "1000"})
                  .status == 5);
    }

    SCENARIO("advance spends its time only on what is due, and a failure says what still waits") {
        const Broker own;
        const TemporaryDirectory home;
        REQUIRE(own.cmq({"apply", "-"},
                        "topics: {news: {}}\nqueues: {failed: {}, billing: {retry_delay: 10m, "
                        "max_receives: 4, dead_letter: failed, messages: [a]}}")
                    .status == 0);
        REQUIRE(own.cmq({"clock", "freeze"}).status == 0);
        const auto alone = own.cmq({"expect", "failed", "--advance", "1h", "--within", "0s"});
        CHECK(alone.status == exit_unmet);
        CHECK_MESSAGE(has(alone.err, "by 0s of 1h\n     waiting: billing: 1 "), alone.err);

        own.cmq({"receive", "billing", "--", "false"}).with_status({1});
        const auto early =
            own.cmq({"expect", "failed", "--advance", "9m", "--within", "0s"}).with_status({11});
        CHECK_MESSAGE(has(early.err, "billing: 1 retry in 10m; the clock is frozen"), early.err);

        // The temporary subscription must survive the steps.
        const auto file = home.write("late.yaml",
                                     "- {queue: failed, none: true, advance: 31m, within: 1h}\n"
                                     "- {topic: news, none: true, within: 0s}\n");
        const auto waiting =
            own.start_cmq({"expect", "--file", file.string(), "--", "echo", "runs"});
        REQUIRE(waiting->read_line() == "runs");
        const auto worker = own.start_cmq({"receive", "billing", "--follow", "--", "false"});
        const auto late = waiting->finish();
        CHECK_MESSAGE(late.status == exit_unmet, late.err);
        CHECK_MESSAGE(has(late.err, "advanced the clock by 30m"), late.err);
        CHECK(late.out == "ok: no message of topic \"news\"\n");
        CHECK(own.cmq({"expect", "failed", "--advance", "367d"}).status == 2);
    }

    SCENARIO("a missing value matches in no command, and fails --none with !=") {
        const TemporaryDirectory home;
        REQUIRE(broker().cmq({"queue", "create", "priced"}).status == 0);
        REQUIRE(broker().cmq({"send", "priced", "--lines"}, "{}\nplain\n").status == 0);
        const auto file = home.write("price.yaml",
                                     "- name: the order has a price\n  queue: priced\n"
                                     "  match: /price != 0\n  within: 100ms\n");
        const auto missing = broker().cmq({"expect", "--file", file.string()});
        CHECK(missing.status == exit_unmet);
        CHECK_MESSAGE(has(missing.err, "there is no /price"), missing.err);
        const auto none = broker().cmq({"expect", "priced", "--none", "--match", "/price != 0"});
        CHECK(none.status == exit_unmet);
        CHECK_MESSAGE(has(none.err, ": {} (there is no /price)"), none.err);

        const std::string order = R"({"price":7,"type":"paid"})";
        REQUIRE(broker().cmq({"send", "priced", order}).status == 0);
        for (const auto* condition : {"/price != 0", R"(/type ~ "paid")"}) {
            CAPTURE(condition);
            CHECK(broker().cmq({"queue", "peek", "priced", "--match", condition}).out ==
                  order + '\n');
            CHECK(broker().cmq({"tail", "priced", "--count", "1", "--match", condition}).out ==
                  order + '\n');
            const auto exported = broker().cmq({"export", "priced", "--match", condition}).out;
            CHECK(std::ranges::count(exported, '\n') == 1);
            CHECK(broker().cmq({"expect", "priced", "--none", "--match", condition}).status ==
                  exit_unmet);
        }
        CHECK(broker().cmq({"expect", "priced", "--match", "/price != 0", "--consume"}).status ==
              0);
        CHECK(broker().cmq({"queue", "peek", "priced"}).out == "{}\nplain\n");
    }

    SCENARIO("the example does not pass an order without a price") {
        const auto example = std::filesystem::absolute("man/examples/expected.yaml").string();
        const Broker own;
        for (const auto* queue : {"orders", "failed"})
            REQUIRE(own.cmq({"queue", "create", queue}).status == 0);
        REQUIRE(own.cmq({"send", "orders", "--lines"},
                        "{\"customer\":\"ann\",\"price\":12}\n{\"customer\":\"bob\"}\n"
                        "{\"customer\":\"eve\",\"price\":null}\n")
                    .status == 0);
        const auto outcome = own.cmq({"expect", "--file", example});
        CHECK(outcome.status == exit_unmet);
        CHECK_MESSAGE(has(outcome.err, "found 1 message, and 2 that did not match"), outcome.err);
    }

    SCENARIO("tail prints what is there and what comes, and takes nothing") {
        REQUIRE(broker().cmq({"queue", "create", "watched"}).status == 0);
        REQUIRE(broker().cmq({"send", "watched", "one"}).status == 0);
        Process tail({cmq_binary(), "tail", "watched", "--match", "~ o"}, broker().options());
        CHECK(tail.read_line() == "one");
        for (const auto* body : {"three", "two"})
            REQUIRE(broker().cmq({"send", "watched", body}).status == 0);
        CHECK(tail.read_line() == "two");
        tail.signal(SIGINT);
        CHECK(tail.finish().status == 128 + SIGINT);
        const auto first = broker().cmq({"tail", "watched", "--count", "1"});
        CHECK(first.status == 0);
        CHECK(first.out == "one\n");
        CHECK(broker().cmq({"expect", "watched", "--count", "3"}).status == 0);
    }

    SCENARIO("what is published is judged from the moment that is told, and nothing stays behind") {
        const TemporaryDirectory home;
        const auto ready = home.path() / "ready";
        const auto list = [] {
            return broker().cmq({"subscription", "list", "news", "-o", "plain"}).out;
        };
        const auto watch = [&](std::vector<std::string> words) {
            words.insert(words.begin(), {cmq_binary(), "expect"});
            words.insert(words.end(), {"--ready-file", ready.string()});
            std::filesystem::remove(ready);
            auto process = std::make_unique<Process>(words, broker().options());
            await("the ready file", [&] { return std::filesystem::exists(ready); });
            CHECK(read_file(ready) == "ready\n");
            return process;
        };
        REQUIRE(broker().cmq({"topic", "create", "news"}).status == 0);

        const auto met = watch({"--topic", "news", "--tag", "sport", "--count", "2"});
        CHECK(list().starts_with("live-"));
        for (const auto* tag : {"sport", "money", "sport"})
            broker().cmq({"publish", "news", "goal", "--tag", tag}).with_status({0, 3});
        const auto outcome = met->finish();
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(outcome.out == "ok: 2 messages of topic \"news\" with sport\n");
        CHECK(list().empty());

        const auto file = home.write("topics.yaml",
                                     "- {topic: news, match: '== hello'}\n"
                                     "- {topic: news, tag: [money], none: true, within: 50ms}\n");
        const auto both = watch({"--file", file.string()});
        REQUIRE(broker().cmq({"publish", "news", "hello", "--tag", "money"}).status == 0);
        const auto unmet = both->finish();
        CHECK(unmet.status == exit_unmet);
        CHECK(unmet.out == "ok: 1 message of topic \"news\" where == hello\n");
        CHECK_MESSAGE(has(unmet.err, "expected no message of topic \"news\" with money"),
                      unmet.err);
        CHECK(list().empty());

        const auto interrupted = watch({"--topic", "news", "--within", "1h"});
        interrupted->signal(SIGINT);
        CHECK(interrupted->finish().status == 128 + SIGINT);
        CHECK(list().empty());

        CHECK(broker().cmq({"expect", "--topic", "absent"}).status == 3);
        CHECK(broker().cmq({"expect", "orders", "--topic", "news"}).status == 2);
        CHECK(broker().cmq({"expect", "orders", "--tag", "sport"}).status == 2);
    }

    SCENARIO("a file holds several expectations, and a report one case for each") {
        const TemporaryDirectory home;
        REQUIRE(broker().cmq({"queue", "create", "filed"}).status == 0);
        REQUIRE(broker().cmq({"send", "filed", "hello"}).status == 0);
        const auto file = home.write("expectations.yaml",
                                     "- name: a greeting\n  queue: filed\n  match: '== hello'\n"
                                     "- queue: filed\n  match: ['~ ^h', '~ x']\n  within: 50ms\n");
        const auto report = home.path() / "report.xml";
        const auto outcome =
            broker().cmq({"expect", "--file", file.string(), "--junit", report.string()});
        CHECK(outcome.status == exit_unmet);
        CHECK(outcome.out == "ok: a greeting\n");
        CHECK_MESSAGE(has(outcome.err, "expected 1 message in \"filed\" where ~ ^h and ~ x"),
                      outcome.err);
        CHECK(has(read_file(report), "tests=\"2\" failures=\"1\""));

        const auto wrong = home.write("wrong.yaml", "- queue: filed\n  counts: 3\n");
        const auto refused = broker().cmq({"expect", "--file", wrong.string()});
        CHECK(refused.status == 2);
        CHECK_MESSAGE(
            has(refused.err, ":2:3: \"counts\" is not a known key, did you mean \"count\""),
            refused.err);
    }

    SCENARIO("--consume deletes what is expected, and leaves the rest as it was") {
        REQUIRE(broker().cmq({"queue", "create", "mixed"}).status == 0);
        REQUIRE(broker().cmq({"send", "mixed", "--lines"}, "a1\nb1\na2\nb2\na3\n").status == 0);
        const auto met = broker().cmq(
            {"expect", "mixed", "--match", "~ ^a", "--count", "2", "--consume", "--within", "0s"});
        CHECK_MESSAGE(met.status == 0, met.err);
        const auto left =
            broker().cmq({"receive", "mixed", "--drain", "-o", "template={body} {receives}"});
        CHECK_MESSAGE(left.out.size() == 15, left.out);
        for (const auto* one : {"b1 1\n", "b2 1\n", "a3 1\n"})
            CHECK_MESSAGE(has(left.out, one), left.out);
        CHECK(broker().cmq({"expect", "--topic", "news", "--consume"}).status == 2);
    }

    SCENARIO("--consume takes nothing until all is well, however much is there") {
        const auto left = [](const std::string& queue) {
            return broker().cmq({"queue", "show", queue, "-o", "template={ready} {in_flight}"}).out;
        };
        REQUIRE(broker().cmq({"queue", "create", "buried"}).status == 0);
        REQUIRE(broker()
                    .cmq({"queue", "create", "many", "--max-receives", "1", "--dead-letter",
                          "buried", "--visibility-timeout", "1s"})
                    .status == 0);
        std::string lines;
        for (int at = 1; at <= 2'000; ++at) lines += std::to_string(at) + '\n';
        REQUIRE(broker().cmq({"send", "many", "--lines"}, lines).status == 0);
        const auto expect = [](std::vector<std::string> words) {
            words.insert(words.begin(), "expect");
            words.insert(words.end(), "--consume");
            return broker().cmq(words).status;
        };
        CHECK(expect({"many", "--count", "2001", "--within", "0s"}) == exit_unmet);
        CHECK(expect({"many", "--match", "== 1999"}) == 0);
        CHECK(left("many") == "1999 0\n");
        CHECK(left("buried") == "0 0\n");

        const TemporaryDirectory home;
        const auto file = home.write("two.yaml",
                                     "- {queue: many, count: 3}\n"
                                     "- {queue: many, match: == 1999, within: 0s}\n");
        CHECK(expect({"--file", file.string()}) == exit_unmet);
        CHECK(left("many") == "1999 0\n");
        const auto both = home.write("both.yaml",
                                     "- {queue: many, match: ~ ^1.$, count: 10}\n"
                                     "- {queue: many, match: ~ ^.1$, count: 8}\n");
        CHECK(expect({"--file", both.string()}) == 0);  // 11 is one of the first
        CHECK(left("many") == "1981 0\n");
    }

    SCENARIO("dead letters of one publish count one by one, although they share an id") {
        broker().out({"queue", "create", "undelivered"});
        broker().out({"topic", "create", "fanned"});
        const std::vector<std::string> names{"a", "b", "c", "d", "e"};
        for (const auto& name : names)
            broker().out({"subscribe", "fanned", name, "--dead-letter", "undelivered",
                          "--max-receives", "1"});
        broker().out({"publish", "fanned", "x"});
        for (const auto& name : names)
            CHECK(broker().cmq({"receive", "fanned." + name, "--", "false"}).status == 1);
        CHECK(broker().cmq({"expect", "undelivered", "--count", "1", "--no-extra"}).status ==
              exit_unmet);
        broker().out({"expect", "undelivered", "--count", "4", "--consume"});
        CHECK(broker().out({"queue", "peek", "undelivered", "-o", "template={dead_letter_from}"}) ==
              "fanned.e\n");
    }

    SCENARIO("two copies of one publish in the same queue count as two") {
        broker().out({"queue", "create", "doubled"});
        broker().out({"topic", "create", "twice"});
        for (const auto* name : {"a", "b"})
            broker().out({"subscribe", "twice", name, "--to", "queue:doubled"});
        broker().out({"publish", "twice", "x"});
        CHECK(broker().cmq({"expect", "doubled", "--count", "1", "--no-extra"}).status ==
              exit_unmet);
        broker().out({"expect", "doubled", "--count", "2", "--no-extra", "--consume"});
        CHECK(broker().out({"queue", "show", "doubled", "-o", "template={ready}"}) == "0\n");
    }

    SCENARIO("--consume sees the whole of a group, also after it failed") {
        REQUIRE(broker().cmq({"queue", "create", "ordered", "--fifo"}).status == 0);
        std::string lines;
        for (int at = 1; at <= 40; ++at) lines += std::to_string(at) + '\n';
        REQUIRE(broker().cmq({"send", "ordered", "--group", "a", "--lines"}, lines).status == 0);
        const auto consume = [](const std::string& count) {
            return broker()
                .cmq({"expect", "ordered", "--count", count, "--consume", "--within", "0s"})
                .status;
        };
        CHECK(consume("41") == exit_unmet);
        CHECK(consume("39") == 0);
        CHECK(broker().cmq({"receive", "ordered"}).out == "40\n");
    }

    SCENARIO("--consume passes over a message in flight, but --none and --no-extra do not") {
        broker().out({"queue", "create", "shared", "--visibility-timeout", "1h"});
        broker().out({"send", "shared", "--lines"}, "held\nfree\n");
        broker().out({"receive", "shared", "--no-ack"});
        const auto consume = [](const std::string& option) {
            return broker().cmq({"expect", "shared", "--consume", "--within", "0s", option});
        };
        CHECK(consume("--no-extra").status == exit_unmet);
        CHECK(consume("--count=1").status == 0);
        CHECK(broker().out({"queue", "peek", "shared"}) == "held\n");
        CHECK(consume("--none").status == exit_unmet);
        const auto busy = consume("--count=1");
        CHECK(busy.status == exit_unmet);
        CHECK_MESSAGE(has(busy.err, "--consume cannot delete them: 1"), busy.err);
    }

    SCENARIO("--consume deletes a moved message far behind others, which cannot be cancelled") {
        broker().out({"queue", "create", "source"});
        broker().out({"queue", "create", "target", "--visibility-timeout", "12h"});
        std::string lines;
        for (int at = 1; at <= 300; ++at) lines += std::to_string(at) + '\n';
        broker().out({"send", "source", "--lines"}, lines);
        broker().out({"queue", "drain", "source", "target"});
        broker().out({"expect", "target", "--match", "== 300", "--consume"});
        CHECK(broker().out({"queue", "show", "target", "-o", "template={ready} {in_flight}"}) ==
              "299 0\n");
    }

    SCENARIO("--consume deletes behind a blocked group, and a rewind brings the message back") {
        broker().out({"queue", "create", "blocked", "--fifo", "--visibility-timeout", "1h"});
        broker().out({"queue", "create", "staging", "--fifo"});
        broker().out({"send", "blocked", "head", "--group", "a"});
        broker().out({"receive", "blocked", "--no-ack"});
        broker().out({"send", "staging", "behind", "--group", "a"});
        broker().out({"queue", "drain", "staging", "blocked"});
        broker().out({"expect", "blocked", "--match", "== behind", "--consume"});
        CHECK(broker().out({"queue", "peek", "blocked", "-o", "template={body} {phase}"}) ==
              "head in-flight\n");
        broker().out({"rewind", "blocked", "--to", "30m"});
        CHECK(broker().out({"queue", "peek", "blocked"}) == "head\nbehind\n");
    }

    SCENARIO("--consume that cannot delete prints no ok, and writes its report") {
        FakeBroker stuck;  // Its message stays.
        const std::string listed =
            R"({"code":0,"message":"","msgInfoList":[{"msgBody":"behind","msgId":"7",)"
            R"("sequence":0,"phase":"ready","enqueueTime":1,"dequeueCount":0}])";
        stuck.on("PeekMessage", [listed](const auto&) { return listed + '}'; });
        stuck.on("WatchMessages", [listed](const FakeBroker::Form& form) {
            const std::string none = R"({"code":0,"message":"","msgInfoList":[])";
            return (form.contains("cursor") ? none : listed) +
                   R"(,"cursor":"c","nextSequence":1,"endSequence":1})";
        });
        stuck.on("DeleteMessagesById",
                 [](const auto&) { return R"({"code":0,"message":"","deletedMsgNum":0})"; });
        const TemporaryDirectory home;
        const auto report = home.path() / "report.xml";
        const auto outcome = broker().cmq({"expect", "blocked", "--match", "== behind", "--consume",
                                           "--endpoint", stuck.url(), "--junit", report.string()});
        CHECK(outcome.status == 7);
        CHECK(outcome.out.empty());
        CHECK_MESSAGE(has(outcome.err, "could not delete message"), outcome.err);
        CHECK(has(read_file(report), "errors=\"1\""));
    }

    SCENARIO("all that came is counted, also after the first that is wrong") {
        REQUIRE(broker().cmq({"queue", "create", "counted"}).status == 0);
        REQUIRE(broker().cmq({"send", "counted", "--lines"}, "b1\na1\na2\n").status == 0);
        const auto found = [](std::vector<std::string> words) {
            words.insert(words.begin(), {"expect", "counted", "--within", "0s"});
            return broker().cmq(words).with_status({11}).err;
        };
        const auto extra = found({"--no-extra", "--count", "2", "--match", "~ a"});
        CHECK_MESSAGE(has(extra, "found 2 messages, and 1 that did not match"), extra);
        const auto some = found({"--none", "--match", "~ a"});
        CHECK_MESSAGE(has(some, "found 2 messages, and 1 that did not match"), some);
        CHECK(broker().cmq({"expect", "counted", "--none", "--count", "5"}).status == 2);
    }

    SCENARIO("ok says how many messages were found, and the report keeps the name of the case") {
        const TemporaryDirectory home;
        broker().out({"queue", "create", "thrice"});
        broker().out({"send", "thrice", "--lines"}, "a\na\nb\na\n");
        const auto report = home.path() / "report.xml";
        CHECK(
            broker().cmq({"expect", "thrice", "--match", "== a", "--junit", report.string()}).out ==
            "ok: 3 messages in \"thrice\" where == a (expected 1 or more)\n");
        CHECK(has(read_file(report), "name=\"1 message in &quot;thrice&quot; where == a\""));
        broker().out({"queue", "create", "sorted"});
        broker().out({"send", "sorted", "--lines"}, "[1]\n[2]\n[3]\n");
        const auto file =
            home.write("named.yaml", "- {name: sorted, queue: sorted, count: 2, order_by: /0}");
        CHECK(broker().cmq({"expect", "--file", file.string()}).out ==
              "ok: sorted (found 3 messages, expected 2 or more)\n");
        CHECK(broker().cmq({"expect", "sorted", "--count", "2", "--order-by", "/0"}).out ==
              "ok: 2 messages in \"sorted\", in the order of /0 (found 3 messages, expected 2 or "
              "more)\n");
        std::string backlog;
        for (int at = 0; at < 1'100; ++at) backlog += "c\n";
        broker().out({"send", "thrice", "--lines"}, backlog);
        CHECK(broker().cmq({"expect", "thrice"}).out.starts_with("ok: at least 1001 messages"));
    }

    SCENARIO("--exactly requires a number of matches among other messages") {
        const TemporaryDirectory home;
        broker().out({"queue", "create", "exact"});
        broker().out({"send", "exact", "--lines"}, "a1\nb\na2\n");
        const auto exactly = [](const std::string& number, std::vector<std::string> words = {}) {
            words.insert(words.begin(), {"expect", "exact", "--within", "0s", "--exactly", number});
            return broker().cmq(words);
        };
        CHECK(exactly("2", {"--match", "~ a"}).out ==
              "ok: exactly 2 messages in \"exact\" where ~ a\n");
        for (const auto* number : {"0", "1", "3"}) {
            const auto wrong = exactly(number, {"--match", "~ a"});
            CHECK(wrong.status == exit_unmet);
            for (const auto* text : {"found 2 messages", ": a1\n", ": a2\n"})
                CHECK_MESSAGE(has(wrong.err, text), wrong.err);
        }
        CHECK(exactly("0", {"--match", "~ c"}).out == "ok: no message in \"exact\" where ~ c\n");
        CHECK(exactly("0", {"--match", "~ c", "--no-extra"}).status == exit_unmet);
        CHECK(exactly("2", {"--match", "~ a", "--no-extra"}).status == exit_unmet);
        CHECK(exactly("3", {"--count", "3"}).status == 2);
        CHECK(exactly("3", {"--none"}).status == 2);
        const auto file =
            home.write("exact.yaml", "- {queue: exact, match: ~ a, exactly: 2, within: 0s}");
        CHECK(broker().cmq({"expect", "--file", file.string(), "--exactly", "2"}).status == 2);
        broker().out({"expect", "--file", file.string(), "--consume"});
        CHECK(broker().cmq({"queue", "peek", "exact"}).out == "b\n");
    }

    SCENARIO("a named pipe that nobody reads is waited for no longer than the messages") {
        const TemporaryDirectory home;
        const auto pipe = home.path() / "ready";
        REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
        REQUIRE(broker().cmq({"topic", "create", "unheard"}).status == 0);
        for (const auto* limit : {"--within", "--timeout"}) {
            // On a slow machine, a short time is over before the subscription has been made.
            Outcome late;
            for (const auto* time : {"100ms", "2s", "40s"}) {
                late = broker().cmq(
                    {"expect", "--topic", "unheard", limit, time, "--ready-file", pipe.string()});
                if (has(late.err, "--ready-file")) break;
            }
            CHECK(late.status == 5);
            CHECK_MESSAGE(has(late.err, "--ready-file: nobody reads "), late.err);
        }
    }

    SCENARIO("all that is there is looked at before a verdict") {
        REQUIRE(broker().cmq({"queue", "create", "long"}).status == 0);
        std::string lines;
        for (int at = 1; at <= 150; ++at) lines += std::to_string(at) + '\n';
        REQUIRE(broker().cmq({"send", "long", "--lines"}, lines).status == 0);
        const auto status = [](std::vector<std::string> words) {
            words.insert(words.begin(), "expect");
            words.insert(words.end(), {"--within", "0s"});
            return broker().cmq(words).status;
        };
        CHECK(status({"long", "--count", "0", "--no-extra"}) == exit_unmet);
        CHECK(status({"long", "--count", "100", "--no-extra"}) == exit_unmet);
        CHECK(status({"long", "--count", "150", "--no-extra"}) == 0);
        CHECK(status({"long", "--none", "--match", "== 150"}) == exit_unmet);
        CHECK(status({"long", "--none", "--match", "== 151"}) == 0);
        for (const auto* expected : {"--none", "--consume", "--no-extra"})
            CHECK(status({"nosuch", expected}) == 3);
        CHECK(status({"long", "--count", "0"}) == 2);
    }

    SCENARIO("what anybody may send neither ends the command nor reaches the terminal") {
        REQUIRE(broker().cmq({"queue", "create", "wild", "--max-message-size", "1MiB"}).status ==
                0);
        constexpr std::size_t depth = 500'000;
        REQUIRE(broker()
                    .cmq({"send", "wild", "-"}, std::string(depth, '[') + std::string(depth, ']'))
                    .status == 0);
        CHECK(broker().cmq({"queue", "peek", "wild", "--match", "/0 ~ 1"}).status == 4);
        CHECK(broker().cmq({"expect", "wild", "--order-by", "/0", "--within", "0s"}).status ==
              exit_unmet);
        REQUIRE(broker().cmq({"send", "wild", "\x1b[31m\xef\xbf\xbf"}).status == 0);
        const TemporaryDirectory home;
        const auto report = home.path() / "report.xml";
        const auto shown = broker().cmq({"expect", "wild", "--match", "== x", "--match", "~ 31m",
                                         "--within", "0s", "--junit", report.string()});
        CHECK(shown.status == exit_unmet);
        CHECK_MESSAGE(has(shown.err, "the body is \\x1b[31m"), shown.err);
        CHECK_FALSE(has(read_file(report), "\x1b"));
        CHECK_FALSE(has(read_file(report), "\xef\xbf\xbf"));
    }

    SCENARIO("options without an effect are refused, and a missing queue is one case of several") {
        const auto pointer = broker().cmq({"expect", "orders", "--order-by", "seq"});
        CHECK(pointer.status == 2);
        CHECK_MESSAGE(has(pointer.err, "the value \"seq\" is /seq"), pointer.err);
        const TemporaryDirectory home;
        REQUIRE(broker().cmq({"queue", "create", "present"}).status == 0);
        const auto file = home.write("some.yaml",
                                     "- {queue: absent}\n- {topic: absent}\n"
                                     "- {queue: present, none: true, within: 0s}\n");
        CHECK(broker().cmq({"expect", "--file", file.string(), "--count", "3"}).status == 2);
        const auto report = home.path() / "report.xml";
        const auto judged =
            broker().cmq({"expect", "--file", file.string(), "--junit", report.string()});
        CHECK(judged.status == 3);
        CHECK(judged.out == "ok: no message in \"present\"\n");
        CHECK_MESSAGE(has(read_file(report), "tests=\"3\" failures=\"0\""), read_file(report));
        CHECK(has(read_file(report), "errors=\"2\""));
    }

    SCENARIO("tail ends when its reader is gone, though nothing comes") {
        REQUIRE(broker().cmq({"queue", "create", "quiet"}).status == 0);
        REQUIRE(broker().cmq({"send", "quiet", "one"}).status == 0);
        Process tail({cmq_binary(), "tail", "quiet"}, broker().options());
        CHECK(tail.read_line() == "one");
        tail.close_output();
        CHECK(tail.finish().status == 1);
    }
}
