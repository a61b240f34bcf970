// The wire contract seen from outside, in the words of each shipped SDK (sdk.py), against the real
// binary.

#include <doctest/doctest.h>
#include <signal.h>

#include <fstream>

#include "net/addresses.h"
#include "tests/api/run_python.h"
#include "tests/support/broker.h"
#include "tests/support/needs.h"
#include "tests/support/process.h"

using namespace cmq::support;

namespace {

/// The script is told the broker's address, then `more`.
void run_configured(const std::string& script, const std::vector<std::string>& more,
                    const std::string& keys, const std::string& settings) {
    const TemporaryDirectory home;
    const ProcessOptions options{.environment = {{"HOME", home.path()}}, .directory = home.path()};
    REQUIRE(run({cmq_binary(), "init", "broker"}, options).status == 0);
    std::ofstream(home.path() / "broker/keys.yaml") << "keys:\n" << keys;
    std::ofstream(home.path() / "broker/cmq.yaml") << "http_port: 0\nkeys: keys.yaml\n" << settings;
    Process broker({cmq_binary(), "serve", "--config", "broker/cmq.yaml", "--print-env"}, options);
    const auto line = broker.read_line();
    const auto begin = line.find("http://") + std::string("http://").size();
    std::vector<std::string> words{python(), script,
                                   line.substr(begin, line.find('\'', begin) - begin)};
    words.insert(words.end(), more.begin(), more.end());
    const auto outcome = run(words);
    CHECK_MESSAGE(outcome.status == 0, line << outcome.out << outcome.err);
    broker.signal(SIGTERM);
    CHECK(broker.finish().status == 0);
}

}  // namespace

TEST_SUITE("api") {
    SCENARIO("each SDK's way to word a request is understood") {
        const Broker broker;
        const auto outcome = run_python(broker, "tests/api/sdk.py");
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("ok    delete queue") != std::string::npos);
    }

    SCENARIO("signatures go through OpenSSL's providers if a custom one is configured") {
        const TemporaryDirectory folder;
        const auto settings = folder.path() / "openssl.cnf";
        std::ofstream(settings) << "openssl_conf = all\n[all]\nproviders = list\n"
                                   "[list]\ndefault = on\nnull = on\n[on]\nactivate = 1\n";
        const auto hmacs = folder.write("hmacs", "");
        auto environment =
            preloading("tests/support/counted_hmac_preload.c", folder.path() / "preload.so");
        environment.insert({{"OPENSSL_CONF", settings}, {"COUNTED_HMAC", hmacs}});
        const Broker broker({}, environment);
        const auto at_start = read_file(hmacs).size();
        const auto outcome = run_python(broker, "tests/api/v3.py");
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(read_file(hmacs).size() > at_start);  // The script uses no TLS, which would count.
        CHECK(broker.cmq({"queue", "create", "provided"}).status == 0);
    }

    SCENARIO("the TCP protocol is spoken as its public client does") {
        const auto port = cmq::net::free_ports("127.0.0.1", 1)->front();
        run_configured(
            "tests/api/tcp.py", {"AKIDown", "secret", "0", std::to_string(port)},
            "  - {id: AKIDown, secret_key: secret}\n  - {id: AKIDother, secret_key: other}\n",
            "tcp_port: 0\ntcps_port: " + std::to_string(port) +
                "\ntls: {certificate: identity/certificate.pem, key: identity/key.pem}\n");
    }

    SCENARIO(
        "each error that a queue or a topic can cause has the code and the words of the table") {
        const Broker broker;
        const auto outcome = run_python(broker, "tests/api/errors.py", {"small"});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("exceed maximum message size, published") != std::string::npos);
    }

    SCENARIO("requests keep the ranges of the CMQ API, unless they ask for ours") {
        const Broker broker;
        const auto outcome = run_python(broker, "tests/api/ranges.py");
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("ok    a queue in a chain") != std::string::npos);
    }

    SCENARIO("a delete can receive the next messages") {
        const Broker broker;
        const auto outcome = run_python(broker, "tests/api/next_receive.py");
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("ok    a FIFO group stays blocked") != std::string::npos);
    }

    SCENARIO("refusals: a key that is locked out is reported, whichever API it uses") {
        run_configured("tests/api/refused_keys.py", {"AKIDown", "secret", "0"},
                       "  - {id: AKIDown, secret_key: secret}\n", "tcp_port: 0\n");
    }

    SCENARIO("a disabled key, another customer's, a rate and a private endpoint are refused") {
        run_configured("tests/api/limits.py", {"AKIDown", "secret"},
                       "  - {id: AKIDown, secret_key: secret}\n"
                       "  - {id: AKIDtenant, secret_key: secret, namespace: 2}\n"
                       "  - {id: AKIDdisabled, secret_key: secret, enabled: false}\n",
                       "limits: {messages_per_second: 1, control_per_second: 1}\n");
    }

    SCENARIO(
        "a namespace that floods is the only one refused, and a stranger the only one delayed") {
        run_configured("tests/api/quotas.py", {"AKIDown", "secret"},
                       "  - {id: AKIDown, secret_key: secret}\n"
                       "  - {id: AKIDflood, secret_key: secret, namespace: 2}\n",
                       "limits: {unauthenticated_per_second: 5}\n");
    }

    SCENARIO("silent connections keep nobody out") {
        run_configured("tests/api/places.py", {"AKIDown", "secret"},
                       "  - {id: AKIDown, secret_key: secret}\n",
                       "limits: {connections: 40, connections_per_address: 30}\n");
    }

    SCENARIO("the contract's worked signatures are taken, and none that differs in a character") {
        run_configured("tests/api/signatures.py", {},
                       "  - {id: AKIDEXAMPLE0000000000000000000000000,"
                       " secret_key: tEsTSeCrEtKeY0000000000000000000}\n",
                       "timestamp_window: 0\n");
    }

    SCENARIO("API 3.0 of both products") {
        const Broker broker;
        const auto outcome = run_python(broker, "tests/api/v3.py");
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
        CHECK(outcome.out.find("ok    tdmq: delete queue") != std::string::npos);
    }

    SCENARIO(
        "the console is served, opened with a temporary key, and finds what it needs in the API") {
        const auto outcome = run({python(), "-B", "tests/api/console.py", cmq_binary()});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }

    SCENARIO("clients of other protocols see an error") {
        const Broker broker;
        const auto address = [](const std::string& url) { return url.substr(url.find("//") + 2); };
        const auto outcome =
            run({python(), "tests/api/others.py", address(broker.http()), address(broker.https())});
        CHECK_MESSAGE(outcome.status == 0, outcome.out << outcome.err);
    }
}
