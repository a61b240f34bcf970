// Lines and NDJSON as people and programs write them.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/support/broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/remedy.h"
#include "tests/support/text.h"

using namespace cmq::support;
using namespace std::string_literals;

namespace {

using Texts = std::vector<std::string>;

/// As Windows PowerShell 5 writes ASCII text.
std::string utf16(std::string_view text) {
    std::string bytes = "\xff\xfe";
    for (const char c : text) bytes += {c, '\0'};
    return bytes;
}

struct Queue {
    std::string name;

    explicit Queue(const Broker& at = broker()) : at_(at) {
        static int count = 0;
        name = "input-" + std::to_string(++count);
        REQUIRE(at_.cmq({"queue", "create", name}).status == 0);
    }

    Outcome cmq(Texts words, const std::string& input = {},
                std::source_location place = std::source_location::current()) const {
        words.insert(words.begin() + 1, name);
        return at_.cmq(words, input, place);
    }

    /// Receives all messages. Their bodies must not contain NUL.
    Texts bodies() const {
        std::istringstream all(cmq({"receive", "--drain", "--null"}).with_status({0, 4}).out);
        Texts texts;
        for (std::string one; std::getline(all, one, '\0');) texts.push_back(one);
        return texts;
    }

private:
    const Broker& at_;
};

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("lines give the same messages however they were saved") {
        const Queue queue;
        for (const auto& input :
             Texts{"\ufeffapples\r\n\r\npears\r\n", utf16("apples\r\npears\r\n"),
                   utf16("apples\npears").substr(2), "apples\r\rpears\r",
                   "\napples\n \t\npears\n\n", "apples\r\r\n\xef\xbb\xbfpears"}) {
            CAPTURE(input);
            const auto sent = queue.cmq({"send", "--lines"}, input);
            CHECK_MESSAGE(sent.status == 0, sent.err);
            CHECK(queue.bodies() == Texts{"apples", "pears"});
        }
        REQUIRE(queue.cmq({"send", "--lines"}, " a\rb \n").status == 0);
        CHECK(queue.bodies() == Texts{" a\rb "});
        REQUIRE(queue.cmq({"send"}, utf16("one\r\ntwo\r\n")).status == 0);
        CHECK(queue.bodies() == Texts{"one\r\ntwo\r\n"});
    }

    TEST_CASE("--exact keeps the bytes of each line") {
        const Queue queue;
        REQUIRE(queue.cmq({"send", "--lines", "--exact"}, "\xef\xbb\xbfpears\r\n\r\n\n").status ==
                0);
        CHECK(queue.bodies() == Texts{"\xef\xbb\xbfpears\r", "\r"});
    }

    TEST_CASE("a line is sent at once although blank lines or a part of a line follow it") {
        const Queue queue;
        const auto sending = broker().start_cmq({"send", queue.name, "--lines"});
        sending->type("a\n\n\r\nb");
        CHECK_FALSE(sending->read_line().empty());
        CHECK(sending->finish().status == 0);
        CHECK(queue.bodies() == Texts{"a", "b"});
    }

    TEST_CASE("blank lines do not change the error of a missing queue") {
        CHECK(broker().cmq({"send", "absent", "--lines"}, "a\n\nb\n").status == 3);
    }

    TEST_CASE("text that is not UTF-8 is refused with its file and line") {
        const Queue queue;
        const TemporaryDirectory home;
        const auto file = home.write("ansi.txt", "ok\n\ngr\xfc\xdf\n").string();
        const auto send = [&](const std::string& option) {
            return run({"/bin/sh", "-c", R"("$0" send "$1" $3 < "$2")", cmq_binary(), queue.name,
                        file, option},
                       broker().options());
        };
        const auto whole = send("");
        CHECK(whole.status == 2);
        CHECK_MESSAGE(has(whole.err, "ansi.txt, line 3: the text is not UTF-8"), whole.err);
        const auto lines = send("--lines");
        CHECK(lines.status == 10);
        CHECK_MESSAGE(has(lines.err, "message 2 not sent: the text is not UTF-8"), lines.err);
        CHECK_MESSAGE(has(lines.err, "(line 3 of /"), lines.err);
        CHECK(queue.bodies() == Texts{"ok"});
    }

    TEST_CASE("NDJSON gives the same messages however it was saved") {
        const Queue queue;
        const auto one = R"({"body":"one"})"s, two = R"({"body":"two","delay":0.0})"s;
        for (const auto& input :
             {one + "\n\n" + two + "\n\n", "\xef\xbb\xbf" + one + "\r\n \r\n" + two,
              utf16(one + "\r\n" + two + "\r\n"), one + '\r' + two + '\r'}) {
            const auto imported = queue.cmq({"import"}, input);
            CHECK_MESSAGE(imported.status == 0, imported.err);
            CHECK(queue.bodies() == Texts{"one", "two"});
        }
    }

