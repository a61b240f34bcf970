// Pushes through an HTTP proxy. All servers and proxies here are the test's own, on loopback.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/text.h"
#include "net/tls/certificates.h"
#include "tests/support/await.h"
#include "tests/support/command.h"
#include "tests/support/good.h"
#include "tests/support/needs.h"
#include "tests/support/raw_server.h"
#include "tests/support/readiness.h"
#include "tests/support/temporary.h"
#include "tests/support/text.h"

namespace {

using namespace cmq::support;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

constexpr auto proxy_login = "me:hunter2";

/// A broker with a configuration file, and a topic "t".
class ProxiedBroker : public Command {
public:
    ProxiedBroker() {
        good(cmq({"init", "broker"}));
        home().write("broker/login", std::string(proxy_login) + '\n');
    }

    void configure(const std::string& push) const {
        home().write("broker/cmq.yaml", "http_port: 0\nkeys: keys.yaml\npush: {" + push + "}\n");
    }
    /// Stops the broker first, if it runs.
    void start(const std::string& push) {
        const bool is_first = !process_;
        if (process_) process_->signal(SIGTERM);
        if (process_) good(process_->finish());
        configure(push + ", proxy_credentials_file: login");
        Readiness ready;
        process_ = std::make_unique<Process>(
            Words{cmq_binary(), "serve", "--config", "broker/cmq.yaml", "--verbose", "--port-file",
                  "ports.json", "--ready-fd", std::to_string(ready.descriptor())},
            ProcessOptions{.environment = {{"HOME", directory()}},
                           .directory = directory(),
                           .error_file = directory() / "log",
                           .inherited = ready.descriptor()});
        REQUIRE_MESSAGE(ready.wait(), log());
        const auto ports = Json::parse(read_file(directory() / "ports.json"));
        environment()["CMQ_ENDPOINT"] = ports.at("endpoint");
        environment()["CMQ_SECRET_ID"] = ports.at("secret_id");
        environment()["CMQ_SECRET_KEY_FILE"] = ports.at("secret_key_file");
        if (is_first) good(cmq({"topic", "create", "t"}));
    }

    std::string log() const { return read_file(directory() / "log"); }

private:
    std::unique_ptr<Process> process_;
};

}  // namespace

