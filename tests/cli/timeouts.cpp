// Commands keep their --timeout, even if the broker does not answer.
#include <doctest/doctest.h>

#include <chrono>
#include <thread>

#include "tests/support/file_broker.h"
#include "tests/support/raw_server.h"

using namespace cmq::support;
using namespace std::chrono_literals;
using Words = std::vector<std::string>;

namespace {

Process start_at(const std::string& endpoints, Words words) {
    words.insert(words.begin(), cmq_binary());
    auto options = broker().options();
    options.environment["CMQ_ENDPOINT"] = endpoints;
    return Process(words, options);
}

Outcome run_at(const std::string& endpoints, const Words& words) {
    return start_at(endpoints, words).finish();
}

/// Runs `words`, which must end before `unlimited` does. That command starts first, and waits for
/// one or two silent brokers with the default timeout.
Outcome overtake(const Words& unlimited, int silent_brokers, const std::string& endpoints,
                 const Words& words) {
    RawServer first, second;
    auto earlier =
        start_at(first.url() + (silent_brokers == 2 ? ',' + second.url() : ""), unlimited);
    auto connection = first.accept();
    REQUIRE_FALSE(connection.read_request().empty());
    std::this_thread::sleep_for(100ms);  // With equal timeouts, it must clearly end first.
    auto outcome = run_at(endpoints, words);
    earlier.signal(SIGKILL);
    CHECK_MESSAGE(earlier.finish().status == killed_status, "the default timeout passed first");
    return outcome;
}

std::string with_tls(const RawServer& server) {
    return "https://127.0.0.1:" + std::to_string(server.port());
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("--timeout holds for a broker that takes the request and does not answer") {
        const RawServer silent;
        for (const auto& more : {Words{}, {"--follow"}, {"--drain"}, {"--", "true"}}) {
            Words words{"receive", "q", "--timeout", "1s"};
            words.insert(words.end(), more.begin(), more.end());
            const auto received = overtake({"queue", "list"}, 1, silent.url(), words);
            CAPTURE(received.err);
            CHECK(received.status == 5);
        }
    }

    TEST_CASE("--timeout holds for a TLS handshake, and the error says that nobody answered") {
        const RawServer silent;
        const auto received = run_at(with_tls(silent), {"receive", "q", "--timeout", "500ms"});
        CHECK(received.status == 5);
        CHECK(received.err.find("--timeout 500ms passed after 0 messages") != std::string::npos);
        CHECK(received.err.find("no answer within") != std::string::npos);
        CHECK(received.err.find("does it speak HTTPS") == std::string::npos);
    }

    TEST_CASE("a slow endpoint gets the time that dead ones did not need") {
        const RawServer silent;
        const auto listed = run_at(silent.url() + ",http://127.0.0.1:1,http://127.0.0.1:2",
                                   {"queue", "list", "--timeout", "1500ms"});
        CHECK_MESSAGE(listed.status == 5, listed.err);
    }

    TEST_CASE("a silent endpoint leaves time for the next one") {
        const RawServer silent;
        REQUIRE(broker().cmq({"queue", "create", "second"}).status == 0);
        REQUIRE(broker().cmq({"send", "second", "there"}).status == 0);
        const auto endpoints = with_tls(silent) + ',' + broker().https();
        const auto received = run_at(endpoints, {"receive", "second", "--timeout", "4s"});
        CHECK(received.status == 0);
        CHECK(received.out == "there\n");
        CHECK(run_at(endpoints, {"health", "--wait", "4s"}).status == 0);
    }

    TEST_CASE("without any limit, a silent endpoint does not keep receives from the next one") {
        const RawServer silent;
        REQUIRE(broker().cmq({"queue", "create", "third", "--polling-wait", "30s"}).status == 0);
        REQUIRE(broker().cmq({"send", "third", "there"}).status == 0);
        const auto received = overtake({"queue", "list"}, 1, silent.url() + ',' + broker().http(),
                                       {"receive", "third"});
        CHECK(received.status == 0);
        CHECK(received.out == "there\n");
    }

    TEST_CASE("health does not wait for longer than it was told") {
        const RawServer silent;
        for (const auto& endpoint : {silent.url(), with_tls(silent)}) {
            const auto health = overtake({"health"}, 1, endpoint, {"health", "--wait", "500ms"});
            CHECK(health.status == 9);
            CHECK(health.err.find("answer") != std::string::npos);
        }
    }

    TEST_CASE("silent brokers share the --timeout of a diagnosis") {
        const RawServer first, second;
        const auto examined = overtake({"doctor"}, 2, first.url() + ',' + second.url(),
                                       {"doctor", "--timeout", "500ms"});
        CHECK(examined.status == 1);
        CHECK(examined.out.find(second.url()) != std::string::npos);
    }

    TEST_CASE("a program that runs when --timeout passes may finish, and its message is deleted") {
        REQUIRE(broker().cmq({"queue", "create", "late"}).status == 0);
        REQUIRE(broker().cmq({"send", "late", "--lines"}, "1\n2\n").status == 0);
        const auto received = broker().cmq(
            {"receive", "late", "--follow", "--timeout", "2s", "--", "sh", "-c", "sleep 3; cat"});
        CHECK(received.status == 5);
        CHECK(received.out == "1\n");
        CHECK(broker().cmq({"receive", "late", "--drain"}).out == "2\n");
    }
}
