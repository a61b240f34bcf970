// api/attribute_table.h: describes the attributes (settings) of queues, topics and subscriptions
// as tables, and operates on such tables. The tables themselves are in api/attributes.h.
//
// A table describes two structs: `Values` holds all attributes of one object, and `Changes` holds
// those that a request sets.
//
// The binary format, on disk and between nodes, is versioned. Attributes from format versions up to
// 11 have fixed positions. Newer ones are encoded as a varint count, then that many pairs of a
// varint tag and a value, in ascending order of tags. `Values` omits defaults, and `Changes` omits
// what is not set.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "api/format_version.h"
#include "api/limits.h"
#include "api/refusal.h"
#include "base/fields.h"

namespace cmq::broker {

inline constexpr FormatVersion last_fixed_format{11}, first_tagged_format{12};

/// The unit of a numeric attribute. A `limit` is a count, and a `rate` is messages per hour; on the
/// command line, 0 means unlimited for both.
enum class Unit { seconds, bytes, count, limit, rate };

template <class Values, class Changes>
struct NumberRow {
    std::string_view name;    // the HTTP parameter; capitalized in Tencent Cloud API 3.0
    std::string_view option;  // CLI option, if any; the JSON key is its name without dashes
    std::string_view title;   // the label in `cmq queue show` and the like; may be empty
    std::string_view help;
    Unit unit;
    Range range;
    std::optional<std::int64_t> Changes::*change;
    std::int64_t Values::*value;
    FormatVersion since;  // the format version that introduced the attribute
    unsigned tag;         // identifies the attribute in encodings; never changed or reused
};

/// Describes a boolean setting of a queue, topic or subscription. The setting is false by default.
template <class Values, class Changes>
struct BooleanRow {
    std::string_view name, option, title, help;
    std::optional<bool> Changes::*change;
    bool Values::*value;
    FormatVersion since;
    unsigned tag;
};

/// Whether a text attribute is secret. A secret is stored and replicated, but no answer to a
/// client, output or export contains it. Its command-line option takes a file name.
enum class Secrecy { open, secret };

/// Describes a text attribute, which is empty by default.
template <class Values, class Changes>
struct TextRow {
    std::string_view name, option, title, help;
    std::size_t bytes_max;
    Secrecy secrecy;
    std::optional<std::string_view> Changes::*change;
    std::string Values::*value;
    FormatVersion since;
    unsigned tag;

    /// Returns the name of the API flag that clears the text, as sending "" would be ignored.
    std::string clearing_name() const { return std::string(name) + "Cleared"; }
};

template <class ItsValues, class ItsChanges>
struct AttributeTable {
    using Values = ItsValues;
    using Changes = ItsChanges;

    FormatVersion oldest;  // the oldest disk format version; attributes that old are always encoded
    std::span<const NumberRow<Values, Changes>> numbers;
    std::span<const TextRow<Values, Changes>> texts;
    std::span<const BooleanRow<Values, Changes>> booleans;

