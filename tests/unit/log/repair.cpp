// Verification and repair of a damaged log.

#include "log/repair/repair.h"

#include "log/repair/verify.h"
#include "tests/unit/log/written.h"

using namespace cmq;
using namespace cmq::log;
using namespace cmq::log::test;
using support::Disk;

namespace {

constexpr std::uint64_t frame = 24 + 8192;

Report verified(Disk& disk) {
    const auto report = verify(disk, "data/log");
    REQUIRE(report);
    return *report;
}

RepairPlan planned(Disk& disk, const Options& options) {
    const auto plan = plan_repair(disk, options);
    REQUIRE(plan);
    return *plan;
}

/// After a repair: all that can be read is right. The number of entries that can be read.
std::size_t readable_entries(Written& written, Disk& disk) {
    Node node(disk, written.node.options);
    const auto opened = node.open();
    REQUIRE_MESSAGE(opened, text_of(opened));
    std::size_t readable = 0;
    for (const auto& [index, entry] : written.node.model.entries) {
        const auto found = node.read({index});
        if (!found) {
            CHECK(found.error().code == Code::not_found);
            continue;
        }
        CHECK(*found->payload == *entry.payload);
        ++readable;
    }
    return readable;
}

/// Damages a copy of the disk, repairs it and looks at what is left.
struct Repaired {
    std::unique_ptr<Disk> disk;
    RepairPlan plan;
    std::size_t readable = 0;
};
Repaired repair(Written& written, const std::function<void(Disk&)>& damage) {
    Repaired repaired{written.disk.copy(), {}, 0};
    damage(*repaired.disk);
    const auto& options = written.node.options;
    CHECK_FALSE(compare(*repaired.disk, options, written.node.model));
    CHECK_FALSE(verified(*repaired.disk).sound());
    repaired.plan = planned(*repaired.disk, options);
    const auto applied = apply_repair(*repaired.disk, repaired.plan);
    REQUIRE_MESSAGE(applied, text_of(applied));
    const auto report = verified(*repaired.disk);
    for (const auto& finding : report.findings)
        CHECK_MESSAGE(finding.severity == Severity::note, finding.file.string(), finding.what);
    CHECK(planned(*repaired.disk, options).steps.empty());
    repaired.readable = readable_entries(written, *repaired.disk);
    return repaired;
}

/// Where a payload lies: a page that took more rows is in a WAL several times.
std::vector<std::size_t> copies_of_payload(const std::string& bytes, char letter) {
    const std::string payload(600, letter);
    std::vector<std::size_t> copies;
    for (auto at = bytes.find(payload); at != std::string::npos; at = bytes.find(payload, at + 800))
        copies.push_back(at);
    return copies;
}

std::vector<std::size_t> copies_of_first_payload(Disk& disk, const std::filesystem::path& path) {
    const auto bytes = disk.content_of(path);
    std::size_t first = 0;
    while (bytes[first] < 'a' || bytes.find_first_not_of(bytes[first], first) < first + 600)
        ++first;
    return copies_of_payload(bytes, bytes[first]);
}

void damage_payload(Disk& disk, const std::filesystem::path& path, std::size_t at) {
    for (auto byte = at; byte < at + 500; ++byte) disk.flip_bit(path, byte, 1);
}

/// Damages six bytes so that their checksum is that of one flipped bit.
void feign_flip(Disk& disk, const std::filesystem::path& path, std::size_t at) {
    constexpr std::uint64_t unnoticed = 0x1'05ec'76f1;  // the polynomial of CRC-32C
    for (unsigned bit = 0; bit < 64; ++bit)
        if ((unnoticed >> bit & 1) != 0) disk.flip_bit(path, at + bit / 8, bit % 8);
    disk.flip_bit(path, at + 5, 1);
}

void damage_first_payload(Disk& disk, const std::filesystem::path& path) {
    for (const auto at : copies_of_first_payload(disk, path)) damage_payload(disk, path, at);
}

bool says(const RepairPlan& plan, const std::string& words) {
    return plan.text().find(words) != std::string::npos;
}

bool has_copy(Disk& disk, const std::filesystem::path& file) {
    return disk.exists("data/log/damaged/" + file.filename().string() + ".1").value();
}

}  // namespace

