// api/trace_context.h: the W3C trace context of a message
// (https://www.w3.org/TR/trace-context/).
//
// The context travels in the attributes "traceparent" and "tracestate", but does not count as
// message content: tracing adds the context without the sender's knowledge, and changes it with
// every attempt.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/limits.h"

namespace cmq::broker {

inline constexpr std::string_view trace_parent_name = "traceparent";
inline constexpr std::string_view trace_state_name = "tracestate";
inline constexpr std::size_t trace_state_bytes_max = 512;  // the size that W3C says to propagate

/// Returns whether a message attribute is W3C trace context. A malformed traceparent and an
/// oversized tracestate are ordinary attributes.
bool is_trace_context(std::string_view name, std::string_view value);

/// Shortens a W3C tracestate value to trace_state_bytes_max. As the standard requires, it drops
/// whole entries: first those of more than 128 bytes, then the last ones. Returns an empty string
/// if an entry is not printable ASCII.
std::string truncated_trace_state(std::string_view state);

/// Adds W3C traceparent and tracestate (unless empty) to a message without trace context. Never
/// exceeds message_attributes_max attributes.
template <class Text>
void add_trace_context(std::vector<std::pair<Text, Text>>& attributes, const Text& parent,
                       const Text& state) {
    const auto add = [&attributes](std::string_view name, const Text& value) {
        const auto has_name = [name](const auto& attribute) { return attribute.first == name; };
        if (attributes.size() >= message_attributes_max ||
            std::ranges::any_of(attributes, has_name))
            return false;
        attributes.emplace_back(name, value);
        return true;
    };
    if (add(trace_parent_name, parent) && !state.empty()) add(trace_state_name, state);
}

}  // namespace cmq::broker
