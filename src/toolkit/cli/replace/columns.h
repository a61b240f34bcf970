// cli/replace/columns.h: splits a row into columns and joins them, for --colsep and --csv.
#pragma once

#include <re2/re2.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

enum class CellQuotes : std::uint8_t { literal, csv };  // csv: as in RFC 4180

/// Fails with `invalid` if `separator` is not a regular expression, or matches the empty string.
Status check_column_separator(const std::string& separator);

/// Splits `row` at `separator`, and trims white space from each column, except inside CSV quotes.
///
/// errors  invalid: the separator matches the empty string, or a quote is misplaced.
Result<std::vector<std::string>> split_columns(std::string_view row, const RE2& separator,
                                               CellQuotes quotes);

/// Returns a row of CSV that `split_columns` splits at commas into the same `columns`.
std::string csv_row_of(const std::vector<std::string>& columns);

bool are_all_empty(const std::vector<std::string>& columns);

}  // namespace cmq::cmd
