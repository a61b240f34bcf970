#include "cli/text.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace cmq::cmd {
namespace {

constexpr std::string_view gap = "\n\n";  // between paragraphs

std::string wrapped_paragraph(std::string_view text, std::size_t indent) {
    std::string out;
    auto column = indent;
    while (!text.empty()) {
        const auto end = std::min(text.find_first_of(" \n"), text.size());
        const auto word = text.substr(0, end);
        text.remove_prefix(std::min(end + 1, text.size()));
        if (word.empty()) continue;
        const bool fits = column + 1 + word.size() <= line_width;
        if (!out.empty()) out += fits ? " " : '\n' + std::string(indent, ' ');
        column = out.empty() || !fits ? indent + word.size() : column + 1 + word.size();
        out += word;
    }
    return out;
}

/// The edit distance: insertions, deletions, changes, and swaps of neighbouring letters.
std::size_t distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> before, row(b.size() + 1), last;
    for (std::size_t j = 0; j <= b.size(); ++j) row[j] = j;
    for (std::size_t i = 1; i <= a.size(); ++i) {
        before = std::exchange(last, row);
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const std::size_t change = a[i - 1] == b[j - 1] ? 0 : 1;
            row[j] = std::min({last[j] + 1, row[j - 1] + 1, last[j - 1] + change});
            const bool swapped = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
            if (swapped) row[j] = std::min(row[j], before[j - 2] + 1);
        }
    }
    return row[b.size()];
}

/// One typing error in three letters; with more it is another word. Leading dashes do not count.
std::size_t errors_max(std::string_view word) {
    const auto first = std::min(word.find_first_not_of('-'), word.size());
    return std::max<std::size_t>((word.size() - first) / 3, 1);
}

/// `ord` stands for `orders`. A word of nothing but dashes would match every option.
std::optional<std::string> shortest_that_begins_with(std::string_view small,
                                                     const std::vector<std::string>& candidates) {
    if (small.find_first_not_of('-') == std::string_view::npos) return {};
    std::optional<std::string> best;
    for (const auto& candidate : candidates)
        if (candidate.size() > small.size() && lower(candidate).starts_with(small) &&
            (!best || candidate.size() < best->size()))
            best = candidate;
    return best;
}

}  // namespace

std::string in_quotes(std::string_view text) { return '"' + std::string(text) + '"'; }

std::string joined(const Words& words, std::string_view between) {
    std::string text;
    for (const auto& word : words) text.append(text.empty() ? "" : between).append(word);
    return text;
}

std::string upper(std::string_view text) {
    std::string out(text);
    for (auto& c : out)
        if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    return out;
}

std::string shortened(const std::string& text, std::size_t width) {
    constexpr std::string_view dots = "..";
    std::vector<std::size_t> starts;  // of the characters, and the end
    for (std::size_t at = 0; at < text.size(); ++at)
        if ((static_cast<unsigned char>(text[at]) & 0xc0) != 0x80) starts.push_back(at);
    const auto size = starts.size();
    starts.push_back(text.size());
    if (size <= width || width <= dots.size()) return text.substr(0, starts[std::min(size, width)]);
    const auto kept = width - dots.size();
    return text.substr(0, starts[kept - kept / 2]).append(dots) +
           text.substr(starts[size - kept / 2]);
}

std::string wrapped(std::string_view text, std::size_t indent) {
    const auto end = text.find(gap);
    if (end == text.npos) return wrapped_paragraph(text, indent);
    return wrapped_paragraph(text.substr(0, end), indent) + std::string(gap) +
           std::string(indent, ' ') + wrapped(text.substr(end + gap.size()), indent);
}

std::optional<std::string> nearest(std::string_view word, const Words& candidates) {
    const auto small = lower(word.substr(0, 100));
    if (auto begun = shortest_that_begins_with(small, candidates)) return begun;
    std::optional<std::string> best;
    auto best_distance = errors_max(small);
    for (const auto& candidate : candidates) {
        const auto away = distance(small, lower(candidate));
        if (candidate == word || away > best_distance) continue;
        if (best && away == best_distance) continue;
        best = candidate;
        best_distance = away;
    }
    return best;
}

}  // namespace cmq::cmd
