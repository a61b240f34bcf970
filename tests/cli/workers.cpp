// `cmq receive` as a worker: --until-empty, --job-timeout, --dead-letter-exit, and the reasons of
// failures. tests/unit/flow has the cases that depend on timing.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/support/fake_broker.h"
#include "tests/support/file_broker.h"
#include "tests/support/good.h"
#include "tests/support/text.h"

using namespace cmq::support;
using Words = std::vector<std::string>;

namespace {

/// Creates `queue` with these messages, and QUEUE-dead for its dead letters.
void create_jobs(const std::string& queue, const std::string& lines, const std::string& attempts) {
    good({"queue", "create", queue + "-dead"});
    good({"queue", "create", queue, "--dead-letter", queue + "-dead", "--max-receives", attempts});
    good({"send", queue, "--lines"}, lines);
}

Outcome run_jobs(const std::string& queue, Words options, const std::string& script) {
    options.insert(options.begin(), {"receive", queue});
    options.insert(options.end(), {"--", "sh", "-c", script, cmq_binary()});
    return broker().cmq(options);
}

std::string reasons_in(const std::string& queue) {
    return good({"queue", "peek", queue, "-o", "template={body}: {dead_letter_reason}"}).out;
}

std::string counts_of(const std::string& queue) {
    return good({"queue", "show", queue, "-o", "template={ready} {in_flight} {delayed}"}).out;
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("--until-empty waits for a retry and for new work, but not for a delayed message") {
        good({"queue", "create", "retried", "--retry-delay", "1s..1s"});
        good({"send", "retried", "tomorrow", "--delay", "1h"});
        good({"send", "retried", "first"});
        const auto worked = run_jobs("retried", {"--until-empty", "--parallel", "2"}, R"sh(
            job="$(cat) $CMQ_MESSAGE_RECEIVES"
            echo "$job"
            [ "$job" != "first 1" ] || exit 1
            [ "$job" != "first 2" ] || "$0" send retried second > /dev/null)sh");
        CHECK_MESSAGE(worked.status == 0, worked.err);
        CHECK(worked.out == "first 1\nfirst 2\nsecond 1\n");
        CHECK(counts_of("retried") == "0 0 1\n");
        CHECK(good({"receive", "retried", "--until-empty"}).out.empty());
    }

    TEST_CASE("--until-empty waits for a message that is in flight at another consumer") {
        good({"queue", "create", "shared", "--visibility-timeout", "1h"});
        good({"send", "shared", "--lines"}, "theirs\nours\n");
        auto handle = good({"receive", "shared", "--no-ack", "-o", "template={handle}"}).out;
        handle.pop_back();
        const auto worker = broker().start_cmq({"receive", "shared", "--until-empty"});
        CHECK(worker->read_line() == "ours");
        CHECK(broker().cmq({"receive", "shared", "--until-empty", "--timeout=300ms"}).status == 5);
        good({"release", "shared", handle});
        CHECK(good(worker->finish()).out == "theirs\n");
    }

    TEST_CASE("a dead letter shows how its program failed") {
        for (const std::string mode : {"drain", "until-empty"}) {
            CAPTURE(mode);
            create_jobs(mode, "exit 3\nkill -9 $$\ntrue\n", "1");
            const auto worked = run_jobs(mode, {"--" + mode}, "eval \"$(cat)\"");
            CHECK(worked.status == 10);
            CHECK_MESSAGE(has(worked.err, "2 of 3 messages failed; all of them moved"), worked.err);
            CHECK(reasons_in(mode + "-dead") == "exit 3: exit status 3\nkill -9 $$: signal 9\n");
        }
        create_jobs("encoded", "one!\ntwo!\n", "1");
        CHECK(run_jobs("encoded", {"--base64"}, "true").status == 1);
        CHECK(broker().cmq({"receive", "encoded", "--base64"}).status == 2);
        CHECK(count(reasons_in("encoded-dead"), "!: the body is not base64\n") == 2);
    }

    TEST_CASE("--dead-letter-exit makes a dead letter at the first attempt") {
        create_jobs("judged", "65\n1\n0\n", "2");
        const auto worked = run_jobs("judged", {"--until-empty", "--dead-letter-exit", "65"},
                                     "status=$(cat); echo $status; exit $status");
        CHECK(worked.status == 10);
        CHECK(worked.out == "65\n1\n1\n0\n");
        CHECK(reasons_in("judged-dead") == "65: exit status 65\n1: exit status 1\n");
    }

    TEST_CASE("a worker of a subscription has the same options") {
        good({"topic", "create", "events"});
        good({"queue", "create", "events-dead"});
        good({"subscribe", "events", "audit"});
        good({"publish", "events", "bad"});
        const Words options{"--until-empty", "--dead-letter-exit", "65"};
        CHECK(has(run_jobs("events.audit", options, "exit 65").err,
                  "cmq subscription set events audit --dead-letter"));
        good({"subscription", "set", "events", "audit", "--dead-letter", "events-dead",
              "--max-receives", "5"});
        CHECK(run_jobs("events.audit", options, "exit 65").status == 1);
        CHECK(reasons_in("events-dead") == "bad: exit status 65\n");
    }

    /// Each `sleep` holds the pipes of cmq open, so run_jobs returns only when all have ended.
    TEST_CASE("--job-timeout ends a program with all its descendants") {
        create_jobs("hung",
                    "trap 'exit 0' TERM; sleep 99 & wait\n"
                    "(sleep 99 &); timeout 99 sleep 99\n"
                    "kill -STOP $$\n"
                    "trap '' TERM; sleep 99\n"
                    "(trap '' TERM; sleep 99) & wait\n",
                    "1");
        const auto worked =
            run_jobs("hung", {"--drain", "--parallel=5", "--job-timeout=500ms"}, "eval \"$(cat)\"");
        CHECK(worked.status == 1);
        CHECK_MESSAGE(count(worked.err, "sh timed out after 500ms") == 5, worked.err);
        CHECK_MESSAGE(!has(worked.err, "still runs"), worked.err);
        CHECK(count(reasons_in("hung-dead"), ": timeout after 500ms\n") == 5);
    }

    TEST_CASE("with --job-timeout a program stays in our process group, where Ctrl-C reaches it") {
        create_jobs("quick", "1\n", "1");
        const auto worked = run_jobs("quick", {"--job-timeout", "1h"}, R"sh(
            read _ _ _ _ own _ < /proc/$$/stat
            read _ _ _ _ parents _ < /proc/$PPID/stat
            [ "$own" -eq "$parents" ])sh");
        CHECK_MESSAGE(worked.status == 0, worked.err);
        CHECK(counts_of("quick") == "0 0 0\n");
    }

    TEST_CASE("options of a worker that cannot work are refused before a message is received") {
        good({"queue", "create", "plain"});
        good({"send", "plain", "1"});
        const std::vector<std::pair<Words, std::string>> mistakes{
            {{"--dead-letter-exit=65", "--", "true"}, "cmq queue set plain --dead-letter"},
            {{"--dead-letter-exit=0", "--", "true"}, "1 to 255"},
            {{"--dead-letter-exit=256", "--", "true"}, "1 to 255"},
            {{"--dead-letter-exit=65"}, "need a program"},
            {{"--job-timeout=1s"}, "need a program"},
            {{"--job-timeout=0", "--", "true"}, "more than 0"},
            {{"--until-empty", "--follow"}, "leave out"},
            {{"--until-empty", "--wait=1s"}, "leave out"},
            {{"--until-empty", "--no-ack"}, "never gets empty"}};
        for (auto [words, said] : mistakes) {
            words.insert(words.begin(), {"receive", "plain"});
            const auto refused = broker().cmq(words);
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, said), refused.err);
        }
        CHECK(good({"receive", "plain", "-o", "template={receives}"}).out == "1\n");
    }

    TEST_CASE("a broker of an earlier release is not asked for what it would ignore") {
        FakeBroker old;
        old.on("GetQueueAttributes", [](const auto&) {
            return R"({"code":0,"message":"","queueId":"queue-1","queueName":"q","maxMsgHeapNum":1,)"
                   R"("pollingWaitSeconds":0,"visibilityTimeout":30,"maxMsgSize":1024,)"
                   R"("msgRetentionSeconds":60,"rewindSeconds":0,"createTime":1,"lastModifyTime":1,)"
                   R"("activeMsgNum":1,"inactiveMsgNum":0,"delayMsgNum":0,"rewindMsgNum":0,)"
                   R"("minMsgTime":1})";
        });
        for (const auto* option : {"--until-empty", "--dead-letter-exit=65"}) {
            const auto refused = run_jobs("q", {option, "--endpoint", old.url()}, "true");
            CHECK(refused.status == 7);
            CHECK_MESSAGE(has(refused.err, "needs a newer broker"), refused.err);
        }
        CHECK(old.requests().size() == 2);
    }
}
