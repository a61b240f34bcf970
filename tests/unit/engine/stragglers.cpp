#include "engine/storage/stragglers.h"

#include <doctest/doctest.h>

#include "engine/core/entry.h"
#include "engine/storage/background_worker.h"
#include "tests/support/disk.h"
#include "tests/support/virtual_clock.h"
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

/// Two sealed segments of small commits, after a flush. Only the first stripe has a live message.
struct AwaitedSearch {
    AwaitedSearch() {
        auto log = log::Log::open(disk, options, archive);
        REQUIRE(log);
        raft::Entry last{{}, {1}, raft::Kind::command, 0, make_blob(std::string(1'000, 'x'))};
        while (sealed() < 2) {
            last.index = raft::next(last.index);
            last.chain = raft::chain_of(last.kind, *last.payload, last.chain);
            log::Commit commit;
            commit.entries.push_back(last);
            auto done = (*log)->append(commit);
            REQUIRE(done);
            if (done->sealed) archive.adopt(std::move(done->sealed));
        }
        flush.durable_applied = last.index;
        flush.live = {last.index.value / live_stripe + 1, {{0, {1}}}};
        run(flush);
    }

    void run(BackgroundJob job) {
        REQUIRE(worker.run(std::move(job)));
        for (int pieces = 0; pieces < 20; ++pieces) {
            clock.pass(std::chrono::milliseconds(10));
            REQUIRE(worker.work());
        }
    }
    std::uint64_t sealed() { return archive.usage()->sealed_segments; }

    support::Disk disk;
    support::VirtualClock clock;
    const log::Options options = [] {
        log::Options chosen;
        chosen.directory = "log";
        chosen.segment_bytes = 2 << 20;
        chosen.pool_files = 0;
        return chosen;
    }();
    log::Archive archive{disk, options};
    unsigned searches = 0;
    BackgroundWorker worker{archive,
                            clock,
                            {options.segment_bytes, 1 << 20},
                            {[](auto) {}, [this](auto) { ++searches; }, {}}};
    Tidy flush{};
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

    SCENARIO("a segment that must be copied waits for the search, and newer files behind it") {
        AwaitedSearch node;
        node.run(node.flush);
        REQUIRE(node.searches == 1);
        REQUIRE(node.sealed() == 2);
        bool is_whole = true;
        SUBCASE("it is thinned with what was found") {
            is_whole = false;
            node.run(FoundLiving{{{1},
                                  [](raft::Index index) { return index.value == 5; },
                                  [](const raft::Entry& entry) { return *entry.payload; }},
                                 [](auto, auto) {
                                     return LiveSize{100, 1, 0};
                                 }});
        }
        SUBCASE("it is copied whole if the search fails") { node.run(FoundLiving{{}, {}, true}); }
        SUBCASE("it is copied whole once space is short") {
            node.disk.fill(1 << 20);
            node.run(node.flush);
        }
        CHECK(node.sealed() == 0);
        CHECK(node.archive.read({5}));
        CHECK(node.archive.read({6}).has_value() == is_whole);
    }

    SCENARIO("a broker that stops does not wait for a search") {
        CHECK(Sold().find(true).error().code == Code::unavailable);
    }
}
