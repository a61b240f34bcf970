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
    SCENARIO("messages that cmq queue peek has saved can be imported, also from 0.6.0") {
        const Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "copy"}).status == 0);
        const auto* saved = R"({"version":1,"body":"b","next_visible":null,"visible":null})";
        CHECK(broker.cmq({"import", "copy"}, saved).status == 0);
        const auto peeked = broker.cmq({"queue", "peek", "copy", "-o", "ndjson"}).out;
        CHECK(broker.cmq({"send", "copy", "--ndjson"}, peeked).status == 0);
        CHECK(broker.cmq({"queue", "peek", "copy"}).out == "b\nb\n");
    }

    SCENARIO("the ports that the first release stored stay, and so do those that it lacked") {
        const TemporaryDirectory home;
        const auto file = home.path() / "data/ports";
        const auto first = ports_of_a_start(home.path());
        std::ofstream(file) << port_line(first, {"https", "http", "peer"});  // as 7916b5e4 does
        std::ofstream(home.path() / "data/tcp_ports") << port_line(first, {"tcp", "tcps"});
        CHECK(port_line(ports_of_a_start(home.path()), {"https", "http", "peer", "tcp", "tcps"}) ==
              port_line(first, {"https", "http", "peer", "tcp", "tcps"}));

        std::filesystem::remove(home.path() / "data/tcp_ports");
        const auto second = ports_of_a_start(home.path());
        CHECK(port_line(second, {"https", "http", "peer"}) ==
              port_line(first, {"https", "http", "peer"}));
        CHECK(read_file(file) == port_line(second, {"https", "http", "peer", "tcp", "tcps"}));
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
