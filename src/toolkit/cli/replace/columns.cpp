#include "cli/replace/columns.h"

#include <re2/re2.h>

#include <algorithm>
#include <utility>

namespace cmq::cmd {
namespace {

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
    constexpr auto padding = " \t\n\f\r";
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

Result<std::vector<std::string>> split_columns(std::string_view row, const std::string& separator,
                                               CellQuotes quotes) {
    static const RE2 doubled(R"("")", RE2::Latin1);
    const RE2 pattern(separator);
    std::vector<std::string> columns;
    const auto refuse = [&columns](const char* why) {
        return fail(Code::invalid, "column " + std::to_string(columns.size() + 1) + ' ' + why);
    };
    for (std::size_t from = 0; from != row.npos;) {
        auto piece = CMQ_TRY(piece_of_row(row, from, pattern));
        std::string cell(piece.text);
        if (quotes == CellQuotes::csv && cell.find('"') != cell.npos) {
            // This may be the last line of a cell that `send --lines` has cut in two.
            if (!cell.starts_with('"'))
                return refuse("has a quote, but is not quoted; check the row and --colsep");
            const auto begin = row.find('"', from) + 1, end = closing_quote_of_cell(row, begin);
            if (end == row.npos)
                return refuse("has no closing quote; send rows that have line breaks with --null");
            piece = CMQ_TRY(piece_of_row(row, end + 1, pattern));
            if (!piece.text.empty())
                return refuse("has text after its closing quote; check the row and --colsep");
            cell = row.substr(begin, end - begin);
            RE2::GlobalReplace(&cell, doubled, "\"");
        }
        columns.push_back(std::move(cell));
        from = piece.next;
    }
    return columns;
}

}  // namespace cmq::cmd
