// cli/print.h: results as tables, plain lines, JSON or by a template.
//
// JSON has a fixed order of keys and a version; times are RFC 3339 UTC everywhere.
#pragma once

#include <chrono>
#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/text.h"
#include "cli/arguments.h"

namespace cmq::cmd {

inline constexpr int output_version = 1;

/// Dropped messages by reason. A table gives the reasons in words.
using NamedCounts = std::vector<std::pair<std::string, std::uint64_t>>;

/// std::monostate is null in JSON and a dash in a table. Durations are whole seconds in JSON.
using Value = std::variant<std::monostate, std::string, std::uint64_t, std::int64_t, bool, Stamp,
                           std::chrono::seconds, std::vector<std::string>, Pairs, NamedCounts>;

/// Returns std::monostate for an empty text or list, and for a time that is missing.
template <class Known>
Value or_none(const Known& known) {
    return known.empty() ? Value{} : Value{known};
}
inline Value or_none(const std::optional<Stamp>& time) { return time ? Value{*time} : Value{}; }

struct Column {
    std::string key;         // in JSON; empty: for people only
    std::string title;       // in a table; empty: for programs only
    std::size_t width = 0;   // of the values, for tables printed line by line; 0: unknown
    bool is_detail = false;  // on a terminal only with `-o wide`
    bool is_id = false;      // people copy it, so a narrow terminal does not shorten it
};
struct Table {
    std::string name;  // of the list in JSON
    std::vector<Column> columns;
    std::vector<std::vector<Value>> rows;
    std::size_t plain_columns = 1;  // plain lines have only the first ones, separated by tabs
};
void print(std::ostream& out, const Table& table, const Form& form);

/// One thing: "key  value" lines, or one JSON object.
struct Record {
    std::vector<std::pair<Column, Value>> fields;
};
void print(std::ostream& out, const Record& record, const Form& form);
/// The same, but table and plain output is just `sentence`.
void print(std::ostream& out, const std::string& sentence, const Record& record, const Form& form);

/// For templates.
std::vector<std::string> keys_of(const Record& record);
std::vector<std::string> keys_of(const std::vector<Column>& columns);
/// Adds no end of line. For a terminal, control characters in the values are escaped.
std::string filled(const Template& pattern, const Record& record, Reader reader);

/// One JSON object on one line, for streams; with a version when it stands alone.
enum class Standing { alone, in_list };
std::string json_line(const Record& record, Standing standing);

// Results that are a tree of JSON.
/// "sent", "send.p99_ms": the keys of all values that are not objects.
std::vector<std::string> keys_of(const nlohmann::ordered_json& object);
/// By form.pattern, else as JSON.
void print(std::ostream& out, const nlohmann::ordered_json& object, const Form& form);

std::string to_text(const Value& value);
std::string to_table_text(const Value& value);  // leaves out the fraction of whole seconds
/// Returns a client's address: in words for a table, and as the API gives it for programs.
std::string client_address(const std::string& address, Format format);

}  // namespace cmq::cmd