    TEST_CASE("the advice on a JSON document sends one message for each object") {
        need_tools({"jq"});
        OnCall person;
        person.options = broker().options();
        const std::string one = "{\n  \"order\": 1\n}", two = "{\n  \"order\": 2\n}";
        for (const auto& document : {"[\n" + one + ",\n" + two + "\n]\n", one + '\n' + two})
            for (const auto& words : {Texts{"import"}, Texts{"send", "--lines"}}) {
                const Queue queue;
                const auto said = queue.cmq(words, document);
                CHECK(said.status == 2);
                CHECK(queue.bodies().empty());
                const auto from = said.err.find("jq -c"), to = said.err.find("--lines");
                REQUIRE_MESSAGE(to != std::string::npos, said.err);
                const auto advice = said.err.substr(from, to - from) + "--lines";
                CHECK(good(person.shell("echo '" + document + "' > FILE; " + advice)).err.empty());
                CHECK(queue.bodies() == Texts{R"({"order":1})", R"({"order":2})"});
            }
        CHECK(good(Queue().cmq({"send", "--lines"}, "[1,2]\n{\n")).err.empty());
    }

    TEST_CASE("a send says that it was deduplicated, unless the id is its own invention") {
        const Broker own;
        const Queue queue(own);
        const auto first = good(queue.cmq({"send", "a", "--dedup-id", "a"}));
        const auto again = good(queue.cmq({"send", "a", "--dedup-id", "a"}));
        CHECK(first.err.empty());
        CHECK(again.out == first.out);
        CHECK_MESSAGE(has(again.err, "deduplicated 1 message"), again.err);

        const std::string a = R"({"body":"a","dedup_id":"a"})",
                          b = R"({"body":"b","dedup_id":"b"})";
        const auto stream = good(queue.cmq({"send", "--ndjson"}, b + '\n' + a + '\n' + b + '\n'));
        CHECK_MESSAGE(has(stream.err, "deduplicated 2 messages"), stream.err);

        good(own.cmq({"chaos", "--lose-next", "1", "--action", "SendMessage"}));
        CHECK_FALSE(has(good(queue.cmq({"send", "c"})).err, "deduplicated"));
        CHECK(queue.bodies() == Texts{"a", "b", "c"});
    }

    TEST_CASE("a peek into a pipe says that it stopped at ten, unless --count asked for that") {
        const Queue queue;
        const auto peek = [&queue](const Texts& more = {}) {
            Texts words{"queue", "peek", queue.name};
            words.insert(words.end(), more.begin(), more.end());
            return good(broker().cmq(words)).err;
        };
        good(queue.cmq({"send", "--lines"}, "1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n"));
        CHECK(peek().empty());
        good(queue.cmq({"send", "11"}));
        CHECK(peek() == "cmq: stopped at 10; there are more messages; see --count\n");
        CHECK(peek({"--count", "10"}).empty());
    }

