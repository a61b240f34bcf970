// Awkward words reach the broker as they were typed. tests/unit/cli/parser.cpp has the full table.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/support/broker.h"

using namespace cmq::support;

TEST_SUITE("cli") {
    TEST_CASE("awkward command lines") {
        const Broker server;
        REQUIRE(server.cmq({"queue", "create", "queue"}).status == 0);

        for (const auto* body : {"[a,b]", "[[aabb]]", "++", "{}", "a=", "-5", "send", "version"}) {
            CAPTURE(body);
            const auto sent = server.cmq({"-o=json", "send", "--color", "never", "queue", body});
            REQUIRE_MESSAGE(sent.status == 0, sent.err);
            CHECK(sent.out.starts_with('{'));
            CHECK(server.cmq({"receive", "queue", "--exact", "--", "cat"}).out == body);
        }

        struct Mistake {
            std::vector<std::string> words;
            std::string error;
        };
        for (const auto& mistake : std::vector<Mistake>{
                 {{"send", "queue", "--timeout=", "5s"}, "--timeout: a value is needed"},
                 {{"send", "queue", "a", "--timeout"}, "--timeout requires a value: DURATION"},
                 {{"send", "queue", "--help=false"}, "--help takes no value"},
                 {{"send", "queue", "-hello"},
                  "there is no option \"-hello\"; if it is BODY, put -- before it"}}) {
            const auto refused = server.cmq(mistake.words);
            CHECK(refused.status == 2);
            CHECK(refused.err == "cmq: " + mistake.error + "; see: cmq send --help\n");
        }
    }
}
