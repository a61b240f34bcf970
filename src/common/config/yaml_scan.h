// config/yaml_scan.h: checks YAML text against size limits before it is parsed.
//
// yaml-cpp reads all tokens of a [...] or {...} into memory before it reports the first, at over
// 200 bytes each. So the limits on nesting and on the number of values are checked here first, in
// one pass that allocates nothing. The parser checks them again, exactly.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

namespace cmq::config {

inline constexpr std::size_t yaml_depth_max = 64;
inline constexpr std::size_t yaml_values_max = 500'000;
/// The most text that anchors and aliases may copy. Their values count towards yaml_values_max.
inline constexpr std::size_t yaml_copied_mebibytes_max = 16;

/// The offset in the text of the first problem of each kind; nothing if there is no such problem.
struct YamlScan {
    std::optional<std::size_t> too_deep;    // offset of the first bracket nested too deeply
    std::optional<std::size_t> too_many;    // offset of the first value beyond yaml_values_max
    std::optional<std::size_t> tab_indent;  // offset of the first tab that indents a key or item
};

/// Looks for deep nesting, too many values and tab indents. The lines of `text` must end with LF.
YamlScan scan_yaml(std::string_view text);

}  // namespace cmq::config
