// Quotas as an operator sets them, and as the commands report them.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "tests/support/broker.h"
#include "tests/support/good.h"

using namespace cmq::support;

namespace {

std::uint64_t bytes_stored_in(const Broker& broker) {
    const auto shown = good(broker.cmq({"namespace", "show", "-o", "json"}));
    return nlohmann::json::parse(shown.out).at("bytes").get<std::uint64_t>();
}

void check_over_quota(const Outcome& outcome, const std::string& quota) {
    CHECK(outcome.status == 8);
    CHECK_MESSAGE(outcome.err.find("has reached its quota of " + quota) != std::string::npos,
                  outcome.err);
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("stored bytes follow deletes, rewinds, restarts and purges") {
        Broker broker;
        good(broker.cmq({"namespace", "set", "1", "--max-bytes", "10", "--max-queues", "1"}));
        good(broker.cmq({"queue", "create", "q", "--rewind", "1h"}));
        check_over_quota(broker.cmq({"queue", "create", "second"}), "queues");
        CHECK(broker.cmq({"send", "q", "--lines"}, "one\nthree\nseven\n").status == 10);
        CHECK(good(broker.cmq({"receive", "q", "--drain"})).out == "one\nthree\n");
        CHECK(bytes_stored_in(broker) == 8);  // A rewind can bring them back.
        broker.kill();
        broker.restart();
        check_over_quota(broker.cmq({"send", "q", "seven"}), "stored bytes");
        good(broker.cmq({"rewind", "q", "--to", "10m"}));
        CHECK(bytes_stored_in(broker) == 8);
        good(broker.cmq({"queue", "set", "q", "--rewind", "0s"}));
        broker.stop();
        broker.restart();
        CHECK(good(broker.cmq({"receive", "q"})).out == "one\n");
        CHECK(bytes_stored_in(broker) == 5);
        good(broker.cmq({"send", "q", "seven"}));
        good(broker.cmq({"queue", "purge", "q", "--yes"}));
        while (bytes_stored_in(broker) != 0) continue;
    }

    SCENARIO("a namespace whose rates are 0 can drain its queues, and an operator can lift them") {
        const Broker broker;
        good(broker.cmq({"queue", "create", "q"}));
        good(broker.cmq({"send", "q", "last"}));
        good(broker.cmq(
            {"namespace", "set", "1", "--messages-per-second", "0", "--control-per-second", "0"}));
        CHECK(good(broker.cmq({"receive", "q", "--drain"})).out == "last\n");
        good(broker.cmq({"namespace", "set", "1", "--messages-per-second", "unlimited",
                         "--control-per-second", "unlimited"}));
        good(broker.cmq({"send", "q", "again"}));
    }
}
