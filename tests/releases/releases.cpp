// What programs and data directories of earlier releases can rely on.
#include <doctest/doctest.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/broker.h"
#include "tests/support/process.h"
#include "tests/support/temporary.h"

using namespace cmq::support;

namespace {

/// Starts and stops a development broker, and returns its port file.
nlohmann::json ports_of_a_start(const std::filesystem::path& home) {
    const ProcessOptions options{.environment = {{"HOME", home}}, .directory = home};
    Process broker({cmq_binary(), "serve", "--dev", "--data", "data", "--port", "0", "--port-file",
                    "ports.json", "--print-env"},
                   options);
    REQUIRE_FALSE(broker.read_line().empty());
    auto ports = nlohmann::json::parse(read_file(home / "ports.json"));
    broker.signal(SIGTERM);
    CHECK(broker.finish().status == 0);
    return ports;
}

std::string port_line(const nlohmann::json& ports, const std::vector<std::string>& names) {
    std::string line;
    for (const auto& name : names) line += (line.empty() ? "" : " ") + ports.at(name).dump();
    return line + '\n';
}

}  // namespace

TEST_SUITE("releases") {
    SCENARIO("the first release's keys have the values of their successors") {
        const Broker broker;
        const auto cmq = [&](const std::vector<std::string>& words, const std::string& input = {}) {
            const auto outcome = broker.cmq(words, input);
            REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
            return outcome.out;
        };
        cmq({"queue", "create", "orders", "--visibility-timeout", "1h"});
        cmq({"send", "orders", "--lines"}, "a\nb\nc\nd\ne\nf\n");
        cmq({"receive", "orders"});
        cmq({"receive", "orders", "--count", "2", "--no-ack"});
        CHECK(cmq({"queue", "show", "orders", "-o", "template={active} {inactive} {rewindable}"}) ==
              "3 2 1\n");
        CHECK(cmq({"queue", "show", "orders", "-o", "table"}).find("\n ") == std::string::npos);

        const auto peek = [&](const std::string& phase, const std::string& form) {
            return cmq({"queue", "peek", "orders", "--phase", phase, "-o", form});
        };
        CHECK(peek("inflight", "plain") == "b\nc\n");
        CHECK(peek("inflight", "template={visible}").starts_with("2"));
        CHECK(peek("inflight", "template={visible}") ==
              peek("in-flight", "template={next_visible}"));
        cmq({"queue", "create", "copy"});
        cmq({"send", "copy", "--ndjson"}, peek("inflight", "ndjson"));
        CHECK(cmq({"queue", "peek", "copy"}) == "b\nc\n");
        CHECK(cmq({"export", "orders"}).find("\"visible\"") == std::string::npos);

        const auto bench = nlohmann::json::parse(
            cmq({"bench", "--count", "20", "--receivers", "1", "--verify", "-o", "json"}));
        CHECK(bench.at("lives_per_second") == bench.at("round_trips_per_second"));
        const auto token = cmq({"cluster", "token"});
        const auto joined = nlohmann::json::parse(
            cmq({"cluster", "join", broker.https(), "--token", token.substr(0, token.find('\n')),
                 "--data", broker.directory() / "second", "--port", "0", "-o", "json"}));
        CHECK(joined.at("node") == joined.at("id"));
    }

    SCENARIO("stored ports keep the layout of the release that may come back") {
        const TemporaryDirectory home;
        const auto file = home.path() / "data/ports";
        const auto first = ports_of_a_start(home.path());
        CHECK(read_file(file) == port_line(first, {"https", "http", "peer", "tcp", "tcps"}));

        std::ofstream(file) << port_line(first, {"https", "http", "peer"});  // as 7916b5e4 does
        const auto second = ports_of_a_start(home.path());
        CHECK(read_file(file) == port_line(second, {"https", "http", "peer"}));
        const auto third = ports_of_a_start(home.path());
        CHECK(port_line(third, {"tcp", "tcps"}) == port_line(second, {"tcp", "tcps"}));
    }

    SCENARIO("after a first start that fails, the previous release still opens the directory") {
        const Broker other;
        const TemporaryDirectory home;
        const ProcessOptions options{.environment = {{"HOME", home.path()}},
                                     .directory = home.path()};
        REQUIRE(run({cmq_binary(), "init", "."}, options).status == 0);
        const auto serve = [&](const std::string& binary, const std::string& settings,
                               const std::string& option) {
            std::ofstream(home.path() / "cmq.yaml") << "keys: keys.yaml\nhttp_port: 0\n"
                                                    << settings;
            Process broker({binary, "serve", "--config", "cmq.yaml", "--print-env", option},
                           options);
            if (broker.read_line().starts_with("export")) broker.signal(SIGTERM);
            return broker.finish();
        };
        REQUIRE(serve(cmq_previous_binary(), "", "--queue=q").status == 0);
        home.write("seed.yaml", "queues: [");
        const auto taken = other.http().substr(other.http().rfind(':') + 1);
        for (const auto& [settings, option, cause] : std::vector<std::array<std::string, 3>>{
                 {"tcp_port: " + taken, "--queue=q", "the port is taken"},
                 {"https_port: 0\ntls: {certificate: no.pem, key: no.pem}", "--queue=q", "no.pem"},
                 {"", "--seed=seed.yaml", "seed.yaml:"},
                 {"", "--queue=no name", "no name"},
                 {"", "--port-file=no/ports", "no/ports"}}) {
            const auto failed = serve(cmq_binary(), settings, option);
            CHECK_MESSAGE((failed.status != 0 && failed.err.find(cause) != std::string::npos),
                          failed.err);
        }
        CHECK(serve(cmq_previous_binary(), "", "--queue=q").status == 0);
        CHECK(serve(cmq_binary(), "", "--queue=q").status == 0);
        CHECK(serve(cmq_previous_binary(), "", "--queue=q").status == 7);
    }
}
