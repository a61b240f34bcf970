// What /metrics shows to a Prometheus on another machine.
#include <doctest/doctest.h>

#include "tests/support/needs.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

namespace {

/// Returns the page as a client at 192.0.2.1 gets it, in a private network. `start` is a shell
/// command that starts a broker in the directory `broker`.
std::string scrape_after(const std::string& start) {
    const TemporaryDirectory home;
    const auto script =
        "ip=$1 curl=$2\n"
        "$ip link set lo up; $ip address add 192.0.2.1/32 dev lo\n" +
        start +
        " --background --queue orders\n"
        "trap '$0 stop --data broker' EXIT\n"
        "$0 send orders hello --endpoint https://127.0.0.1:7800 --ca-file broker/identity/ca.pem "
        "--secret-id \"$(cat broker/identity/secret_id)\" "
        "--secret-key-file broker/identity/secret_key\n"
        "$curl -fsS --interface 192.0.2.1 --cacert broker/identity/ca.pem "
        "https://127.0.0.1:7800/metrics\n";
    const auto done =
        run(in_private_network({"/bin/sh", "-ec", script, std::filesystem::absolute(cmq_binary()),
                                tool("ip"), tool("curl")}),
            {.environment = {{"HOME", home.path()}}, .directory = home.path()});
    REQUIRE_MESSAGE(done.status == 0, done.err);
    REQUIRE(done.out.find("\ncmq_build_info{") != std::string::npos);
    return done.out;
}

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("other machines see no queue names in the metrics by default") {
        for (const auto* start :
             {"$0 serve --dev --data broker", "$0 init broker; $0 serve --config broker/cmq.yaml"})
            CHECK_MESSAGE(scrape_after(start).find("orders") == std::string::npos, start);
    }

    SCENARIO("a setting, an option or a variable opens queue metrics to other machines") {
        for (const auto* start :
             {"$0 serve --dev --data broker --remote-queue-metrics",
              "CMQ_REMOTE_QUEUE_METRICS=true $0 serve --dev --data broker",
              "$0 init broker; echo 'remote_queue_metrics: true' >>broker/cmq.yaml; "
              "$0 serve --config broker/cmq.yaml"}) {
            CAPTURE(start);
            const auto page = scrape_after(start);
            // The two panels of man/examples/grafana.json that show single queues.
            CHECK(
                page.find(R"(cmq_queue_messages{namespace="1",queue="orders",phase="ready"} 1)") !=
                std::string::npos);
            CHECK(page.find(R"(cmq_queue_oldest_seconds{namespace="1",queue="orders"})") !=
                  std::string::npos);
        }
    }
}