    TEST_CASE("what is not NDJSON is refused with its cause, and nothing is stored") {
        const Queue queue;
        std::string many;
        while (many.size() < 8'000'000) many += "0,";
        for (const auto& [input, said] : std::vector<std::pair<std::string, std::string>>{
                 {R"([{"body":"a"}])", "line 1: this is a JSON array"},
                 {"\n[\n{\"body\":\"a\"},\n{\"body\":\"b\"}\n]\n", "line 2: this is a JSON array"},
                 {"{\n  \"body\": \"a\"\n}\n", "this is indented JSON"},
                 {"{\"version\":1,\"messages\":[\n{\"body\":\"a\"}\n]}\n", "jq -c '.messages[]'"},
                 {"\n{\"body\":\"gr\xfc\xdf\"}\n", "not UTF-8"},
                 {"\n{'body':'a'}\n", "not valid JSON at column 2 (line 2 of the input)"},
                 {"{\"body\":\"a\"\n", "does not end on its line"},
                 {R"({"body":"a","id":1e999})", "a number that is too large"},
                 {R"({"body_base64":"?"})", "body_base64 is not Base64"},
                 {"{\"id\":" + std::string(8'000'000, '['), "nested more than 8 deep"},
                 {R"({"body":"a","id":[)" + many + "0]}", "more than 1000 values"},
                 {std::string(8'000'000, 'a').append(1'000'000, 'a'),
                  "longer than 8 MiB (line 1 of the input)"}}) {
            CAPTURE(said);
            const auto refused = queue.cmq({"import"}, input);
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, said), refused.err);
        }
        CHECK(queue.bodies().empty());
        const auto brackets = "\\\"" + std::string(2'000, '[') + std::string(2'000, ',');
        CHECK(queue.cmq({"import"}, R"({"body":")" + brackets + "\"}").status == 0);
    }

    TEST_CASE("escape sequences in the input do not reach the terminal") {
        const Queue queue;
        const auto line = R"({"body":"a","\u001b]0;title\u0007":1})"s + '\n';
        const auto refused = queue.cmq({"import"}, line + line).with_status({2});
        CHECK_MESSAGE(has(refused.err, R"("\x1b]0;title\x07" is not body)"), refused.err);
        CHECK_FALSE(has(refused.err, "\x1b"));

        REQUIRE(broker()
                    .cmq({"schedule", "add", "odd", "\x1b]0;title\x07", "--to", queue.name,
                          "--every", "1d"})
                    .status == 0);
        auto options = broker().options();
        const Texts list{cmq_binary(), "schedule", "list", "-o", "template={body}"};
        CHECK(run(list, options).out == "\x1b]0;title\x07\n");
        options.on_terminal = OnTerminal::all;
        CHECK(run(list, options).out == "\\x1b]0;title\\x07\r\n");
    }

    TEST_CASE("export, import, copy and drain carry a body that is not UTF-8") {
        const Queue from, imported, copied;
        const auto bytes = "\xff\x00\xfe\n"s;
        const auto body_in = [](const Queue& queue) {
            return queue.cmq({"receive", "-o", "raw"}).out;
        };
        REQUIRE(from.cmq({"send", "--exact", "--attribute", "a=1"}, bytes).status == 0);
        const auto file = from.cmq({"export"}).out;
        const auto exported = nlohmann::json::parse(file);
        CHECK(exported["body_base64"] == "/wD+Cg==");
        CHECK(exported["attributes"] == nlohmann::json{{"a", "1"}, {"cmq.encoding", "base64"}});
        REQUIRE(imported.cmq({"import"}, file).status == 0);
        CHECK(imported.cmq({"receive", "-o", "template={attributes} {body}"}).out ==
              "a=1 " + bytes + '\n');

        const auto* as_of_sqs = R"({"body":"/wD+Cg==","attributes":{"cmq.encoding":"base64"}})";
        REQUIRE(imported.cmq({"import"}, as_of_sqs).status == 0);
        CHECK(body_in(imported) == bytes);

        REQUIRE(broker().cmq({"queue", "copy", from.name, copied.name}).status == 0);
        CHECK(body_in(copied) == bytes);

        const Broker other;
        const Queue drained(other);
        auto options = other.options();
        options.environment["HOME"] = broker().environment().at("HOME");
        REQUIRE(run({cmq_binary(), "context", "add", "other"}, options).status == 0);
        const auto moved =
            broker().cmq({"queue", "drain", from.name, drained.name, "--to-context", "other"});
        CHECK_MESSAGE(moved.status == 0, moved.err);
        CHECK(body_in(drained) == bytes);
    }

    TEST_CASE("a text with its own attribute cmq.encoding comes back from an export unchanged") {
        const Queue from, to;
        REQUIRE(from.cmq({"send", "aGk=", "--attribute", "cmq.encoding=base64"}).status == 0);
        REQUIRE(to.cmq({"import"}, from.cmq({"export"}).out).status == 0);
        CHECK(to.cmq({"receive", "-o", "template={attributes} {body}"}).out ==
              "cmq.encoding=base64 aGk=\n");
    }

    TEST_CASE("lines of blanks that are skipped and bodies that are decoded are reported") {
        const Queue queue;
        CHECK(
            has(queue.cmq({"send", "--lines"}, "a\n \n\n\t\r\n").err, "skipped 2 lines of blanks"));
        CHECK(queue.cmq({"send", "--lines"}, "b\r\n\r\n").err.empty());
        const auto marked = R"(,"attributes":{"cmq.encoding":"base64"}})"s + '\n';
        const auto line = R"({"body":"aGk=")" + marked;
        CHECK(count(queue.cmq({"send", "--ndjson"}, line + line).err, "are decoded") == 1);
        CHECK(queue.bodies() == Texts{"a", "b", "hi", "hi"});
        for (const auto* begin : {R"({"version":1,"body":"aGk=")", R"({"body":"aGk")"})
            CHECK(queue.cmq({"import"}, begin + marked).err.empty());
        CHECK(queue.cmq({"receive", "--drain", "-o", "template={attributes} {body}"}).out ==
              "cmq.encoding=base64 aGk=\ncmq.encoding=base64 aGk\n");
    }
}
