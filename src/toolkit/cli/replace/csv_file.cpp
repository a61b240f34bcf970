#include "cli/replace/csv_file.h"

#include <re2/re2.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/text_input.h"
#include "cli/print.h"
#include "cli/replace/columns.h"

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

/// Returns the size of `text` if `wanted` is not there.
std::size_t find_outside_quotes(std::string_view text, char wanted) {
    std::size_t at = 0;
    for (bool is_quoted = false; at < text.size() && (is_quoted || text[at] != wanted); ++at)
        if (text[at] == '"') is_quoted = !is_quoted;
    return at;
}

/// Cuts `text` at the line ends outside quotes, and leaves out blank lines.
std::deque<InputRecord> csv_records(std::string_view text) {
    std::deque<InputRecord> records;
    for (std::uint64_t line = 1; !text.empty();) {
        const auto record = text.substr(0, find_outside_quotes(text, '\n'));
        // Files that were joined have a byte order mark at the start of later lines, too.
        if (const auto bare = bare_value(record); !trimmed(bare).empty())
            records.push_back({std::string(bare), line});
        line += static_cast<std::uint64_t>(std::ranges::count(record, '\n')) + 1;
        text.remove_prefix(std::min(record.size() + 1, text.size()));
    }
    return records;
}

/// Returns a comma, unless another separator is as likely: every record has it, or none has a
/// comma.
Result<std::string> default_separator(const std::deque<InputRecord>& records) {
    const auto having = [](char separator) {
        return [separator](const InputRecord& one) {
            return find_outside_quotes(one.text, separator) < one.text.size();
        };
    };
    const bool has_commas = std::ranges::any_of(records, having(','));
    for (const auto& [other, option] : {std::pair{';', "';'"}, {'\t', "'\\t'"}, {'|', "'\\|'"}}) {
        const auto first = std::ranges::find_if(records, having(other));
        if (first != records.end() && (!has_commas || std::ranges::all_of(records, having(other))))
            return fail_at_line(first->line, "the separator may not be a comma; give --colsep " +
                                                 std::string(option) + " or --colsep ,");
    }
    return ",";
}

/// Refuses a `header` that may be a title above the real one, which would then run as a job. The
/// first column needs no name, as in a table that numbers its rows.
Status check_header(const std::vector<std::string>& header, std::uint64_t line,
                    const std::vector<std::string>& next) {
    for (std::size_t at = 1; at < header.size(); ++at)
        if (header[at].empty() && !next[at].empty())
            return fail_at_line(line, "column " + std::to_string(at + 1) +
                                          " has no name, so --skip-header may skip only a title; "
                                          "remove the rows above the header, or name the column");
    return {};
}

Result<CsvFile> csv_file_of(const std::deque<InputRecord>& records, const RE2& separator,
                            const CsvRules& rules) {
    static const RE2 letter_or_digit(R"([\pL\pN])");
    CsvFile file;
    std::vector<std::string> first;
    std::uint64_t first_line = 0;
    for (const auto& [text, line] : records) {
        const auto cells = split_columns(text, separator, CellQuotes::csv);
        if (!cells)
            return fail_at_line(line, cells.error().message + "; check the quotes and --colsep");
        if (are_all_empty(*cells)) {
            if (RE2::PartialMatch(text, letter_or_digit))
                return fail_at_line(line,
                                    "--colsep matches all of the row's text; it is a regular "
                                    "expression, so write a dot as '\\.'");
            ++file.empty_rows;
            continue;
        }
        if (first.empty()) {
            first = *cells;
            first_line = line;
            if (rules.skips_header) continue;
        }
        if (cells->size() != first.size())
            return fail_at_line(
                line, "the row has " + counted(cells->size(), "column") + ", but line " +
                          std::to_string(first_line) + " has " + std::to_string(first.size()) +
                          "; check the quotes and --colsep, and remove any text around the table");
        if (rules.skips_header && file.rows.empty())
            CMQ_TRY(check_header(first, first_line, *cells));
        file.rows.push_back({csv_row_of(*cells), line});
        if (file.rows.back().text.size() > rules.row_bytes_max)
            return fail_at_line(line, "the row is larger than the queue's --max-message-size, " +
                                          rounded_size(rules.row_bytes_max));
    }
    if (first.size() == 1 && rules.separator.value_or(",") != ",")
        return fail_at_line(first_line,
                            "--colsep splits no row; for tabs, give --colsep '\\t', and for a "
                            "single column, --colsep ,");
    return file;
}

Result<CsvFile> parse_csv_file(std::string_view bytes, const CsvRules& rules) {
    const auto text = with_lf_line_ends(decode_text(bytes));
    CMQ_TRY(check_csv_text(text));
    auto records = csv_records(text);
    auto separator = rules.separator;
    // Excel takes the separator from a first line such as "sep=;".
    if (std::string named;
        !records.empty() && RE2::FullMatch(records[0].text, R"re("?sep=([^"])"?)re", &named)) {
        separator = separator.value_or(RE2::QuoteMeta(named));
        records.pop_front();
    }
    if (!separator) separator = CMQ_TRY(default_separator(records));
    return csv_file_of(records, *separator, rules);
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
