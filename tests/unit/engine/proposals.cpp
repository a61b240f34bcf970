#include "engine/serve/proposals.h"

#include <doctest/doctest.h>

#include "broker/codec.h"

using namespace cmq;
using namespace cmq::engine;
using namespace std::literals;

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

    TEST_CASE("a long command becomes an entry where it lies, and all commands keep their order") {
        // The last sizes are on both sides of a length that takes one more byte.
        constexpr std::size_t longer_head = 2 << 20;
        const std::vector<std::size_t> sizes{
            10, 65'536, 10, 10, 5'000, 65'536, 1'000'000, 10, longer_head + 1, longer_head - 50};
        Proposals proposals;
        std::vector<std::string> commands;
        std::vector<const void*> places;
        for (const auto size : sizes) {
            const std::string body(size, static_cast<char>('a' + commands.size()));
            const broker::Command command{{}, broker::Send{"q", 0, {}, {body}}};
            broker::encode(command, commands.emplace_back());
            auto encoded = std::get<Proposal>(request_of(command, {})).command;
            places.push_back(std::string_view(encoded).data());
            proposals.add(std::move(encoded), {}, 0, {});
        }
        std::vector<std::size_t> counts;
        for (std::size_t at = 0; proposals.has_pending();) {
            const auto format = broker::latest_format;
            const auto payload =
                proposals.next_entry({at + 1}, {1}, {stamp_of(5), format}, 256 << 10);
            const auto entry = read_entry(*payload, format);
            REQUIRE(entry);
            CHECK(entry->stamp == stamp_of(5));
            CHECK(payload->capacity() < payload->size() + 4'096);
            if (sizes[at] >= 65'536 && at + 1 < sizes.size())
                CHECK(static_cast<const void*>(entry->commands.front().data()) == places[at]);
            for (const auto command : entry->commands) CHECK((command == commands.at(at++)));
            counts.push_back(entry->commands.size());
        }
        CHECK(counts == std::vector<std::size_t>{1, 3, 1, 1, 1, 1, 1, 1});
    }

    TEST_CASE("a message with a delay, group or priority lies in a small entry, whatever is near") {
        const std::string body(1'000, 'x');
        const broker::Send plain{"q", 0, {}, {body}};
        auto first = plain, second = plain;
        SUBCASE("a delay, and a time") {
            first.delay = 60;
            second.at = stamp_of(60'000);
        }
        SUBCASE("a group, and a priority") {
            first.properties.group = "g";
            second.properties.priority = 1;
        }
        Proposals proposals;
        for (const auto& send : {plain, first, plain, second, plain})
            for (int count = 0; count < 12; ++count)
                proposals.add(std::get<Proposal>(request_of({{}, send}, {})).command, {}, 0, {});
        std::vector<std::size_t> counts;
        while (proposals.has_pending()) {
            const auto format = broker::latest_format;
            const auto payload =
                proposals.next_entry({counts.size() + 1}, {1}, {stamp_of(5), format}, 256 << 10);
            const auto entry = read_entry(*payload, format);
            REQUIRE(entry);
            counts.push_back(entry->commands.size());
        }
        CHECK(counts == std::vector<std::size_t>{12, 7, 7, 10, 7, 7, 10});
    }

    SCENARIO("while the log waits for room clients are answered, and what the node wants stays") {
        Proposals proposals;
        int sent = 0, received = 0, own = 0;
        const auto counts = [](int& count) { return [&count](const broker::Answer&) { ++count; }; };
        const Steady now{};
        proposals.add("send"s, {counts(sent), {}, 1}, 0, now);
        proposals.add("receive"s, {{}, Waiter{{}, {}, {}, {}, counts(received)}, 0}, 0, now);
        proposals.add("set the time"s, {counts(own), {}, 0}, 0, now);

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