TEST_SUITE("unit/log") {
    SCENARIO("a sound log is verified without a change") {
        Written written;
        written.in_both_layouts();
        const auto before = written.disk.counts().calls;
        const auto report = verified(written.disk);
        CHECK(written.disk.counts().calls == before);
        CHECK(report.sound());
        CHECK(report.findings.empty());
        CHECK(report.segments > 1);
        CHECK(report.body_files > 1);
        CHECK(report.entries > 22);
        CHECK(report.states.at(first_group).last.index == written.node.model.last);
        CHECK(planned(written.disk, written.node.options).steps.empty());
    }

    SCENARIO("whatever the log reports, verification reports") {
        Written written;
        for (const auto& path : written.disk.paths()) {
            if (path.string().find("pool") != std::string::npos) continue;
            for (std::uint64_t byte = 3; byte < written.disk.size_of(path); byte += 1733) {
                const auto disk = written.disk.copy();
                disk->flip_bit(path, byte, 2);
                const auto report = verified(*disk);
                const bool opens =
                    compare(*disk, written.node.options, written.node.model).has_value();
                INFO(path.string() << ", byte " << byte);
                CHECK((opens || !report.sound()));
            }
        }
    }

    SCENARIO("damage to a body file that misleads only the reading of single entries is repaired") {
        Written written;
        auto& node = written.node;
        node.options.segment_bytes = 1 << 20;
        REQUIRE(node.open());
        std::string payload;  // no two of its pages are alike
        for (int line = 0; line < 4'000; ++line) payload += std::to_string(line) + '\n';
        for (int count = 0; count < 40; ++count) REQUIRE(node.append(next(node.model, payload)));
        REQUIRE(node.tidy(node.model.last));
        node.close();
        const auto path = written.newest(".body");
        const auto whole = readable_entries(written, *written.disk.copy());

        std::function<void(Disk&)> damage;
        SUBCASE("the header claims a pointer map, by which SQLite skips pages of a row") {
            constexpr std::uint64_t auto_vacuum_byte = 55;
            remove_pointer_maps(written.disk);
            damage = [&](Disk& disk) { disk.flip_bit(path, auto_vacuum_byte, 2); };
        }
        SUBCASE("a sector of the pointer map, which is the second page, is damaged") {
            damage = [&](Disk& disk) {
                for (auto at = page_bytes; at < page_bytes + 512; ++at) disk.flip_bit(path, at, 7);
            };
        }
        const auto done = repair(written, damage);
        CHECK_FALSE(says(done.plan, "gives up"));
        CHECK(done.readable == whole);
    }

    SCENARIO("one flipped bit costs nothing, wherever it is") {
        Written written;
        written.in_both_layouts();
        const auto whole = readable_entries(written, *written.disk.copy());
        for (const auto* suffix : {".seg-wal", ".body"})
            for (const std::size_t skip : {0, 1}) {
                const auto path = written.newest(suffix, skip);
                const auto end = written.disk.content_of(path).find_last_not_of('\0');
                for (std::uint64_t byte = 100; byte < end; byte += end / 7) {
                    const auto copy = written.disk.copy();
                    copy->flip_bit(path, byte, 1);
                    if (verified(*copy).sound()) continue;
                    INFO(path.string() << ", byte " << byte);
                    const auto done =
                        repair(written, [&](Disk& disk) { disk.flip_bit(path, byte, 1); });
                    CHECK_FALSE(says(done.plan, "gives up"));
                    CHECK(done.readable == whole);
                }
            }
    }

    SCENARIO("a damaged sector costs the entry that it lies in") {
        Written written;
        written.in_both_layouts();
        const auto whole = readable_entries(written, *written.disk.copy());
        for (const auto& path :
             {written.newest(".seg-wal"), written.newest(".seg-wal", 1), written.newest(".body")}) {
            INFO(path.string());
            const auto done =
                repair(written, [&](Disk& disk) { damage_first_payload(disk, path); });
            CHECK(says(done.plan, "keep what can be read of " + path.string()));
            CHECK(says(done.plan, "gives up group 1: entry "));
            CHECK(has_copy(*done.disk, path));
            CHECK(done.readable == whole - 1);
        }
    }

    SCENARIO("an entry is taken from whichever version of its page is intact there") {
        Written written;
        const auto whole = readable_entries(written, *written.disk.copy());
        const auto wal = written.newest(".seg-wal", 1);
        const auto copies = copies_of_first_payload(written.disk, wal);
        REQUIRE(copies.size() > 2);
        for (const auto intact : copies) {
            const auto done = repair(written, [&](Disk& disk) {
                for (const auto at : copies)
                    if (at != intact) damage_payload(disk, wal, at);
            });
            CHECK_FALSE(says(done.plan, "gives up"));
            CHECK(done.readable == whole);
        }
    }

    SCENARIO("a flipped bit in the head of a row costs nothing if its page was written again") {
        Written written;
        const auto whole = readable_entries(written, *written.disk.copy());
        const auto wal = written.newest(".seg-wal");
        const auto payload = copies_of_first_payload(written.disk, wal).front();
        for (auto byte = payload - 45; byte < payload; ++byte) {
            CAPTURE(payload - byte);
            const auto done = repair(written, [&](Disk& disk) { disk.flip_bit(wal, byte, 0); });
            CHECK(done.readable == whole);
        }
    }

    SCENARIO("an intact version of a toc is preferred to one that seems to have a flipped bit") {
        Written written;
        const auto whole = readable_entries(written, *written.disk.copy());
        const auto wal = written.newest(".seg-wal");
        const auto payload = copies_of_first_payload(written.disk, wal).front();
        const auto done = repair(written, [&](Disk& disk) { feign_flip(disk, wal, payload - 16); });
        CHECK(done.readable == whole);
    }

    SCENARIO("damage that has the checksum of one flipped bit is not taken for one") {
        Written written;
        const auto whole = readable_entries(written, *written.disk.copy());
        for (const auto& path : {written.newest(".seg-wal", 1), written.newest(".body")}) {
            INFO(path.string());
            const auto done = repair(written, [&](Disk& disk) {
                const auto bytes = disk.content_of(path);
                const auto second = bytes[copies_of_first_payload(disk, path).front()] + 1;
                for (const auto at : copies_of_payload(bytes, static_cast<char>(second)))
                    feign_flip(disk, path, at);
            });
            CHECK(done.readable == whole - 1);
        }
    }

    SCENARIO("the log goes on behind a segment whose header cannot be read") {
        Written written;
        const auto whole = readable_entries(written, *written.disk.copy());
        const auto wal = written.newest(".seg-wal");
        const auto done = repair(written, [&](Disk& disk) {
            for (std::uint64_t byte = 0; byte < 32; ++byte) disk.flip_bit(wal, byte, 1);
        });
        CHECK(says(done.plan, "begin a new segment after " + wal.string()));
        CHECK(has_copy(*done.disk, wal));
        CHECK(done.readable == whole);
    }

    SCENARIO("a database file that is damaged or missing is made anew, and nothing is given up") {
        Written written;
        const auto whole = readable_entries(written, *written.disk.copy());
        for (const std::size_t skip : {0, 1}) {
            const auto segment = written.newest(".seg", skip);
            const auto damaged = repair(written, [&](Disk& disk) { disk.flip_bit(segment, 0, 1); });
            CHECK(says(damaged.plan, "make anew " + segment.string()));
            CHECK_FALSE(says(damaged.plan, "gives up"));
            CHECK(damaged.readable == whole);
            const auto missing =
                repair(written, [&](Disk& disk) { REQUIRE(disk.remove(segment)); });
            CHECK_FALSE(says(missing.plan, "gives up"));
            CHECK(missing.readable == whole);
        }
    }

    SCENARIO("a log without its mark gets a new one") {
        Written written;
        const auto done =
            repair(written, [](Disk& disk) { REQUIRE(disk.remove("data/log/mark")); });
        CHECK(says(done.plan, "write anew data/log/mark"));
        CHECK_FALSE(says(done.plan, "gives up"));
    }

    SCENARIO("a log that lost its end goes on behind where it was") {
        Written written;
        const auto whole = readable_entries(written, *written.disk.copy());
        const auto wal = written.newest(".seg-wal");
        const auto done = repair(written, [&](Disk& disk) {
            auto file = disk.open(wal, store::Open::existing);
            REQUIRE((*file)->write(written.scan(wal).end - frame, std::string(frame, '\0')));
        });
        CHECK(says(done.plan, "begin a new segment after " + wal.string()));
        CHECK(done.readable == whole - 1);
    }

    SCENARIO("a body file that is missing is done without") {
        Written written;
        const auto body = written.newest(".body");
        const auto done = repair(written, [&](Disk& disk) { REQUIRE(disk.remove(body)); });
        CHECK(says(done.plan, "do without "));
    }

    SCENARIO("a repaired log goes on") {
        Written written;
        const auto wal = written.newest(".seg-wal");
        auto done = repair(written, [&](Disk& disk) {
            disk.flip_bit(wal, written.scan(wal).end - 2 * frame + 99, 1);
        });
        Node node(*done.disk, written.node.options);
        REQUIRE(node.open());
        const auto& tail = node.log->recovered().tail.value();
        const auto payload = std::string("after the repair");
        Commit commit;
        commit.entries.push_back(
            raft::Entry{{tail.last.value + 1},
                        {1},
                        raft::Kind::command,
                        raft::chain_of(raft::Kind::command, payload, tail.chain),
                        make_blob(payload)});
        REQUIRE(node.log->append(commit));
        REQUIRE(node.open());
        CHECK(*node.read(commit.entries[0].index)->payload == payload);
    }
}
