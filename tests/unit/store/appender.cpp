#include "store/appender.h"

#include <doctest/doctest.h>

#include <random>

#include "store/database.h"
#include "tests/support/disk.h"
#include "tests/support/temporary.h"

using namespace cmq;
using namespace cmq::store;

namespace {

std::string noise(std::mt19937& chance, std::size_t count) {
    std::string bytes(count, '\0');
    for (auto& byte : bytes) byte = static_cast<char>(1 + chance() % 255);
    return bytes;
}

/// Appends pieces of many sizes, and now and then goes on from an earlier place, as after a crash.
void check_appends(Files& files, const std::filesystem::path& path) {
    constexpr std::array<std::size_t, 7> sizes{1, 24, 4'095, 4'096, 8'192, 100'000, 1'200'000};
    std::mt19937 chance(7);
    const auto file = files.open(path, Open::create).value();
    Appender appender(*file);
    std::string expected;
    for (int commit = 0; commit < 40; ++commit) {
        if (commit % 8 == 7) expected.resize(chance() % expected.size());
        for (auto pieces = 1 + chance() % 3; pieces > 0; --pieces) {
            const auto piece = noise(chance, sizes[chance() % sizes.size()]);
            REQUIRE(appender.write(expected.size(), piece));
            expected += piece;
        }
        REQUIRE(appender.flush());
        auto padded = expected;
        padded.resize(whole_blocks(expected.size()));
        REQUIRE((file->read(0, padded.size()) == padded));
    }
}

Database open_wal(Files& files, const std::filesystem::path& path, Access access) {
    auto database = Database::open(path, files.vfs(), access).value();
    REQUIRE(database.keep_wal_on_close());
    REQUIRE(
        database.run("PRAGMA locking_mode=EXCLUSIVE; PRAGMA journal_mode=WAL;"
                     "PRAGMA synchronous=FULL; PRAGMA cache_spill=OFF; PRAGMA cache_size=2"));
    return database;
}

}  // namespace

TEST_SUITE("unit/store") {
    TEST_CASE("what was appended is in the file, on the real disk and on the simulated one") {
        const support::TemporaryDirectory directory;
        check_appends(*system_files(), directory.path() / "wal");
        support::Disk disk;
        check_appends(disk, "wal");
    }

    SCENARIO("a commit is one write, and a power cut within it spares the commits before") {
        for (std::uint64_t seed = 1; seed <= 20; ++seed) {
            support::Disk disk;
            const auto file = disk.open("wal", Open::create).value();
            REQUIRE(disk.sync_directory(""));
            Appender appender(*file);
            const std::string first(5'000, 'a');
            REQUIRE(appender.write(0, first));
            REQUIRE(appender.flush());
            REQUIRE(file->sync());
            const auto writes = disk.counts().writes;
            for (std::uint64_t frame = 0; frame < 10; ++frame)
                REQUIRE(appender.write(first.size() + frame * 1'000, std::string(1'000, 'b')));
            REQUIRE(appender.flush());
            CHECK(disk.counts().writes == writes + 1);
            disk.power_cut(support::Survive::torn, seed);
            CHECK(disk.content_of("wal").starts_with(first));
        }
    }

    TEST_CASE("a write that fails is reported") {
        support::Disk disk;
        const auto file = disk.open("wal", Open::create).value();
        Appender appender(*file);
        REQUIRE(appender.write(0, "frame"));
        disk.fail_after(0, support::Fault::io);
        CHECK(appender.flush().error().code == Code::io);
    }

    TEST_CASE("zeros leave the content of a file alone, wherever it ends") {
        const support::TemporaryDirectory directory;
        const auto file = system_files()->open(directory.path() / "wal", Open::create).value();
        REQUIRE(file->write(0, "content"));
        REQUIRE(file->write_zeros(7, 3 << 20));
        CHECK((file->read(0, 7 + (3 << 20)) == "content" + std::string(3 << 20, '\0')));
    }

    SCENARIO("SQLite reads a WAL that was appended to, and the other way round") {
        const support::TemporaryDirectory directory;
        const auto files = system_files();
        const auto path = directory.path() / "rows.db";
        REQUIRE(open_wal(*files, path, Access::create).run("CREATE TABLE row(body BLOB)"));
        std::int64_t bytes = 0;
        for (const auto access : {Access::append, Access::read_write, Access::append}) {
            auto database = open_wal(*files, path, access);
            for (const auto size : {10, 50'000, 3'000'000, 10}) {
                REQUIRE(database.run("INSERT INTO row VALUES(randomblob(" + std::to_string(size) +
                                     "))"));
                bytes += size;
                CHECK(database.number("SELECT sum(length(hex(body))) FROM row") == 2 * bytes);
            }
        }
    }
}
