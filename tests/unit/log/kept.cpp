// Sealed segments that stay in place of a body file.

#include <doctest/doctest.h>

#include <algorithm>

#include "log/repair/repair.h"
#include "log/repair/verify.h"
#include "tests/unit/log/model.h"

using namespace cmq;
using namespace cmq::log;
using namespace cmq::log::test;
using support::Disk;
using support::Survive;

namespace {

constexpr std::uint64_t entries_per_commit = 4, entries_per_segment = 6 * entries_per_commit;
constexpr auto first_wal = "data/log/1.seg-wal";
constexpr auto first_kept = "data/log/1.kept";

bool all_live(raft::Index, raft::Index) { return true; }
bool none_live(raft::Index, raft::Index) { return false; }

Options dense_segments() {
    auto options = small_segments();
    options.segment_bytes = std::uint64_t{1300} << 10U;
    return options;
}

std::string label_of(std::uint64_t index) { return "<entry " + std::to_string(index) + ">"; }

/// A log whose commits are so large that entries are most of each segment.
struct DenseLog {
    Disk disk;
    Node node{disk, dense_segments()};

    explicit DenseLog(std::uint64_t sealed_segments) {
        REQUIRE(node.open());
        while (usage().sealed_segments < sealed_segments) append();
    }

    void append() {
        auto model = node.model;
        Commit commit;
        for (std::uint64_t at = 0; at < entries_per_commit; ++at) {
            auto payload = label_of(model.last.value + 1);
            payload.resize(46'000, static_cast<char>('a' + at));
            const auto single = next(model, std::move(payload));
            model.apply(single);
            commit.entries.push_back(single.entries.front());
        }
        REQUIRE(node.append(commit));
    }

    Status tidy(const Archive::Live& live, Archive::Thinned* thinned = nullptr) {
        const auto last = node.model.last;
        while (CMQ_TRY(node.archive->tidy_up({last, last}, live, thinned))) continue;
        return {};
    }

    Archive::Usage usage() { return node.archive->usage().value(); }
    bool has(const char* path) { return disk.exists(path).value(); }
    auto count(std::string_view extension) const {
        return std::ranges::count_if(
            disk.paths(), [&](const auto& path) { return path.extension() == extension; });
    }
    bool reads(std::uint64_t index) {
        const auto entry = node.archive->read({index});
        return entry && *entry->payload == *node.model.entries.at(index).payload;
    }
    std::string problem_after_restart() {
        node.close();
        auto problem = text_of(compare(disk, node.options, node.model));
        REQUIRE(node.open());
        return problem;
    }
};

}  // namespace

TEST_SUITE("unit/log") {
    SCENARIO("a segment that is mostly live is not written again, nor read at a restart") {
        constexpr std::uint64_t segments = 18;  // more than stay open
        DenseLog log(segments);
        SUBCASE("it was sealed by this process") {}
        SUBCASE("it was found at a restart") { REQUIRE(log.node.open()); }
        const auto before = log.disk.counts();
        REQUIRE(log.tidy(all_live));
        CHECK(log.disk.counts().bytes_written - before.bytes_written < segments * 200);
        CHECK(log.count(".kept") == segments);
        CHECK(log.count(".body") == 0);
        CHECK(log.usage().sealed_segments == 0);
        CHECK(log.node.archive->behind(1) == raft::Index{});

        REQUIRE(log.node.open());
        CHECK(log.usage().body_files == segments);
        const auto reads = log.disk.counts().reads;
        CHECK(log.reads(2));
        CHECK(log.disk.counts().reads - reads == 4);  // N.kept, the WAL's header, index and row
        for (std::uint64_t at = 1; at <= entries_per_segment; at += 11)
            for (std::uint64_t segment = 0; segment < segments; ++segment)
                CHECK(log.reads(segment * entries_per_segment + at));
    }

    SCENARIO("deleted kept segments can be read, as far as they may stay open") {
        DenseLog log(3);
        log.node.options.open_files_max = 2;
        REQUIRE(log.node.open());
        REQUIRE(log.tidy(all_live));
        REQUIRE(log.count(".kept") == 3);
        for (const auto& path : log.disk.paths()) REQUIRE(log.disk.remove(path));
        CHECK_FALSE(log.reads(2));
        CHECK(log.reads(entries_per_segment + 2));
        CHECK(log.reads(2 * entries_per_segment + 2));
    }

    SCENARIO("a segment that was appended to across a restart is kept, and verified") {
        DenseLog log(0);
        log.append();
        REQUIRE(log.node.open());
        while (log.usage().sealed_segments == 0) log.append();
        REQUIRE(log.tidy(all_live));
        CHECK(log.has(first_kept));
        CHECK(log.problem_after_restart() == "");
        log.node.close();
        CHECK(verify(log.disk, log.node.options.directory).value().findings.empty());
    }

    SCENARIO("a segment with replaced entries is copied without them") {
        DenseLog log(1);
        const raft::Index replaced{entries_per_segment};
        Commit commit;
        commit.entries.push_back(entry_after(log.node.model, replaced, {2}, "new"));
        REQUIRE(log.node.append(commit));
        while (log.usage().sealed_segments < 2) log.append();
        REQUIRE(log.tidy(all_live));
        CHECK(log.has("data/log/1.body"));
        CHECK_FALSE(log.has(first_kept));
        CHECK(log.reads(replaced.value));
    }

    SCENARIO("the file of a kept segment returns to the pool") {
        DenseLog log(1);
        REQUIRE(log.tidy(all_live));
        CHECK(log.usage().pool_files == 0);
        CHECK(log.node.archive->overhead_bytes(1) ==
              log.disk.size_of(first_wal) - entries_per_segment * 46'000);
        SUBCASE("when nothing in it is live") {
            REQUIRE(log.tidy(none_live));
            CHECK(log.count(".body") == 0);
        }
        SUBCASE("when it is thinned") {
            Archive::Thinned thinned{{1},
                                     [](raft::Index index) { return index.value == 5; },
                                     [](const raft::Entry& entry) { return *entry.payload; }};
            REQUIRE(log.tidy(all_live, &thinned));
            CHECK(log.reads(5));
            CHECK_FALSE(log.reads(6));
        }
        CHECK(log.usage().pool_files == 1);
        CHECK_FALSE(log.has(first_wal));
        CHECK_FALSE(log.has(first_kept));
    }

    SCENARIO("a power cut at any step of keeping and rewriting a segment loses nothing") {
        DenseLog log(1);
        std::string problems;
        log.disk.on_call([&] {
            const auto call = log.disk.last_call();
            if (call.starts_with("write") && call.find(".body-new") != call.npos) return;
            for (const auto what : {Survive::none, Survive::all, Survive::torn}) {
                const auto copy = log.disk.copy();
                copy->power_cut(what, log.disk.counts().calls);
                problems += text_of(compare(*copy, log.node.options, log.node.model));
                if (copy->exists(first_kept).value() && !copy->exists(first_wal).value())
                    problems += "1.kept is left over";
            }
        });
        REQUIRE(log.tidy(all_live));
        CHECK(log.has(first_kept));
        Archive::Thinned thinned{{1},
                                 [](raft::Index) { return true; },
                                 [](const raft::Entry& entry) { return *entry.payload; }};
        REQUIRE(log.tidy(all_live, &thinned));
        log.disk.on_call({});
        CHECK_FALSE(log.has(first_kept));
        CHECK(problems == "");
    }

    SCENARIO("a kept segment needs no more than its own two files") {
        DenseLog log(1);
        REQUIRE(log.tidy(all_live));
        SUBCASE("1.kept is damaged") { log.disk.flip_bit(first_kept, 40, 1); }
        SUBCASE("1.kept is missing") { REQUIRE(log.disk.remove(first_kept)); }
        CHECK(log.reads(7));
        CHECK(log.problem_after_restart() == "");
        CHECK(log.usage().sealed_segments == 1);
        REQUIRE(log.tidy(all_live));
        CHECK(log.has(first_kept));
        CHECK(log.reads(7));
    }

    SCENARIO("a full disk puts off keeping a segment") {
        DenseLog log(1);
        log.disk.fill();
        CHECK(log.tidy(all_live).error().code == Code::disk_full);
        CHECK(log.reads(7));
        log.disk.set_capacity(UINT64_MAX);
        REQUIRE(log.tidy(all_live));
        CHECK(log.problem_after_restart() == "");
        CHECK(log.usage().body_files == 1);
    }

    SCENARIO("a dead segment is dropped although an older one has no room to be settled") {
        DenseLog log(2);
        log.disk.fill();
        // Whether the first can then be settled depends on the pool.
        (void)log.tidy([](raft::Index first, raft::Index) { return first.value <= 7; });
        CHECK_FALSE(log.has("data/log/2.seg"));
        log.disk.set_capacity(UINT64_MAX);
        REQUIRE(log.node.open());
        CHECK(log.reads(7));
    }

    SCENARIO("on a full disk, a dead segment stays while it replaces entries of an older one") {
        DenseLog log(1);
        Commit commit;
        commit.entries.push_back(entry_after(log.node.model, {entries_per_segment}, {2}, "new"));
        REQUIRE(log.node.append(commit));
        while (log.usage().sealed_segments < 2) log.append();
        log.disk.fill();
        CHECK_FALSE(log.tidy([](raft::Index first, raft::Index) { return first.value <= 7; }));
        CHECK(log.has("data/log/2.seg"));
    }

    SCENARIO("damage in a kept segment costs one entry, and does not prevent a start") {
        DenseLog log(1);
        REQUIRE(log.tidy(all_live));
        log.node.close();
        log.disk.flip_bit(first_wal, log.disk.content_of(first_wal).find(label_of(7)), 1);
        REQUIRE(log.node.open());
        CHECK(log.node.archive->read({7}).error().code == Code::corrupt);
        CHECK(log.reads(6));
        CHECK(log.reads(8));
        const auto scrubbed = log.node.archive->scrub(UINT64_MAX, UINT64_MAX).value();
        CHECK(scrubbed.damaged == std::vector{raft::Index{7}});

        log.node.close();
        CHECK_FALSE(verify(log.disk, log.node.options.directory).value().sound());
        REQUIRE(apply_repair(log.disk, plan_repair(log.disk, log.node.options).value()));
        CHECK(log.problem_after_restart() == "");  // A single bit is corrected.
        CHECK_FALSE(log.has(first_kept));
    }

    SCENARIO("a kept segment that has lost its end or its WAL is noticed at a start") {
        DenseLog log(1);
        REQUIRE(log.tidy(all_live));
        log.node.close();
        SUBCASE("its end") {
            REQUIRE(log.disk.open(first_wal, store::Open::existing).value()->truncate(300'000));
        }
        SUBCASE("its WAL") { REQUIRE(log.disk.remove(first_wal)); }
        CHECK(log.node.open().error().code == Code::corrupt);
    }
}
