#include "node/config/disk_limits.h"

#include <doctest/doctest.h>

using namespace cmq;

namespace {

constexpr std::uint64_t mebibyte = 1u << 20, gibibyte = 1u << 30;

engine::Options fitting(std::uint64_t usable, std::optional<std::uint64_t> reserve = {}) {
    engine::Options options;
    node::fit_into(usable, reserve, options);
    return options;
}

}  // namespace

TEST_SUITE("unit/node") {
    SCENARIO("a broker's limits fit its disk") {
        GIVEN("a large disk") {
            const auto options = fitting(100 * gibibyte);
            const engine::Options usual;
            CHECK(options.log.segment_bytes == usual.log.segment_bytes);
            CHECK(options.log.grow_bytes == usual.log.grow_bytes);
            CHECK(options.group.keep_log_bytes == usual.group.keep_log_bytes);
            CHECK(options.group.disk_reserve_bytes == gibibyte);
        }
        GIVEN("the smallest") {
            const auto options = fitting(node::disk_bytes_min);
            CHECK(options.log.segment_bytes == mebibyte);
            CHECK(options.group.flush_log_bytes == 2 * mebibyte);
            CHECK(options.group.disk_reserve_bytes == 4 * mebibyte);
        }
        THEN("automatic history gets an eighth of the disk, up to a limit") {
            CHECK(fitting(400 * mebibyte).group.history_bytes == 50 * mebibyte);
            CHECK(fitting(100 * gibibyte, 0).group.history_bytes == 100 * gibibyte / 8);
            CHECK(fitting(1'000 * gibibyte).group.history_bytes == 16 * gibibyte);
            engine::Options development;
            development.group.development = true;
            node::fit_into(100 * gibibyte, {}, development);
            CHECK(development.group.history_bytes == gibibyte);
        }
        GIVEN("a reserve that somebody asked for") {
            CHECK(fitting(100 * gibibyte, 5 * gibibyte).group.disk_reserve_bytes == 5 * gibibyte);
            THEN("it has room for two segments, which the log needs to go on") {
                CHECK(fitting(100 * gibibyte, 0).group.disk_reserve_bytes == 128 * mebibyte);
                CHECK(fitting(128 * mebibyte, 0).group.disk_reserve_bytes == 8 * mebibyte);
            }
        }
    }
}
