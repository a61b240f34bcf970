#include "engine/storage/checkpoint.h"

#include <doctest/doctest.h>

#include "engine/storage/stores.h"
#include "tests/support/disk.h"

using namespace cmq;
using namespace cmq::engine;

namespace {

constexpr broker::Key first{7, 1}, second{7, 2}, far{7, 64};

struct Checkpoint {
    Checkpoint() : disk(1) {
        REQUIRE(disk.make_directory("state"));
        auto opened = CheckpointWriter::open(disk, file);
        REQUIRE(opened);
        writer = std::make_unique<CheckpointWriter>(*std::move(opened));
        const auto stop = [&](const Error& error) {
            if (!stopped) stopped = error.message;
        };
        auto reads = CheckpointReader::open(disk, file, stop, writer->block_hashes());
        REQUIRE(reads);
        reader = *std::move(reads);
    }

    void put(broker::Key block, std::optional<std::string> value) {
        FlushJob job;
        job.position = {raft::Index{++flushes}, raft::Term{1}, 1};
        job.configuration.voters = {raft::NodeId{1}};
        job.rows.push_back({broker::Table::block, block, std::move(value)});
        REQUIRE(writer->write(job));
    }

    auto read(broker::Key block) { return reader->read(broker::Table::block, block); }

    std::string stored(broker::Key block) {
        auto database = open();
        auto find = store::Statement::prepare(database, "SELECT value FROM row WHERE minor = ?");
        REQUIRE(find);
        find->bind(1, static_cast<std::int64_t>(block.minor));
        REQUIRE(find->step() == true);
        return std::string(find->bytes(0));
    }

    /// As a disk does that lost the write of a page.
    void put_back(broker::Key block, const std::string& bytes) {
        auto database = open();
        auto update = store::Statement::prepare(
            database, "UPDATE row SET value = ? WHERE kind = 3 AND minor = ?");
        REQUIRE(update);
        update->bind_bytes(1, bytes).bind(2, static_cast<std::int64_t>(block.minor));
        REQUIRE(update->run());
    }

    bool verifies() { return reader->verify().has_value(); }

    store::Database open() {
        auto database = store::Database::open(file, disk.vfs(), store::Access::read_write);
        REQUIRE(database);
        return *std::move(database);
    }

    support::Disk disk;
    const std::filesystem::path file = "state/0001.db";
    std::unique_ptr<CheckpointWriter> writer;
    std::unique_ptr<CheckpointReader> reader;
    std::optional<std::string> stopped;
    std::uint64_t flushes = 0;
};

using broker::Table;

/// Rows of several tables, on more than one page. Most of their bytes are zeros.
std::vector<broker::Row> some_rows() {
    std::vector<broker::Row> rows{{Table::state, {}, "state"}};
    for (const auto table : {Table::queue, Table::block, Table::held})
        for (std::uint64_t minor = 0; minor < 8; ++minor)
            rows.push_back({table, {1 + minor / 4, minor}, std::string(250, '\0')});
    return rows;
}

/// Reads as a node does from its start on. Returns whether it gets other rows than `written`, and
/// is not told of any damage.
bool misleads(support::Disk& disk, const std::filesystem::path& file,
              const std::vector<broker::Row>& written) {
    bool is_told = false;
    const auto reader = CheckpointReader::open(disk, file, [&](const Error&) { is_told = true; });
    if (!reader || !(*reader)->check_whole(broker::State(1, **reader, {}))) return false;
    std::size_t wrong = 0;
    for (const auto& row : written) wrong += (*reader)->read(row.table, row.key) != row.value;
    for (const auto table : {Table::queue, Table::held})
        wrong += std::ssize((*reader)->scan(table)) !=
                 std::ranges::count(written, table, &broker::Row::table);
    return wrong > 0 && !is_told;
}

}  // namespace

