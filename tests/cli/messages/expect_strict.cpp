// `cmq expect --strict`, and the warnings that name it.
#include <doctest/doctest.h>

#include "tests/support/await.h"
#include "tests/support/broker.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

class StrictTest : public Broker {
public:
    explicit StrictTest(const std::string& more_seed = {}) {
        const auto seed = files_.write(
            "seed.yaml",
            "queues:\n  jobs: {visibility_timeout: 5m, max_receives: 2, dead_letter: failed}\n"
            "  out:\n  failed:\n  ticks:\n" +
                more_seed);
        const auto applied = cmq({"apply", seed.string()});
        REQUIRE_MESSAGE(applied.status == 0, applied.err);
    }

    /// Returns the command that checks a file with this text.
    std::string expect(const std::string& text) const {
        return "cmq expect --file " + files_.write("test.yaml", text).string();
    }
    std::string strict(const std::string& entries) const {
        return expect("{strict: true, quiet_period: 50ms, expect: [" + entries + "]}");
    }
    void check(const std::string& script, int status, const std::vector<std::string>& texts) const {
        const auto outcome = shell(script);
        INFO(script, "\n", outcome.out, outcome.err);
        CHECK(outcome.status == status);
        for (const auto& text : texts) CHECK_MESSAGE(has(outcome.out + outcome.err, text), text);
    }
    /// The script, which ends in `cmq expect`, passes with this warning unless that is forbidden.
    void check_warning(const std::string& script, const std::string& text) const {
        const std::string purge = "for q in jobs out failed; do cmq queue purge $q --yes; done; ";
        check(purge + script + " --no-fail-on-warning", 0, {"cmq: warning: " + text});
        check(purge + script + " --fail-on-warning", 11,
              {"expected no warning (--fail-on-warning)\n     " + text});
    }
    bool is_frozen() const {
        return has(shell("cmq expect out --within 0s").with_status({11}).err,
                   "the clock is frozen");
    }

private:
    TemporaryDirectory files_;
};

