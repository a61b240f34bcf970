// `cmq expect` waits for an idle development broker before it says that no more messages came.
#include <doctest/doctest.h>

#include "tests/support/broker.h"
#include "tests/support/text.h"

using namespace cmq::support;

namespace {

class IdleTest : public Broker {
public:
    IdleTest() { check("cmq queue create jobs --visibility-timeout 1h; cmq queue create out", 0); }

    std::string check(const std::string& script, int status) const {
        const auto outcome = shell(script);
        CHECK_MESSAGE(outcome.status == status, script, "\n", outcome.out, outcome.err);
        return outcome.err;
    }
};

/// Leaves a job in flight that has sent its first message.
constexpr auto begin_job =
    "cmq queue purge out --yes; cmq send jobs a; cmq send out first; "
    "handle=$(cmq receive jobs --no-ack -o 'template={handle}'); ";

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("an expectation with a limit sees what a running job sends later") {
        const IdleTest test;
        const auto with_job = [](const std::string& last_act, const std::string& options) {
            return begin_job + ("(sleep 2; " + last_act + "; cmq delete jobs $handle) & ") +
                   "trap wait EXIT; cmq expect out " + options;
        };
        for (const std::string options : {"--exactly 1 --within 1m", "--no-extra --within 1m"})
            CHECK(has(test.check(with_job("cmq send out second", options), 11), "second"));
        CHECK(test.check(with_job("true", "--exactly 1 --within 1m"), 0) == "");
    }

    SCENARIO("an expectation with a limit fails if the broker stays busy, and names the queue") {
        const IdleTest test;
        test.check(begin_job, 0);
        for (const std::string options : {"--exactly 1", "--no-extra", "--none --match '== b'"}) {
            const auto command = "cmq expect out " + options;
            CHECK(has(test.check(command + " --within 100ms", 11), "jobs: 1 message in flight"));
            test.check(command + " --within 100ms --ignore jobs", 0);
            test.check(command + " --within 0s", 0);
            test.check(command + " --within 0s --ignore jobs", 2);
        }
        test.check("cmq expect out --count 1 --within 100ms", 0);
    }

    SCENARIO("a consumer that has left ready messages behind does not fail a short wait") {
        IdleTest().check(
            "seq 2 | cmq send jobs --lines; cmq receive jobs; "
            "cmq expect out --none --within 50ms",
            0);
    }

    SCENARIO("a warning fails only a strict test, unless the file or an option says otherwise") {
        const IdleTest test;
        test.check("cmq send out a --delay 1h", 0);
        const auto with_file = [](const std::string& settings) {
            return "echo '{" + settings + "expect: [{queue: out}]}' | cmq expect --file /dev/stdin";
        };
        const std::string strict = "strict: true, quiet_period: 1ms, ";
        test.check(with_file(""), 0);
        CHECK(has(test.check(with_file(strict), 11), "--no-fail-on-warning"));
        CHECK(has(test.check(with_file(strict) + " --no-fail-on-warning", 0), "warning"));
        test.check(with_file(strict + "fail_on_warning: false, "), 0);
        test.check(with_file(strict + "fail_on_warning: false, ") + " --fail-on-warning", 11);
        test.check(with_file("fail_on_warning: true, "), 11);
        test.check(with_file("fail_on_warning: true, ") + " --no-fail-on-warning", 0);
        test.check("cmq expect out --fail-on-warning --no-fail-on-warning", 2);
    }
}
