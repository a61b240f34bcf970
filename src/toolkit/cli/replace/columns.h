// cli/replace/columns.h: splits the body of a job into columns, for --colsep and --csv.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

enum class CellQuotes : std::uint8_t { literal, csv };  // csv: as in RFC 4180

/// Removes the white space around each column, except inside the quotes of CSV.
///
/// separator  a valid regular expression.
/// errors     invalid: the separator matches the empty string, or a quote is misplaced.
Result<std::vector<std::string>> split_columns(std::string_view row, const std::string& separator,
                                               CellQuotes quotes);

}  // namespace cmq::cmd
