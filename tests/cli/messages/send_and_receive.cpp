// What people send is what people receive.
#include <doctest/doctest.h>
#include <signal.h>
#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/support/await.h"
#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

/// A fresh queue, gone with the test.
struct Queue {
    explicit Queue(std::vector<std::string> attributes = {}) {
        static int made = 0;
        name = "q" + std::to_string(++made);
        attributes.insert(attributes.begin(), {"queue", "create", name});
        REQUIRE(broker().cmq(attributes).status == 0);
    }
    Queue(const Queue&) = delete;
    Queue& operator=(const Queue&) = delete;
    ~Queue() { CHECK(broker().cmq({"queue", "delete", name, "--yes"}).status == 0); }

    Outcome send(std::vector<std::string> words, const std::string& input = {}) const {
        words.insert(words.begin(), {"send", name});
        return broker().cmq(words, input);
    }
    Outcome receive(std::vector<std::string> words = {}) const {
        words.insert(words.begin(), {"receive", name});
        return broker().cmq(words);
    }
    Json show() const {
        return Json::parse(broker().cmq({"queue", "show", name, "-o", "json"}).out);
    }
    std::string name;
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a message may look like a list, a number, an option, or a mark of the shell") {
        REQUIRE(broker().cmq({"queue", "create", "literal"}).status == 0);
        std::string all;
        for (const auto* body : {"[a,b]", "[]", "{}", "%%", "-5", "-1.5e3", "a=b", "\\n", " "}) {
            CAPTURE(body);
            CHECK(broker().cmq({"send", "literal", body}).status == 0);
            all += std::string(body) + '\n';
        }
        for (const auto* body : {"--foo", "-x", "--", "--help"}) {
            CHECK(broker().cmq({"send", "literal", "--", body}).status == 0);
            all += std::string(body) + '\n';
        }
        CHECK(broker().cmq({"receive", "literal", "--drain"}).out == all);
        CHECK(broker().cmq({"send", "literal", ""}).with_status({2}).err.find("cannot be empty") !=
              std::string::npos);
        CHECK(
            broker().cmq({"send", "literal", "-x"}).with_status({2}).err.find("put -- before it") !=
            std::string::npos);
    }

    TEST_CASE("what is printed for a closed output does not reach the broker") {
        REQUIRE(broker().cmq({"queue", "create", "unread"}).status == 0);
        const std::string two = "{\"body\":\"1\",\"dedup_id\":\"1\"}\n{\"body\":\"2\"}\n";
        const auto sent =
            run({"/bin/sh", "-c", "exec \"$0\" send unread --ndjson >&-", cmq_binary()},
                broker().options(), two);
        CHECK(sent.status == 1);
        CHECK(sent.err.find("standard output") != std::string::npos);
        CHECK(broker().cmq({"receive", "unread", "--drain"}).out == "1\n2\n");
    }

    TEST_CASE("hello goes in and comes out, once") {
        const Queue queue;
        const auto sent = queue.send({"-"}, "hello\n");
        REQUIRE(sent.status == 0);
        CHECK(sent.out.find_first_not_of("0123456789\n") == std::string::npos);
        CHECK(queue.receive({"--wait", "5s"}).out == "hello\n");
        CHECK(queue.receive().status == 4);
        CHECK(queue.show()["ready"] == 0);
    }

    TEST_CASE("bodies survive with every odd letter") {
        const Queue queue;
        const std::string odd = "a b&c=d+%41/\t\"\\\n\x01 \xe4\xb8\xad\xe6\x96\x87";
        REQUIRE(queue.send({"-"}, odd).status == 0);
        const auto message = Json::parse(queue.receive({"-o", "ndjson"}).out);
        CHECK(message["body"] == odd);
        CHECK(message["version"] == 1);
        CHECK(message["receives"] == 1);
    }

    TEST_CASE("messages of the largest size all come, however many are asked for at once") {
        const Queue queue({"--max-message-size", "1MiB"});
        const std::string body((1 << 20) - 1, 'x');
        for (const auto* first : {"1", "2", "3", "4", "5"})
            REQUIRE(queue.send({"-"}, first + body).status == 0);
        const auto peeked = broker().cmq({"queue", "peek", queue.name, "--count", "100"});
        CHECK(peeked.out.size() > 5 * body.size());
        std::string all;
        for (const auto* first : {"1", "2", "3", "4", "5"}) all += first + body + '\n';
        CHECK((queue.receive({"--drain"}).out == all));
        CHECK(queue.show()["ready"] == 0);
        CHECK(queue.show()["in_flight"] == 0);
    }

    TEST_CASE("a body that looks like an option stands after --") {
        const Queue queue;
        REQUIRE(queue.send({"--", "--wait"}).status == 0);
        CHECK(queue.receive().out == "--wait\n");
    }

    TEST_CASE("--base64 carries any bytes, and without it they are refused") {
        const Queue queue;
        const std::string bytes("\xff\x00\xfe\n", 4);
        const auto refused = queue.send({"-"}, bytes);
        CHECK(refused.status == 2);
        CHECK(refused.err.find("--base64") != std::string::npos);
        REQUIRE(queue.send({"-", "--base64"}, bytes).status == 0);
        CHECK(queue.receive({"--base64", "-o", "raw"}).out == bytes);
    }

    TEST_CASE("lines, NUL records, objects and files become messages in order") {
        const Queue queue;
        CHECK(queue.send({"--lines"}, "1\n2\n3").status == 0);
        CHECK(queue.send({"--null"}, std::string("4\n4\0005", 5)).status == 0);
        CHECK(queue.send({"--ndjson"}, "{\"body\":\"6\"}\n{\"body\":\"7\",\"delay\":0}\n").status ==
              0);
        const auto file = broker().directory() / "body";
        std::ofstream(file) << "8";
        CHECK(queue.send({"--file", file.string()}).status == 0);
        CHECK(queue.receive({"--drain", "--null"}).out ==
              std::string("1\0002\0003\0004\n4\0005\0006\0007\0008\000", 18));
    }

    TEST_CASE("a thousand lines arrive, all of them, in order") {
        const Queue queue;
        std::string lines;
        for (int line = 0; line < 1000; ++line) lines += std::to_string(line) + '\n';
        const auto sent = queue.send({"--lines"}, lines);
        CHECK(std::count(sent.out.begin(), sent.out.end(), '\n') == 1000);
        CHECK(queue.receive({"--drain"}).out == lines);
    }

    TEST_CASE("what one prints as ndjson the other takes") {
        const Queue from, to;
        REQUIRE(from.send({"--lines"}, "a\nb\n").status == 0);
        const auto printed = from.receive({"--drain", "-o", "ndjson"});
        REQUIRE(to.send({"--ndjson"}, printed.out).status == 0);
        CHECK(to.receive({"--drain"}).out == "a\nb\n");
    }

    TEST_CASE("a second message of the same dedup id is not stored") {
        const Queue queue;
        const auto first = queue.send({"a", "--dedup-id", "once"});
        CHECK(queue.send({"a", "--dedup-id", "once"}).out == first.out);
        CHECK(queue.show()["ready"] == 1);
    }

    TEST_CASE("a dedup id of another message is refused, and says so") {
        const Queue queue;
        REQUIRE(queue.send({"a", "--dedup-id", "once"}).status == 0);
        const auto refused = queue.send({"b", "--dedup-id", "once"});
        CHECK(refused.status == 7);
        CHECK_MESSAGE(refused.err.find("another body") != std::string::npos, refused.err);
    }

    TEST_CASE("a dedup id that was used with other attributes is refused, and says so") {
        const Queue queue;
        REQUIRE(queue.send({"a", "--dedup-id", "once", "--attribute", "n=1"}).status == 0);
        const auto refused = queue.send({"a", "--dedup-id", "once", "--attribute", "n=2"});
        CHECK(refused.status == 7);
        CHECK_MESSAGE(refused.err.find("other attributes") != std::string::npos, refused.err);
    }

    TEST_CASE("the advice on a body that is too large works for a queue and for a topic") {
        for (const std::string kind : {"queue", "topic"}) {
            const auto name = "small-" + kind;
            REQUIRE(broker().cmq({kind, "create", name, "--max-message-size", "1KiB"}).status == 0);
            if (kind == "topic") REQUIRE(broker().cmq({"subscribe", name, "all"}).status == 0);
            const std::string verb = kind == "topic" ? "publish" : "send", body(2'000, 'x');
            const auto advice = "cmq " + kind + " set " + name + " --max-message-size 1MiB (10230)";
            for (const auto& refused : {broker().cmq({verb, name, body}),
                                        broker().cmq({verb, name, "--lines"}, body + '\n')}) {
                CHECK(refused.status == 2);
                CHECK_MESSAGE(refused.err.find(advice) != std::string::npos, refused.err);
            }
            REQUIRE(broker().cmq({kind, "set", name, "--max-message-size", "1MiB"}).status == 0);
            CHECK(broker().cmq({verb, name, body}).status == 0);
        }
    }

    TEST_CASE("a schedule whose body is too large names the limit that it met") {
        REQUIRE(broker().cmq({"queue", "create", "tiny", "--max-message-size", "1KiB"}).status ==
                0);
        for (const auto& [bytes, advice] :
             {std::pair{16'384U, "cmq queue set tiny "}, {16'385U, "at most 16384 bytes"}}) {
            const auto refused = broker().cmq({"schedule", "add", "big", std::string(bytes, 'x'),
                                               "--to", "tiny", "--every", "1h"});
            CHECK(refused.status == 2);
            const bool has_advice = refused.err.find(advice) != std::string::npos;
            CHECK_MESSAGE(has_advice, refused.err);
        }
    }

    TEST_CASE("a dedup id that is too long is refused with the limit, others are sent") {
        const Queue queue;
        const std::string line = R"({"body":"b","dedup_id":")" + std::string(129, 'x') + "\"}\n";
        const auto sent = queue.send({"--ndjson"}, line + "{\"body\":\"a\"}\n");
        CHECK(sent.status == 10);
        CHECK_MESSAGE(sent.err.find("at most 128 bytes") != std::string::npos, sent.err);
        CHECK(queue.receive({"--drain"}).out == "a\n");
    }

    TEST_CASE("without a terminal a purge needs to be told that it is meant") {
        const Queue queue;
        REQUIRE(queue.send({"kept"}).status == 0);
        for (const auto* verb : {"purge", "delete"}) {
            const auto refused = broker().cmq({"queue", verb, queue.name});
            CHECK(refused.status == 2);
            CHECK(refused.err.find("--yes") != std::string::npos);
        }
        CHECK(queue.receive().out == "kept\n");
    }

    TEST_CASE("what programs get is exactly what was sent") {
        const Queue queue;
        for (const auto* body : {"abc", "abc\n", "\n", "a\r\n\n"}) {
            REQUIRE(queue.send({"--exact"}, body).status == 0);
            CHECK(queue.receive({"-o", "raw"}).out == body);
        }
        REQUIRE(queue.send({}, "abc\n").status == 0);  // as `echo abc` writes it
        CHECK(queue.receive({"-o", "raw"}).out == "abc");
    }

    TEST_CASE("after a purge a dedup id is new again") {
        const Queue queue;
        REQUIRE(queue.send({"a", "--dedup-id", "once"}).status == 0);
        REQUIRE(broker().cmq({"queue", "purge", queue.name, "--yes"}).status == 0);
        REQUIRE(queue.send({"a", "--dedup-id", "once"}).status == 0);
        CHECK(queue.receive().out == "a\n");
    }

    TEST_CASE("a delayed message is not there yet") {
        const Queue queue;
        REQUIRE(queue.send({"later", "--delay", "1h"}).status == 0);
        CHECK(queue.receive().status == 4);
        CHECK(queue.show()["delayed"] == 1);
        const auto peeked =
            Json::parse(broker().cmq({"queue", "peek", queue.name, "-o", "json"}).out);
        CHECK(peeked["messages"][0]["phase"] == "delayed");
        CHECK(peeked["messages"][0]["body"] == "later");
    }

    TEST_CASE("--drain takes exactly what was there, --count no more than asked") {
        const Queue queue;
        REQUIRE(queue.send({"--lines"}, "1\n2\n3\n4\n5\n").status == 0);
        CHECK(queue.receive({"--count", "2"}).out == "1\n2\n");
        CHECK(queue.receive({"--drain"}).out == "3\n4\n5\n");
    }

    TEST_CASE("without an ack it can be extended, released, deleted") {
        const Queue queue;
        REQUIRE(queue.send({"task"}).status == 0);
        auto held = Json::parse(queue.receive({"--no-ack", "-o", "json"}).out)["messages"][0];
        const std::string first = held["handle"];
        const auto extended = broker().cmq({"extend", queue.name, first, "--for", "1h"});
        CHECK(extended.status == 0);
        CHECK(extended.out > held["next_visible"].get<std::string>());
        CHECK(queue.receive().status == 4);
        REQUIRE(broker().cmq({"release", queue.name, first}).status == 0);
        held = Json::parse(queue.receive({"--no-ack", "-o", "ndjson"}).out);
        CHECK(held["receives"] == 2);
        CHECK(broker().cmq({"delete", queue.name, first}).status == 3);
        CHECK(broker().cmq({"delete", queue.name, held["handle"]}).status == 0);
        CHECK(queue.show()["in_flight"] == 0);
    }

    TEST_CASE("a rewind brings deleted messages back") {
        const Queue queue({"--rewind", "1h"});
        REQUIRE(queue.send({"again"}).status == 0);
        REQUIRE(queue.receive().out == "again\n");
        const auto rewound = broker().cmq({"rewind", queue.name, "--to", "10m"});
        CHECK(rewound.status == 0);
        CHECK(queue.receive().out == "again\n");
        CHECK(broker().cmq({"rewind", queue.name, "--to", "1"}).status == 2);
        const Queue without({"--rewind", "0"});
        CHECK(broker().cmq({"rewind", without.name, "--to", "1m"}).status == 2);
    }

    TEST_CASE("a dry run says what a rewind would bring back, and leaves it") {
        const Queue queue({"--rewind", "1h"});
        REQUIRE(queue.send({"--lines"}, "1\n2\n3\n").status == 0);
        REQUIRE(queue.receive({"--drain"}).status == 0);
        const auto rewind = [&](std::vector<std::string> words) {
            words.insert(words.begin(), {"rewind", queue.name});
            return broker().cmq(words);
        };
        const auto dry = rewind({"--to", "10m", "--dry-run"});
        CHECK(dry.status == 0);
        CHECK(dry.out.rfind("3 messages would come back to " + queue.name, 0) == 0);
        CHECK(queue.show()["deleted"] == 3);
        CHECK(Json::parse(rewind({"--to", "10m", "--dry-run", "-o", "json"}).out)["messages"] == 3);
        CHECK(queue.receive().status == 4);
        CHECK(rewind({"--to", "10m"}).out.find(": 3 messages came back") != std::string::npos);
        CHECK(queue.receive({"--drain"}).out == "1\n2\n3\n");
    }

    TEST_CASE("a rewind to a message brings it back, and what came after it") {
        const Queue queue({"--rewind", "1h"}), other({"--rewind", "1h"});
        std::string ids[3];
        for (auto& id : ids) id = queue.send({"-o", R"(template={id}\0)", "x"}).out;
        for (auto& id : ids) id.pop_back();
        REQUIRE(queue.receive({"--drain"}).status == 0);
        const auto to = [](const Queue& from, const std::string& id) {
            return broker().cmq({"rewind", from.name, "--to", id, "-o", "template={messages}"});
        };
        CHECK(to(queue, ids[1]).out == "2\n");
        CHECK(queue.receive({"-o", "template={id}"}).out == ids[1] + '\n');
        CHECK(to(other, ids[1]).status == 3);
        CHECK(to(queue, "9007199254999999").status == 3);
        CHECK(broker()
                  .cmq({"rewind", queue.name, "--to", "2h"})
                  .with_status({2})
                  .err.find("a message for 1h") != std::string::npos);
        CHECK(broker().cmq({"rewind", queue.name, "--to", "1234567890123"}).status == 2);
        CHECK(broker().cmq({"rewind", queue.name}).status == 2);
    }

    TEST_CASE("a reader that goes away leaves the rest in the queue") {
        const Queue queue;
        REQUIRE(queue.send({"--lines"}, "1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n").status == 0);
        const auto follower = broker().start_cmq({"receive", queue.name, "--follow"});
        CHECK(follower->read_line() == "1");
        follower->close_output();
        CHECK(follower->finish().status == 1);
        const auto left = queue.show();
        CHECK(left["in_flight"] == 0);
        CHECK(left["ready"] >= 7);
    }

    TEST_CASE("what a slow reader has not read when it ends goes back to the queue") {
        const Queue queue;
        std::string lines;
        for (int number = 1; number <= 2'000; ++number) lines += std::to_string(number) + '\n';
        REQUIRE(queue.send({"--lines"}, lines).status == 0);
        const auto script = cmq_binary() + " receive " + queue.name +
                            " --drain | for n in $(seq 300); do read -r line; sleep 0.001; done";
        const auto worker = run({"/bin/bash", "-o", "pipefail", "-c", script}, broker().options());
        CHECK(worker.status == 1);
        CHECK(worker.err.find("standard output is closed") != std::string::npos);
        const auto left = queue.show();
        CHECK(left["in_flight"] == 0);
        CHECK(left["ready"] == 1'700);
        CHECK(queue.receive().out == "301\n");
    }

    TEST_CASE("a reader that goes away while the queue is empty ends the wait") {
        for (const Words& until : {Words{"--follow"}, {"--count", "2", "--wait", "30s"}}) {
            const Queue queue, other;
            // This wait ends before the follower's poll, which the broker holds for 30 s.
            const auto earlier = broker().start_cmq({"receive", other.name, "--wait", "25s"});
            REQUIRE(queue.send({"only"}).status == 0);
            Words words{"receive", queue.name};
            words.insert(words.end(), until.begin(), until.end());
            const auto follower = broker().start_cmq(words);
            CHECK(follower->read_line() == "only");
            await("the message to be deleted", [&] { return queue.show()["in_flight"] == 0; });
            follower->close_output();
            CHECK(follower->finish().status == 1);
            REQUIRE(other.send({"still waiting"}).status == 0);
            CHECK(earlier->finish().out == "still waiting\n");
            REQUIRE(queue.send({"next"}).status == 0);
            CHECK(queue.receive({"--wait", "5s"}).out == "next\n");
        }
    }

    TEST_CASE("a follower gets what comes later, and ends cleanly") {
        const Queue queue;
        const auto follower = broker().start_cmq({"receive", queue.name, "--follow", "-o", "json"});
        REQUIRE(queue.send({"late"}).status == 0);
        CHECK(follower->read_line() == R"({"version":1,"messages":[)");
        follower->signal(SIGTERM);
        const auto outcome = follower->finish();
        CHECK(outcome.status == 130);
        CHECK(Json::parse(R"({"version":1,"messages":[)" + outcome.out)["messages"][0]["body"] ==
              "late");
        CHECK(queue.show()["ready"] == 0);
        CHECK(queue.show()["in_flight"] == 0);
    }

    TEST_CASE("a node without a leader is passed over") {
        const Queue queue;
        FakeBroker leaderless;
        leaderless.on("SendMessage", [](const auto&) {
            return R"({"code":6000,"message":"(10092)no leader, try again"})";
        });
        auto options = broker().options();
        options.environment["CMQ_ENDPOINT"] = leaderless.url() + "," + broker().http();
        CHECK(run({cmq_binary(), "send", queue.name, "found"}, options).status == 0);
        CHECK(leaderless.requests().size() == 1);
        CHECK(queue.receive().out == "found\n");
    }

    TEST_CASE("HTTP and HTTPS are one broker, and the next endpoint serves when one does not") {
        const Queue queue;
        auto options = broker().options();
        options.environment["CMQ_ENDPOINT"] = broker().http();
        CHECK(run({cmq_binary(), "send", queue.name, "over http"}, options).status == 0);
        CHECK(queue.receive().out == "over http\n");
        options.environment["CMQ_ENDPOINT"] = "http://127.0.0.1:1," + broker().https();
        CHECK(run({cmq_binary(), "queue", "show", queue.name}, options).status == 0);
    }

    TEST_CASE("messages that were not printed are given back when deletes fail") {
        REQUIRE(broker().cmq({"queue", "create", "unprinted"}).status == 0);
        std::string lines;
        for (int number = 0; number < 20; ++number) lines += std::to_string(number) + '\n';
        REQUIRE(broker().cmq({"send", "unprinted", "--lines"}, lines).status == 0);
        REQUIRE(broker().cmq({"chaos", "--lose-next", "2", "--action", "DeleteMessage"}).status ==
                0);
        const auto received = broker().cmq({"receive", "unprinted", "--count", "20"});
        CHECK(received.status == 10);
        const auto printed = std::ranges::count(received.out, '\n');
        const auto queue =
            Json::parse(broker().cmq({"queue", "show", "unprinted", "-o", "json"}).out);
        CHECK(queue["in_flight"] == 0);
        CHECK(queue["ready"] == 20 - printed);
    }

    TEST_CASE("what was received and not printed is there at once, as if it had not been") {
        const Queue dead;
        const Queue queue(
            {"--retry-delay", "1h", "--max-receives", "1", "--dead-letter", dead.name});
        REQUIRE(queue.send({"--lines"}, "1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n").status == 0);
        auto options = broker().options();
        options.out_file = "/dev/full";
        CHECK(run({cmq_binary(), "receive", queue.name, "--count", "10"}, options).status == 1);
        CHECK(queue.show()["ready"] == 10);
        CHECK(dead.show()["ready"] == 0);
        CHECK(queue.receive({"-o", "template={receives}"}).out == "1\n");
        REQUIRE(broker().cmq({"queue", "set", queue.name, "--dead-letter", ""}).status == 0);
    }

    TEST_CASE("messages that wait for a slow reader stay hidden, and are printed once") {
        const Queue queue({"--visibility-timeout", "1s"});
        const std::string large(60'000, 'x');  // a pipe holds 64 KiB
        for (const char* name : {"1", "2", "3", "4", "5", "6"})
            REQUIRE(queue.send({name + large}).status == 0);
        const auto script =
            cmq_binary() + " receive " + queue.name + " --count 6 | { sleep 4; cut -c 1-2; }";
        const auto outcome = run({"/bin/bash", "-o", "pipefail", "-c", script}, broker().options());
        CHECK_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(outcome.out == "1x\n2x\n3x\n4x\n5x\n6x\n");
        CHECK(queue.receive().status == 4);
    }

    TEST_CASE("a drain that keeps messages ends when they come again") {
        const Queue queue({"--visibility-timeout", "1s"});
        std::string lines;
        for (int line = 100; line < 400; ++line)
            lines += std::to_string(line) + std::string(1'000, '.') + '\n';
        REQUIRE(queue.send({"--lines"}, lines).status == 0);
        const auto drain = broker().start_cmq({"receive", queue.name, "--drain", "--no-ack"});
        std::string printed = drain->read_line() + '\n';
        // More than a pipe holds: the others wait for us, until those that we read are ready again.
        await("the visibility timeout", [&] {
            const auto first = broker().cmq(
                {"queue", "peek", queue.name, "--count=1", "-o", "template={phase} {receives}"});
            return first.out == "ready 1\n";
        });
        const auto drained = drain->finish();
        CHECK(drained.status == 10);
        CHECK_MESSAGE(drained.err.find("would be printed twice") != std::string::npos, drained.err);
        printed += drained.out;
        CHECK(lines.starts_with(printed));
        CHECK(printed.size() < lines.size());
    }

    TEST_CASE("ids come in the order of the lines, also when one cannot be sent") {
        const Queue queue;
        std::string lines;
        for (int line = 0; line < 600; ++line)
            lines += (line % 100 == 50 ? "\xff" : std::to_string(line)) + '\n';
        const auto sent = queue.send({"--lines"}, lines);
        CHECK(sent.status == 10);
        std::map<std::string, int> bodies;
        const auto received = queue.receive({"--drain", "-o", "template={id} {body}"});
        std::istringstream all(received.out);
        for (std::string id, body; all >> id >> body;) bodies[id] = std::stoi(body);
        CHECK(bodies.size() == 594);
        std::istringstream ids(sent.out);
        int before = -1;
        for (std::string id; ids >> id; before = bodies[id]) REQUIRE(bodies[id] > before);
    }

    TEST_CASE(
        "after a signal no more lines are sent, and the ids of all that are stored are there") {
        const Queue queue;
        const auto sending = broker().start_cmq({"send", queue.name, "--lines"});
        std::string lines;
        for (int line = 0; line < 30'000; ++line) lines += "x\n";
        sending->type(lines);
        constexpr int some = 300;  // then others are under way
        for (int line = 0; line < some; ++line) REQUIRE_FALSE(sending->read_line().empty());
        sending->signal(SIGINT);
        const auto sent = sending->finish();
        CHECK(sent.status == 130);
        CHECK(queue.show()["ready"] == some + std::ranges::count(sent.out, '\n'));
    }

    TEST_CASE("--timeout ends the wait for an input, and what came before is stored") {
        const Queue queue;
        const auto sending = broker().start_cmq({"send", queue.name, "--lines", "--timeout", "1s"});
        sending->type("one\n");
        REQUIRE_FALSE(sending->read_line().empty());
        CHECK(sending->read_line().empty());  // the input is still open
        const auto sent = sending->finish();
        CHECK(sent.status == 5);
        CHECK_MESSAGE(sent.err.find("message 2") == std::string::npos, sent.err);
        CHECK(queue.show()["ready"] == 1);

        const auto pipe = (broker().directory() / "pipe").string();
        REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
        CHECK(queue.send({"--file", pipe, "--timeout", "100ms"}).status == 5);
        const auto patient = broker().start_cmq({"send", queue.name, "--file", pipe});
        std::ofstream(pipe) << "two";
        CHECK(patient->finish().status == 0);
        CHECK(queue.receive({"--drain"}).out == "one\ntwo\n");
    }

    TEST_CASE("any bytes go from one queue to another as ndjson") {
        const Queue from, to;
        const std::string bytes("\xff\x00\n", 3);
        REQUIRE(from.send({"--base64"}, bytes).status == 0);
        const auto received = from.receive({"--base64", "-o", "ndjson"});
        REQUIRE(to.send({"--ndjson"}, received.out).status == 0);
        CHECK(to.receive({"-o", "raw"}).out == bytes);
        REQUIRE(to.send({"--ndjson", "--base64"}, received.out).status == 0);
        CHECK(to.receive({"--base64", "-o", "raw"}).out == bytes);
    }
}
