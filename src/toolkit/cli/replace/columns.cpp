#include "cli/replace/columns.h"

#include <algorithm>
#include <utility>

namespace cmq::cmd {
namespace {

constexpr auto padding = " \t\n\f\r";

/// The text up to a separator, without the white space around it.
struct RowPiece {
    std::string_view text;
    std::size_t next = std::string_view::npos;  // after the separator; npos: the row has ended
};

Result<RowPiece> piece_of_row(std::string_view row, std::size_t from, const RE2& separator) {
    RowPiece piece{row.substr(from)};
    if (re2::StringPiece found;
        separator.Match({row.data(), row.size()}, from, row.size(), RE2::UNANCHORED, &found, 1)) {
        if (found.empty()) return fail(Code::invalid, "--colsep matches the empty string");
        piece.text = {row.data() + from, found.data()};
        piece.next = from + piece.text.size() + found.size();
    }
    piece.text = piece.text.substr(0, piece.text.find_last_not_of(padding) + 1);
    piece.text.remove_prefix(std::min(piece.text.find_first_not_of(padding), piece.text.size()));
    return piece;
}

/// Returns npos if the cell whose text begins at `from` is not closed.
std::size_t closing_quote_of_cell(std::string_view row, std::size_t from) {
    auto at = row.find('"', from);
    while (at != row.npos && row.substr(at, 2) == R"("")") at = row.find('"', at + 2);
    return at;
}

}  // namespace

Status check_column_separator(const std::string& separator) {
    const RE2 pattern(separator, RE2::Quiet);
    if (pattern.ok() && piece_of_row("", 0, pattern)) return {};
    return fail(Code::invalid,
                R"(--colsep takes a regular expression such as '\t' or '\|': )" +
                    (pattern.ok() ? "this one matches the empty string" : pattern.error()));
}

Result<std::vector<std::string>> split_columns(std::string_view row, const RE2& separator,
                                               CellQuotes quotes) {
    static const RE2 doubled(R"("")", RE2::Latin1);
    std::vector<std::string> columns;
    const auto refuse = [&columns](const char* why) {
        return fail(Code::invalid, "column " + std::to_string(columns.size() + 1) + ' ' + why);
    };
    for (std::size_t from = 0; from != row.npos;) {
        auto piece = CMQ_TRY(piece_of_row(row, from, separator));
        std::string cell(piece.text);
        if (quotes == CellQuotes::csv && cell.find('"') != cell.npos) {
            // This may be the last line of a cell that `send --lines` has cut in two.
            if (!cell.starts_with('"')) return refuse("has a quote, but is not quoted");
            const auto begin = row.find('"', from) + 1, end = closing_quote_of_cell(row, begin);
            if (end == row.npos) return refuse("has no closing quote");
            piece = CMQ_TRY(piece_of_row(row, end + 1, separator));
            if (!piece.text.empty()) return refuse("has text after its closing quote");
            cell = row.substr(begin, end - begin);
            RE2::GlobalReplace(&cell, doubled, "\"");
        }
        columns.push_back(std::move(cell));
        from = piece.next;
    }
    return columns;
}

std::string csv_row_of(const std::vector<std::string>& columns) {
    static const RE2 needs_quotes(R"([",;|\t\n]|^\s|\s$)", RE2::Latin1);
    std::string row;
    for (const auto& cell : columns) {
        // Quotes around the other usual separators tell a worker that those are text.
        const auto* quote = RE2::PartialMatch(cell, needs_quotes) ? "\"" : "";
        row += quote;
        for (const char c : cell) row.append(c == '"' ? 2 : 1, c);
        row.append(quote).append(",");
    }
    return row.substr(0, row.size() - 1);
}

bool are_all_empty(const std::vector<std::string>& columns) {
    return std::ranges::all_of(columns, [](const auto& one) { return one.empty(); });
}

}  // namespace cmq::cmd
