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
        TrackFiles track(disk, "track");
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
        TrackFiles again(disk, "track");
        REQUIRE(again.write({line(2, begin, 8, "orders")}));  // is applied once more
        CHECK(entries(again.find(of_queue("orders"))) == std::vector<std::uint64_t>{1, 2});
    }

    TEST_CASE("a topic's track has that of its subscriptions, and of nobody else") {
        support::Disk disk;
        TrackFiles track(disk, "track");
        REQUIRE(track.write({line(1, begin, 1, "news"), line(2, begin, 1, "news.web"),
                             line(3, begin, 1, "news-old"), line(4, begin, 1, "newsletter")}));
        CHECK(entries(track.find(of_queue("news"))) == std::vector<std::uint64_t>{1, 2});
    }

    TEST_CASE("of 72 hours in which something happened all is kept") {
        support::Disk disk;
        TrackFiles track(disk, "track");
        for (int hour = 0; hour < 100; ++hour)
            REQUIRE(track.write({line(static_cast<std::uint64_t>(hour) + 1,
                                      begin + std::chrono::hours(hour), 1, "q")}));
        CHECK(entries(track.find(of_message(1))).front() == 100 - 72 + 1);
    }
}
