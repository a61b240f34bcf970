#include "engine/storage/track_files.h"

#include <doctest/doctest.h>

#include "tests/support/disk.h"

using namespace cmq;
using namespace cmq::engine;
using broker::Happening;

namespace {

const Stamp begin = stamp_of(1'700'000'000'000);

broker::TrackLine line(std::uint64_t index, Stamp at, std::uint64_t id, const char* queue) {
    return {index, 0, {Happening::sent, {1}, queue, {id}, at, "client key", "detail"}};
}

std::vector<std::uint64_t> entries(const Result<broker::TrackFound>& found) {
    REQUIRE(found);
    std::vector<std::uint64_t> all;
    for (const auto& each : found->lines) all.push_back(each.index);
    return all;
}

broker::QueryTrack of_message(std::uint64_t id) { return {{1}, {id}, {}, {}, Stamp::max(), 100}; }
broker::QueryTrack of_queue(const char* queue) { return {{1}, {}, queue, {}, Stamp::max(), 100}; }

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a track is found by message and by queue, over hours and restarts") {
        support::Disk disk;
        TrackFiles track(disk, "track", {});
        CHECK(entries(track.find(of_message(1))).empty());
        REQUIRE(track.write({line(1, begin, 7, "orders"), line(2, begin, 8, "orders")}));
        REQUIRE(track.write({line(5, begin + std::chrono::hours(2), 7, "dead"),
                             line(6, begin + std::chrono::hours(2), 0, "dead"),
                             line(7, begin + std::chrono::hours(2), 0, "others")}));
        CHECK(entries(track.find(of_message(7))) == std::vector<std::uint64_t>{1, 5, 6});
        CHECK(entries(track.find(of_queue("orders"))) == std::vector<std::uint64_t>{1, 2});
        auto last = of_message(7);
        last.limit = 2;
        CHECK(entries(track.find(last)) == std::vector<std::uint64_t>{5, 6});
        last.space = {2};
        CHECK(entries(track.find(last)).empty());

        REQUIRE(track.sync());
        TrackFiles again(disk, "track", {});
        REQUIRE(again.write({line(2, begin, 8, "orders")}));  // is applied once more
        CHECK(entries(again.find(of_queue("orders"))) == std::vector<std::uint64_t>{1, 2});
    }

    TEST_CASE("a topic's track has that of its subscriptions, and of nobody else") {
        support::Disk disk;
        TrackFiles track(disk, "track", {});
        REQUIRE(track.write({line(1, begin, 1, "news"), line(2, begin, 1, "news.web"),
                             line(3, begin, 1, "news-old"), line(4, begin, 1, "newsletter")}));
        CHECK(entries(track.find(of_queue("news"))) == std::vector<std::uint64_t>{1, 2});
    }

    TEST_CASE("of 72 hours in which something happened all is kept") {
        support::Disk disk;
        TrackFiles track(disk, "track", {});
        for (int hour = 0; hour < 100; ++hour)
            REQUIRE(track.write({line(static_cast<std::uint64_t>(hour) + 1,
                                      begin + std::chrono::hours(hour), 1, "q")}));
        REQUIRE(track.make_room());
        CHECK(entries(track.find(of_message(1))).front() == 100 - 72 + 1);
    }

    SCENARIO("a track stays within its bytes, and says from when it is complete") {
        constexpr std::uint64_t most = 2U << 20U, count = 40'000;
        support::Disk disk;
        TrackFiles track(disk, "track", {.bytes = most});
        const auto free_bytes = disk.free_bytes("/").value();
        const auto time_of = [](std::uint64_t id) { return begin + std::chrono::milliseconds(id); };
        for (std::uint64_t id = 1; id <= count;) {
            std::vector<broker::TrackLine> lines;
            for (; lines.size() < 2'000; ++id) lines.push_back(line(id, time_of(id), id, "q"));
            REQUIRE(track.write(lines));
            REQUIRE(free_bytes - disk.free_bytes("/").value() <= most);
        }
        const auto found = track.find(of_message(1)).value().lines;
        REQUIRE(found.size() == 1);
        CHECK(found[0].event.what == Happening::cut);
        const auto last_lost = static_cast<std::uint64_t>((found[0].event.at - begin).count());
        CHECK(entries(track.find(of_message(last_lost))) == std::vector<std::uint64_t>{0});
        CHECK(entries(track.find(of_message(last_lost + 1))) == std::vector{last_lost + 1});
        CHECK(count - last_lost > 5'000);
    }

    TEST_CASE("the event of a whole request is found by each of its ids") {
        support::Disk disk;
        TrackFiles track(disk, "track", {});
        auto request = line(1, begin, 200, "q");
        request.event.runs = {{200, 327}, {500, 500}};
        REQUIRE(track.write({request}));
        for (const std::uint64_t id : {200U, 201U, 327U, 500U})
            CHECK(track.find(of_message(id)).value().lines.at(0).event.id.value == id);
        for (const std::uint64_t id : {199U, 328U, 501U})
            CHECK(entries(track.find(of_message(id))).empty());
        CHECK(entries(track.find(of_queue("q"))).size() == 1);
    }
}
