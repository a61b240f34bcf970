// Messages that go on to other queues, to other brokers, and through files.
#include <doctest/doctest.h>
#include <signal.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/text.h"

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

Outcome good(const Broker& broker, const Words& words, const std::string& input = {}) {
    auto outcome = broker.cmq(words, input);
    CHECK_MESSAGE(outcome.status == 0, words[0] << " " << words[1] << ": " << outcome.err);
    return outcome;
}

std::string numbers(int count) {
    std::string lines;
    for (int line = 0; line < count; ++line) lines += std::to_string(line) + '\n';
    return lines;
}

/// A broker, and another that its clients know as the context "other". Both have a queue "orders".
struct Two {
    Two() {
        auto options = other.options();
        options.environment["HOME"] = here.environment().at("HOME");
        const auto added = run({cmq_binary(), "context", "add", "other"}, options);
        REQUIRE_MESSAGE(added.status == 0, added.err);
        good(here, {"queue", "create", "orders"});
        good(other, {"queue", "create", "orders"});
    }

    std::uint64_t count(const Broker& broker, const std::string& key) const {
        return Json::parse(good(broker, {"queue", "show", "orders", "-o", "json"}).out)[key];
    }
    void await_messages() const {
        await("the first moved messages", [&] { return count(other, "ready") != 0; },
              {.pause_max = std::chrono::milliseconds{1}});
    }
    std::string received() const { return good(other, {"receive", "orders", "--drain"}).out; }

    Broker here, other;
};