constexpr auto ticking_seed = "schedules:\n  tick: {to: ticks, every: 10m, body: tick}\n";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("strict mode sees a message that arrives after its entry was met") {
        const StrictTest test(ticking_seed);
        const std::string entries =
            "{queue: ticks, none: true, within: 0s}, {queue: ticks, count: 6, advance: 1h}";
        test.check(test.strict(entries), 11, {"found 6 messages", "ok: nothing is dropped"});
        test.check("cmq queue purge ticks --yes; " + test.expect('[' + entries + ']'), 0,
                   {"a later message broke this expectation", "--strict"});
    }

    SCENARIO("strict mode waits for a worker, however a schedule ticks") {
        const StrictTest test(ticking_seed);
        const std::string entry = "{queue: failed, none: true, advance: 1h, within: '${W}'}";
        test.check("cmq send jobs a; " + test.expect('[' + entry + ']') + " --var W=0s", 0,
                   {"(jobs: 1 message ready, no consumer); --strict"});
        test.check(test.strict(entry) + " --var W=0s", 11,
                   {"left over: jobs: 1 message ready, no consumer\n"});
        test.check(test.strict(entry) + " --var W=0s --ignore jobs", 0, {});
        test.check("(sleep 0.5; cmq receive jobs) & " +
                       test.strict("{queue: failed, none: true, advance: 1h}, "
                                   "{queue: out, ends_empty: true, within: 1m}") +
                       " --lease-grace 1m",
                   0, {});
        test.check("cmq send ticks stray; " + test.strict(entry) + " --var W=0s", 11,
                   {"left over: ticks"});
    }

    SCENARIO("strict mode fails for the drops and refusals of its own run") {
        const StrictTest test("  brief: {retention: 1m}\n");
        const auto command =
            test.strict("{queue: brief, count: 1, advance: 1h, within: 0s}, {queue: out}");
        test.check(
            "cmq send brief a; cmq send out b --delay 10m; " + command +
                " -- sh -c '! \"$0\" send typo c' \"$0\"",
            11,
            {"dropped: brief: 1 message (retention)", "refused: typo: 1 send (it does not exist)"});
        test.check("cmq send brief a; " + command, 0, {});
    }

    SCENARIO("strict mode fails for a malformed send, but not for an injected fault") {
        const StrictTest test;
        const auto command = test.strict("{queue: out, none: true}") + " -- sh -c ";
        test.check(command + R"('! "$0" send shop/out a' "$0")", 11, {"refused: shop/out: 1 send"});
        test.check(command + R"('"$0" chaos --fail-next 1 --action SendMessage
            "$0" send jobs a; "$0" queue purge jobs --yes' "$0")",
                   0, {});
    }

    SCENARIO("strict mode forbids a message for all of the time that was set") {
        const StrictTest test;
        test.check(
            "(sleep 1; cmq send out late) & " + test.strict("{queue: out, none: true, within: 1m}"),
            11, {"found 1 message"});
    }

    SCENARIO("strict mode exempts only the expired messages of a schedule") {
        const StrictTest test(ticking_seed);
        const auto command = test.strict("{queue: out, none: true, advance: 30m}");
        test.check("cmq queue set ticks --retention 5m; cmq queue pause ticks; " + command, 0, {});
        test.check("cmq send ticks stray; " + command, 11, {"dropped: ticks"});
    }

    SCENARIO("strict mode fails for a transaction that stays undecided") {
        const StrictTest test;
        const auto command = test.strict("{queue: out, none: true, within: 0s}");
        test.check("cmq send out a --transaction; " + command, 11,
                   {"left over: out: 1 message neither committed nor rolled back"});
        test.check(command + " --ignore out", 0, {});
    }

    SCENARIO("a lease that keeps the broker busy names the remedy, strict mode") {
        const StrictTest test;
        const std::string command = "cmq expect failed --advance 1h";
        test.check(
            "cmq queue set jobs --max-receives 1; cmq send jobs a; cmq receive jobs --no-ack; " +
                command,
            11,
            {"the broker was busy for 20s", "use --strict", "--lease-grace",
             "still testing after 1"});
        test.check(command + " --strict --lease-grace 1ms --quiet-period 1ms", 0, {});
    }

    SCENARIO("strict mode passes an untouched lease, and reports its later use") {
        const StrictTest test;
        const std::string take = "cmq receive jobs --wait 30s --no-ack -o 'template={handle}'";
        const std::string command = " --lease-grace 100ms";
        test.check("cmq send jobs a; (" + take + "; " + take + ") & " +
                       test.strict("{queue: failed, advance: 10m, within: 1m}") + command,
                   0, {});
        test.check(
            "cmq send jobs b; first=$(" + take + "); (" + take +
                "; cmq delete jobs $first || cmq send out done) & " +
                test.strict("{queue: failed, count: 2, advance: 1h}, {queue: out, within: 1m}") +
                command,
            11, {"too late: jobs", "raise --lease-grace"});
    }

    SCENARIO("a failure names --lease-grace only if the consumer has not come back") {
        const StrictTest test;
        const auto command =
            test.strict(
                "{queue: failed, exactly: 1, advance: 1h, within: 0s}, {queue: out, within: 0s}") +
            " --lease-grace 1ms";
        const std::string take = "cmq receive jobs --no-ack; ";
        test.check("cmq send jobs a; " + take + command, 11,
                   {"if that job was only slow, raise --lease-grace"});
        const auto expected = test.shell(take + command);
        CHECK(expected.status == 11);
        CHECK(has(expected.out, "ok: exactly 1 message in \"failed\""));
        CHECK_FALSE_MESSAGE(has(expected.err, "--lease-grace"), expected.err);
    }

    SCENARIO("a failed message is left over even in a queue that an expectation names") {
        const StrictTest test;
        const auto command = test.strict("{queue: jobs, within: 0s}");
        test.check("cmq send jobs a; cmq receive jobs -- false || " + command, 11,
                   {"left over: jobs: 1 message whose last delivery failed (exit status 1)"});
        test.check(command + " --ignore jobs --fail-on-warning", 0, {});
        test.check("cmq receive jobs -- true; cmq send jobs b; " + command + " --fail-on-warning",
                   0, {});
    }

    SCENARIO("a warning names what an expectation would hide") {
        const StrictTest test("topics:\n  news:\n");
        const std::string take = "cmq receive jobs --no-ack -o 'template={handle}'";
        test.check_warning("cmq send jobs a; " + take + "; " +
                               test.strict("{queue: jobs, advance: 6m}") + " --lease-grace 1ms",
                           "jobs: 1 message received and not deleted");
        test.check_warning(
            "cmq queue set jobs --max-receives 1; seq 2 | cmq send jobs --lines; "
            "cmq receive jobs --drain -- false || " +
                test.strict("{queue: failed, match: == 1}"),
            "failed: 1 dead letter that no expectation counts, the first from jobs (exit status "
            "1)");
        test.check("cmq queue purge failed --yes", 0, {});
        const auto publish =
            test.strict("{topic: news}") + R"( --fail-on-warning -- "$0" publish news a)";
        test.check(publish, 11, {"news: a message was published, but the only subscriber is"});
        test.check(test.strict("{topic: news, tag: x, none: true}") +
                       R"( -- sh -c '! "$0" publish news a' "$0")",
                   11, {"warning: news: a message was published, but the only subscriber is"});
        test.check("cmq subscribe news filtering --tag x; " + test.strict("{topic: news}") +
                       R"( --fail-on-warning -- "$0" publish news a)",
                   1, {"(10730)"});
        test.check("cmq subscribe news mail; " + test.strict("{topic: news}, {queue: news.mail}") +
                       R"( --fail-on-warning -- "$0" publish news a)",
                   0, {});
    }

    SCENARIO("a warning names an arrival after its deadline") {
        const StrictTest test("schedules:\n  tick: {to: out, every: 40m, body: tick}\n");
        test.check_warning(test.strict("{name: soon, queue: out, advance: 1m}, "
                                       "{queue: failed, none: true, advance: 1h}"),
                           "soon: a message arrived in out after ");
    }

    SCENARIO("a warning names what is due between the end of the run and a deadline") {
        const StrictTest test("schedules:\n  tick: {to: ticks, every: 40m, body: tick}\n");
        const std::string first = "{queue: failed, none: true, advance: 1h}, ";
        test.check(test.strict(first + "{name: few, queue: ticks, no_extra: true, advance: 1h}"),
                   11, {"warning: few: advance adds up to 2h here", "(tick: next run in 40m)"});
        const auto command = test.strict(first + "{queue: out, none: true, advance: 1h}, " +
                                         "{queue: jobs, none: true, match: == b}");
        test.check(command + " --fail-on-warning", 0, {});
        test.check("cmq send jobs a --delay 90m; " + command, 11,
                   {"more is due (jobs: 1 message delayed"});
    }

    SCENARIO("a warning names a job that outlasts its visibility timeout") {
        const StrictTest test;
        test.check("cmq queue set jobs --visibility-timeout 1s; " +
                       test.strict("{queue: jobs, ends_empty: true}") +
                       R"( --fail-on-warning -- sh -ec '"$0" send jobs a
                       handle=$("$0" receive jobs --no-ack -o "template={handle}")
                       sleep 3; "$0" delete jobs $handle' "$0")",
                   11, {"jobs: a job took longer than its visibility timeout of 1s"});
    }

    SCENARIO("strict mode waits for the job of cmq receive, unless that has died") {
        const StrictTest test;
        const auto command = test.strict("{queue: out, no_extra: true, advance: 1h, within: 1m}") +
                             " --lease-grace 1ms --fail-on-warning";
        for (const std::string how : {"", "--drain"})
            test.check("cmq queue purge out --yes; cmq send jobs a; cmq receive jobs " + how +
                           " --output-to out -- sh -c 'sleep 0.5; cat' & " + command,
                       0, {});
        test.check(
            "cmq queue purge out --yes; "
            "q=killed$$; cmq queue create $q --max-receives 1 --dead-letter failed; cmq send $q a; "
            "cmq receive $q -- sh -c 'kill -KILL $PPID' || "
            "cmq expect failed --strict --advance 1h --lease-grace 1ms --fail-on-warning",
            0, {});
    }

    SCENARIO("strict mode does not take a waiting successor for a worker that has died") {
        const StrictTest test;
        for (const std::string how : {"--wait 1m", "--follow"})
            test.check(
                "q=successor$$; cmq queue create $q; cmq queue purge out --yes; "
                "cmq send $q a; ! cmq receive $q -- sh -c 'kill -KILL $PPID'; "
                "\"$0\" receive $q " +
                    how +
                    " --output-to out -- cat & "
                    "trap \"kill $! || true; wait\" EXIT; "
                    "cmq expect out --strict --advance 1h --lease-grace 1ms --quiet-period 50ms "
                    "--fail-on-warning",
                0, {});
    }

    SCENARIO("--fail-on-warning ends a run in which a message is abandoned again and again") {
        const StrictTest test;
        test.check(
            "cmq send ticks a; for n in 1 2 3 4 5; do cmq receive ticks --wait 1m --no-ack; done "
            "& " +
                test.expect("{strict: true, fail_on_warning: true, lease_grace: 1ms, "
                            "expect: [{queue: out, advance: 1h, within: 1m}]}"),
            11,
            {"ticks: a message was received 5 times and never deleted; without max_receives",
             "left over: ticks", "of 1h, until a warning ended"});
    }

    SCENARIO("--fail-on-warning covers the warnings outside strict mode, and consumes nothing") {
        const StrictTest test;
        test.check_warning("cmq send out a --delay 1h; cmq expect out",
                           "1 message in \"out\": count");
        test.check(R"(cmq send jobs '${A}'; echo '- {queue: jobs, match: "== ${A}"}' |
                      cmq expect --file /dev/stdin --consume --fail-on-warning)",
                   11, {"expected no warning"});
        test.check("cmq receive jobs", 0, {"${A}"});
    }

    SCENARIO("expect warns when it counts a message that is still delayed") {
        const StrictTest test;
        test.check("cmq send out a --delay 1h; cmq expect out", 0, {"is still delayed"});
        CHECK(test.shell("cmq expect out --advance 61m").err == "");
    }

    SCENARIO("strict mode holds the clock until it ends or dies") {
        const StrictTest test;
        test.check("cmq send jobs a; cmq expect jobs --strict --quiet-period 1ms", 0, {});
        CHECK_FALSE(test.is_frozen());
        const auto waiting = test.start_cmq({"expect", "out", "--strict", "--within", "5m"});
        await("the hold", [&] { return test.is_frozen(); });
        waiting->signal(SIGKILL);
        test.check("cmq send ticks later --delay 1s; cmq receive ticks --wait 1m", 0, {"later"});
        test.check("cmq clock freeze; cmq expect jobs --strict --quiet-period 1ms", 0, {});
        CHECK(test.is_frozen());
    }

    SCENARIO("strict mode checks that values are unique and that a queue ends empty") {
        const StrictTest test;
        test.check(R"(printf '{"id":%s,"n":%s}\n' 1 1 2 2 1 3 | cmq send out --lines)", 0, {});
        test.check("cmq expect out --unique-by /id", 11, {"not unique: ", "/id is 1, as in "});
        test.check("cmq expect out --unique-by /other", 11, {"/other is missing"});
        test.check(test.strict("{queue: out, unique_by: /n}, {queue: out, unique_by: body}, "
                               "{queue: jobs, ends_empty: true}"),
                   0, {"ok: nothing left in \"jobs\""});
        test.check(test.strict("{queue: out, ends_empty: true, within: 0s}"), 11,
                   {"left over: out: 3 messages ready"});
        for (const std::string option :
             {"--ends-empty", "--ignore a", "--lease-grace 1s", "--quiet-period 1s"})
            test.check("cmq expect out " + option, 2, {"need --strict"});
        test.check("cmq expect out --strict --lease-grace 2h", 2, {"from 1ms to 1h"});
        test.check("cmq expect out --var A=b", 2, {"--var needs --file"});
        test.check(test.expect("{strikt: true, expect: [{queue: out}]}"), 2, {"did you mean"});
    }
}
