// log/directory.h: the files in the log's directory.
//
//     7.seg 7.seg-wal    a segment                   pool/3         a WAL file, ready for use
//                                                    pool/3.blank   a database file, ready for use
//     7.body             its entries still needed    mark           see log/mark.h
//     7.body-new         the same, unfinished        damaged/       copies of damaged files
//     7.gone             dropped on purpose
//     7.kept             the segment stays in place of a body file (log/kept.h)
#pragma once

#include <cstdint>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "store/files.h"

namespace cmq::log {

struct Directory {
    using Path = std::filesystem::path;
    Path root;

    Path segment(std::uint64_t number) const { return named(number, ".seg"); }
    Path wal(std::uint64_t number) const { return named(number, ".seg-wal"); }
    Path body(std::uint64_t number) const { return named(number, ".body"); }
    Path new_body(std::uint64_t number) const { return named(number, ".body-new"); }
    Path gone(std::uint64_t number) const { return named(number, ".gone"); }
    Path kept(std::uint64_t number) const { return named(number, ".kept"); }
    Path mark() const { return root / "mark"; }
    Path pool() const { return root / "pool"; }
    Path damaged() const { return root / "damaged"; }

private:
    Path named(std::uint64_t number, const char* suffix) const {
        return root / (std::to_string(number) + suffix);
    }
};

struct Listing {
    std::set<std::uint64_t> segments, wals, bodies, new_bodies, gone, kept;
    std::vector<std::string> others;  // neither these nor mark, pool, damaged

    bool has(std::uint64_t number) const {
        return segments.contains(number) || bodies.contains(number) || gone.contains(number);
    }
    /// Whether no segment was ever begun. Only such a log may lack its mark, which is made first.
    bool is_new() const {
        return segments.empty() && wals.empty() && bodies.empty() && gone.empty();
    }
};

Result<Listing> list(store::Files& files, const Directory& directory);

/// Copies a file to damaged/, durably, unless a copy of the same size is there. Returns its path.
Result<std::filesystem::path> copy_aside(store::Files& files, const Directory& directory,
                                         const std::filesystem::path& file);

/// Makes an empty `number.gone`, durably: from now on a missing file of this number is no damage.
Status mark_gone(store::Files& files, const Directory& directory, std::uint64_t number);

}  // namespace cmq::log
