// Subscriptions, dead letters and redrives between the shards of a real cluster.

#include <doctest/doctest.h>

#include <string>

#include "tests/support/shards.h"

using namespace cmq::support;

TEST_SUITE("cluster") {
    SCENARIO("messages cross between shards in order, and keep their ids") {
        const Shards shards(6);
        const auto out = [&](const Shards::Words& words, const std::string& input = {}) {
            return good(shards.cmq(words, input)).out;
        };
        const auto await_output = [&](const Shards::Words& words, const std::string& expected) {
            shards.nodes().await(expected, [&] { return shards.cmq(words).out == expected; });
        };
        for (const auto* queue : {"inbox", "failed"}) out({"queue", "create", queue});
        out({"topic", "create", "events"});
        out({"subscribe", "events", "all", "--to", "queue:inbox"});
        shards.split({"1", "--queue", "inbox", "--queue", "failed"});
        out({"queue", "create", "jobs", "--max-receives", "1", "--dead-letter", "failed"});

        const auto ids = out({"publish", "events", "--lines"}, "one\ntwo\nthree\n");
        await_output({"queue", "peek", "inbox", "-o", "template={id}"}, ids);
        CHECK(out({"receive", "inbox", "--drain", "-o", "template={body}"}) == "one\ntwo\nthree\n");
        await_output({"subscription", "show", "events.all", "-o", "template={delivered}"}, "3\n");

        const auto id = out({"send", "jobs", "work"});
        CHECK(shards.cmq({"receive", "jobs", "--exec", "false"}).status == 1);
        await_output({"queue", "peek", "failed", "-o", "template={dead_letter_from} {id}"},
                     "jobs " + id);
        CHECK(out({"queue", "redrive", "failed", "-o", "template={moved}"}) == "1\n");
        await_output({"queue", "peek", "jobs", "-o", "template={id}"}, id);

        out({"queue", "set", "inbox", "--delay", "1h"});
        out({"subscribe", "events", "slow", "--retention", "1m", "--dead-letter", "failed",
             "--max-receives", "9"});
        const auto late = out({"publish", "events", "late"});
        await_output({"queue", "show", "inbox", "-o", "template={delayed}"}, "1\n");
        out({"clock", "advance", "1h"});
        await_output({"queue", "peek", "failed", "-o", "template={dead_letter_reason} {id}"},
                     "retention " + late);
        await_output({"receive", "inbox", "-o", "template={id}"}, late);
    }
}
