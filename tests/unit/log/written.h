// tests/unit/log/written.h: a log to damage.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>

#include "store/database.h"
#include "store/sqlite_format.h"
#include "tests/unit/log/model.h"

namespace cmq::log::test {

/// Rewrites all body files without a pointer map, as release 0.6.0 writes them.
inline void remove_pointer_maps(support::Disk& disk) {
    for (const auto& path : disk.paths()) {
        if (path.extension() != ".body") continue;
        auto database = store::Database::open(path, disk.vfs(), store::Access::read_write).value();
        REQUIRE(database.number("PRAGMA auto_vacuum").value() != 0);
        REQUIRE(
            database.run("PRAGMA journal_mode=OFF; PRAGMA temp_store=MEMORY;"
                         "PRAGMA auto_vacuum=NONE; VACUUM"));
        REQUIRE(database.number("PRAGMA auto_vacuum").value() == 0);
    }
}

/// A log with sealed segments, body files, and some commits in the active segment; closed.
struct Written {
    support::Disk disk;
    Node node{disk, small_segments()};

    Written() {
        REQUIRE(node.open());
        append(40);
        REQUIRE(node.tidy({25}));
        append(7);
        node.close();
    }
    /// Runs the rest of the test case twice: body files have a pointer map, and then have none.
    void in_both_layouts() {
        SUBCASE("with pointer maps") {}
        SUBCASE("without pointer maps") { remove_pointer_maps(disk); }
    }
    /// Neighbours have different letters.
    void append(unsigned count) {
        for (unsigned done = 0; done < count; ++done)
            REQUIRE(node.append(
                next(node.model, std::string(700 + done, static_cast<char>('a' + done % 20)))));
    }

    std::filesystem::path newest(const std::string& suffix, std::size_t skip = 0) const {
        std::vector<std::uint64_t> numbers;
        for (const auto& path : disk.paths())
            if (path.string().ends_with(suffix))
                numbers.push_back(std::stoull(path.stem().string()));
        std::sort(numbers.rbegin(), numbers.rend());
        REQUIRE(numbers.size() > skip);
        return "data/log/" + std::to_string(numbers[skip]) + suffix;
    }

    store::WalScan scan(const std::filesystem::path& path) {
        auto file = disk.open(path, store::Open::existing);
        REQUIRE(file);
        const auto scan = store::scan_wal(**file);
        REQUIRE(scan);
        return *scan;
    }
};

}  // namespace cmq::log::test
