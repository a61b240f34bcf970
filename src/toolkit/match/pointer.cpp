#include "match/pointer.h"

#include <re2/re2.h>

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

namespace cmq::expect {
namespace {

/// Returns the member or element that `key` names; null if there is none.
const nlohmann::json* child_named(const nlohmann::json& parent, const std::string& key) {
    if (!parent.is_array()) {
        const auto found = parent.find(key);
        return found == parent.end() ? nullptr : &*found;
    }
    if (key.size() > 1 && key.front() == '0') return nullptr;  // RFC 6901 allows no leading zero.
    std::size_t index = 0;
    const auto* last = key.data() + key.size();
    const auto [end, error] = std::from_chars(key.data(), last, index);
    return error == std::errc{} && end == last && index < parent.size() ? &parent[index] : nullptr;
}

/// A depth-first search. It recurses no deeper than the JSON is nested.
struct PathSearch {
    std::span<const std::string> keys;
    const std::function<bool(const PathEnd&)>& visit;
    std::vector<std::string> path{};

    bool from(const nlohmann::json& value) {
        if (path.size() == keys.size()) return visit({value, path, true, false});
        const auto& key = keys[path.size()];
        if (key != wildcard) {
            const auto* child = child_named(value, key);
            return child ? through(key, *child) : visit({value, path, false, false});
        }
        if (!value.is_structured() || value.empty())
            return visit({value, path, false, value.is_structured()});
        for (const auto& child : value.items())
            if (through(child.key(), child.value())) return true;
        return false;
    }

    bool through(const std::string& key, const nlohmann::json& child) {
        path.push_back(key);
        const bool is_found = from(child);
        path.pop_back();
        return is_found;
    }
};

}  // namespace

bool has_wildcard(std::string_view pointer) {
    return pointer.ends_with("/*") || pointer.find("/*/") != std::string_view::npos;
}

std::optional<std::string> without_brackets(std::string_view pointer) {
    static const re2::RE2 index(R"(/?\[(\d+)\])"), any(R"(/?\[\*?\])");
    std::string meant(pointer);
    re2::RE2::GlobalReplace(&meant, index, R"(/\1)");
    re2::RE2::GlobalReplace(&meant, any, "/*");
    if (meant == pointer) return std::nullopt;
    return meant;
}

std::vector<std::string> pointer_keys(std::string_view pointer) {
    std::vector<std::string> keys;
    for (nlohmann::json::json_pointer rest{std::string(pointer)}; !rest.empty(); rest.pop_back())
        keys.push_back(rest.back());
    std::ranges::reverse(keys);
    return keys;
}

std::string pointer_of(std::span<const std::string> keys) {
    nlohmann::json::json_pointer pointer;
    for (const auto& key : keys) pointer.push_back(key);
    return pointer.to_string();
}

bool any_path(const nlohmann::json& root, std::span<const std::string> keys,
              const std::function<bool(const PathEnd&)>& visit) {
    return PathSearch{keys, visit}.from(root);
}

}  // namespace cmq::expect