    constexpr void for_each(auto visit) const {
        for (const auto& row : numbers) visit(row);
        for (const auto& row : texts) visit(row);
        for (const auto& row : booleans) visit(row);
    }
    constexpr std::size_t size() const { return numbers.size() + texts.size() + booleans.size(); }
    /// Returns the format version that introduced the newest attribute.
    constexpr FormatVersion newest() const {
        auto version = oldest;
        for_each([&version](const auto& row) { version = std::max(version, row.since); });
        return version;
    }
};

constexpr bool is_tagged(const auto& row) { return row.since > last_fixed_format; }

/// Returns whether answers and exports list a boolean attribute. The oldest attributes are always
/// listed, and newer ones only when they are true.
bool is_listed(const auto& row, const auto& values) {
    return row.since <= topic_format || values.*row.value;
}

/// A copy of the attribute table `rows`, sorted by each attribute's numeric id (`tag`). Attributes
/// from format versions up to 11 are encoded in this order, without their ids.
template <const auto& rows>
inline constexpr auto by_tag = [] {
    auto sorted = rows;
    std::sort(sorted.begin(), sorted.end(), [](auto& a, auto& b) { return a.tag < b.tag; });
    return sorted;
}();

/// Applies `changes` to `values`. Stops at the first one out of range, and returns its refusal.
template <class Table>
std::optional<Refusal> change(const Table& table, typename Table::Values& values,
                              const typename Table::Changes& changes) {
    std::optional<Refusal> refusal;
    table.for_each([&](const auto& row) {
        const auto& wanted = changes.*row.change;
        if (refusal || !wanted) return;
        bool is_valid = true;
        if constexpr (requires { row.range; }) is_valid = row.range.takes(*wanted);
        if constexpr (requires { row.bytes_max; }) is_valid = wanted->size() <= row.bytes_max;
        if (is_valid) {
            values.*row.value = *wanted;
        } else {
            refusal = Refusal{Reason::out_of_range, std::string(row.name)};
        }
    });
    return refusal;
}

template <class Table>
bool names_any(const Table& table, const typename Table::Changes& changes) {
    bool is_named = false;
    table.for_each([&](const auto& row) { is_named |= (changes.*row.change).has_value(); });
    return is_named;
}

/// Calls `visit(description, value)` for each attribute that is set in `fields`: given, if `fields`
/// is a change request; different from its default, if `fields` holds stored settings.
template <class Table, class Fields>
void for_each_set(const Table& table, const Fields& fields, auto visit) {
    table.for_each([&](const auto& row) {
        if constexpr (std::is_same_v<Fields, typename Table::Changes>) {
            if (const auto& wanted = fields.*row.change) visit(row, *wanted);
        } else {
            static const Fields defaults{};
            if (fields.*row.value != defaults.*row.value) visit(row, fields.*row.value);
        }
    });
}

/// Returns the oldest format version that can encode the attributes that are set in `fields`.
FormatVersion version_in(const auto& table, const auto& fields) {
    auto version = table.oldest;
    for_each_set(table, fields, [&version](const auto& row, const auto&) {
        version = std::max(version, row.since);
    });
    return version;
}

/// Writes the attributes set in `fields` as tag-value pairs. Does nothing if `version` is below 12.
void encode_tagged(const auto& table, const auto& fields, FormatVersion version, Encoder& out) {
    if (version <= last_fixed_format) return;
    std::map<unsigned, std::string> entries;
    for_each_set(table, fields, [&entries](const auto& row, const auto& value) {
        if (is_tagged(row)) entries[row.tag] = encode_fields(value);
    });
    out.varint(entries.size());
    for (const auto& [tag, bytes] : entries) out.varint(tag).raw(bytes);
}

/// Reads attributes, encoded as tag-value pairs, into `fields`, which the caller must pass with
/// default values. Makes `in` fail at a tag that is out of order or unknown in format `version`.
template <class Table, class Fields>
void decode_tagged(const Table& table, Fields& fields, FormatVersion version, Decoder& in) {
    if (version <= last_fixed_format) return;
    std::uint64_t least = 0;
    for (auto count = in.varint(); count > 0 && in.ok(); --count) {
        const auto tag = in.varint();
        bool is_known = false;
        table.for_each([&](const auto& row) {
            if (row.tag != tag || !is_tagged(row) || row.since > version) return;
            is_known = true;
            if constexpr (std::is_same_v<Fields, typename Table::Changes>) {
                FieldReader{in}.implied(fields.*row.change);
            } else {
                FieldReader{in}(fields.*row.value);
            }
        });
        if (!is_known || tag < least) in.fail();
        least = tag + 1;
    }
}

/// Encodes or decodes the attributes that have tags, in a list of fields (base/fields.h).
void tagged_fields(auto& visit, const auto& table, auto& fields, FormatVersion version) {
    if constexpr (reads<decltype(visit)>) {
        decode_tagged(table, fields, version, visit.in);
    } else {
        encode_tagged(table, fields, version, visit.out);
    }
}

// Checks of a table, for static_assert.

/// Returns whether all attributes of `table` differ in tag, API name, option and struct member.
constexpr bool has_distinct_rows(const auto& table) {
    std::size_t matches = 0;
    table.for_each([&](const auto& one) {
        table.for_each([&](const auto& other) {
            bool is_same = one.tag == other.tag || one.name == other.name ||
                           (!one.option.empty() && one.option == other.option);
            if constexpr (std::is_same_v<decltype(one), decltype(other)>)
                is_same = is_same || one.value == other.value || one.change == other.change;
            if (is_same) ++matches;
        });
    });
    return matches == table.size();
}

/// Converts to any type. Used to count a struct's fields by testing how many initializers it takes.
struct AnyField {
    template <class Field>
    operator Field() const;
};

/// Returns the number of fields of an aggregate: the most initialisers that it takes.
template <class Aggregate, class... Fields>
constexpr std::size_t field_count() {
    if constexpr (requires { Aggregate{Fields{}..., AnyField{}}; }) {
        return field_count<Aggregate, Fields..., AnyField>();
    } else {
        return sizeof...(Fields);
    }
}

}  // namespace cmq::broker
