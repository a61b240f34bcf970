#include "cli/replace/csv_file.h"

#include <re2/re2.h>

#include <algorithm>
#include <functional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/text_input.h"
#include "cli/replace/columns.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

tl::unexpected<Error> fail_at_line(std::uint64_t line, const std::string& why) {
    return fail(Code::invalid, "line " + std::to_string(line) + ": " + why);
}

Status check_csv_text(std::string_view text) {
    const auto line_at = [text](std::size_t at) {
        return static_cast<std::uint64_t>(std::ranges::count(text.substr(0, at), '\n')) + 1;
    };
    if (const auto at = text.find('\0'); at != text.npos)
        return fail_at_line(line_at(at), "a NUL byte is not text; save a workbook as CSV UTF-8");
    if (const auto at = find_invalid_utf8(text))
        return fail_at_line(line_at(*at), std::string(not_utf8_message()));
    return {};
}

/// A table as one separator splits it.
struct SplitTable {
    CsvFile file{};
    std::vector<std::string> first{};  // the cells of the first row that is not empty
    std::uint64_t first_line = 0;
    std::size_t unnamed = 0;  // the index of a column that has a value, but none in `first`
    bool has_separator = false;
};

Status add_row(SplitTable& table, const ScannedRow& row, std::uint64_t line,
               const CsvRules& rules) {
    static const RE2 letter_or_digit(R"([\pL\pN])");
    if (trimmed(row.text).empty()) return {};
    table.has_separator |= row.cells.size() > 1;
    if (are_all_empty(row.cells)) {
        ++table.file.empty_rows;
        if (!RE2::PartialMatch(std::string(row.text), letter_or_digit)) return {};
        return fail_at_line(line,
                            "--colsep matches all of the row's text; it is a regular "
                            "expression, so write a dot as '\\.'");
    }
    if (table.first.empty()) {
        table.first = row.cells;
        table.first_line = line;
        if (rules.skips_header) return {};
    }
    if (row.cells.size() != table.first.size())
        return fail_at_line(line, "the row has " + counted(row.cells.size(), "column") +
                                      ", but line " + std::to_string(table.first_line) + " has " +
                                      std::to_string(table.first.size()) +
                                      "; remove any title or text around the table, check the "
                                      "quotes, or name the separator with --colsep");
    for (std::size_t at = 1; at < row.cells.size(); ++at)
        if (table.first[at].empty() && !row.cells[at].empty()) table.unnamed = at;
    table.file.rows.push_back({csv_row_of(row.cells), line});
    return {};
}

Result<SplitTable> split_table(std::string_view text, const RE2& separator, const CsvRules& rules) {
    SplitTable table;
    for (std::uint64_t line = 1; !text.empty();) {
        // Files that were joined have a byte order mark at the start of later lines, too.
        if (text.starts_with(utf8_bom)) text.remove_prefix(utf8_bom.size());
        const auto row = scan_row(text, separator, RowSyntax::csv_table, rules.row_bytes_max);
        if (!row) return fail_at_line(line, row.error().message);
        CMQ_TRY(add_row(table, *row, line, rules));
        line += static_cast<std::uint64_t>(std::ranges::count(row->text, '\n')) + 1;
        text.remove_prefix(std::min(row->text.size() + 1, text.size()));
    }
    return table;
}

/// Splits at the one usual separator that gives every row the same two or more cells. If none does,
/// the error is that of the most frequent one, which the table's author most likely meant.
Result<SplitTable> split_at_usual_separator(std::string_view text, const CsvRules& rules) {
    std::vector<std::pair<char, std::string>> usual{
        {',', ","}, {';', ";"}, {'\t', "\\t"}, {'|', "\\|"}};
    std::ranges::stable_sort(usual, std::greater{}, [text](const auto& one) {
        return std::ranges::count(text, one.first);
    });
    std::vector<std::string> fitting;
    Result<SplitTable> chosen = SplitTable{};
    for (const auto& [character, pattern] : usual) {
        if (character != ',' && text.find(character) == text.npos) continue;
        auto table = split_table(text, pattern, rules);
        if (table && table->has_separator && table->first.size() == 1)
            table = fail_at_line(table->first_line, "only empty rows are split; give --colsep");
        const bool fits = table && table->has_separator;
        if (fits) fitting.push_back("--colsep '" + pattern + '\'');
        if (fits || (fitting.empty() && chosen)) chosen = std::move(table);
    }
    if (fitting.size() < 2) return chosen;
    return fail_at_line(std::max<std::uint64_t>(chosen->first_line, 1),
                        "several separators fit every row; give " + joined(fitting, " or "));
}

Result<CsvFile> parse_csv_file(std::string_view bytes, const CsvRules& rules) {
    static const RE2 excel_separator(R"re(\A(\s*)"?sep=([^"\n])"?(?m:$))re");
    auto text = with_lf_line_ends(decode_text(bytes));
    CMQ_TRY(check_csv_text(text));
    auto separator = rules.separator;
    // Excel takes the separator from a first line such as "sep=;".
    if (std::string named; RE2::PartialMatch(text, excel_separator, nullptr, &named)) {
        separator = separator.value_or(RE2::QuoteMeta(named));
        RE2::Replace(&text, excel_separator, "\\1");
    }
    auto table = CMQ_TRY(separator ? split_table(text, *separator, rules)
                                   : split_at_usual_separator(text, rules));
    // The first column needs no name, as in a table that numbers its rows.
    if (rules.skips_header && table.unnamed > 0)
        return fail_at_line(table.first_line,
                            "column " + std::to_string(table.unnamed + 1) +
                                " has no name, so --skip-header may skip only a title; "
                                "remove the rows above the header, or name the column");
    for (const auto& [row, line] : table.file.rows)  // Quotes may have made a row larger.
        if (row.size() > rules.row_bytes_max)
            return fail_at_line(line, fail_for_row_size(rules.row_bytes_max).value().message);
    return std::move(table.file);
}

}  // namespace

Result<CsvFile> read_csv_file(int descriptor, const CsvRules& rules, Deadline deadline) {
    if (rules.separator) CMQ_TRY(check_column_separator(*rules.separator));
    const auto bytes = CMQ_TRY(read_all(descriptor, csv_bytes_max, deadline, "--csv"));
    auto file = parse_csv_file(bytes, rules);
    if (!file) file.error().message.insert(0, name_of_input(descriptor) + ", ");
    return file;
}

}  // namespace cmq::cmd