TEST_SUITE("unit/engine") {
    SCENARIO("a block that is not in the state any more is damage; another row may be missing") {
        Checkpoint checkpoint;
        checkpoint.put(first, "block");
        CHECK(checkpoint.read(first) == "block");
        CHECK_FALSE(checkpoint.reader->read(broker::Table::state, {}));
        CHECK_FALSE(checkpoint.stopped);
        CHECK_FALSE(checkpoint.read(second));
        CHECK(checkpoint.stopped == "state/0001.db: the block 7/2 is missing");
    }

    SCENARIO("a block is read as the last flush left it") {
        Checkpoint checkpoint;
        checkpoint.put(first, "one");
        CHECK(checkpoint.read(first) == "one");
        checkpoint.put(first, "two");
        checkpoint.put(far, "beyond");
        CHECK(checkpoint.read(first) == "two");
        CHECK(checkpoint.read(far) == "beyond");
        CHECK_FALSE(checkpoint.stopped);
        CHECK(checkpoint.verifies());
    }

    SCENARIO("a new node that was not told who votes can read its own state again") {
        Checkpoint checkpoint;
        FlushJob job;
        job.position = {raft::Index{5}, raft::Term{2}, 1};
        REQUIRE(checkpoint.writer->write(job));
        const auto head = checkpoint.reader->head();
        REQUIRE(head);
        CHECK(head->position.index == raft::Index{5});
        CHECK(head->configuration.voters.empty());
    }

    SCENARIO("a block of an older flush is damage, for those beside it, too") {
        Checkpoint checkpoint;
        checkpoint.put(first, "old");
        const auto old = checkpoint.stored(first);
        checkpoint.put(first, "new");
        checkpoint.put(second, "sound");
        checkpoint.put(far, "sound");
        CHECK(checkpoint.verifies());
        checkpoint.put_back(first, old);
        CHECK_FALSE(checkpoint.verifies());
        CHECK(checkpoint.read(far) == "sound");
        REQUIRE_FALSE(checkpoint.stopped);
        CHECK_FALSE(checkpoint.read(second));
        CHECK(checkpoint.stopped ==
              "state/0001.db: of the blocks 7/0 to 7/63 there are 2, which are not the 2 that were "
              "written");
    }

    SCENARIO("a block of an older flush is damage, whichever version was read before") {
        for (const bool has_read_new : {false, true}) {
            CAPTURE(has_read_new);
            Checkpoint checkpoint;
            checkpoint.put(first, "old");
            const auto old = checkpoint.stored(first);
            CHECK(checkpoint.read(first) == "old");
            checkpoint.put(first, "new");
            if (has_read_new) CHECK(checkpoint.read(first) == "new");
            checkpoint.put_back(first, old);
            CHECK_FALSE(checkpoint.read(first));
            CHECK(checkpoint.stopped);
        }
    }

    SCENARIO("a block that is lost after it was read is damage") {
        Checkpoint checkpoint;
        checkpoint.put(first, "block");
        CHECK(checkpoint.read(first) == "block");
        auto database = checkpoint.open();
        REQUIRE(database.run("DELETE FROM row WHERE kind = 3"));
        CHECK_FALSE(checkpoint.read(first));
        CHECK(checkpoint.stopped);
    }

    SCENARIO("reading blocks in any order reads none of them more than twice") {
        constexpr std::uint64_t count = 4 * blocks_a_sum;
        Checkpoint checkpoint;
        FlushJob job;
        for (std::uint64_t minor = 0; minor < count; ++minor)
            job.rows.push_back({Table::block, {7, minor}, std::to_string(minor)});
        REQUIRE(checkpoint.writer->write(job));
        for (std::uint64_t step = 0; step < count; ++step) {
            const auto minor = step * (blocks_a_sum + 1) % count;  // under another sum each time
            CHECK(checkpoint.read({7, minor}) == std::to_string(minor));
        }
        CHECK(checkpoint.reader->blocks_read() <= 2 * count);
    }

    SCENARIO("a flush does not make the reader check the neighbours of a block again") {
        Checkpoint checkpoint;
        checkpoint.put(first, "first");
        checkpoint.put({7, 3}, "neighbour");
        CHECK(checkpoint.read(first) == "first");
        // The second block is added, changed and deleted.
        for (const auto& value : std::vector<std::optional<std::string>>{"old", "new", {}}) {
            checkpoint.put(second, value);
            const auto before = checkpoint.reader->blocks_read();
            CHECK(checkpoint.read(first) == "first");
            if (value) CHECK(checkpoint.read(second) == value);
            CHECK(checkpoint.reader->blocks_read() - before == (value ? 2 : 1));
        }
        CHECK_FALSE(checkpoint.stopped);
    }

    SCENARIO("the reader of a node's state shares the hashes of its writer") {
        support::Disk disk(1);
        const auto store = StateStore::open(disk, {"state", {}, {}});
        REQUIRE(store);
        FlushJob job;
        job.rows = {{Table::block, first, "old"}, {Table::block, second, "neighbour"}};
        REQUIRE(store->checkpoint->write(job));
        CHECK(store->reader->read(Table::block, first) == "old");
        job.rows = {{Table::block, first, "new"}};
        REQUIRE(store->checkpoint->write(job));
        const auto before = store->reader->blocks_read();
        CHECK(store->reader->read(Table::block, first) == "new");
        CHECK(store->reader->blocks_read() - before == 1);
    }

    SCENARIO("a reader that does not share the writer's hashes reads what was written last") {
        Checkpoint checkpoint;
        const auto other = CheckpointReader::open(checkpoint.disk, checkpoint.file, {});
        REQUIRE(other);
        for (const auto* value : {"old", "new"}) {
            checkpoint.put(first, value);
            CHECK((*other)->read(Table::block, first) == value);
        }
    }

    SCENARIO("damage of a block is not written away") {
        for (const bool has_read : {false, true}) {
            CAPTURE(has_read);
            Checkpoint checkpoint;
            checkpoint.put(first, "old");
            const auto old = checkpoint.stored(first);
            if (has_read) CHECK(checkpoint.read(first) == "old");
            checkpoint.put(first, "new");
            checkpoint.put_back(first, old);
            checkpoint.put(first, "newer");  // who wrote over it, and may have read it before
            CHECK_FALSE(checkpoint.read(first));
            CHECK(checkpoint.stopped);
        }
    }

    SCENARIO("a name that only reads like the right one is damage") {
        Checkpoint checkpoint;
        checkpoint.put({7, 0}, "a");
        CHECK(checkpoint.verifies());
        auto database = checkpoint.open();  // one bit makes a 0 an empty text
        REQUIRE(database.run("UPDATE row SET minor = x'' WHERE kind = 3"));
        CHECK_FALSE(checkpoint.verifies());
    }

    SCENARIO("no flipped bit in the structure of a page hides a row unnoticed") {
        constexpr std::size_t page_bytes = 4'096, page_header_bytes = 12;
        Checkpoint checkpoint;
        FlushJob job;
        job.position = {raft::Index{5}, raft::Term{2}, 1};
        job.rows = some_rows();
        REQUIRE(checkpoint.writer->write(job));
        const auto bytes = checkpoint.disk.content_of(checkpoint.file);
        REQUIRE(bytes.size() >= 5 * page_bytes);  // schema, position, and a tree of two levels
        REQUIRE(checkpoint.reader->check_whole(broker::State(1, *checkpoint.reader, {})));
        for (auto at = page_bytes; at < bytes.size(); ++at) {
            if (bytes[at] == 0 && at % page_bytes >= page_header_bytes) continue;
            for (unsigned bit = 0; bit < 8; ++bit) {
                const auto disk = checkpoint.disk.copy();
                disk->flip_bit(checkpoint.file, at, bit);
                if (misleads(*disk, checkpoint.file, job.rows))
                    FAIL_CHECK("bit " << bit << " of byte " << at);
            }
        }
    }

    SCENARIO("no sum is left of blocks that are gone") {
        Checkpoint checkpoint;
        checkpoint.put(first, "one");
        checkpoint.put(second, "two");
        CHECK(checkpoint.reader->verify() == 3);  // rows: the sum is one of them
        checkpoint.put(first, std::nullopt);
        CHECK(checkpoint.read(second) == "two");
        checkpoint.put(second, std::nullopt);
        CHECK(checkpoint.reader->verify() == 0);
    }
}
