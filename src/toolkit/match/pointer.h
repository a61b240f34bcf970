// match/pointer.h: JSON pointers (RFC 6901) in which the key `*` is a wildcard. It stands for any
// element of a list and any member of an object: /items/*/qty.
#pragma once

#include <functional>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::expect {

inline constexpr std::string_view wildcard = "*";

/// Whether one of the pointer's keys is `*`. In /a*b the star is an ordinary character.
bool has_wildcard(std::string_view pointer);

/// Returns /items/0/qty for /items[0]/qty, and /items/*/qty for /items[*]/qty or /items[]/qty.
/// Returns nothing if the pointer has no such brackets.
std::optional<std::string> without_brackets(std::string_view pointer);

/// Returns the unescaped keys of a valid pointer.
std::vector<std::string> pointer_keys(std::string_view pointer);

/// Returns the pointer that consists of these keys.
std::string pointer_of(std::span<const std::string> keys);

/// The end of one path along a pointer. It is valid only during the visit.
struct PathEnd {
    const nlohmann::json& value;        // the last value that the path reached
    std::span<const std::string> path;  // the keys that lead to `value`, with wildcards filled in
    bool is_complete;                   // false: `value` lacks the next key, or is no container
    bool is_empty;                      // the next key is a wildcard, and `value` is [] or {}
};

/// Visits the end of each path along `keys` until `visit` returns true, and returns whether it did.
/// It reaches each value at most once, so the time is linear however many wildcards there are.
bool any_path(const nlohmann::json& root, std::span<const std::string> keys,
              const std::function<bool(const PathEnd&)>& visit);

}  // namespace cmq::expect
