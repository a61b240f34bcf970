#include "net/budget.h"

#include <doctest/doctest.h>

#include "tests/support/await.h"
#include "tests/unit/net/server_fixture.h"

namespace {

using namespace cmq;
using namespace cmq::net;

Response known(std::string body) {
    auto response = text(std::move(body));
    response.known = true;
    return response;
}

Server::Options with(std::shared_ptr<Memory> memory) {
    Server::Options options;
    options.memory = std::move(memory);
    return options;
}

const std::string large(20'000, 'x');

}  // namespace

TEST_SUITE("unit/net") {
    SCENARIO("memory is tidied once after a crowd of strangers that kept to its share") {
        const Memory memory;
        Portion held(memory.strangers);
        REQUIRE(held.resize(15 << 20));
        CHECK_FALSE(memory.strangers->has_drained());
        REQUIRE(held.resize(3 << 20));
        CHECK_FALSE(memory.strangers->has_drained());
        REQUIRE(held.resize(0));
        CHECK(memory.strangers->has_drained());
        CHECK_FALSE(memory.strangers->has_drained());
    }

    SCENARIO("a short confirmation is sent even if the memory for responses is used up") {
        auto memory = std::make_shared<Memory>();
        memory->replies = std::make_shared<Budget>(1);
        ServerFixture here(with(memory));
        auto client = here.client();
        client.write(post("/", "a message"));
        here.next().answer.send(known("stored"));
        const auto answer = client.read_answer();
        CHECK(answer.status == 200);
        CHECK(answer.body == "stored");
        client.write(get("/"));
        here.next().answer.send(known(large));
        CHECK(client.read_answer().status == 503);
    }

    SCENARIO("short requests are answered even if unauthenticated clients use all their memory") {
        auto memory = std::make_shared<Memory>();
        Portion held(memory->strangers);
        REQUIRE(held.resize(16 << 20));
        ServerFixture here(with(memory));
        auto client = here.client();
        client.write(get("/healthz"));
        here.next().answer.send(text("alive"));
        CHECK(client.read_answer().body == "alive");
    }

    SCENARIO("the head of an unfinished request counts against the budget") {
        auto memory = std::make_shared<Memory>();
        memory->strangers = std::make_shared<Budget>(large.size() / 2);
        ServerFixture here(with(memory));
        auto client = here.client();
        client.write("POST /?" + large + " HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n");
        CHECK(client.read_answer().status == 503);
    }

    SCENARIO("requests that wait for their response count against the budget") {
        auto memory = std::make_shared<Memory>();
        memory->requests = std::make_shared<Budget>(large.size() * 3 / 2);
        ServerFixture here(with(memory));
        auto patient = here.client(), next = here.client();
        patient.write(post("/", large));
        {
            const auto waiting = here.next();
            next.write(post("/", large));
            CHECK(next.read_answer().status == 503);
            waiting.answer.send(text("done"));
            CHECK(patient.read_answer().body == "done");
        }
        auto last = here.client();
        last.write(post("/", large));
        here.next().answer.send(text("done"));
        CHECK(last.read_answer().body == "done");
    }

    SCENARIO("the memory of clients that disconnect at any moment is released") {
        const auto memory = std::make_shared<Memory>();
        ServerFixture here(with(memory));
        const auto request = post("/", large);
        for (std::size_t bytes = request.size(); bytes > large.size() / 2; bytes -= 1'500) {
            auto client = here.client();
            client.write(request + request.substr(0, bytes));
            const auto first = here.next();
            client.write(request.substr(bytes));
            const auto second = here.next();
            if (bytes % 2 == 0) second.answer.send(known(large));
            if (bytes % 3 == 0) client.reset();
            first.answer.send(known(std::string(5 << 20, 'y')));
        }
        // Closed connections release their memory a moment later.
        for (const auto& budget : {memory->strangers, memory->requests, memory->replies}) {
            Portion all(budget);
            support::await("the whole budget to be free", [&] {
                return all.resize(budget == memory->strangers ? 16 << 20 : 128 << 20);
            });
        }
    }

    TEST_CASE("the oldest holders are asked until the others are within the limit") {
        Holders holders(100);
        std::string asked;
        const auto join = [&](char name, std::size_t bytes) {
            const auto number = holders.add([&asked, name] { asked += name; });
            holders.resize(number, bytes);
            return number;
        };
        const auto a = join('a', 40), b = join('b', 40), c = join('c', 20);
        CHECK(asked.empty());
        holders.resize(b, 30);
        holders.resize(b, 40);
        CHECK(asked.empty());
        join('d', 41);
        CHECK(asked == "ab");
        holders.resize(a, 1'000);  // it was asked, and no longer counts
        holders.remove(a);
        CHECK(asked == "ab");
        holders.remove(c);
        join('e', 59);
        CHECK(asked == "ab");
        join('f', 1);
        CHECK(asked == "abd");
    }

    TEST_CASE("client connections leave file descriptors for other uses") {
        Limits asked;
        asked.connections = 1'000;
        asked.connections_per_address = 500;
        SUBCASE("if there are enough, the limits stay as they are") {
            CHECK(descriptors_for(2, asked) == 2'512);
            CHECK(fit_into(UINT64_MAX, 2, asked).connections == 1'000);
            CHECK(fit_into(2'512, 2, asked).connections == 1'000);
            CHECK(fit_into(2'512, 2, asked).connections_per_address == 500);
        }
        SUBCASE("otherwise they shrink, in the same proportion per address") {
            CHECK(fit_into(2'510, 2, asked).connections == 999);
            CHECK(fit_into(1'512, 2, asked).connections == 500);
            CHECK(fit_into(1'512, 2, asked).connections_per_address == 250);
        }
        SUBCASE("if there are few, half are reserved") {
            CHECK(fit_into(200, 2, asked).connections == 50);
            CHECK(fit_into(200, 1, asked).connections == 100);
            CHECK(fit_into(2, 2, asked).connections == 1);
            CHECK(fit_into(2, 2, asked).connections_per_address == 1);
        }
    }
}
