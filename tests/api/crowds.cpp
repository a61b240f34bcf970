// The APIs under thousands of connections, and under requests that are costly on purpose.

#include <doctest/doctest.h>

#include "tests/api/run_python.h"
#include "tests/support/broker.h"
#include "tests/support/sanitized.h"

using namespace cmq::support;

namespace {

/// The PID for a script that looks at memory (calls.py).
std::string measured(const Broker& broker) {
    return is_sanitized ? "0" : std::to_string(broker.id());
}

}  // namespace

TEST_SUITE("api") {
    SCENARIO("costly requests without a valid signature are refused, each for its own cause") {
        const Broker broker;
        const auto outcome = run_python(broker, "tests/api/unauthenticated.py");
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("ok    a header signed") != std::string::npos);
    }

    SCENARIO("a million messages and 10,000 queues reach the limits of the error table") {
        const Broker broker;
        const auto outcome = run_python(broker, "tests/api/errors.py");
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("ok    each row") != std::string::npos);
    }

    SCENARIO("2,000 polls wait on one queue, and one on each of 2,000 queues") {
        const Broker broker;
        const auto outcome =
            run_python(broker, "tests/api/parked.py", {std::to_string(broker.id()), "2000"});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

    SCENARIO("a connection with a parked poll takes 2 KiB") {
        for (const auto* protocol : {"http", "tcp"}) {
            const Broker broker;
            const auto outcome =
                run_python(broker, "tests/api/idle.py", {measured(broker), protocol, "3000"});
            CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
            MESSAGE(outcome.out);
        }
    }

    SCENARIO("crowds that never finish a request, or never read an answer, take little memory") {
        const Broker broker;
#ifdef __SANITIZE_THREAD__
        constexpr auto* clients = "60";  // the answers to 400 would take many minutes
#else
        constexpr auto* clients = "400";
#endif
        const auto outcome =
            run_python(broker, "tests/api/crowds.py", {measured(broker), broker.https(), clients});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        MESSAGE(outcome.out);
    }
}
