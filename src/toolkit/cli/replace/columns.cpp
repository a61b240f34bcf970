#include "cli/replace/columns.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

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
    if (separator == ".")
        return fail(Code::invalid, R"(--colsep takes a regular expression; for a dot, write '\.')");
    if (pattern.ok() && piece_of_row("", 0, pattern)) return {};
    return fail(Code::invalid,
                R"(--colsep takes a regular expression such as '\t' or '\|': )" +
                    (pattern.ok() ? "this one matches the empty string" : pattern.error()));
}

Result<ScannedRow> scan_row(std::string_view text, const RE2& separator, RowSyntax syntax,
                            std::size_t bytes_max) {
    static const RE2 doubled(R"("")", RE2::Latin1);
    const auto through_line = [&](std::size_t at) {
        return syntax == RowSyntax::csv_table ? text.substr(0, text.find('\n', at)) : text;
    };
    const bool is_csv = syntax == RowSyntax::csv_body || syntax == RowSyntax::csv_table;
    ScannedRow row{.text = through_line(0)};
    const auto refuse = [&row](const char* why) {
        return fail(Code::invalid, "column " + std::to_string(row.cells.size() + 1) + ' ' + why);
    };
    for (std::size_t from = 0; from != text.npos;) {
        if (row.text.size() > bytes_max) return fail_for_row_size(bytes_max);
        auto piece = CMQ_TRY(piece_of_row(row.text, from, separator));
        std::string cell(piece.text);
        if (is_csv && cell.starts_with('"')) {
            const auto begin = text.find('"', from) + 1, end = closing_quote_of_cell(text, begin);
            if (end == text.npos) return refuse("has no closing quote");
            if (end > row.text.size()) row.text = through_line(end);
            piece = CMQ_TRY(piece_of_row(row.text, end + 1, separator));
            if (!piece.text.empty()) return refuse("has text after its closing quote");
            cell = text.substr(begin, end - begin);
            RE2::GlobalReplace(&cell, doubled, "\"");
        } else if (syntax == RowSyntax::csv_body && cell.find('"') != cell.npos) {
            // This may be the last line of a cell that `send --lines` has cut in two.
            return refuse("has a quote, but is not quoted");
        } else if (syntax == RowSyntax::plain && cell.starts_with('"') &&
                   closing_quote_of_cell(cell, 1) >= cell.size() - 1) {
            // The quote is either never closed, or closed by the cell's last character.
            return refuse("is quoted; to read CSV, add --csv; to keep the quotes, add --exact");
        }
        row.cells.push_back(std::move(cell));
        from = piece.next;
    }
    return row;
}

tl::unexpected<Error> fail_for_row_size(std::size_t bytes_max) {
    return fail(Code::invalid, "the row is larger than the queue's --max-message-size, " +
                                   rounded_size(bytes_max));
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
