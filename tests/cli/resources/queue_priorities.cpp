// Queues with priorities and fair queues.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>

#include "tests/support/file_broker.h"
#include "tests/support/good.h"

using namespace cmq::support;

namespace {

std::string received_by_rank(const std::string& queue) {
    return good({"receive", queue, "--drain"}).out;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a queue with priorities delivers the highest first, then in order") {
        good({"queue", "create", "urgent", "--priorities"});
        good({"send", "urgent", "--lines"}, "low 1\nlow 2\n");
        CHECK(good({"send", "urgent", "--priority", "9", "high"}).err == "");
        good({"send", "urgent", "--ndjson", "--priority", "3"},
             "{\"body\":\"three\"}\n{\"body\":\"five\",\"priority\":5}\n");
        const auto peeked =
            nlohmann::json::parse(good({"queue", "peek", "urgent", "-o", "json"}).out);
        CHECK(peeked["messages"][0]["priority"] == 0);
        CHECK(peeked["messages"][2]["priority"] == 9);
        const std::string in_order = "high\nfive\nthree\nlow 1\nlow 2\n";

        good({"queue", "create", "imported", "--priorities"});
        good({"import", "imported"}, good({"export", "urgent"}).out);
        CHECK(received_by_rank("imported") == in_order);

        CHECK(received_by_rank("urgent") == in_order);
        good({"rewind", "urgent", "--to", "10m"});
        const auto again = good({"receive", "urgent", "--count", "2", "--wait", "20s", "--", "sh",
                                 "-c", "echo $CMQ_MESSAGE_PRIORITY"});
        CHECK(again.out == "9\n5\n");
    }

    SCENARIO("a priority survives a topic, a dead-letter queue and a copy") {
        good({"queue", "create", "failed"});
        good({"queue", "create", "tasks", "--priorities", "--max-receives", "1", "--dead-letter",
              "failed"});
        good({"topic", "create", "events"});
        good({"subscribe", "events", "all", "--to", "queue:tasks"});
        good({"publish", "events", "low"});
        good({"publish", "events", "--priority", "7", "high"});
        broker().cmq({"receive", "tasks", "--count", "1", "--", "false"}).with_status({1});
        CHECK(good({"queue", "peek", "failed", "-o", "template={priority} {body}"}).out ==
              "7 high\n");
        good({"queue", "redrive", "failed"});
        good({"queue", "create", "copied", "--priorities"});
        good({"queue", "copy", "tasks", "copied"});
        CHECK(received_by_rank("copied") == "high\nlow\n");
    }

    SCENARIO("a fair queue serves a quiet group beside a noisy one's backlog") {
        good({"queue", "create", "shared", "--fair"});
        good({"send", "shared", "--group", "noisy", "--lines"}, "n1\nn2\nn3\nn4\n");
        CHECK(good({"send", "shared", "--group", "quiet", "--lines"}, "q1\nq2\n").err == "");
        CHECK(good({"receive", "shared", "--drain", "--", "cat"}).out ==
              "n1\nq1\nn2\nq2\nn3\nn4\n");
    }

    SCENARIO("the order of delivery is shown, can be seeded, and cannot be changed") {
        const auto seed = [](const std::string& settings) {
            return broker().cmq({"apply", "/dev/stdin"}, "queues: {both: {" + settings + "}}");
        };
        good(seed("priorities: true, fair: true"));
        const auto shown = nlohmann::json::parse(good({"queue", "show", "both", "-o", "json"}).out);
        CHECK(shown["priorities"] == true);
        CHECK(shown["fair"] == true);
        CHECK(good({"apply", "--export"}).out.find("priorities: true\n    fair: true\n") !=
              std::string::npos);
        CHECK(seed("fair: false").status == 7);
        CHECK(good({"queue", "create", "both", "--fair"}).out == "unchanged both\n");
        good({"queue", "create", "plain"});
        const auto changed = broker().cmq({"queue", "create", "plain", "--priorities"});
        CHECK(changed.status == 7);
        CHECK(changed.err.find("as a standard queue, which cannot be changed") !=
              std::string::npos);
        CHECK(broker().cmq({"queue", "create", "strict.fifo", "--fair"}).status == 2);
    }

    SCENARIO("a priority is 0 to 9, and a queue that ignores it is pointed out") {
        good({"queue", "create", "level"});
        CHECK(broker().cmq({"send", "level", "--priority", "10", "x"}).status == 2);
        for (const std::string wrong : {"10", "-1", "1.5", "\"high\""}) {
            const auto sent = broker().cmq({"send", "level", "--ndjson"},
                                           R"({"body":"x","priority":)" + wrong + "}\n");
            CHECK(sent.status == 2);
            CHECK(sent.err.find("whole number from 0 to 9") != std::string::npos);
        }
        good({"send", "level", "first"});
        CHECK(good({"send", "level", "--priority", "9", "second"}).err.find("--priorities") !=
              std::string::npos);
        CHECK(received_by_rank("level") == "first\nsecond\n");
    }
}
