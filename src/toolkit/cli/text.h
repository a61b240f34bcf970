// cli/text.h: text for people and for shells: quotes, lists, lines that fit, "did you mean".
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::cmd {

using Words = std::vector<std::string>;

std::string in_quotes(std::string_view text);
std::string joined(const Words& words, std::string_view between);
std::string upper(std::string_view text);  // ASCII letters
/// Replaces the middle of a text of more than `width` characters: the ends tell names apart.
std::string shortened(const std::string& text, std::size_t width);

inline constexpr std::size_t line_width = 80;

/// Wraps `text` to lines of line_width, a longer word excepted. Every line but the first begins
/// with `indent` blanks; the caller has already written that many columns of the first one. Empty
/// lines separate paragraphs and are kept, other line breaks count as blanks. Adds none at the end.
std::string wrapped(std::string_view text, std::size_t indent);

/// Returns the candidate that `word` most likely stands for: the shortest one that begins with it,
/// else the one with the fewest typing errors. Returns nothing when none is close.
std::optional<std::string> nearest(std::string_view word, const Words& candidates);

}  // namespace cmq::cmd
