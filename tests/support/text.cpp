#include "tests/support/text.h"

namespace cmq::support {

bool has(const std::string& text, std::string_view part) { return text.find(part) != text.npos; }

std::size_t count(const std::string& text, std::string_view part) {
    std::size_t found = 0;
    for (auto at = text.find(part); at != text.npos; at = text.find(part, at + 1)) ++found;
    return found;
}

std::string numbered_lines(int last) {
    std::string lines;
    for (int number = 1; number <= last; ++number) lines += std::to_string(number) + '\n';
    return lines;
}

}  // namespace cmq::support
