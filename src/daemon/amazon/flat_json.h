// amazon/flat_json.h: the parameters of a request as one array of values, in the order of their
// text. Reading JSON into it takes two allocations, where a tree takes several for each value.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "wire/json_text.h"

namespace cmq::amazon {

/// Read-only. Pointers to its values and views of its texts stay valid when it is moved.
class FlatJson {
public:
    /// Objects and arrays that are inside this many others appear empty. No action reads so deep.
    static constexpr std::size_t depth_max = 16;

    /// The members of an object or an array follow it directly. Names may be repeated.
    struct Value {
        Json::value_t type = Json::value_t::null;
        std::uint32_t descendants = 0;
        std::string_view name{};   // of a member of an object
        std::string_view text{};   // of a string
        std::uint64_t number = 0;  // of an unsigned integer; other scalars have only their type

        const Value* first() const { return this + 1; }
        /// Returns the next sibling, which is also where the members end.
        const Value* next() const { return first() + descendants; }
    };

    FlatJson() = default;  // null
    explicit FlatJson(Json tree);
    FlatJson(FlatJson&&) = default;
    FlatJson& operator=(FlatJson&&) = default;
    /// Accepts exactly what Json::parse accepts: JSON in UTF-8.
    static std::optional<FlatJson> parse(std::string_view text);

    const Value& root() const;

private:
    void add(std::string_view name, const Json& value, std::size_t depth);

    std::vector<Value> values_;  // They point into one of the other two members.
    std::vector<char> decoded_;
    std::optional<Json> tree_;
};

}  // namespace cmq::amazon
