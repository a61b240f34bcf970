// When `cmq receive` ends and with which status: kept messages, other workers, idle queues, and
// slow readers under --timeout. tests/unit/flow has the cases that depend on timing.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/good.h"
#include "tests/support/process.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

/// In `script`, $0 is cmq.
Outcome shell(const Broker& broker, const std::string& script) {
    return run({"/bin/bash", "-o", "pipefail", "-c", script, cmq_binary()}, broker.options());
}

std::string counts_of(const Broker& broker) {
    return good(broker.cmq({"queue", "show", "q", "-o", "template={ready} {in_flight} {delayed}"}))
        .out;
}

/// Starts two workers, of which the first fails the only job. `then` decides about that job.
template <class Then>
int status_of_failing_worker(const Broker& broker, const char* retry_delay, Then then) {
    good(broker.cmq({"queue", "create", "q", retry_delay}));
    good(broker.cmq({"send", "q", "job"}));
    const auto* job =
        "echo begun; until [ -e go ] || [ $((n += 1)) -gt 9000 ]; do sleep 0.02; done; false";
    const auto failing = broker.start_cmq({"receive", "q", "--until-empty", "--", "sh", "-c", job});
    REQUIRE(failing->read_line() == "begun");
    const auto other =
        broker.start_cmq({"receive", "q", "--follow", "--no-await-reader", "--", "cat"});
    await("the other worker", [&] {
        return count(broker.cmq({"queue", "consumers", "q"}).out, " cat") == 1;
    });
    std::ofstream(broker.options().directory / "go").flush();
    then();
    const auto ended = failing->finish();
    std::filesystem::remove(broker.options().directory / "go");
    good(broker.cmq({"queue", "delete", "q", "--yes"}));
    return ended.status;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("kept messages stay hidden while they wait for a slow loop") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--visibility-timeout=6s"}));
        good(own.cmq({"send", "q", "--lines"}, numbered_lines(20)));
        const auto looped =
            shell(own, R"("$0" receive q --drain --no-ack -o 'template={handle} {body}' |
            { sleep 8; while read -r handle body; do "$0" delete q "$handle" > /dev/null && echo "$body"; done; })");
        CHECK(good(looped).out == numbered_lines(20));
        CHECK(counts_of(own) == "0 0 0\n");
    }

    TEST_CASE("--count takes all its kept messages without waiting for the reader") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--visibility-timeout=1h"}));
        good(own.cmq({"send", "q", "--lines"}, numbered_lines(600)));
        const auto taken = shell(own, R"sh("$0" receive q --count 600 --no-ack | { read -r _
            ready() { "$0" queue show q -o 'template={ready}'; }
            until [ "$(ready)" = 0 ] || [ $((n += 1)) -gt 900 ]; do sleep 0.1; done; ready; wc -l; })sh");
        CHECK(good(taken).out == "0\n599\n");
    }

    TEST_CASE("kept messages are neither released nor an error if their reader goes or stalls") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--visibility-timeout=1h"}));
        good(own.cmq({"send", "q", "--lines"}, numbered_lines(10)));
        CHECK(
            good(
                shell(
                    own,
                    R"("$0" receive q --count 5 --no-ack | { read -r one; sleep 1; echo "$one"; })"))
                .out == "1\n");
        CHECK(counts_of(own) == "5 5 0\n");
        // This caller reads one line, and then waits for the exit.
        good(shell(
            own,
            R"(mkfifo pipe; "$0" receive q --drain --no-ack > pipe & exec 3< pipe; read -r -u 3; wait $!)"));
        CHECK(counts_of(own) == "0 10 0\n");
        good(own.cmq({"send", "q", "--lines"}, numbered_lines(100)));
        good(shell(own, R"sh("$0" receive q --drain --no-ack | {
            until [ "$("$0" queue show q -o 'template={ready}')" = 0 ] || [ $((n += 1)) -gt 900 ]
            do sleep 0.1; done; sleep 2; head -1; })sh"));
    }

    TEST_CASE("a failed job is said to be ready again only if its queue has no retry delay") {
        const Broker own;
        own.out({"queue", "create", "now"});
        own.out({"queue", "create", "later", "--retry-delay=1h"});
        const auto said = [&](const std::string& queue) {
            own.out({"send", queue, "x"});
            return own.cmq({"receive", queue, "--", "false"}).with_status({1}).err;
        };
        CHECK(has(said("now"), "ready again after this command"));
        CHECK(has(said("later"), "released after this command"));
    }

    TEST_CASE("--until-empty forgives a failure that another worker mends, but not a purge") {
        const Broker own;
        CHECK(status_of_failing_worker(own, "--retry-delay=0s", [] {}) == 0);
        CHECK(status_of_failing_worker(own, "--retry-delay=10m..10m", [&] {
                  await("the release", [&] { return counts_of(own) == "0 0 1\n"; });
                  good(own.cmq({"queue", "purge", "q", "--yes"}));
              }) == 1);
    }

    TEST_CASE("a job that loses its lease and then succeeds is no failure") {
        const Broker own;
        good(own.cmq({"queue", "create", "q"}));
        good(own.cmq({"send", "q", "--lines"}, numbered_lines(3)));
        for (const auto* end : {"--until-empty", "--drain"}) {
            const auto worked =
                own.cmq({"receive", "q", end, "--", "sh", "-c",
                         R"([ "$(cat) $CMQ_MESSAGE_RECEIVES" != '1 1' ] || "$0" clock advance 1m)",
                         cmq_binary()});
            CHECK_MESSAGE(worked.status == 0, worked.err);
            CHECK(counts_of(own) == "0 0 0\n");
            good(own.cmq({"send", "q", "--lines"}, numbered_lines(3)));
        }
    }

    TEST_CASE("a drain runs each job once, although failed jobs come back") {
        const Broker own;
        for (const std::string fail :
             {R"("$0" clock advance 1m)", R"("$0" release q "$CMQ_MESSAGE_HANDLE")"}) {
            good(own.cmq({"queue", "create", "q"}));
            good(own.cmq({"send", "q", "--lines"}, numbered_lines(8)));
            const auto job =
                R"(n=$(cat); echo "$n"; [ "$n" -gt 3 ] || { )" + fail + " >&2; false; }";
            const auto worked =
                own.cmq({"receive", "q", "--drain", "--", "sh", "-c", job, cmq_binary()});
            CHECK_MESSAGE(worked.status == 10, worked.err);
            CHECK(worked.out == numbered_lines(8));
            CHECK(counts_of(own) == "3 0 0\n");
            good(own.cmq({"queue", "delete", "q", "--yes"}));
        }
    }

    TEST_CASE("--until-idle waits for more messages, and exits with 0 when none come") {
        const Broker own;
        good(own.cmq({"queue", "create", "q"}));
        good(own.cmq({"receive", "q", "--until-idle=100ms"}));
        good(own.cmq({"send", "q", "first"}));
        const auto patient = own.start_cmq({"receive", "q", "--until-idle=1h"});
        CHECK(patient->read_line() == "first");
        good(own.cmq({"wait", "q"}));
        good(own.cmq({"send", "q", "second", "--delay=2s"}));
        CHECK(patient->read_line() == "second");
        CHECK(own.cmq({"receive", "q", "--until-idle=1s", "--drain"}).status == 2);
    }

    TEST_CASE("--timeout spares a drain with a program and a sender while their reader reads on") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results=on"}));
        const std::string loop = R"( | while read -r line; do echo "$line"; sleep 2; done)";
        good(own.cmq({"send", "q", "--lines"}, numbered_lines(6)));
        CHECK(good(shell(own, R"("$0" receive q --drain --timeout 6s --arg -- echo)" + loop)).out ==
              numbered_lines(6));
        CHECK(counts_of(own) == "0 0 0\n");
        good(own.cmq({"send", "q", "--lines"}, numbered_lines(6)));
        CHECK(shell(own, R"("$0" receive q --drain --timeout 3s)" + loop).status == 5);
        good(own.cmq({"queue", "purge", "q", "--yes"}));
        const auto worker = own.start_cmq({"receive", "q", "--follow", "--arg", "--", "echo"});
        CHECK(
            good(shell(own, R"(seq 6 | "$0" send q --lines --results --timeout 6s)" + loop)).out ==
            numbered_lines(6));
    }

    TEST_CASE("the results of a named ticket wait for their reader only if asked to") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results=on"}));
        const auto worker = own.start_cmq({"receive", "q", "--follow", "--", "cat"});
        good(own.cmq({"send", "q", "x", "--ticket=n", "--detach"}));
        good(own.cmq({"wait", "q"}));
        const auto* no_reader = R"({ "$0" results q n --await-reader; echo $? > status; } | sleep 1
            cat status)";
        CHECK(good(shell(own, no_reader)).out != "0\n");
        const auto* late_reader = R"({ "$0" results q n; touch ended; } | {
            until [ -e ended ] || [ $((n += 1)) -gt 900 ]; do sleep 0.1; done; ls ended; cat; })";
        CHECK(good(shell(own, late_reader)).out == "ended\nx\n");
    }

    TEST_CASE("a cancelled job does not run again when its worker is stopped") {
        const Broker own;
        good(own.cmq({"queue", "create", "q", "--results=on"}));
        good(own.cmq({"send", "q", "x", "--results", "--ticket=t", "--detach"}));
        const auto stopped =
            own.cmq({"receive", "q", "--", "sh", "-c",
                     R"("$0" results q t --cancel; kill $PPID; false)", cmq_binary()});
        CHECK(stopped.status == 130);
        CHECK(own.cmq({"results", "q", "t", "--timeout=1m", "-o", "template={outcome}"})
                  .with_status({1})
                  .out == "cancelled\n");
    }
}