TEST_SUITE("cli") {
    SCENARIO("proxy: it relays plain pushes, but none to an address that is forbidden") {
        RawServer proxy;
        const RawServer server;
        const auto named = "http://localhost:" + std::to_string(server.port()) + "/named?a=b";
        const auto setting = "proxy: '" + proxy.url() + "'";
        ProxiedBroker broker;
        broker.start(setting + ", private_networks: true");
        good(broker.cmq({"subscribe", "t", "named", "--to", named}));
        good(broker.cmq({"subscribe", "t", "literal", "--to", server.url()}));

        broker.start(setting);
        for (const auto* name : {"named", "literal"}) {
            const auto refused = broker.cmq({"subscription", "test", "t", name});
            CHECK(refused.status == 9);
            CHECK_MESSAGE(has(refused.err, "where nothing is sent to"), refused.err);
        }

        // The proxy's first connection is this one, so it got none for the pushes above.
        broker.start(setting + ", private_networks: true");
        const auto test_with = [&](const std::string& status) {
            const auto test = broker.start_cmq({"subscription", "test", "t.named"});
            auto connection = proxy.accept();
            const auto request = connection.read_request();
            CHECK_MESSAGE(request.starts_with("POST " + named + " HTTP/1.1\r\n"), request);
            CHECK(
                has(request, "\r\nProxy-Authorization: Basic " + cmq::base64_encode(proxy_login)));
            connection.write("HTTP/1.1 " + status +
                             "\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
            return test->finish();
        };
        CHECK_FALSE(has(good(test_with("200 OK")).out, "Proxy-Authorization"));
        CHECK(has(test_with("407 Who are you").err, "check the proxy credentials"));
        CHECK_FALSE(has(broker.log(), "hunter"));
        CHECK_FALSE(has(broker.log(), cmq::base64_encode(proxy_login)));
    }

    SCENARIO("proxy: a status that may be its own refusal is not final") {
        RawServer proxy;
        const RawServer server;
        ProxiedBroker broker;
        broker.start("proxy: '" + proxy.url() + "', private_networks: true");
        for (const std::string status : {"401", "403", "407", "422"}) {
            const auto name = "s" + status;
            const Words show{"subscription", "show", "t", name, "-o", "json"};
            good(broker.cmq({"subscribe", "t", name, "--to", server.url(), "--final-4xx", "on",
                             "--retry", "backoff"}));
            good(broker.cmq({"publish", "t", "x"}));
            auto connection = proxy.accept();
            connection.read_request();
            connection.write("HTTP/1.1 " + status +
                             " No\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
            await(name, [&] { return Json::parse(broker.cmq(show).out)["failure"].is_string(); });
            CHECK(Json::parse(broker.cmq(show).out)["waiting"] == (status == "422" ? 0 : 1));
            good(broker.cmq({"subscription", "delete", "t", name, "--yes"}));
        }
    }

    SCENARIO("proxy: HTTPS goes through a tunnel, and the server's certificate is verified") {
        ProxiedBroker broker;
        const auto now =
            std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
        const auto authority = cmq::net::make_authority("hooks", now);
        REQUIRE(authority);
        const auto issued = cmq::net::issue_certificate(*authority, {"localhost"}, now);
        REQUIRE(issued);
        const auto chain = broker.home().write("chain.pem", issued->certificate).string();
        Process server(
            {python(), "tests/cli/hook.py", chain, broker.home().write("key.pem", issued->key)});
        Process proxy({python(), "tests/cli/proxy.py"});
        const auto port = server.read_line();
        broker.start("private_networks: true, ca: " + chain +
                     ", proxy: 'http://127.0.0.1:" + proxy.read_line() + "'");
        good(broker.cmq({"subscribe", "t", "s", "--to", "https://localhost:" + port + "/good",
                         "--content", "body"}));
        good(broker.cmq({"publish", "t", "tunnelled"}));
        const auto tunnel = Json::parse(proxy.read_line());
        CHECK(tunnel["to"] == "localhost:" + port);
        CHECK(tunnel["headers"]["Proxy-Authorization"] ==
              "Basic " + cmq::base64_encode(proxy_login));
        const auto request = Json::parse(server.read_line());
        CHECK(request["path"] == "/good");
        CHECK(request["body"] == "tunnelled");
        CHECK_FALSE(request["headers"].contains("Proxy-Authorization"));

        good(
            broker.cmq({"subscribe", "t", "other", "--to", "https://127.0.0.1:" + port + "/good"}));
        CHECK(has(broker.cmq({"subscription", "test", "t.other"}).with_status({9}).err, "TLS"));
    }

    SCENARIO("proxy: a bad setting keeps the broker from starting, and is not quoted") {
        const ProxiedBroker broker;
        const RawServer proxy;
        broker.home().write("broker/bare", "hunter2\n");
        const auto address = "127.0.0.1:" + std::to_string(proxy.port());
        const std::vector<std::pair<std::string, std::string>> cases{
            {"proxy: 'http://me:hunter2@" + address + "'", "belong in push.proxy_credentials_file"},
            {"proxy: 'https://" + address + "'", "http://HOST:PORT"},
            {"proxy_credentials_file: login", "needs push.proxy"},
            {"proxy: '" + proxy.url() + "', proxy_credentials_file: bare", "USER:PASSWORD"}};
        for (const auto& [push, cause] : cases) {
            broker.configure(push);
            const auto refused = broker.cmq({"serve", "--config", "broker/cmq.yaml"});
            CHECK(refused.status == 2);
            CHECK_MESSAGE(has(refused.err, cause), refused.err);
            CHECK_FALSE(has(refused.err, "hunter"));
        }
    }
}
