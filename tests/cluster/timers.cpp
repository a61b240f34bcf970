// Real processes: the election timeout and the speedup of test clusters.

#include <doctest/doctest.h>

#include <thread>

#include "tests/chaos/nodes.h"
#include "tests/support/broker.h"
#include "tests/support/text.h"

using namespace cmq;
using namespace std::chrono_literals;

TEST_SUITE("cluster") {
    SCENARIO("a long election timeout outlasts a pause, and a client outlasts the failover") {
        chaos::Place place;
        place.options = {"--election-timeout", "4s", "--timer-speedup", "10"};
        chaos::Nodes nodes(std::vector(3, place));
        const auto leader = nodes.await_leader();
        const auto term = nodes.term();
        auto options = nodes.broker({nodes.other(leader)});
        options.connect_time = options.answer_time = options.patience = 1min;
        auto user = client::Client::open(options).value();

        nodes.pause(leader);
        std::this_thread::sleep_for(1s);  // longer than any default timeout
        nodes.resume(leader);
        REQUIRE(user.create_queue("orders", {}));
        CHECK(nodes.term() == term);

        nodes.kill(leader);
        const auto queues = user.all_queues("");
        REQUIRE_MESSAGE(queues, queues.error().message);
        CHECK(queues->size() == 1);
        CHECK(nodes.term() > term);
    }

    SCENARIO("timers are accepted within their ranges, and refused beyond") {
        support::Broker({}, {{"CMQ_ELECTION_TIMEOUT", "100ms"}, {"CMQ_TIMER_SPEEDUP", "1"}}).stop();
        support::Broker({}, {{"CMQ_ELECTION_TIMEOUT", "5s"}, {"CMQ_TIMER_SPEEDUP", "10"}}).stop();
        const support::TemporaryDirectory home;
        const auto check_refused = [&home](const std::string& line, const std::string& range) {
            const auto file = home.write("cmq.yaml", line + '\n');
            const auto outcome = support::run({support::cmq_binary(), "serve", "--config", file});
            CHECK(outcome.status == 2);
            CHECK_MESSAGE(support::has(outcome.err, "is not within " + range), outcome.err);
        };
        check_refused("cluster: {election_timeout: 99ms}", "100ms to 5s");
        check_refused("cluster: {election_timeout: 5001ms}", "100ms to 5s");
        check_refused("timer_speedup: 0", "1 to 10");
        check_refused("timer_speedup: 11", "1 to 10");
    }
}