const Words drain{"queue", "drain", "orders", "--to-context", "other"};
/// Long enough for what a test does meanwhile.
const Words slow_drain{"queue", "drain", "orders", "--to-context", "other", "--rate", "1000"};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE(
        "what is exported comes back by an import, with every byte and all that belongs to it") {
        const Broker broker;
        std::string bytes;
        for (int byte = 0; byte < 256; ++byte) bytes += static_cast<char>(byte);
        const std::string text("\0\x01\t\r\n\"\\\x7f \xe2\x80\xa8\xf0\x9f\x90\xb0", 17);
        for (const auto* queue : {"from", "to"}) good(broker, {"queue", "create", queue});
        good(broker, {"send", "from", "--base64", "-"}, bytes);
        good(broker, {"send", "from", "--exact", "-"}, text);
        good(broker, {"send", "from", "--attribute", "a=1", "--delay", "1h", "later"});
        good(broker, {"topic", "create", "news"});
        good(broker, {"subscribe", "news", "from", "--to", "queue:from"});
        good(broker, {"publish", "news", "--tag", "sport", "goal"});
        const auto file = good(broker, {"export", "from"}).out;
        CHECK(std::ranges::count(file, '\n') == 4);
        CHECK(good(broker, {"import", "to"}, file).out == "imported 4 messages\n");

        std::vector<Json> all;
        std::istringstream lines(good(broker, {"export", "to"}).out);
        for (std::string line; std::getline(lines, line);) all.push_back(Json::parse(line));
        REQUIRE(all.size() == 4);
        CHECK(all[1]["body"] == text);
        CHECK(all[2]["attributes"] == Json{{"a", "1"}});
        CHECK(all[2]["delay"] > 3000);
        CHECK(all[3]["tags"] == Json{"sport"});
        CHECK(good(broker, {"receive", "to", "--base64", "-o", "raw"}).out == bytes);

        // Nothing was taken out, and a part can be had.
        const auto left = Json::parse(good(broker, {"queue", "show", "from", "-o", "json"}).out);
        CHECK(left["ready"] == 3);
        CHECK(left["delayed"] == 1);
        CHECK(good(broker, {"export", "from", "--match", "~ ^goal"}).out ==
              file.substr(file.rfind('\n', file.size() - 2) + 1));
        good(broker, {"queue", "purge", "to", "--yes"});
        const auto none = good(broker, {"export", "to"});
        CHECK(none.out.empty());
        CHECK(good(broker, {"import", "to"}, none.out).out == "imported 0 messages\n");
        CHECK(broker.cmq({"import", "to"}, "{\"body\":\"1\"}\n{}\n").status == 10);
    }

    TEST_CASE("a FIFO queue with a delay takes its own export, and a copy") {
        const Broker broker;
        for (const auto* queue : {"from", "to"})
            good(broker, {"queue", "create", queue, "--fifo", "--delay", "10m"});
        good(broker, {"send", "from", "--group", "g", "--lines"}, "a\na\nb\n");
        const auto file = good(broker, {"export", "from"});
        CHECK(file.err.empty());
        CHECK(has(good(broker, {"import", "to"}, file.out).err, "delay replaces"));
        CHECK(has(good(broker, {"queue", "copy", "from", "to"}).err, "delay replaces"));
        CHECK(good(broker, {"queue", "peek", "to", "--phase", "delayed", "-o", "template={body}"})
                  .out == "a\na\nb\na\na\nb\n");
        CHECK(broker.cmq({"import", "to"}, R"({"body":"a","group":"g","delay":5})").status != 0);
        good(broker, {"queue", "set", "to", "--delay", "0s"});
        CHECK(broker.cmq({"import", "to"}, file.out).status != 0);
        good(broker, {"import", "to"},
             R"({"body":"retry","group":"g","phase":"delayed","receives":1,"delay":5})");
    }

    TEST_CASE("export and import name what they do not restore") {
        const Broker broker;
        good(broker, {"queue", "create", "dead"});
        good(broker, {"queue", "create", "slow", "--delay", "1m", "--results", "on"});
        good(broker, {"queue", "create", "work", "--dead-letter", "dead", "--max-receives", "1"});
        good(broker, {"send", "work", "fails"});
        broker.cmq({"receive", "work", "--count", "1", "--", "false"}).with_status({1});
        good(broker, {"receive", "dead", "--no-ack", "--wait", "20s"});
        good(broker, {"send", "dead", "--transaction", "open"});
        good(broker, {"queue", "pause", "dead"});
        const auto file = good(broker, {"export", "dead"});
        for (const auto* loss :
             {"pause", "origin of 1 dead", "in-flight state of 1 message", "1 undecided"})
            CHECK_MESSAGE(has(file.err, loss), file.err);
        const auto said = good(broker, {"import", "slow"}, file.out + file.out).err;
        for (const auto* loss : {"lose their origin", "count as new", "the queue's delay"})
            CHECK_MESSAGE(has(said, loss), said);
        CHECK(std::ranges::count(said, '\n') == 3);
        CHECK(has(good(broker, {"export", "slow"}).err, "results of jobs"));

        good(broker, {"topic", "create", "news"});
        good(broker, {"subscribe", "news", "all"});
        good(broker, {"queue", "pause", "--for", "3590s", "news.all"});
        const auto seed = good(broker, {"apply", "--export"});
        for (const auto* note : {"run: cmq queue pause dead\n", "pause --for 35", "s news.all\n"})
            CHECK_MESSAGE((has(seed.out, note) && has(seed.err, note)), seed.err);
    }

    TEST_CASE("messages are copied or moved within a broker, in order") {
        const Broker broker;
        for (const auto* queue : {"a", "b", "c"}) good(broker, {"queue", "create", queue});
        const auto lines = numbers(1000);
        good(broker, {"send", "a", "--lines"}, lines);
        CHECK(good(broker, {"queue", "copy", "a", "b"}).out == "copied 1000 messages to \"b\"\n");
        CHECK(good(broker, {"queue", "copy", "a", "c", "--from", "998"}).out ==
              "copied 2 messages to \"c\"\n");
        CHECK(good(broker, {"queue", "drain", "a", "c"}).out == "moved 1000 messages to \"c\"\n");
        CHECK(good(broker, {"receive", "b", "--drain"}).out == lines);
        CHECK(good(broker, {"receive", "c", "--drain"}).out == "998\n999\n" + lines);
        CHECK(broker.cmq({"receive", "a"}).status == 4);
        CHECK(broker.cmq({"queue", "drain", "a", "a"}).status == 2);
        CHECK(broker.cmq({"queue", "drain", "a"}).status == 2);
        CHECK(broker.cmq({"queue", "copy", "a"}).status == 2);
        CHECK(broker.cmq({"queue", "copy", "a", "nowhere"})
                  .with_status({3})
                  .err.find("cmq queue create nowhere") != std::string::npos);
    }

    TEST_CASE("a drain with --count moves only the first messages, also to another broker") {
        const Two two;
        good(two.here, {"queue", "create", "near"});
        good(two.here, {"send", "orders", "--lines"}, numbers(100));
        good(two.here, {"queue", "drain", "orders", "--to-context", "other", "--count", "37"});
        CHECK(two.received() == numbers(37));
        CHECK(two.count(two.here, "ready") == 63);
        const auto near = [&](const std::string& count) {
            return good(two.here, {"queue", "drain", "orders", "near", "--count", count, "-o",
                                   "template={moved} {left}"})
                .out;
        };
        CHECK(near("2") == "2 61\n");
        CHECK(good(two.here, {"receive", "near", "--drain"}).out == "37\n38\n");
        CHECK(near("99") == "61 0\n");
        CHECK(two.here.cmq({"queue", "drain", "orders", "near", "--count", "0"}).status == 2);
    }

    TEST_CASE("a redrive skips transactions that were never committed, unless --id names them") {
        const Broker broker;
        good(broker, {"queue", "create", "d"});
        good(broker,
             {"queue", "create", "q", "--dead-letter=d", "--max-receives=1", "--retention=1d"});
        const auto ids = good(broker, {"send", "q", "--lines", "--transaction"}, "1\n2\n").out;
        good(broker, {"clock", "advance", "16d"});
        await("the dead letters", [&] {
            return good(broker, {"queue", "show", "d", "-o", "template={ready}"}).out == "2\n";
        });
        const auto redrive = [&](Words words) {
            words.insert(words.begin(),
                         {"queue", "redrive", "d", "-o", "template={moved} {uncommitted}"});
            const auto ran = broker.cmq(words);
            return ran.out + std::to_string(ran.status);
        };
        for (const auto& words : {Words{}, Words{"--match", "~ ."}}) {
            good(broker, {"send", "q", "failed"});
            broker.cmq({"receive", "q", "--", "false"}).with_status({1});
            CHECK(redrive({"--dry-run"}) == "1 2\n0");
            CHECK(redrive(words) == "1 2\n10");
            CHECK(good(broker, {"receive", "q", "--drain"}).out == "failed\n");
        }
        CHECK(has(broker.cmq({"queue", "redrive", "d"}).with_status({10}).out, "2 uncommitted"));
        good(broker, {"send", "d", "direct"});
        CHECK(broker.cmq({"queue", "drain", "d", "q"}).status == 10);
        CHECK(good(broker, {"receive", "q", "--drain"}).out == "direct\n");
        CHECK(redrive({"--id", ids.substr(0, ids.find('\n'))}) == "1 0\n0");
        CHECK(good(broker, {"receive", "q", "--drain"}).out == "1\n");
    }

    TEST_CASE("messages are copied and moved to another broker, in order") {
        const Two two;
        const auto lines = numbers(5000);
        good(two.here, {"send", "orders", "--lines"}, lines);
        good(two.here, {"send", "orders", "--delay", "1h", "later"});
        CHECK(good(two.here, {"queue", "copy", "orders", "--to-context", "other"}).out ==
              "copied 5001 messages to \"orders\" at other\n");
        CHECK(two.count(two.other, "delayed") == 1);
        CHECK(two.received() == lines);
        CHECK(good(two.here, drain).out ==
              "moved 5000 messages to \"orders\" at other; 1 left in \"orders\": in flight, "
              "delayed or new\n");
        CHECK(two.received() == lines);
        CHECK(two.here.cmq({"queue", "drain", "orders", "--to-context", "none"}).status == 2);
        const auto missing =
            two.here.cmq({"queue", "drain", "orders", "x", "--to-context", "other"});
        CHECK(missing.status == 3);
        CHECK(missing.err.find("cmq queue create x --context other") != std::string::npos);
    }

    TEST_CASE("a stream of changing groups is stored in the order of its lines") {
        const Two two;
        std::string lines;
        for (int at = 0; at < 300; ++at)
            lines +=
                Json{{"body", std::to_string(at)}, {"group", std::to_string(at % 100)}}.dump() +
                '\n';
        for (const auto* queue : {"sent.fifo", "imported.fifo", "published.fifo"})
            good(two.here, {"queue", "create", queue});
        good(two.other, {"queue", "create", "copied.fifo"});
        good(two.here, {"topic", "create", "news"});
        good(two.here, {"subscribe", "news", "all", "--to", "queue:published.fifo"});
        const auto sent = good(two.here, {"send", "sent.fifo", "--ndjson"}, lines);
        CHECK(sent.err.empty());
        CHECK(sent.out == good(two.here, {"queue", "peek", "sent.fifo", "--count", "300", "-o",
                                          "template={id}"})
                              .out);
        good(two.here, {"publish", "news", "--ndjson"}, lines);
        good(two.here, {"import", "imported.fifo"}, lines);
        good(two.here, {"queue", "copy", "sent.fifo", "copied.fifo", "--to-context", "other"});
        const auto bodies = [](const Broker& broker, const std::string& queue) {
            return good(broker, {"queue", "peek", queue, "--count", "300", "-o", "template={body}"})
                .out;
        };
        CHECK(bodies(two.here, "sent.fifo") == numbers(300));
        CHECK(bodies(two.here, "imported.fifo") == numbers(300));
        CHECK(bodies(two.other, "copied.fifo") == numbers(300));
        await("the published messages",
              [&] { return bodies(two.here, "published.fifo") == numbers(300); });
    }

    TEST_CASE("an import into a FIFO queue keeps the order of its file through retries") {
        const Broker broker;
        good(broker, {"queue", "create", "q.fifo"});
        // The fault hits the fourth message, by which time a sender may have a pipeline.
        const auto imported = run({"/bin/sh", "-ec", R"sh(
            lines() { seq $1 $2 | sed 's/.*/{"body":"&","group":"&"}/'; }
            {   lines 0 2
                for try in $(seq 600); do
                    "$0" queue peek q.fifo -o 'template={body}' | grep -qx 2 && break
                    sleep 0.1
                done
                "$0" chaos --fail-next 1 --code 4420 --action SendMessage >&2
                lines 3 59
            } | "$0" import q.fifo)sh",
                                   cmq_binary()},
                                  broker.options());
        CHECK_MESSAGE(imported.status == 0, imported.err);
        CHECK(good(broker, {"queue", "peek", "q.fifo", "--count", "60", "-o", "template={body}"})
                  .out == numbers(60));
    }

    TEST_CASE("groups keep their order on the way to another broker") {
        const Two two;
        for (const auto* broker : {&two.here, &two.other})
            good(*broker, {"queue", "create", "steps", "--fifo"});
        std::string lines;
        for (int step = 0; step < 30; ++step)
            for (const auto* group : {"a", "b", "c"})
                lines +=
                    Json{{"body", group + std::to_string(step)}, {"group", group}}.dump() + '\n';
        good(two.here, {"send", "steps", "--ndjson"}, lines);
        CHECK(good(two.here, {"queue", "drain", "steps", "--to-context", "other"}).out ==
              "moved 90 messages to \"steps\" at other\n");
        std::map<std::string, int> next;
        std::istringstream received(good(two.other, {"export", "steps"}).out);
        for (std::string line; std::getline(received, line);) {
            const auto message = Json::parse(line);
            const std::string group = message["group"];
            CHECK(message["body"] == group + std::to_string(next[group]++));
        }
        CHECK(next == std::map<std::string, int>{{"a", 30}, {"b", 30}, {"c", 30}});
    }

    TEST_CASE("messages that share an id are all copied and moved") {
        const Two two;
        good(two.here, {"topic", "create", "news"});
        for (const auto* name : {"a", "b"})
            good(two.here,
                 {"subscribe", "news", name, "--dead-letter", "orders", "--max-receives", "1"});
        for (const auto* name : {"c", "d"})
            good(two.here, {"subscribe", "news", name, "--to", "queue:orders"});
        good(two.here, {"publish", "news", "x"});
        for (const auto* name : {"news.a", "news.b"})
            CHECK(two.here.cmq({"receive", name, "--", "false"}).status == 1);
        REQUIRE(two.count(two.here, "ready") == 4);

        // The batch does not fit, so the messages go one by one.
        good(two.other, {"queue", "create", "small", "--max-messages", "3"});
        const auto copied =
            two.here
                .cmq({"queue", "copy", "orders", "small", "--to-context", "other", "-o", "json"})
                .with_status({10});
        const auto result = Json::parse(copied.out);
        CHECK(result["copied"] == 3);
        CHECK(result["next"].get<std::string>().starts_with("3."));
        CHECK(good(two.other, {"receive", "small", "--drain"}).out == "x\nx\nx\n");

        CHECK(good(two.here, drain).out == "moved 4 messages to \"orders\" at other\n");
        CHECK(two.received() == "x\nx\nx\nx\n");
    }

    TEST_CASE("two copies of one publish are both moved when two receives bring them") {
        const Two two;
        good(two.here, {"topic", "create", "news"});
        for (const auto* name : {"a", "b"})
            good(two.here, {"subscribe", "news", name, "--to", "queue:orders"});
        good(two.here, {"send", "orders", "--lines"}, numbers(15));  // a receive takes 16
        good(two.here, {"publish", "news", "x"});
        good(two.here, drain);
        CHECK(two.received() == numbers(15) + "x\nx\n");
    }

    TEST_CASE("a target that dies half way gets each message once, when it is back") {
        Two two;
        const auto lines = numbers(5000);
        good(two.here, {"send", "orders", "--lines"}, lines);
        const auto moving = two.here.start_cmq(slow_drain);
        two.await_messages();
        two.other.kill();
        two.other.restart();
        const auto moved = moving->finish();
        CHECK_MESSAGE(moved.status == 0, moved.err);
        CHECK(moved.out == "moved 5000 messages to \"orders\" at other\n");
        CHECK(two.received() == lines);
    }

    TEST_CASE("the rest of a copy that was interrupted comes once") {
        Two two;
        const auto lines = numbers(5000);
        good(two.here, {"send", "orders", "--lines"}, lines);
        Words copy{"queue", "copy", "orders", "--to-context", "other", "-o", "json"};
        const auto copying = two.here.start_cmq(copy);
        two.await_messages();
        two.other.kill();
        copying->signal(SIGINT);
        const auto next = Json::parse(copying->finish().out)["next"];
        two.other.restart();
        copy.insert(copy.end(), {"--from", next.is_null() ? "5000" : next.get<std::string>()});
        good(two.here, copy);
        CHECK(two.received() == lines);
    }

    TEST_CASE("a stopped copy stores nothing twice, however late it is resumed") {
        const Two two;
        std::string queue = "orders";
        SUBCASE("in a standard queue") {}
        SUBCASE("in a FIFO queue") {
            queue += ".fifo";
            for (const auto* broker : {&two.here, &two.other})
                good(*broker, {"queue", "create", queue});
        }
        // The quota refuses the long messages, while short ones behind them are on their way.
        const std::map<int, std::size_t> sizes{{5, 20'000}, {9, 60'000}, {12, 60'000}};
        std::string lines;
        for (int at = 0; at < 40; ++at) {
            const std::string body(sizes.contains(at) ? sizes.at(at) : 1, 'x');
            lines += Json{{"body", body}, {"group", std::to_string(at)}}.dump() + '\n';
        }
        good(two.here, {"send", queue, "--ndjson"}, lines);
        std::string place = "0";
        std::uint64_t copied = 0;
        for (const std::string quota : {"16KiB", "48KiB", "unlimited"}) {
            good(two.other, {"namespace", "set", "default", "--max-bytes", quota});
            good(two.other, {"clock", "advance", "10m"});
            const auto copy = two.here.cmq(
                {"queue", "copy", queue, "--to-context", "other", "--from", place, "-o", "json"});
            REQUIRE_MESSAGE(copy.status == (quota == "unlimited" ? 0 : 10), copy.err);
            const auto report = Json::parse(copy.out);
            copied += report["copied"].get<std::uint64_t>();
            if (copy.status != 0) place = report["next"].get<std::string>();
        }
        CHECK(copied == 40);
        std::istringstream groups(
            good(two.other, {"receive", queue, "--drain", "-o", "template={group}"}).out);
        std::map<int, int> copies;
        for (int group = 0; groups >> group;) ++copies[group];
        CHECK(copies.size() == 40);
        for (const auto& one : copies) CHECK_MESSAGE(one.second == 1, "group ", one.first);
        for (const auto* wrong : {"", "1.", "1.2.", "1.2.3", "1.2.4-3", "1.2.3-", "1.2.3-4-5"})
            CHECK_MESSAGE(
                two.here.cmq({"queue", "copy", queue, "--to-context", "other", "--from", wrong})
                        .status == 2,
                wrong);
    }

    TEST_CASE("an interrupted move hides and loses nothing, though its target is dead") {
        Two two;
        const auto lines = numbers(5000);
        good(two.here, {"send", "orders", "--lines"}, lines);
        const auto moving = two.here.start_cmq(slow_drain);
        two.await_messages();
        two.other.kill();
        moving->signal(SIGINT);
        const auto stopped = moving->finish();
        CHECK_MESSAGE(stopped.status == 130, stopped.err);
        CHECK(two.count(two.here, "in_flight") == 0);
        two.other.restart();
        good(two.here, drain);
        CHECK(two.count(two.here, "ready") == 0);
        CHECK(two.count(two.other, "ready") == 5000);
    }

    TEST_CASE("a move to another broker goes no faster than --rate") {
        const Two two;
        good(two.here, {"send", "orders", "--lines"}, numbers(14));
        const auto begun = std::chrono::steady_clock::now();
        auto slow = drain;
        slow.insert(slow.end(), {"--rate", "20"});
        good(two.here, slow);
        CHECK(std::chrono::steady_clock::now() - begun >= std::chrono::milliseconds{550});
        CHECK(two.received() == numbers(14));
    }

    TEST_CASE("a move to another broker keeps to the pause and the limits of its source") {
        const Two two;
        good(two.here, {"send", "orders", "--lines"}, numbers(24));
        good(two.here, {"queue", "set", "orders", "--rate", "20", "--max-in-flight", "3"});
        good(two.here, {"queue", "pause", "orders"});
        CHECK(two.here.cmq(drain).status == 7);
        good(two.here, {"queue", "resume", "orders"});
        good(two.here, drain);
        CHECK(two.received() == numbers(24));
    }

    TEST_CASE("an interrupted move counts nothing as received") {
        Two two;
        good(two.here, {"queue", "create", "dead"});
        good(two.here, {"queue", "set", "orders", "--max-receives", "1", "--dead-letter", "dead"});
        good(two.here, {"send", "orders", "--lines"}, numbers(5000));
        const auto moving = two.here.start_cmq(slow_drain);
        two.await_messages();
        two.other.kill();
        moving->signal(SIGINT);
        CHECK(moving->finish().status == 130);
        CHECK(two.count(two.here, "ready") > 0);
        CHECK(two.count(two.here, "in_flight") == 0);
        CHECK(good(two.here, {"queue", "show", "dead", "-o", "template={ready}"}).out == "0\n");
        two.other.restart();
    }

    TEST_CASE(
        "a move that is repeated later, by another name of its broker, stores nothing twice") {
        const Two two;
        good(two.here, {"queue", "set", "orders", "--visibility-timeout", "1s"});
        good(two.here, {"send", "orders", "--lines"}, numbers(16));
        good(two.here,
             {"chaos", "--fail-next", "99", "--code", "4400", "--action", "DeleteMessage"});
        CHECK(two.here.cmq(drain).status == 10);
        good(two.here, {"chaos", "--clear"});
        good(two.here, {"clock", "advance", "1m"});
        await("the visibility timeout", [&] { return two.count(two.here, "in_flight") == 0; });
        CHECK(two.count(two.here, "ready") == 16);
        auto again = drain;
        again.insert(again.end(), {"--endpoint", two.here.http()});
        good(two.here, again);
        CHECK(two.count(two.other, "ready") == 16);
        good(two.here, {"rewind", "orders", "--to", "30m"});
        good(two.here, drain);
        CHECK(two.count(two.other, "ready") == 32);
    }

    TEST_CASE("a move that runs out of time counts what it has sent, and hides nothing") {
        const Two two;
        good(two.here, {"queue", "create", "dead"});
        good(two.here, {"queue", "set", "orders", "--dead-letter=dead", "--max-receives=1"});
        good(two.here, {"send", "orders", "--lines"}, numbers(20'000));
        const auto delay = [](const Broker& broker, const std::string& action) {
            good(broker, {"chaos", "--delay-next=9999", "--by=150ms", "--action", action});
        };
        SUBCASE("with sends under way") { delay(two.other, "SendMessage"); }
        SUBCASE("with receives under way") { delay(two.here, "ReceiveMessage"); }
        auto words = drain;
        words.insert(words.end(), {"--timeout=1500ms", "-o", "json"});
        const auto cut = two.here.cmq(words);
        INFO(cut.err);
        CHECK(cut.status == 5);
        const std::uint64_t moved = cut.out.empty() ? 0 : Json::parse(cut.out)["moved"].get<int>();
        CHECK(two.count(two.here, "in_flight") == 0);
        CHECK(two.count(two.here, "ready") == 20'000 - moved);
        good(two.here, {"chaos", "--clear"});
        good(two.other, {"chaos", "--clear"});
        CHECK(two.count(two.other, "ready") == moved);
        good(two.here, drain);
        CHECK(two.count(two.other, "ready") == 20'000);
    }

    TEST_CASE("a message that is too large for the other queue stays, and the error says why") {
        const Two two;
        good(two.other, {"queue", "set", "orders", "--max-message-size", "1KiB"});
        good(two.here, {"send", "orders", "small"});
        auto id = good(two.here, {"send", "orders", "-"}, std::string(3000, 'x')).out;
        id.pop_back();
        const auto why = "message " + id +
                         " not sent: it has 3000 bytes, and \"orders\" takes 1024 at most. To "
                         "change that: cmq queue set orders --max-message-size 3KiB --context "
                         "other\n";
        const auto copied = two.here.cmq({"queue", "copy", "orders", "--to-context", "other"});
        CHECK(copied.status == 10);
        CHECK_MESSAGE(copied.err.find(why) != std::string::npos, copied.err);
        const auto moved = two.here.cmq(drain);
        CHECK(moved.status == 10);
        CHECK_MESSAGE(moved.err.find(why) != std::string::npos, moved.err);
        const auto forced =
            two.here.cmq({"queue", "drain", "orders", "--to-context", "other", "--allow-oversize"});
        CHECK(forced.status == 2);
        CHECK_MESSAGE(forced.err.find("only within one") != std::string::npos, forced.err);
        CHECK(two.count(two.here, "ready") == 1);
        good(two.other, {"queue", "set", "orders", "--max-message-size", "3KiB"});
        good(two.here, drain);
        CHECK(two.count(two.other, "ready") == 3);
    }

    TEST_CASE("a message that comes twice during a move is stored once") {
        const Two two;
        // Only messages with the same attributes share a batch. So the second time the batches
        // differ, and the other broker does not recognise them.
        good(two.here, {"send", "orders", "--lines", "--attribute", "a=1"}, numbers(3));
        good(two.here, {"send", "orders", "--lines"}, numbers(497));
        good(two.here, {"chaos", "--repeat-next", "5"});
        (void)two.here.cmq(drain);
        good(two.here, {"chaos", "--clear"});
        good(two.here, drain);
        CHECK(two.count(two.here, "ready") == 0);
        CHECK(two.count(two.other, "ready") == 500);
    }

    TEST_CASE("other consumers get no message that is on its way, however short the leases are") {
        const Two two;
        good(two.here, {"queue", "set", "orders", "--visibility-timeout", "2s"});
        good(two.here, {"send", "orders", "--lines"}, numbers(16));
        // One after the other, 16 renewals would take longer than the leases.
        good(two.here, {"chaos", "--delay-next", "99", "--by", "300ms", "--action",
                        "ChangeMessageVisibility"});
        good(two.other, {"chaos", "--delay-next", "1", "--by", "4s", "--action", "SendMessage"});
        const auto moving = two.here.start_cmq(drain);
        await("16 messages in flight", [&] { return two.count(two.here, "in_flight") >= 16; });
        CHECK(two.here.cmq({"receive", "orders", "--wait", "3s"}).status == 4);
        CHECK(moving->finish().out == "moved 16 messages to \"orders\" at other\n");
        CHECK(two.count(two.other, "ready") == 16);
    }

    TEST_CASE("a move that was killed stores nothing twice when it is repeated") {
        const Two two;
        const auto lines = numbers(5000);
        good(two.here, {"send", "orders", "--lines"}, lines);
        good(two.here, {"queue", "set", "orders", "--visibility-timeout", "2s"});
        const auto moving = two.here.start_cmq(slow_drain);
        two.await_messages();
        moving->signal(SIGKILL);
        (void)moving->finish();
        await("the visibility timeout", [&] { return two.count(two.here, "in_flight") == 0; });
        good(two.here, {"queue", "set", "orders", "--visibility-timeout", "30s"});
        good(two.here, drain);
        CHECK(two.count(two.here, "ready") == 0);
        CHECK(two.count(two.other, "ready") == 5000);
    }
}
