// support/text.h: searches in the output of commands, and makes input for them.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace cmq::support {

bool has(const std::string& text, std::string_view part);

/// Returns how often `part` occurs in `text`, overlapping occurrences included.
std::size_t count(const std::string& text, std::string_view part);

/// Returns the lines "1\n" to "<last>\n".
std::string numbered_lines(int last);

}  // namespace cmq::support
