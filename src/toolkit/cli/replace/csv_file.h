// cli/replace/csv_file.h: reads a whole table for `cmq send --csv`, as spreadsheets save it.
//
// Separator, header and quoting belong to the file, so only the sender can judge them. Each row
// becomes comma-separated, whatever the file used, so a worker needs to know nothing of the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "api/limits.h"
#include "base/result.h"
#include "cli/input.h"

namespace cmq::cmd {

inline constexpr std::size_t csv_bytes_max = 16u << 20;

struct CsvRules {
    std::optional<std::string> separator{};  // a regular expression
    bool skips_header = false;
    std::size_t row_bytes_max = broker::max_message_bytes.most;
};

struct CsvFile {
    std::deque<InputRecord> rows{};  // without the header and the empty rows
    std::uint64_t empty_rows = 0;    // rows whose cells are all empty; blank lines do not count
};

/// Reads a CSV file from `descriptor` to its end, and checks every row.
/// errors  invalid: a bad separator, or a file too large, malformed or ambiguous; io; timed_out.
Result<CsvFile> read_csv_file(int descriptor, const CsvRules& rules, Deadline deadline);

}  // namespace cmq::cmd
