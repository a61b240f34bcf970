// cli/replace/columns.h: splits a row into columns and joins them, for --colsep and --csv.
#pragma once

#include <re2/re2.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

enum class RowSyntax : std::uint8_t {
    plain,     // The text is one row. Quotes are text, but no cell may look like quoted CSV.
    exact,     // The text is one row. Quotes are text.
    csv_body,  // The text is one row of RFC 4180.
    csv_table  // A newline outside quotes ends the row. A quote counts only at a cell's start.
};

struct ScannedRow {
    std::vector<std::string> cells{};
    std::string_view text{};  // without the newline that ends the row
};

/// Fails with `invalid` if `separator` is not a regular expression, or matches the empty string.
Status check_column_separator(const std::string& separator);

/// Splits the first row of `text`, and trims white space from each cell, except inside CSV quotes.
/// errors  invalid: an empty match of the separator, a misplaced quote, or more than `bytes_max`.
Result<ScannedRow> scan_row(std::string_view text, const RE2& separator, RowSyntax syntax,
                            std::size_t bytes_max = std::string_view::npos);
tl::unexpected<Error> fail_for_row_size(std::size_t bytes_max);

/// Returns a row of CSV that `scan_row` splits at commas into the same `columns`.
std::string csv_row_of(const std::vector<std::string>& columns);

bool are_all_empty(const std::vector<std::string>& columns);

}  // namespace cmq::cmd
