// One bad message: it is deleted or redriven by its id or its content, and says why it failed.
#include <doctest/doctest.h>

#include <atomic>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "base/hash.h"
#include "tests/support/await.h"
#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/raw_server.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

namespace cmq::single_messages_test {
namespace {

using support::broker;
using support::good;
using support::has;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

/// Runs a command that prints one id, and returns it.
std::string id_from(const Words& words) {
    const auto out = good(words).out;
    return out.substr(0, out.find('\n'));
}

std::string bodies_in(const std::string& queue) {
    return broker().cmq({"queue", "peek", queue, "--count", "1000"}).with_status({0, 4}).out;
}

/// Creates `queue`, whose messages go to `queue`-dead after one failure.
void create_with_dead_letters(const std::string& queue) {
    good({"queue", "create", queue + "-dead"});
    good({"queue", "create", queue, "--max-receives", "1", "--dead-letter", queue + "-dead"});
}

void fail_next(const std::string& queue, int count = 1) {
    const Words words{"receive", queue, "--count", std::to_string(count), "--", "false"};
    REQUIRE(broker().cmq(words).status != 0);
}

/// Receives the next message, and returns the MessageId that SQS shows for it.
std::string sqs_id_of_next(const std::string& queue) {
    const support::TemporaryDirectory home;
    const auto event = home.path() / "event";
    good({"receive", queue, "--lambda-event", "--batch-size", "1", "--", "sh", "-c", "cat > \"$0\"",
          event.string()});
    return Json::parse(support::read_file(event))["Records"][0]["messageId"].get<std::string>();
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("an edit changes only the body, and only of one copy") {
        good({"topic", "create", "edits"});
        good({"queue", "create", "edited", "--fifo", "--trace", "on"});
        for (const auto* name : {"a", "b"})
            good({"subscribe", "edits", name, "--to", "queue:edited"});
        good({"subscribe", "edits", "pulled"});
        const auto id = id_from({"publish", "edits", "old", "--group", "g", "--attribute", "k=v"});
        const auto shown = [] {
            return Json::parse(good({"queue", "peek", "edited", "-o", "json"}).out);
        };
        auto expected = shown();
        const auto several = broker().cmq({"edit", "edited", id, "new"});
        REQUIRE(several.status == 2);
        good({"edit", "edited", several.err.substr(several.err.find("00000000-"), 36), "new",
              "--if-sha256", hex_sha256("old")});
        expected["messages"][0]["body"] = "new";
        CHECK(shown() == expected);
        CHECK(bodies_in("edits.pulled") == "old\n");
        good(broker().cmq({"edit", "edits.pulled", id, "-"}, "\xff longer\r\n."));
        CHECK(good({"receive", "edits.pulled"}).out == "\xff longer\r\n.");
        CHECK(has(good({"audit"}).out, "EditMessage"));
        CHECK(has(good({"trace", id, "-o", "json"}).out, "\"edit\""));
    }

    SCENARIO("a refused edit names the cause and changes nothing") {
        good({"queue", "create", "fixed", "--max-message-size", "1KiB"});
        const auto id = id_from({"send", "fixed", "old", "--attribute", "k=v"});
        const std::string envelope = R"({"Type":"Notification","MessageId":"7","Message":"m"})";
        const auto wrapped =
            id_from({"send", "fixed", envelope, "--attribute", "AWS.NotificationId=7"});
        const auto refused = [](Words words, int status, const char* cause) {
            words.insert(words.begin(), {"edit", "fixed"});
            const auto outcome = broker().cmq(words);
            CHECK_MESSAGE((outcome.status == status && has(outcome.err, cause)), outcome.err);
        };
        refused({id, "new", "--if-sha256", hex_sha256("other")}, 7, "has changed");
        refused({id, std::string(1'023, 'x')}, 2, "size");
        refused({id, "new", "--if-sha256", ""}, 2, "--if-sha256");
        refused({id, "-"}, 2, "empty");
        refused({"1", "new"}, 3, "has no message 1");
        refused({wrapped, "new"}, 7, "SNS envelope");
        good({"receive", "fixed", "--no-ack"});
        refused({id, "new"}, 7, "in flight");
        CHECK(bodies_in("fixed") == "old\n" + envelope + '\n');
    }

    SCENARIO("an edit survives a crash and the compaction of the log") {
        support::Broker own;
        good(own.cmq({"queue", "create", "q"}));
        good(own.cmq({"queue", "create", "filler", "--max-message-size", "1MiB"}));
        const auto ids =
            good(own.cmq({"send", "q", "old", "--delay", "1h", "--attribute", "k=v"})).out;
        good(own.cmq({"edit", "q", ids.substr(0, ids.find('\n')), "new"}));
        const auto check_after_crash = [&] {
            own.kill();
            own.restart();
            CHECK(
                good(own.cmq({"queue", "peek", "q", "-o", "template={body} {phase} {attributes}"}))
                    .out == "new delayed k=v\n");
        };
        check_after_crash();
        std::string lines;
        for (int line = 0; line < 70; ++line) lines.append(1'000'000, 'x').append("\n");
        good(own.cmq({"send", "filler", "--lines"}, lines));
        good(own.cmq({"queue", "purge", "filler", "--yes"}));
        support::await("compaction", [&] { return !exists(own.data() / "log" / "1.seg-wal"); });
        check_after_crash();
    }

    SCENARIO("a message in flight names its holder, and those behind it are blocked") {
        good({"queue", "create", "held", "--fifo", "--visibility-timeout", "1h"});
        for (const auto* group : {"a", "a", "b"}) good({"send", "held", "m", "--group", group});
        const auto shown = [](const char* command, const std::string& keys) {
            return good({"queue", command, "held", "-o", "template=" + keys}).out;
        };
        CHECK(shown("peek", "{blocked}") == "false\nfalse\nfalse\n");
        CHECK(shown("consumers", "{name}").empty());
        const auto taken = good({"receive", "held", "--no-ack", "--name", "slow", "-o", "ndjson"});
        CHECK(shown("peek", "{phase} {blocked}") == "in-flight false\nready true\nready false\n");
        const auto table = good({"queue", "peek", "held", "-o", "table"}).out;
        CHECK(has(table, " blocked "));
        CHECK(has(table, " slow at "));
        good({"receive", "held", "--name", "quick", "--", "cat"});
        CHECK(shown("consumers", "{name} {held}") == "slow 1\nquick 0\n");
        CHECK(shown("consumers", "{program}").ends_with("] cat\n"));
        good({"delete", "held", Json::parse(taken.out)["handle"].get<std::string>()});
        CHECK(shown("consumers", "{held}") == "0\n0\n");
        CHECK(shown("peek", "{blocked} {holder}") == "false -\n");

        const support::Process worker(
            {support::cmq_binary(), "receive", "held", "--follow", "--name", "idle", "--", "true"},
            broker().options());
        support::await("the worker's poll",
                       [&] { return has(shown("consumers", "{name} {waiting}"), "idle 1\n"); });
    }

    TEST_CASE("single messages: one is deleted by its id in every state, and for good") {
        good({"queue", "create", "states", "--retry-delay", "1h", "--visibility-timeout", "1h"});
        const auto retried = id_from({"send", "states", "retried"});
        good({"release", "states",
              id_from({"receive", "states", "--no-ack", "-o", "template={handle}"})});
        const auto in_flight = id_from({"send", "states", "in flight"});
        const auto handle = id_from({"receive", "states", "--no-ack", "-o", "template={handle}"});
        const auto delayed = id_from({"send", "states", "--delay", "1h", "delayed"});
        const auto ready = id_from({"send", "states", "ready"});
        good({"send", "states", "kept"});
        REQUIRE(good({"queue", "peek", "states", "-o", "template={phase}"}).out ==
                "delayed\nin-flight\ndelayed\nready\nready\n");

        Words words{"delete", "states", "--id", retried, "--id", in_flight, "--id", delayed};
        words.insert(words.end(), {"--id", ready, "--id", ready, "--dry-run"});
        CHECK(good(words).out == "would delete 4 messages\n");
        words.pop_back();
        CHECK(good(words).out == "deleted 4 messages\n");
        CHECK(broker().cmq({"delete", "states", handle}).status == 3);
        CHECK(good({"queue", "peek", "states", "--phase", "all"}).out == "kept\n");
    }

    TEST_CASE("single messages: ids that are not there, and wrong arguments, are errors") {
        good({"queue", "create", "errors"});
        const auto id = id_from({"send", "errors", "one"});
        const auto none = broker().cmq({"delete", "errors", "--id", "5"});
        CHECK(none.status == 3);
        CHECK_MESSAGE(has(none.err, "no message has the id 5"), none.err);
        CHECK(broker().cmq({"delete", "errors", "--id", id, "--match", "== two"}).status == 3);
        CHECK(broker().cmq({"delete", "nowhere", "--id", id}).status == 3);
        CHECK(broker().cmq({"queue", "redrive", "errors", "--id", id}).status == 7);
        for (const Words& more :
             {Words{}, Words{"--id", ""}, Words{"--id", id, "--id", "x"}, Words{"--id", id, "7"},
              Words{"7", "--dry-run"}, Words{"--match", ""}, Words{"--match", "/a ~ ("}}) {
            Words words{"delete", "errors"};
            words.insert(words.end(), more.begin(), more.end());
            CHECK(broker().cmq(words).status == 2);
        }
        CHECK(good({"delete", "errors", "--match", "== two"}).out == "deleted 0 messages\n");
        CHECK(bodies_in("errors") == "one\n");
        const auto some = broker().cmq({"delete", "errors", "--id", id, "--id", "5", "-o", "json"});
        CHECK(some.status == 10);
        CHECK(Json::parse(some.out) ==
              Json{{"version", 1}, {"queue", "errors"}, {"deleted", 1}, {"failed", 1}});
    }

    TEST_CASE("single messages: a condition selects across pages and batches") {
        good({"queue", "create", "many"});
        good({"send", "many", "--lines"}, support::numbered_lines(350));
        CHECK(good({"delete", "many", "--match", "> 2", "--match", "< 350"}).out ==
              "deleted 347 messages\n");
        CHECK(bodies_in("many") == "1\n2\n350\n");
    }

    TEST_CASE("single messages: a FIFO group goes on without the one that blocked it") {
        good({"queue", "create", "line.fifo", "--visibility-timeout", "1h"});
        for (const auto* body : {"first", "second", "third"})
            good({"send", "line.fifo", "--group", "g", body});
        const auto first = id_from({"receive", "line.fifo", "--no-ack", "-o", "template={id}"});
        good({"delete", "line.fifo", "--match", "== second"});
        CHECK(broker().cmq({"receive", "line.fifo"}).status == 4);
        good({"delete", "line.fifo", "--id", first});
        CHECK(good({"receive", "line.fifo"}).out == "third\n");
    }

    TEST_CASE("single messages: a webhook gets the next one when the rejected one is deleted") {
        support::RawServer server;
        good({"topic", "create", "events"});
        good({"subscribe", "events", "hook", "--to", server.url(), "--content", "body"});
        const auto bad = id_from({"publish", "events", "bad"});
        good({"publish", "events", "fine"});
        const auto takes_next = [&server] {
            auto connection = server.accept();
            const bool is_fine = connection.read_request().ends_with("fine");
            connection.write(std::string("HTTP/1.1 ") + (is_fine ? "204 OK" : "500 No") +
                             "\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
            return is_fine;
        };
        REQUIRE_FALSE(takes_next());
        CHECK(good({"delete", "events.hook", "--id", bad}).out == "deleted 1 message\n");
        support::await("the next message is pushed", takes_next);
    }

    TEST_CASE("single messages: dead letters are redriven or deleted by the ids they always had") {
        create_with_dead_letters("jobs");
        Words ids;
        for (const auto* body : {"1", "2", "3", "4"})
            ids.push_back(id_from({"send", "jobs", body}));
        for (std::size_t failed = 0; failed < ids.size(); ++failed) fail_next("jobs");
        REQUIRE(good({"receive", "jobs-dead", "--no-ack"}).out == "1\n");

        CHECK(good({"queue", "redrive", "jobs-dead", "--id", ids[0], "--dry-run"}).out ==
              "would move 1 message; 1 to jobs\n");
        CHECK(bodies_in("jobs").empty());
        CHECK(good({"queue", "redrive", "jobs-dead", "--id", ids[0]}).out == "moved 1 message\n");
        CHECK(broker().cmq({"queue", "redrive", "jobs-dead", "--id", ids[0]}).status == 3);
        CHECK(good({"queue", "redrive", "jobs-dead", "--match", "== 3"}).out ==
              "moved 1 message\n");
        good({"delete", "jobs-dead", "--id", ids[1]});
        CHECK(bodies_in("jobs-dead") == "4\n");
        good({"delete", "jobs", "--id", ids[2]});
        CHECK(good({"receive", "jobs", "-o", "template={id} {receives}"}).out == ids[0] + " 1\n");
    }

    TEST_CASE("single messages: a subscription gets back only its own dead letters") {
        good({"queue", "create", "unread"});
        good({"topic", "create", "news"});
        for (const auto* name : {"a", "b"})
            good({"subscribe", "news", name, "--max-receives", "1", "--dead-letter", "unread"});
        good({"subscribe", "news", "c"});
        const auto first = id_from({"publish", "news", "first"});
        good({"publish", "news", "second"});
        for (const auto* name : {"news.a", "news.a", "news.b", "news.b"}) fail_next(name);

        CHECK(good({"queue", "redrive", "news.a", "--id", first}).out == "moved 1 message\n");
        CHECK(good({"queue", "redrive", "news.b", "--dry-run"}).out ==
              "would move 2 messages; 2 to news.b\n");
        CHECK(good({"queue", "redrive", "news.b"}).out == "moved 2 messages\n");
        CHECK(bodies_in("news.a") == "first\n");
        CHECK(bodies_in("news.b") == "first\nsecond\n");
        CHECK(bodies_in("unread") == "second\n");
        CHECK(broker().cmq({"queue", "redrive", "news.c"}).status == 2);
    }

    TEST_CASE("single messages: a dead letter says how often it was tried, and why it failed") {
        create_with_dead_letters("why");
        good({"send", "why", "--lines"}, "fails\nhangs\n");
        fail_next("why");
        good({"receive", "why", "--no-ack"});
        good({"clock", "advance", "1m"});
        CHECK(broker().cmq({"receive", "why"}).status == 4);

        const std::string form = "template={dead_letter_attempts} {dead_letter_reason}";
        CHECK(good({"queue", "peek", "why-dead", "-o", form}).out ==
              "1 exit status 1\n1 timeout\n");
        const auto table = good({"queue", "peek", "why-dead", "-o", "table"}).out;
        CHECK_MESSAGE((has(table, "REASON") && has(table, "exit status 1")), table);
        CHECK(has(good({"export", "why-dead"}).out, "dead_letter_reason"));
        const auto line = good({"receive", "why-dead", "-o", "ndjson"}).out;
        CHECK(Json::parse(line)["dead_letter_attempts"] == 1);
        CHECK(Json::parse(line)["dead_letter_reason"] == "exit status 1");
        good({"send", "why", "--ndjson"}, line);
        CHECK(Json::parse(good({"receive", "why", "-o", "ndjson"}).out)["dead_letter_reason"]
                  .is_null());
    }

    TEST_CASE("single messages: one is shown and released without its receipt handle") {
        good({"queue", "create", "stuck", "--retry-delay", "1h", "--visibility-timeout", "1h",
              "--retention", "3h"});
        const auto id = id_from({"send", "stuck", "hangs"});
        const auto later = id_from({"send", "stuck", "--delay", "1h", "later"});
        const auto handle = id_from({"receive", "stuck", "--no-ack", "-o", "template={handle}"});
        const Words peek{"queue", "peek", "stuck", "--id", id, "-o", "template={phase} {receives}"};
        CHECK(broker().cmq({"release", "stuck", "--id", id, "--delay", "4h"}).status == 2);
        CHECK(good(peek).out == "in-flight 1\n");
        CHECK(good({"release", "stuck", "--id", id}).out == "released 1 message\n");
        CHECK(good(peek).out == "delayed 1\n");
        CHECK(broker().cmq({"delete", "stuck", handle}).status == 3);
        CHECK(broker().cmq({"release", "stuck", "--id", id, "--id", later}).status == 10);
        CHECK(good(peek).out == "ready 1\n");
        CHECK(broker().cmq({"release", "stuck", "--id", id}).status == 7);
        CHECK(broker().cmq({"release", "stuck", "--id", "5"}).status == 3);
        CHECK(broker().cmq({"release", "stuck", "--id", id, handle}).status == 2);
        good({"receive", "stuck", "--no-ack"});
        good({"release", "stuck", "--match", "== hangs", "--delay", "0s"});
        CHECK(good({"receive", "stuck"}).out == "hangs\n");

        CHECK(broker().cmq(peek).status == 3);
        CHECK(good({"queue", "peek", "stuck", "--id", id, "--phase", "all"}).out == "hangs\n");
        CHECK(broker().cmq({"queue", "peek", "stuck", "--id", id, "--id", later}).status == 10);
        CHECK(broker().cmq({"queue", "peek", "stuck", "--id", "x"}).status == 2);
    }

    TEST_CASE("single messages: release --delayed ends delays, and no lease") {
        good({"queue", "create", "early", "--retry-delay", "1h", "--visibility-timeout", "1h"});
        const auto held = id_from({"send", "early", "held"});
        const auto failed = id_from({"send", "early", "failed"});
        good({"receive", "early", "--no-ack", "--count", "2"});
        good({"release", "early", "--id", failed});
        const auto later = id_from({"send", "early", "--delay", "1h", "later"});
        const Words phases{"queue", "peek", "early", "-o", "template={phase}"};
        CHECK(broker().cmq({"release", "early", "--delayed", "--delay", "1s"}).status == 2);
        CHECK(broker().cmq({"release", "early", "--delayed", "--id", held}).status == 7);
        good({"release", "early", "--delayed", "--id", later});
        CHECK(good(phases).out == "in-flight\ndelayed\nready\n");
        CHECK(good({"release", "early", "--delayed"}).out == "released 1 message\n");
        CHECK(good(phases).out == "in-flight\nready\nready\n");
        good({"send", "early", "newer"});
        CHECK(good({"receive", "early", "--count", "3"}).out == "failed\nlater\nnewer\n");
    }

    TEST_CASE("single messages: commands take the id that SQS clients log") {
        create_with_dead_letters("logged");
        good({"queue", "set", "logged", "--trace", "on"});
        good({"send", "logged", "one"});
        const auto id = sqs_id_of_next("logged");
        good({"rewind", "logged", "--to", id});
        CHECK(good({"queue", "peek", "logged", "--id", id}).out == "one\n");
        good({"receive", "logged", "--no-ack"});
        CHECK(broker().cmq({"cancel", "logged", id}).status == 7);
        CHECK(broker().cmq({"transaction", "commit", "logged", id}).status == 3);
        good({"release", "logged", "--id", id});
        good({"queue", "redrive", "logged-dead", "--id", id, "--match",
              R"(dead_letter_reason == "released")"});
        good({"delete", "logged", "--id", id});
        good({"trace", id});
    }

    TEST_CASE("single messages: an id of SQS selects only its own copy of a published message") {
        good({"queue", "create", "copies"});
        good({"topic", "create", "copied"});
        for (const auto* name : {"a", "b"})
            good({"subscribe", "copied", name, "--to", "queue:copies"});
        const auto shared = id_from({"publish", "copied", "x"});
        const auto first = sqs_id_of_next("copies"), second = sqs_id_of_next("copies");
        good({"rewind", "copies", "--to", "30m"});
        CHECK(good({"queue", "peek", "copies", "--id", shared, "--id", first}).out == "x\nx\n");
        CHECK(good({"delete", "copies", "--id", second}).out == "deleted 1 message\n");
        CHECK(sqs_id_of_next("copies") == first);
    }

    TEST_CASE("single messages: a condition tests why a dead letter failed, and where") {
        create_with_dead_letters("origin");
        good({"send", "origin", "failed"});
        fail_next("origin");
        good({"send", "origin-dead", "direct", "--attribute", "dead_letter_from=origin"});
        const auto matching = [](const std::string& condition) {
            return broker().cmq({"queue", "peek", "origin-dead", "--match", condition});
        };
        for (const auto* condition :
             {R"(dead_letter_from == "origin")", "dead_letter_reason ~ status 1$",
              "dead_letter_attempts < 2"}) {
            CHECK(matching(condition).out == "failed\n");
            good({"expect", "origin-dead", "--match", condition});
        }
        CHECK(matching("dead_letter_from missing").out == "direct\n");
        CHECK(matching("attributes.dead_letter_from exists").out == "direct\n");
        CHECK(matching("dead_letter_reason ~ timeout").status == 4);
        CHECK(matching("dead_letter_cause exists").status == 2);
    }

    TEST_CASE("a drain does not succeed unless its messages have arrived") {
        using Form = support::FakeBroker::Form;
        std::atomic<bool> has_moved = false;
        support::FakeBroker shards;
        shards.on("GetQueueAttributes", [&](const Form& form) {
            if (form.at("queueName") == "gone" && has_moved)
                return R"({"code":4440,"message":"(10100)queue is not exist"})";
            return R"({"code":0,"message":"","maxMsgHeapNum":1000000,"pollingWaitSeconds":0,)"
                   R"("visibilityTimeout":3,"maxMsgSize":65536,"msgRetentionSeconds":3600,)"
                   R"("rewindSeconds":0,"createTime":1,"lastModifyTime":1,"activeMsgNum":3,)"
                   R"("inactiveMsgNum":0,"delayMsgNum":0,"rewindMsgNum":0,"minMsgTime":1,)"
                   R"("queueName":"q","queueId":"queue-1","trace":false})";
        });
        shards.on("MoveMessages", [&](const Form& form) {
            has_moved = true;
            return std::string(R"({"code":0,"message":"","movedMsgNum":3,"skippedMsgNum":0)") +
                   (form.at("targetQueueName") == "slow" ? R"(,"pendingMsgNum":2})" : "}");
        });
        const auto gone = broker().cmq({"queue", "drain", "q", "gone", "--endpoint", shards.url()});
        CHECK_MESSAGE((gone.status == 10 && has(gone.err, "deleted meanwhile")), gone.err);
        const auto slow = broker().cmq({"queue", "drain", "q", "slow", "--endpoint", shards.url()});
        CHECK_MESSAGE((slow.status == 10 && has(slow.err, "2 messages may still be")), slow.err);
        CHECK(slow.out.starts_with("moved 1 message "));
    }
}

}  // namespace cmq::single_messages_test
