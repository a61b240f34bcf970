// `cmq wait QUEUE`: the end of a script that has sent work.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

using Words = std::vector<std::string>;

/// A broker with the queue "jobs".
struct Jobs : Broker {
    explicit Jobs(Words attributes = {}) {
        attributes.insert(attributes.begin(), {"queue", "create", "jobs"});
        good(cmq(attributes));
    }

    Outcome look() const { return cmq({"wait", "jobs", "--timeout", "0s"}); }

    /// Looks with a new key that has only this grant.
    Outcome look_with(const std::string& grant) const {
        const auto key = good(cmq({"key", "create", "--allow", grant, "-o",
                                   "template={secret_id} {secret_key}"}))
                             .out;
        const auto blank = key.find(' ');
        auto with_key = options();
        with_key.environment["CMQ_SECRET_ID"] = key.substr(0, blank);
        with_key.environment["CMQ_SECRET_KEY"] = key.substr(blank + 1, key.find('\n') - blank - 1);
        with_key.environment.erase("CMQ_SECRET_KEY_FILE");
        return run({cmq_binary(), "wait", "jobs", "--timeout", "0s"}, with_key);
    }
};

void check_left(const Outcome& outcome, const std::string& what) {
    CHECK(outcome.status == 5);
    CHECK_MESSAGE(has(outcome.err, what), outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("a queue is not empty while a message is ready, in flight or waits for a retry") {
        const Jobs jobs({"--retry-delay", "1h..1h", "--visibility-timeout", "10m"});
        CHECK(good(jobs.look()).err.empty());
        good(jobs.cmq({"send", "jobs", "one"}));
        check_left(jobs.look(), "1 ready, 0 in flight, 0 waiting for a retry; no worker");
        good(jobs.cmq({"wait", "--timeout", "0s"}));  // The broker is idle all the same.
        good(jobs.cmq({"receive", "jobs", "--no-ack"}));
        check_left(jobs.look(), "0 ready, 1 in flight");
        good(jobs.cmq({"clock", "advance", "11m"}));
        await("the retry to be named at a timeout", [&] {
            const auto late = jobs.cmq({"wait", "jobs", "--timeout", "500ms"});
            REQUIRE(late.status == 5);
            return has(late.err, "1 waiting for a retry");
        });
        good(jobs.cmq({"clock", "advance", "1h"}));
        good(jobs.cmq({"receive", "jobs"}));
        good(jobs.cmq({"send", "jobs", "later", "--delay", "1h"}));
        const auto done = good(jobs.cmq({"wait", "jobs"}));
        CHECK(done.out.empty());
        CHECK(done.err == "cmq: left 1 delayed message in \"jobs\"\n");
    }

    SCENARIO("wait and peek show the longest-running job, and only a key that may peek its input") {
        const Jobs jobs({"--visibility-timeout", "1h"});
        good(jobs.cmq({"clock", "freeze"}));
        auto id = good(jobs.cmq({"send", "jobs", "old-input"})).out;
        id.pop_back();
        good(jobs.cmq({"receive", "jobs", "--no-ack"}));
        good(jobs.cmq({"clock", "advance", "7m"}));
        good(jobs.cmq({"send", "jobs", "new-input"}));
        good(jobs.cmq({"receive", "jobs", "--no-ack"}));
        check_left(jobs.look(), id + " (old-input), for 7m on cmq");
        const auto without_peek = jobs.look_with("send:jobs");
        check_left(without_peek, id);
        CHECK_FALSE(has(without_peek.err, "input"));
        const auto peeked = jobs.json({"queue", "peek", "jobs"})["messages"];
        CHECK(peeked[0]["in_flight_for"] == 420);
        CHECK(peeked[1]["in_flight_for"] == 0);
        const auto table = good(jobs.cmq({"queue", "peek", "jobs", "-o", "table"})).out;
        CHECK_MESSAGE(has(table, " 7m "), table);
        CHECK_FALSE(has(table, "127.0.0.1:0"));
    }

    SCENARIO("wait refuses a missing queue, and an empty name") {
        const Jobs jobs;
        CHECK(jobs.cmq({"wait", "other"}).status == 3);
        CHECK(jobs.cmq({"wait", ""}).status == 2);
    }

    SCENARIO("any right on a FIFO queue shows that only blocked messages are left") {
        const Jobs jobs({"--fifo", "--delay", "10m"});
        good(jobs.cmq({"send", "jobs", "first", "--group", "a"}));
        good(jobs.cmq({"queue", "set", "jobs", "--delay", "0s"}));
        good(jobs.cmq({"send", "jobs", "second", "--group", "a"}));
        for (const auto* grant : {"inspect:jobs", "send:jobs", "receive:jobs"})
            CHECK(has(good(jobs.look_with(grant)).err, "and 1 blocked"));
        CHECK(jobs.look_with("send:other").status == 6);

        good(jobs.cmq({"send", "jobs", "free", "--group", "b"}));
        check_left(jobs.look_with("send:jobs"), "2 ready");
        good(jobs.cmq({"receive", "jobs"}));
        good(jobs.cmq({"queue", "set", "jobs", "--delay", "15m"}));
        good(jobs.cmq({"send", "jobs", "last", "--group", "c"}));
        good(jobs.look_with("send:jobs"));
        good(jobs.cmq({"clock", "advance", "10m"}));
        check_left(jobs.look_with("send:jobs"), "2 ready");
    }

    SCENARIO("wait explains a stall, outlasts a restart, and returns although the job failed") {
        Jobs jobs;
        good(jobs.cmq({"queue", "create", "dead"}));
        good(jobs.cmq({"queue", "set", "jobs", "--dead-letter", "dead", "--max-receives", "1"}));
        good(jobs.cmq({"queue", "pause", "jobs"}));
        good(jobs.cmq({"send", "jobs", "one"}));
        auto options = jobs.options();
        const auto errors = jobs.directory() / "wait.err";
        options.error_file = errors;
        Process waiting({cmq_binary(), "wait", "jobs"}, options);
        await("the cause", [&] { return has(read_file(errors), "; the queue is paused"); });
        jobs.kill();
        await("the outage", [&] { return has(read_file(errors), "cannot connect"); });
        jobs.restart();
        good(jobs.cmq({"queue", "resume", "jobs"}));
        CHECK(jobs.cmq({"receive", "jobs", "--", "false"}).status != 0);
        CHECK_MESSAGE(waiting.finish().status == 0, read_file(errors));
    }
}
