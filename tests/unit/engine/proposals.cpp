#include "engine/serve/proposals.h"

#include <doctest/doctest.h>

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

TEST_SUITE("unit/engine") {
    TEST_CASE("a Fifo keeps its order while it grows, shrinks and empties") {
        Fifo<std::string> fifo;
        std::deque<std::string> model;
        for (int step = 0; step < 600; ++step) {
            fifo.push_back(std::to_string(step));
            model.push_back(std::to_string(step));
            if (step % 50 == 0) fifo.push_front("first");
            if (step % 50 == 0) model.push_front("first");
            for (int pops = step / 30 % 4; pops > 0 && !model.empty(); --pops) {
                REQUIRE(fifo.front() == model.front());
                fifo.pop_front();
                model.pop_front();
            }
            REQUIRE(fifo.empty() == model.empty());
            REQUIRE(std::deque(fifo.begin(), fifo.end()) == model);
        }
    }

    SCENARIO("while the log waits for room clients are answered, and what the node wants stays") {
        Proposals proposals;
        int sent = 0, received = 0, own = 0;
        const auto counts = [](int& count) { return [&count](const broker::Answer&) { ++count; }; };
        const Steady now{};
        proposals.add("send", {counts(sent), {}, 1}, 0, now);
        proposals.add("receive", {{}, Waiter{{}, {}, {}, {}, counts(received)}, 0}, 0, now);
        proposals.add("set the time", {counts(own), {}, 0}, 0, now);

        const bool lacks_copies = false;
        CHECK(proposals.take_hopeless(lacks_copies, true, now).empty());
        const broker::Answer unknown{tl::unexpected(broker::Refusal{}), {}};
        for (const auto& done : proposals.take_hopeless(lacks_copies, true, now + 2s))
            done(unknown);
        CHECK(sent == 1);
        CHECK(received == 1);
        CHECK(own == 0);
        CHECK(proposals.has_pending());
        CHECK(proposals.take_hopeless(lacks_copies, true, now + 3s).empty());
    }
}
