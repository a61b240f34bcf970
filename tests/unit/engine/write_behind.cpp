#include "engine/core/write_behind.h"

#include "tests/unit/engine/world.h"

using namespace cmq;
using namespace cmq::engine;
using namespace std::chrono_literals;

namespace {

struct Writing : World {
    Writing() { put(broker::CreateQueue{"orders", {}}), settle(); }

    bool is_due(bool is_disk_low = false) const {
        return flushes.is_due(state, mark, is_disk_low, clock.steady());
    }
    void begin() { flushes.begin(state, {{{9}, {1}, 1}, {}, {}, {}}, {}, mark, clock.steady()); }
    std::optional<FlushJob> go_on(std::uint64_t own_log) {
        return flushes.go_on(state, {own_log}, clock.steady());
    }

    WriteBehind::Mark mark{{}, newest};
    WriteBehind flushes{{1'000, 30s}, {}, mark, clock.steady()};
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("the state is written after a while, after much log, or when its mark changes") {
        Writing node;
        CHECK_FALSE(node.is_due());
        WHEN("time passes") {
            node.clock.pass(29s);
            CHECK_FALSE(node.is_due());
            CHECK(node.is_due(true));  // what is written can go, and that makes room
            node.clock.pass(1s);
            CHECK(node.is_due());
        }
        WHEN("the log grows") {
            node.flushes.log_grew(1'000);
            CHECK(node.is_due());
        }
        WHEN("bodies are complete") {
            node.mark.bodies_lack = {5};
            CHECK(node.is_due());
            node.begin();
            CHECK_FALSE(node.is_due());
        }
    }

    SCENARIO("rows wait for the own log, and for room") {
        Writing node;
        node.begin();
        CHECK_FALSE(node.go_on(8));
        auto job = node.go_on(9);
        REQUIRE(job);
        CHECK_FALSE(job->rows.empty());
        const auto rows = job->rows.size();
        node.flushes.not_written({*std::move(job), {Code::disk_full, "full"}}, node.clock.steady());
        CHECK(node.flushes.waits_for_room());
        CHECK_FALSE(node.go_on(9));
        node.clock.pass(1s);
        job = node.go_on(9);
        REQUIRE(job);
        CHECK(job->rows.size() == rows);
        (void)node.flushes.written(node.state, {job->position, {}}, {});
        CHECK(node.flushes.durable().index == raft::Index{9});
        CHECK_FALSE(node.flushes.is_under_way());
        CHECK_FALSE(node.flushes.waits_for_room());
    }
}
