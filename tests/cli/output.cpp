// The forms of results: templates, emphasis, progress.
#include <doctest/doctest.h>

#include <algorithm>
#include <regex>
#include <sstream>

#include "tests/support/file_broker.h"

using namespace cmq::support;

namespace {

Outcome on_terminal(const std::map<std::string, std::string>& environment,
                    const std::vector<std::string>& words) {
    auto user = broker().with(environment);
    user.options().on_terminal = OnTerminal::all;
    return user.cmq(words).with_status({0, 3});
}

bool is_colored(const Outcome& outcome) { return outcome.out.find("\033[") != std::string::npos; }

/// Returns what `queue show` prints on a terminal, with a star for the id and each time.
std::string shown_on_terminal(const std::string& queue, const std::string& format = "table") {
    const auto out = on_terminal({{"NO_COLOR", "1"}}, {"queue", "show", queue, "-o", format}).out;
    return std::regex_replace(std::regex_replace(out, std::regex("\r"), ""),
                              std::regex(R"(queue-\w+|\d{4}-\S+Z)"), "*");
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("a template prints what it names, a line a result") {
        CHECK(broker().cmq({"queue", "create", "t1", "-o", "template=new: {queue}"}).out ==
              "new: t1\n");
        REQUIRE(broker().cmq({"queue", "create", "t2"}).status == 0);
        CHECK(broker()
                  .cmq({"queue", "list", "t", "-o", R"(template={queue}\t{{{queue:json}})"})
                  .out == "t1\t{\"t1\"}\nt2\t{\"t2\"}\n");
        CHECK(
            broker().cmq({"queue", "show", "t1", "-o", "template={rewind} {ready} {oldest}"}).out ==
            "3d 0 -\n");
        CHECK(broker().cmq({"context", "check", "-o", R"(template={queues}\0)"}).out ==
              std::string("2\0", 2));
        CHECK(broker().cmq({"version", "-o", R"(template={cmq}\n)"}).out.find("\n\n") ==
              std::string::npos);
    }

    TEST_CASE("a list of queues counts their messages") {
        for (const auto* queue : {"counted-1", "counted-2"})
            REQUIRE(broker().cmq({"queue", "create", queue}).status == 0);
        REQUIRE(broker().cmq({"send", "counted-2", "--lines"}, "a\nb\nc\n").status == 0);
        REQUIRE(broker().cmq({"send", "counted-2", "later", "--delay", "1h"}).status == 0);
        REQUIRE(broker().cmq({"receive", "counted-2", "--no-ack"}).status == 0);
        const auto table = broker().cmq({"queue", "list", "counted", "-o", "table"}).out;
        CHECK(
            table.starts_with("QUEUE      READY  IN-FLIGHT  DELAYED  OLDEST\n"
                              "counted-1  0      0          0        -\n"
                              "counted-2  2      1          1        "));
        CHECK(table.ends_with("s\n"));
        CHECK(broker().cmq({"queue", "list", "counted"}).out == "counted-1\ncounted-2\n");
        const auto json = broker().cmq({"queue", "list", "counted", "-o", "json"}).out;
        CHECK(
            json.find(
                R"("ready":0,"in_flight":0,"delayed":0,"oldest":null,"bytes":0,"paused":false})") !=
            std::string::npos);
        CHECK(json.find(R"("ready":2,"in_flight":1,"delayed":1,"oldest":"2)") != std::string::npos);
    }

    TEST_CASE("a template prints a body as it is, or as JSON") {
        REQUIRE(broker().cmq({"queue", "create", "bodies"}).status == 0);
        REQUIRE(broker().cmq({"send", "bodies", "-"}, "a\n\"b\"\t").status == 0);
        CHECK(broker().cmq({"queue", "peek", "bodies", "-o", "template=<{body}> {phase}"}).out ==
              "<a\n\"b\"\t> ready\n");
        CHECK(broker().cmq({"receive", "bodies", "-o", "template={receives} {body:json}"}).out ==
              "1 \"a\\n\\\"b\\\"\\t\"\n");
    }

    TEST_CASE("a wrong template is found before anything is done") {
        REQUIRE(broker().cmq({"queue", "create", "wrong"}).status == 0);
        REQUIRE(broker().cmq({"send", "wrong", "stays"}).status == 0);
        for (const auto* text : {"template=", "template={bdy}", "template={", R"(template=\x)",
                                 R"(template=\)", "template={}", "template={body:xml}"}) {
            CAPTURE(text);
            const auto refused = broker().cmq({"receive", "wrong", "-o", text});
            CHECK(refused.status == 2);
            CHECK(refused.out.empty());
        }
        CHECK(broker()
                  .cmq({"receive", "wrong", "-o", "template={bdy}"})
                  .with_status({2})
                  .err.find("{body}?") != std::string::npos);
        CHECK(broker().cmq({"receive", "wrong"}).out == "stays\n");
    }

    TEST_CASE("a template reaches into a report") {
        const auto report = broker().cmq({"bench", "--count", "20", "--senders", "1", "-o",
                                          "template={sent} {config.senders} {verify.lost}"});
        CHECK(report.out == "20 1 -\n");
    }

    TEST_CASE("on a terminal, queue show groups its rows, and leaves out what is unset or off") {
        REQUIRE(broker().cmq({"queue", "create", "bare"}).status == 0);
        CHECK(shown_on_terminal("bare") == R"(Queue:
  queue                         bare
  id                            *
  created                       *
  modified                      *

Messages:
  ready                         0
  in flight                     0
  delayed                       0
  undecided transactions        0
  deleted, can be rewound       0
  dropped                       0
  history complete since        *
  history size                  0 bytes

Settings:
  visibility timeout            30s
  polling wait                  0s
  retention                     forever
  rewind                        auto (up to 3d)
  maximum body size, bytes      1048576
  maximum messages              100000000
  delay                         0s
)");
    }

    TEST_CASE("on a terminal, queue show has each row that is set, once") {
        REQUIRE(broker().cmq({"queue", "create", "failed.fifo"}).status == 0);
        REQUIRE(broker()
                    .cmq({"queue", "create", "rich.fifo", "--max-receives", "3", "--dead-letter",
                          "failed.fifo", "--trace", "on"})
                    .status == 0);
        REQUIRE(broker().cmq({"queue", "pause", "rich.fifo"}).status == 0);
        const auto shown = shown_on_terminal("rich.fifo");
        CHECK(shown.find("\n\nRetries and dead letters:\n"
                         "  maximum receives              3\n"
                         "  dead letters go to            failed.fifo\n\n") != shown.npos);
        CHECK(shown.find("  paused ") < shown.find("Messages:"));
        std::istringstream rows(shown_on_terminal("rich.fifo", "wide"));
        for (std::string row; std::getline(rows, row);) {
            CAPTURE(row);
            const bool is_set = !row.ends_with(" -") && !row.ends_with(" false");
            CHECK((shown.find("  " + row) != shown.npos) == is_set);
            CHECK(shown.find("  " + row) == shown.rfind("  " + row));
        }
    }

    TEST_CASE("queue show has all rows, without headings, with -o wide and in a pipe") {
        REQUIRE(broker().cmq({"queue", "create", "whole"}).status == 0);
        const auto piped = broker().cmq({"queue", "show", "whole", "-o", "table"}).out;
        CHECK(piped.starts_with("queue                         whole\nid  "));
        CHECK(piped.find("false\nresumes in                    -\n") != piped.npos);
        CHECK(piped.ends_with("\nhistory size                  0 bytes\n"));
        const auto wide = shown_on_terminal("whole", "wide");
        CHECK(std::ranges::count(wide, '\n') == std::ranges::count(piped, '\n'));
        CHECK(shown_on_terminal("whole", "plain").find("\nmax_age\t-\n") != std::string::npos);
    }

    TEST_CASE("emphasis is for terminals, or on request") {
        CHECK(is_colored(on_terminal({}, {"queue", "list"})));
        CHECK(is_colored(on_terminal({{"NO_COLOR", ""}}, {"queue", "list"})));
        CHECK_FALSE(is_colored(on_terminal({{"NO_COLOR", "1"}}, {"queue", "list"})));
        CHECK_FALSE(is_colored(on_terminal({{"TERM", "dumb"}}, {"queue", "list"})));
        CHECK_FALSE(is_colored(on_terminal({}, {"queue", "list", "--color", "never"})));
        CHECK_FALSE(is_colored(on_terminal({{"CMQ_COLOR", "never"}}, {"queue", "list"})));
        CHECK(is_colored(
            on_terminal({{"CMQ_COLOR", "never"}}, {"--color", "always", "queue", "list"})));
        CHECK(is_colored(on_terminal({{"NO_COLOR", "1"}}, {"queue", "list", "--color", "always"})));
        CHECK_FALSE(is_colored(broker().cmq({"queue", "list", "-o", "table"})));
        CHECK(is_colored(broker().cmq({"queue", "list", "-o", "table", "--color=always"})));
        CHECK(broker().cmq({"queue", "list", "--color", "blue"}).status == 2);
    }

    TEST_CASE("an error is emphasised on a terminal only") {
        CHECK(
            on_terminal({}, {"queue", "show", "nowhere"}).out.rfind("\033[1;31mcmq:\033[0m ", 0) ==
            0);
        CHECK(broker().cmq({"queue", "show", "nowhere"}).with_status({3}).err.rfind("cmq: ", 0) ==
              0);
    }

    TEST_CASE("long work shows its progress on a terminal, and takes it back") {
        auto options = broker().options();
        const std::vector<std::string> words{cmq_binary(), "bench", "--duration", "2s"};
        Process in_pipe(words, options);
        options.on_terminal = OnTerminal::error;
        Process on_terminal(words, options);
        options.environment["TERM"] = "dumb";
        Process on_dumb_one(words, options);
        const auto shown = on_terminal.finish();
        CHECK(shown.err.find(" sent, ") != std::string::npos);
        CHECK(shown.err.ends_with("\r\033[K"));
        CHECK(shown.out.find('\033') == std::string::npos);
        auto about_the_build = run({cmq_binary(), "version"}).err;  // empty if optimized
        CHECK(in_pipe.finish().err == about_the_build);
        // A terminal ends the line with CR LF.
        if (!about_the_build.empty()) about_the_build.insert(about_the_build.size() - 1, "\r");
        CHECK(on_dumb_one.finish().err == about_the_build);
    }
}
