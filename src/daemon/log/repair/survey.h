// log/repair/survey.h: reads all files of a log as far as possible, for verification and repair.
#pragma once

#include <map>
#include <optional>

#include "log/directory.h"
#include "log/mark.h"
#include "log/repair/verify.h"
#include "log/segment.h"
#include "store/sqlite_format.h"

namespace cmq::log {

/// A segment or body file. `problem`: why it is damaged.
struct Surveyed {
    std::optional<Finding> problem;
    std::optional<Finding> database_problem;  // of N.seg, which can be remade
    std::optional<store::WalScan> scan;       // of a segment with a readable header
    std::optional<Contents> contents;         // if it can be read
};

struct Survey {
    Directory directory;
    Listing listing;
    std::map<std::uint64_t, Surveyed> segments;  // those still needed
    std::map<std::uint64_t, Surveyed> bodies;
    std::vector<std::uint64_t> unborn;   // segments without a first transaction
    std::vector<std::uint64_t> missing;  // named by the last segment, but not there
    std::optional<Mark::Value> mark;

    /// The last readable row of the log.
    Journal end() const;
    /// The last readable segment; 0: there is none.
    std::uint64_t last_readable() const;
};

/// Applies the WAL of a segment, in memory, to its database or to a new one. errors  corrupt, io.
enum class Under { database, new_database };
Result<Contents> read_offline(store::Files& files, const Directory& directory, std::uint64_t number,
                              Under under);
/// The same as a database in memory.
Result<Rows> rows_offline(store::Files& files, const Directory& directory, std::uint64_t number,
                          Under under);

/// errors  io, not_found. Damage is not an error here.
Result<Survey> survey(store::Files& files, const std::filesystem::path& directory);

/// The findings, for verification and for repair.
Report report_of(const Survey& survey);

}  // namespace cmq::log
