#include "engine/storage/stragglers.h"

#include <doctest/doctest.h>

#include "engine/core/entry.h"
#include "tests/support/disk.h"
#include "tests/unit/engine/world.h"

using namespace cmq;
using namespace cmq::engine;

namespace {

/// The checkpoint of a broker with four messages, of which the second is deleted.
struct Sold {
    Sold() {
        world.put(broker::CreateQueue{"orders", {}});
        world.put(broker::Send{"orders", 0, {}, {bodies.begin(), bodies.end()}});
        world.settle();
        const auto received = world.put(broker::Receive{"orders", 2});
        world.settle();
        const auto& reply = std::get<broker::Received>(*world.answer(received).outcome);
        world.put(broker::DeleteMessages{"orders", {reply.deliveries[1].handle.value}});
        world.settle();
        world.restart();
        REQUIRE(disk.make_directory("state"));
        auto opened = CheckpointWriter::open(disk, "state/0001.db");
        REQUIRE(opened);
        writer = std::make_unique<CheckpointWriter>(*std::move(opened));
        for (const auto& [name, value] : world.rows.rows) put({name.first, name.second, value});
    }

    void put(broker::Row row) {
        FlushJob job;
        job.position = {raft::Index{100}, raft::Term{1}, 1};
        job.configuration.voters = {raft::NodeId{1}};
        job.rows.push_back(std::move(row));
        REQUIRE(writer->write(job));
    }

    Result<FoundLiving> find(bool stops = false) {
        return find_living(*writer, {{7}, {raft::Index{0}}}, broker::newest_format(),
                           [stops] { return stops; });
    }

    const std::vector<std::string> bodies{std::string(99, '0'), std::string(99, '1'),
                                          std::string(99, '2'), std::string(99, '3')};
    World world;
    support::Disk disk;
    std::unique_ptr<CheckpointWriter> writer;
};

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("of an entry stays what somebody can receive, and of others nothing") {
        Sold sold;
        const auto found = sold.find();
        REQUIRE(found);
        CHECK(found->thinned.files == std::set<std::uint64_t>{7});
        unsigned left = 0;
        for (const auto& entry : sold.world.disk) {
            if (!found->thinned.lives(entry.index)) continue;
            ++left;
            const auto remainder = found->thinned.remainder(entry);
            const auto kept = read_bodies(remainder, broker::newest_format());
            REQUIRE(kept);
            REQUIRE(kept->size() == 3);
            for (const auto& [slot, body, block] : *kept) {
                CHECK(slot != 1);
                CHECK(body == sold.bodies[slot]);
            }
        }
        CHECK(left == 1);
        const auto size = found->measure({0}, {100});
        CHECK(size.sized == 3);
        CHECK(size.bytes == 3 * 99);
    }

    SCENARIO("nothing is left out by a checkpoint that contradicts itself") {
        Sold sold;
        const broker::Key block{1, 0};
        REQUIRE(sold.world.rows.rows.contains({broker::Table::block, block}));
        sold.put({broker::Table::block, block, {}});
        const auto found = sold.find();
        REQUIRE_FALSE(found);
        CHECK(found.error().code == Code::corrupt);
    }

    SCENARIO("a broker that stops does not wait for a search") {
        CHECK(Sold().find(true).error().code == Code::unavailable);
    }
}
