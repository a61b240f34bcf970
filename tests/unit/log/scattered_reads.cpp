// The bytes that are read for entries that are wanted in another order than they were written.

#include <doctest/doctest.h>

#include <cstdint>
#include <string>

#include "tests/unit/log/written.h"

using namespace cmq;
using namespace cmq::log;
using namespace cmq::log::test;

namespace {

constexpr std::uint64_t entry_bytes = 7'900, entries_per_commit = 100, commits = 8;
constexpr std::uint64_t entries = entries_per_commit * commits;
constexpr auto first_wal = "data/log/1.seg-wal";

std::string label_of(std::uint64_t index) { return "<entry " + std::to_string(index) + ">"; }

Options large_segments() {
    auto options = small_segments();
    options.segment_bytes = entries * entry_bytes * 9 / 8;
    return options;
}

/// A log whose first segment is sealed, and has large commits of small entries.
struct Backlog {
    support::Disk disk;
    Node node{disk, large_segments()};

    Backlog() {
        REQUIRE(node.open());
        for (std::uint64_t done = 0; done <= commits; ++done) append();
        REQUIRE(node.archive->usage().value().sealed_segments == 1);
    }

    void append() {
        auto model = node.model;
        Commit commit;
        for (std::uint64_t at = 0; at < entries_per_commit; ++at) {
            std::string payload;
            while (payload.size() < entry_bytes) payload += label_of(model.last.value + 1);
            payload.resize(entry_bytes);
            const auto single = next(model, std::move(payload));
            model.apply(single);
            commit.entries.push_back(single.entries.front());
        }
        REQUIRE(node.append(commit));
    }

    void tidy(bool is_live, Archive::Thinned* thinned = nullptr) {
        const auto live = [is_live](raft::Index, raft::Index) { return is_live; };
        const auto last = node.model.last;
        while (node.archive->tidy_up({last, last}, live, thinned).value()) continue;
    }
    void keep() {
        tidy(true);
        REQUIRE(disk.exists("data/log/1.kept").value());
    }
    void copy_into_body_file() {
        keep();
        Archive::Thinned whole{{1},
                               [](raft::Index) { return true; },
                               [](const raft::Entry& entry) { return *entry.payload; }};
        tidy(true, &whole);
        REQUIRE(disk.exists("data/log/1.body").value());
    }

    bool reads(std::uint64_t index) {
        const auto entry = node.archive->read({index});
        return entry && *entry->payload == *node.model.entries.at(index).payload;
    }

    /// Reads each entry once, `step` apart. Returns the bytes read for each byte of an entry.
    double read_all(std::uint64_t step) {
        const auto before = disk.counts().bytes_read;
        for (std::uint64_t at = 0; at < entries; ++at) REQUIRE(reads(1 + at * step % entries));
        return static_cast<double>(disk.counts().bytes_read - before) / (entries * entry_bytes);
    }
};

constexpr std::uint64_t scattered = 337;  // has no divisor in common with `entries`

}  // namespace

TEST_SUITE("unit/log") {
    SCENARIO("a segment is read once in order, and about twice out of order") {
        Backlog log;
        SUBCASE("it is sealed") {}
        SUBCASE("it was found sealed at a restart") { REQUIRE(log.node.open()); }
        SUBCASE("it is kept") {
            log.keep();
            REQUIRE(log.node.open());
        }
        CHECK(log.read_all(scattered) < 2.3);
        CHECK(log.read_all(scattered) < 1.2);
        REQUIRE(log.node.open());
        CHECK(log.read_all(1) < 1.2);
    }

    SCENARIO("of a row in a body file, only the pages of the wanted entry are read") {
        Backlog log;
        log.copy_into_body_file();
        REQUIRE(log.node.open());
        CHECK(log.read_all(scattered) < 3);
    }

    SCENARIO("a body file without a pointer map is read, and is dropped when nothing is live") {
        Backlog log;
        log.copy_into_body_file();
        log.node.close();
        remove_pointer_maps(log.disk);
        REQUIRE(log.node.open());
        CHECK(log.read_all(scattered) > 6);
        log.tidy(false);
        CHECK_FALSE(log.disk.exists("data/log/1.body").value());
    }

    SCENARIO("a sealed segment can be read after its files were deleted") {
        Backlog log;
        REQUIRE(log.disk.remove(first_wal));
        CHECK(log.reads(50));
    }

    SCENARIO("damage to a row that was read before costs only the entry that it lies in") {
        Backlog log;
        SUBCASE("the segment is sealed") { REQUIRE(log.node.open()); }
        SUBCASE("the segment is kept") { log.keep(); }
        REQUIRE(log.reads(50));
        REQUIRE(log.reads(150));
        log.disk.flip_bit(first_wal, log.disk.content_of(first_wal).find(label_of(50)), 1);
        CHECK(log.node.archive->read({50}).error().code == Code::corrupt);
        CHECK(log.reads(49));
        CHECK(log.reads(51));
    }
}
