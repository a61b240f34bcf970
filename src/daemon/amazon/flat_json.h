// amazon/flat_json.h: stores the JSON parameters of a request as one array of values, in document
// order. Parsing takes two allocations in all, whereas a tree takes several per value.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "wire/json_text.h"

namespace cmq::amazon {

/// A read-only JSON document in one array. Moving it keeps pointers and views into it valid.
class FlatJson {
public:
    /// Objects and arrays nested deeper than this limit appear empty. No API call nests so deep.
    static constexpr std::size_t depth_max = 16;

    /// One JSON value. In the document's array, its children come right after it. Keys may repeat.
    struct Value {
        Json::value_t type = Json::value_t::null;
        std::uint32_t descendants = 0;
        std::string_view name{};   // the key, if this value is a member of an object
        std::string_view text{};   // the content, if this value is a string
        std::uint64_t number = 0;  // set only for unsigned integers; other scalars keep no value

        const Value* first() const { return this + 1; }
        /// Returns the next sibling's position, which is just past this value's descendants.
        const Value* next() const { return first() + descendants; }
    };

    FlatJson() = default;  // a document that holds JSON null
    explicit FlatJson(Json tree);
    FlatJson(FlatJson&&) = default;
    FlatJson& operator=(FlatJson&&) = default;
    /// Parses UTF-8 JSON; returns nothing for exactly the texts that Json::parse rejects.
    static std::optional<FlatJson> parse(std::string_view text);

    const Value& root() const;

private:
    void add(std::string_view name, const Json& value, std::size_t depth);

    std::vector<Value> values_;  // their strings point into `decoded_` or `tree_`
    std::vector<char> decoded_;
    std::optional<Json> tree_;
};

}  // namespace cmq::amazon
