// What a person at a terminal is asked.
#include <doctest/doctest.h>

#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"

using namespace cmq::support;

namespace {

/// A shell runs `cmq` with these words, and then says what is left of the lines that were typed.
Outcome typed(const std::string& words, const std::string& lines) {
    auto options = broker().options();
    options.on_terminal = OnTerminal::all;
    Process shell({"/bin/sh", "-c",
                   cmq_binary() + ' ' + words +
                       "; status=$?; read rest; echo \"left: $rest\"; "
                       "exit $status"},
                  options);
    shell.type(lines);
    return shell.finish();
}

bool exists(const std::string& queue) { return broker().cmq({"queue", "show", queue}).status == 0; }

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("an answer is read to the end of its line, and only yes agrees") {
        for (const auto* answer : {"yes", "y", "YES"}) {
            CAPTURE(answer);
            REQUIRE(broker().cmq({"queue", "create", "agreed"}).status == 0);
            const auto done = typed("queue delete agreed", std::string(answer) + "\nnext\n");
            CHECK(done.status == 0);
            CHECK(done.out.find("left: next\r\n") != std::string::npos);
            CHECK_FALSE(exists("agreed"));
        }
        REQUIRE(broker().cmq({"queue", "create", "kept"}).status == 0);
        for (const auto* answer : {"", "n", "yesterday", "yy"}) {
            CAPTURE(answer);
            const auto declined = typed("queue delete kept", std::string(answer) + "\nnext\n");
            CHECK(declined.status == 1);
            CHECK(declined.out.find("left: next\r\n") != std::string::npos);
            CHECK(exists("kept"));
        }
    }

    TEST_CASE("a terminal obeys nothing that others sent") {
        const std::string title = "\x1b]0;owned\x07", c1 = "\xc2\x9b"
                                                           "2J";
        REQUIRE(broker().cmq({"queue", "create", "sent"}).status == 0);
        const auto received = [&](const std::string& form) {
            REQUIRE(broker().cmq({"send", "sent", title + c1}).status == 0);
            return typed("receive sent -o " + form, "next\n").out;
        };
        for (const auto* form : {"table", "plain", "'template={body}'"}) {
            CAPTURE(form);
            const auto out = received(form);
            CHECK(out.find("\\x1b]0;owned\\x07\\x9b2J") != std::string::npos);
            CHECK(out.find(title) == std::string::npos);
        }
        for (const auto* form : {"json", "ndjson", "'template={body:json}'"}) {
            CAPTURE(form);
            const auto out = received(form);
            CHECK(out.find("\\u001b]0;owned\\u0007\\u009b2J") != std::string::npos);
            CHECK(out.find(c1) == std::string::npos);
        }
        CHECK(received("raw").find(title + c1) != std::string::npos);
        REQUIRE(broker()
                    .cmq({"send", "sent",
                          "\xe2\x80\xae"
                          "turned"})
                    .status == 0);
        CHECK(typed("receive sent", "next\n").out.find("\\xe2\\x80\\xaeturned") !=
              std::string::npos);

        FakeBroker stranger;
        stranger.on("ClearQueue", [](const auto&) {
            return R"({"code":4000,"message":"\u001b]0;owned\u0007"})";
        });
        stranger.on("SendMessage", [](const auto&) {
            return R"({"code":0,"message":"","msgId":"\u001b]0;owned\u0007"})";
        });
        auto options = broker().options();
        options.environment["CMQ_ENDPOINT"] = stranger.url();
        const auto refused =
            run({cmq_binary(), "queue", "purge", "q", "--yes"}, options).with_status({2});
        CHECK(refused.err.find("\\x1b]0;owned\\x07") != std::string::npos);
        const auto sent = run({cmq_binary(), "send", "q", "x"}, options).with_status({12});
        CHECK(sent.err.find("control characters") != std::string::npos);
        CHECK((refused.err + sent.err + sent.out).find('\x1b') == std::string::npos);
    }

    TEST_CASE("long names are shortened where a table would not fit the terminal") {
        const std::string begin(50, 'a'), first = begin + "-first", second = begin + "-second";
        for (const auto& queue : {first, second})
            REQUIRE(broker().cmq({"queue", "create", queue}).status == 0);
        for (const std::string words : {"queue list aaa", "top aaa --count 1 --interval 100ms"}) {
            CAPTURE(words);
            const auto table = typed(words + " --color never", "next\n").out;
            CHECK(table.find("-first ") != std::string::npos);
            CHECK(table.find("-second ") != std::string::npos);
            std::istringstream lines(table);
            for (std::string line; std::getline(lines, line);)
                CHECK_MESSAGE(line.size() <= 80 + 1, line);  // with \r
            CHECK(typed(words + " -o wide", "next\n").out.find(second) != std::string::npos);
            CHECK(typed(words + " -o table | cat", "next\n").out.find(second) != std::string::npos);
        }
    }

    TEST_CASE("a question says how much would be lost, and is not asked about nothing") {
        REQUIRE(broker().cmq({"queue", "create", "full"}).status == 0);
        REQUIRE(broker().cmq({"send", "full", "--lines"}, "1\n2\n").status == 0);
        CHECK(typed("queue purge full", "n\nnext\n")
                  .out.find("Purge queue \"full\" with 2 messages? [y/N]") != std::string::npos);
        REQUIRE(broker().cmq({"send", "full", "3", "--transaction"}).status == 0);
        CHECK(typed("queue purge full", "n\nnext\n")
                  .out.find("with 2 messages and 1 undecided transaction? [y/N]") !=
              std::string::npos);
        const auto missing = typed("queue delete nowhere", "next\n");
        CHECK(missing.status == 3);
        CHECK(missing.out.find("[y/N]") == std::string::npos);
        CHECK(typed("queue delete full --yes", "next\n").out.find("left: next\r\n") !=
              std::string::npos);
    }
}
