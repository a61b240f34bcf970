// What `cmq bench` says of brokers that are not as they should be.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "load/costs.h"
#include "net/loops.h"
#include "tests/support/broker.h"
#include "tests/support/fake_queue.h"
#include "tests/support/process.h"
#include "tests/support/raw_server.h"

using namespace cmq::support;
using namespace std::chrono_literals;
using Exists = FakeQueue::Exists;
using Json = nlohmann::json;
using Words = std::vector<std::string>;

namespace {

Outcome bench(const std::string& endpoints, const Words& more) {
    Words words{cmq_binary(), "bench", "--queue", "load", "-o", "json"};
    words.insert(words.end(), more.begin(), more.end());
    const ProcessOptions options{.environment = {{"CMQ_ENDPOINT", endpoints},
                                                 {"CMQ_SECRET_ID", "id"},
                                                 {"CMQ_SECRET_KEY", "key"}}};
    return run(words, options);
}

}  // namespace

TEST_SUITE("cli") {
    TEST_CASE("bench judges a queue where a deleted message comes again for ever") {
        cmq::net::Loops loops{1};
        FakeQueue queue(loops, Exists::yes, 1s, {.stays = 7});
        const auto outcome = bench(queue.url(), {"--count", "50", "--verify"});
        CHECK_MESSAGE(outcome.status == 1, outcome.err);
        const auto verdict = Json::parse(outcome.out)["verify"];
        CHECK(verdict["good"] == false);
        CHECK(verdict["undeleted"] > 0);
        CHECK(verdict["lost"] == 0);
        CHECK(verdict["vanished"] == 0);
        CHECK(verdict["drained"] == false);
    }

    TEST_CASE("what bench asks before and after a run is no part of the run") {
        cmq::net::Loops loops{1};
        FakeQueue queue(loops, Exists::yes, 1s);
        const RawServer silent;  // asked for its metrics, before and after, for 2 s each
        const auto start = std::chrono::steady_clock::now();
        const auto outcome =
            bench(queue.url() + ',' + silent.url(), {"--count", "20", "--senders", "1"});
        const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        const auto report = Json::parse(outcome.out);
        CHECK(report["sent"] == 20);
        CHECK(report["seconds"].get<double>() + 3.5 < took.count());
    }

    TEST_CASE("bench has tried each connection before it sends or receives") {
        cmq::net::Loops loops{1};
        FakeQueue queue(loops, Exists::yes, 1s);
        FakeQueue leaderless(loops, Exists::yes, 1s, {.leaderless = 0});
        const auto outcome =
            bench(queue.url() + ',' + leaderless.url(), {"--count", "20", "--receivers", "2"});
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(Json::parse(outcome.out)["deleted"] == 20);
        CHECK(leaderless.actions() == Words{"GetQueueAttributes"});
    }

    TEST_CASE("over TCP, a delete of bench shares its commit with the next receive") {
        const Broker broker;
        REQUIRE(broker.cmq({"queue", "create", "jobs"}).status == 0);
        REQUIRE(broker.cmq({"bench", "--queue=jobs", "--count=64", "--batch=16"}).status == 0);
        const auto outcome = broker.cmq({"bench", "--queue=jobs", "--count=64", "--tcp",
                                         "--senders=0", "--receivers=1", "--output=json"});
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        const auto report = Json::parse(outcome.out);
        CHECK(report["deleted"] == 64);
        CHECK(report["per_message"]["fsyncs"].get<double>() < 1.5);
    }

    TEST_CASE("bench sends no faster than --rate, and ends although a send is due much later") {
        cmq::net::Loops loops{1};
        FakeQueue queue(loops, Exists::yes, 1s);
        const auto paced = bench(queue.url(), {"--count", "101", "--rate", "200", "--window", "8"});
        REQUIRE_MESSAGE(paced.status == 0, paced.err);
        CHECK(Json::parse(paced.out)["sent"] == 101);
        CHECK(Json::parse(paced.out)["seconds"] >= 0.5);
        FakeQueue empty(loops, Exists::yes, 1s);
        const auto rare = bench(
            empty.url(), {"--count", "16", "--rate", "1", "--batch", "16", "--senders", "200"});
        REQUIRE_MESSAGE(rare.status == 0, rare.err);
        CHECK(Json::parse(rare.out)["sent"] == 16);
        CHECK(bench(queue.url(), {"--rate", "0"}).status == 2);
    }

    TEST_CASE("--timeout ends bench with its figures, and a rate that is missed is said") {
        const Broker broker;
        const auto outcome = broker.cmq(
            {"bench", "--duration", "1h", "--rate", "50000000", "--timeout", "3s", "-o", "json"});
        CHECK_MESSAGE(outcome.status == 5, outcome.err);
        CHECK(Json::parse(outcome.out)["sent"] > 0);
        CHECK(outcome.err.find("--rate was not reached") != std::string::npos);
        CHECK(broker.cmq({"queue", "list"}).out.find("bench-") == std::string::npos);
    }

    TEST_CASE("bench drains a FIFO queue, where each delete frees the next message") {
        const Broker broker;
        Words words{"bench", "--queue=jobs.fifo", "--count=32", "--receivers=1", "--output=json"};
        REQUIRE(broker.cmq({"queue", "create", "jobs.fifo", "--visibility-timeout", "1h"}).status ==
                0);
        const auto counted = broker.cmq(words);
        REQUIRE_MESSAGE(counted.status == 0, counted.err);
        CHECK(Json::parse(counted.out)["deleted"] == 32);

        REQUIRE(broker.cmq({"queue", "set", "jobs.fifo", "--visibility-timeout", "1s"}).status ==
                0);
        words.emplace_back("--verify");
        const auto verified = broker.cmq(words);
        CHECK_MESSAGE(verified.status == 0, verified.out);
    }

    TEST_CASE("a stall at the end of a run is in all its figures") {
        cmq::net::Loops loops{1};
        FakeQueue queue(loops, Exists::yes, 1s, {.mute = 1});
        const auto outcome = bench(queue.url(), {"--senders", "1", "--duration", "5s"});
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        const auto report = Json::parse(outcome.out);
        CHECK(report["unknown"] == 1);
        CHECK(report["seconds"] == 5);
        CHECK(report["longest_gap_ms"] > 0);
        CHECK(report["send"]["count"] == report["sent"].get<int>() + 1);
        CHECK(report["send"]["max_ms"] > 10'000);  // patience with the only broker is longer
    }

    TEST_CASE("receives and deletes that failed are told") {
        cmq::net::Loops loops{1};
        FakeQueue queue(loops, Exists::yes, 1s, {.leaderless = 200});
        const Words words{"--senders", "1", "--receivers", "1", "--duration", "1s"};
        const auto outcome = bench(queue.url(), words);
        REQUIRE_MESSAGE(outcome.status == 0, outcome.err);
        CHECK(Json::parse(outcome.out)["failed"] > 0);
    }

    TEST_CASE("each life of a broker says when it began") {
        Broker broker;
        const auto started = [&] {
            cmq::client::Options options;
            options.endpoints = broker.http();
            auto pages = cmq::load::FigurePages::open(options);
            REQUIRE(pages);
            const auto figures = pages->ask();
            REQUIRE(figures.at(0).started);
            return *figures.at(0).started;
        };
        const auto first = started();
        CHECK(first > 1.7e9);
        CHECK(started() == first);
        broker.stop();
        broker.restart();
        CHECK(started() > first);
    }
}
