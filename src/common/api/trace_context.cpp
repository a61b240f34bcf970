#include "api/trace_context.h"

#include <algorithm>

#include "base/text.h"

namespace cmq::broker {

bool is_trace_context(std::string_view name, std::string_view value) {
    if (name == trace_parent_name) return is_trace_parent(value);
    return name == trace_state_name && value.size() <= trace_state_bytes_max;
}

std::string truncated_trace_state(std::string_view state) {
    constexpr std::size_t long_entry_bytes = 128;
    const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
    const bool is_too_long = state.size() > trace_state_bytes_max;
    std::string kept;
    while (!state.empty()) {
        const auto end = std::min(state.find(','), state.size());
        const auto entry = trimmed(state.substr(0, end));
        state.remove_prefix(std::min(end + 1, state.size()));
        if (!std::ranges::all_of(entry, is_printable)) return {};
        if (entry.empty() || (is_too_long && entry.size() > long_entry_bytes)) continue;
        const std::string_view comma = kept.empty() ? "" : ",";
        if (kept.size() + comma.size() + entry.size() > trace_state_bytes_max) break;
        kept.append(comma).append(entry);
    }
    return kept;
}

}  // namespace cmq::broker
