#include "net/call/http_pool.h"

#include <doctest/doctest.h>

#include <future>

#include "tests/support/raw_server.h"

namespace {

using namespace cmq;
using namespace cmq::net;
using namespace cmq::support;
using namespace std::chrono_literals;

using Outcome = Result<HttpClient::Response>;

struct Fixture {
    explicit Fixture(HttpPool::Options options = {})
        : pool(loops, with_trust(std::move(options))) {}

    static HttpPool::Options with_trust(HttpPool::Options options) {
        options.trust = *HttpClient::trust({});
        return options;
    }

    std::future<Outcome> send(
        const std::string& url, std::string target = "/", std::chrono::milliseconds timeout = 60s,
        std::function<bool()> is_wanted = [] { return true; }, std::uint64_t customer = 1,
        std::uint64_t tenant = 1) {
        const auto promise = std::make_shared<std::promise<Outcome>>();
        HttpPool::Job job{tenant,
                          customer,
                          *Endpoint::parse(url),
                          {},
                          std::move(is_wanted),
                          [promise](Outcome answer) { promise->set_value(std::move(answer)); }};
        job.request.target = std::move(target);
        job.request.timeout = timeout;
        loops.post([this, job] { pool.send(job); });
        return promise->get_future();
    }

    ~Fixture() { loops.stop(); }

    Loops loops{1};
    HttpPool pool;
};

/// A pool of 16 connections and one server, which answers only when it is told to.
struct Crowd {
    static HttpPool::Options small() {
        HttpPool::Options options;
        options.all_max = 16;
        return options;
    }
    void send(std::uint64_t tenant, std::uint64_t customer) {
        const auto target = '/' + std::to_string(tenant) + '/' + std::to_string(customer);
        (void)here.send(
            server.url(), target, 1h, [] { return true; }, customer, tenant);
    }
    /// Accepts the next request, holds it, and returns its target.
    std::string hold() {
        const auto request = held.emplace_back(server.accept()).read_request();
        return request.substr(4, request.find(' ', 4) - 4);
    }
    void hold(int count) {
        for (; count > 0; --count) (void)hold();
    }
    void answer_oldest() {
        held.front().write("HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n");
        held.pop_front();
    }
    /// Lets the pool learn whether the server responds to this customer.
    void introduce(std::uint64_t tenant, std::uint64_t customer, bool responds) {
        auto answer = here.send(
            server.url(), "/", 1h, [] { return true; }, customer, tenant);
        (void)hold();
        responds ? answer_oldest() : held.pop_front();
        REQUIRE(answer.get().has_value() == responds);
    }

    RawServer server;
    std::deque<RawConnection> held;
    Fixture here{small()};
};

}  // namespace

TEST_SUITE("unit/net") {
    SCENARIO("a server that closes idle connections without notice still gets each request") {
        Fixture here;
        RawServer server;
        for (int round = 0; round < 3; ++round) {
            auto answer = here.send(server.url());
            auto connection = server.accept();
            (void)connection.read_request();
            connection.write(plain_answer("taken"));
            CHECK(answer.get()->body == "taken");
        }
    }

    SCENARIO("requests to a silent server delay no others, not even to the same server") {
        HttpPool::Options options;
        options.all_max = 4;
        options.patience = 1s;
        Fixture here(options);
        RawServer server;
        std::vector<std::future<Outcome>> silent;
        for (int at = 0; at < 4; ++at) silent.push_back(here.send(server.url(), "/silent", 3s));
        auto never_answered = server.accept();
        auto answer = here.send(
            server.url(), "/good", 60s, [] { return true; }, 2);
        auto connection = server.accept();
        CHECK(connection.read_request().find("/good") != std::string::npos);
        connection.write(plain_answer("taken"));
        CHECK(answer.get());
        CHECK(silent[0].get().error().code == Code::unknown_outcome);
        for (std::size_t at = 1; at < 4; ++at)
            CHECK(silent[at].get().error().code == Code::throttled);
    }

    SCENARIO("a slow customer leaves connections free for others") {
        Crowd crowd;
        crowd.introduce(1, 1, true);
        for (int count = 0; count < 40; ++count) crowd.send(1, 1);
        crowd.hold(8);
        crowd.send(1, 2);
        CHECK(crowd.hold() == "/1/2");
    }

    SCENARIO("dead servers leave connections free for new customers and other tenants") {
        Crowd crowd;
        for (std::uint64_t customer = 1; customer <= 30; ++customer)
            crowd.introduce(1, customer, false);
        for (std::uint64_t customer = 1; customer <= 30; ++customer) crowd.send(1, customer);
        crowd.hold(7);
        crowd.send(1, 99);
        CHECK(crowd.hold() == "/1/99");
        for (std::uint64_t customer = 31; customer <= 60; ++customer) crowd.send(1, customer);
        crowd.hold(2);
        crowd.send(2, 1);
        CHECK(crowd.hold() == "/2/1");
    }

    SCENARIO("a free connection goes to the tenant that holds the fewest") {
        Crowd crowd;
        for (const std::uint64_t tenant : {1U, 2U})
            for (std::uint64_t customer = 1; customer <= 20; ++customer)
                crowd.introduce(tenant, customer, true);
        for (std::uint64_t customer = 1; customer <= 20; ++customer) crowd.send(1, customer);
        crowd.hold(14);
        for (std::uint64_t customer = 1; customer <= 20; ++customer) crowd.send(2, customer);
        CHECK(crowd.hold().starts_with("/2/"));
        for (int count = 0; count < 6; ++count) {
            crowd.answer_oldest();
            CHECK(crowd.hold().starts_with("/2/"));
        }
    }

    SCENARIO("customers take turns when there are more of them than connections") {
        Crowd crowd;
        for (std::uint64_t customer = 1; customer <= 20; ++customer) crowd.send(1, customer);
        crowd.hold(10);
        for (std::uint64_t customer = 1; customer <= 10; ++customer) crowd.send(1, customer);
        for (int customer = 11; customer <= 20; ++customer) {
            crowd.held.pop_front();  // The server hangs up, so that customer may wait again.
            CHECK(crowd.hold() == "/1/" + std::to_string(customer));
        }
    }

    SCENARIO("a server that responds before it reads still gets the whole request") {
        Fixture here;
        RawServer server;
        const std::string body(3'000'000, 'x');
        std::promise<Outcome> answer;
        HttpPool::Job job{1,
                          1,
                          *Endpoint::parse(server.url()),
                          {},
                          [] { return true; },
                          [&](Outcome outcome) { answer.set_value(std::move(outcome)); }};
        job.request.body = body;
        here.loops.post([&] { here.pool.send(job); });
        auto connection = server.accept();
        connection.write(plain_answer(body));
        CHECK(connection.read_request().ends_with("\r\n\r\n" + body));
        CHECK(answer.get_future().get()->body.size() == HttpPool::Options{}.answer_bytes);
    }

    SCENARIO("a request that is not wanted any more is not sent") {
        Fixture here;
        RawServer server;
        auto first = here.send(server.url(), "/first");
        auto second = here.send(server.url(), "/second", 60s, [] { return false; });
        auto third = here.send(server.url(), "/third");
        auto connection = server.accept();
        CHECK(connection.read_request().find("/first") != std::string::npos);
        connection.write(plain_answer("1"));
        CHECK(second.get().error().code == Code::throttled);
        CHECK(connection.read_request().find("/third") != std::string::npos);
        connection.write(plain_answer("3"));
        CHECK(third.get()->body == "3");
    }
}
