#include "cli/print.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <numeric>

#include "api/limits.h"
#include "api/plain_words.h"
#include "base/text.h"
#include "cli/text.h"
#include "config/values.h"
#include "wire/json_text.h"

namespace cmq::cmd {
namespace {

using Json = nlohmann::ordered_json;

struct ToText {
    std::string operator()(std::monostate) const { return "-"; }
    std::string operator()(const std::string& text) const { return printable(text); }
    std::string operator()(std::uint64_t number) const { return std::to_string(number); }
    std::string operator()(std::int64_t number) const { return std::to_string(number); }
    std::string operator()(bool truth) const { return truth ? "true" : "false"; }
    std::string operator()(Stamp stamp) const { return to_rfc3339(stamp); }
    std::string operator()(std::chrono::seconds duration) const {
        return duration.count() == broker::forever ? "forever" : config::format_duration(duration);
    }
    std::string operator()(const std::vector<std::string>& texts) const {
        std::string all;
        for (const auto& text : texts) all += (all.empty() ? "" : ", ") + printable(text);
        return all;
    }
    std::string operator()(const Pairs& pairs) const {
        std::string all;
        for (const auto& [name, value] : pairs)
            all += (all.empty() ? "" : ", ") + printable(name + '=' + value);
        return all;
    }
    std::string operator()(const NamedCounts& counts) const {
        Pairs pairs;
        for (const auto& [name, count] : counts) pairs.emplace_back(name, std::to_string(count));
        return (*this)(pairs);
    }
};

/// Appends values to `out` as JSON, without building a tree.
struct ToJson {
    std::string& out;

    void operator()(const Value* value) const { std::visit(*this, *value); }
    void operator()(std::monostate) const { out += "null"; }
    void operator()(const std::string& text) const {
        if (is_utf8(text)) return amazon::append_json_string(out, text);
        amazon::append_json_string(out, to_utf8_lossy(text));
    }
    void operator()(std::uint64_t number) const { out += std::to_string(number); }
    void operator()(std::int64_t number) const { out += std::to_string(number); }
    void operator()(bool truth) const { out += truth ? "true" : "false"; }
    void operator()(Stamp stamp) const { (*this)(to_rfc3339(stamp)); }
    void operator()(std::chrono::seconds duration) const {
        (*this)(std::int64_t{duration.count()});
    }
    void operator()(const std::vector<std::string>& texts) const {
        out += '[';
        for (const auto& text : texts) {
            if (&text != &texts.front()) out += ',';
            (*this)(text);
        }
        out += ']';
    }
    /// Writes an object. A repeated name keeps its first place and gets its last value.
    template <class Name, class Member>
    void operator()(const std::vector<std::pair<Name, Member>>& members) const {
        out += '{';
        for (auto at = members.begin(); at != members.end(); ++at) {
            const auto has_name = [at](const auto& other) { return other.first == at->first; };
            if (std::any_of(members.begin(), at, has_name)) continue;
            if (at != members.begin()) out += ',';
            amazon::append_json_string(out, at->first);
            out += ':';
            (*this)(std::find_if(members.rbegin(), members.rend(), has_name)->second);
        }
        out += '}';
    }
};

/// JSON does not escape U+007F to U+009F, but terminals interpret them. A text that has one is
/// written again in ASCII.
std::string safe_for_terminals(std::string json) {
    if (!has_control_characters(json)) return json;
    return Json::parse(json).dump(-1, ' ', true);
}

std::string text_of(const Json& json) {
    return safe_for_terminals(json.dump(-1, ' ', false, Json::error_handler_t::replace));
}

std::string json_of(const Value& value) {
    std::string text;
    ToJson{text}(&value);
    return safe_for_terminals(std::move(text));
}

std::string object_of(const Record& record, Standing standing) {
    const Value version = std::int64_t{output_version};
    std::vector<std::pair<std::string_view, const Value*>> members;
    members.reserve(1 + record.fields.size());
    if (standing == Standing::alone) members.emplace_back("version", &version);
    for (const auto& [column, value] : record.fields)
        if (!column.key.empty()) members.emplace_back(column.key, &value);
    std::string text;
    ToJson{text}(members);
    return text;
}

/// Columns on the terminal, approximately: code points.
std::size_t width(std::string_view text) {
    return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
        return (static_cast<unsigned char>(c) & 0xc0) != 0x80;
    }));
}

enum class Emphasis { first_line, first_column };

void print_aligned(std::ostream& out, const std::vector<std::vector<std::string>>& lines,
                   Emphasis emphasis, Color color) {
    std::vector<std::size_t> widths;
    for (const auto& line : lines) {
        widths.resize(std::max(widths.size(), line.size()));
        for (std::size_t at = 0; at < line.size(); ++at)
            widths[at] = std::max(widths[at], width(line[at]));
    }
    for (const auto& line : lines) {
        for (std::size_t at = 0; at < line.size(); ++at) {
            const bool is_strong = emphasis == Emphasis::first_line ? &line == &lines[0] : at == 0;
            out << (is_strong ? tinted(Tint::bold, line[at], color) : line[at]);
            if (at + 1 < line.size()) out << std::string(widths[at] - width(line[at]) + 2, ' ');
        }
        out << '\n';
    }
}

/// Shortens the texts in the widest column so that the lines fit, if that suffices.
void fit(std::vector<std::vector<std::string>>& lines, std::size_t columns,
         const std::vector<std::size_t>& ids) {
    constexpr std::size_t least = 12, time = 24;  // ids and times stay whole
    std::vector<std::size_t> widths(lines[0].size());
    for (const auto& line : lines)
        for (std::size_t at = 0; at < line.size(); ++at)
            widths[at] = std::max(widths[at], width(line[at]));
    const auto whole = std::accumulate(widths.begin(), widths.end(), 2 * (widths.size() - 1));
    for (const auto id : ids) widths[id] = 0;
    const auto widest = std::ranges::max_element(widths);
    const auto others = whole - *widest;
    if (whole <= columns || *widest <= time || others + least > columns) return;
    const auto at = static_cast<std::size_t>(widest - widths.begin());
    for (auto& line : lines) line[at] = shortened(line[at], columns - others);
}

void print_table(std::ostream& out, const Table& table, const Form& form) {
    std::vector<std::vector<std::string>> lines(1 + table.rows.size());
    std::vector<std::size_t> ids;
    for (std::size_t column = 0; column < table.columns.size(); ++column) {
        const auto& about = table.columns[column];
        if (about.title.empty() || (about.is_detail && !form.is_wide)) continue;
        if (about.is_id) ids.push_back(lines[0].size());
        lines[0].push_back(about.title);
        for (std::size_t row = 0; row < table.rows.size(); ++row)
            lines[row + 1].push_back(to_table_text(table.rows[row][column]));
    }
    if (form.width) fit(lines, *form.width, ids);
    print_aligned(out, lines, Emphasis::first_line, form.color);
}

void print_fields(std::ostream& out, const Record& record, Color color) {
    std::vector<std::vector<std::string>> lines;
    for (const auto& [column, value] : record.fields)
        lines.push_back({column.title, to_table_text(value)});
    print_aligned(out, lines, Emphasis::first_column, color);
}

void print_plain(std::ostream& out, const Table& table) {
    for (const auto& row : table.rows) {
        const auto count = std::min(table.plain_columns, row.size());
        for (std::size_t at = 0; at < count; ++at) out << (at == 0 ? "" : "\t") << to_text(row[at]);
        out << '\n';
    }
}

Record record_of(const Table& table, const std::vector<Value>& row) {
    Record record;
    for (std::size_t at = 0; at < row.size(); ++at)
        record.fields.emplace_back(table.columns[at], row[at]);
    return record;
}

void print_json(std::ostream& out, const Table& table) {
    auto text = "{\"version\":" + std::to_string(output_version) + ',' + json_of(table.name) + ":[";
    for (const auto& row : table.rows) {
        if (&row != &table.rows.front()) text += ',';
        text += object_of(record_of(table, row), Standing::in_list);
    }
    out << safe_for_terminals(std::move(text) + "]}") << '\n';
}

/// Null when there is no such key.
Json value_at(const Json& object, std::string key) {
    std::replace(key.begin(), key.end(), '.', '/');
    const Json::json_pointer place('/' + key);
    return object.contains(place) ? object[place] : Json();
}

/// A program gets a value as it is; a terminal must not interpret it.
std::string shown_to(Reader reader, const std::string& value) {
    return reader == Reader::terminal ? printable(value, Layout::kept) : value;
}

std::string text_of(const Json& value, Template::Shape shape) {
    if (shape == Template::Shape::text && value.is_string()) return value.get<std::string>();
    if (shape == Template::Shape::text && value.is_null()) return "-";
    return text_of(value);
}

}  // namespace

std::string to_text(const Value& value) { return std::visit(ToText{}, value); }

std::string client_address(const std::string& address, Format format) {
    return format == Format::table ? broker::client_address_text(address) : address;
}

std::string to_table_text(const Value& value) {
    if (const auto* drops = std::get_if<NamedCounts>(&value)) {
        auto in_words = *drops;
        for (auto& [reason, count] : in_words) reason = broker::drop_reason_text(reason);
        return to_text(in_words);
    }
    constexpr std::string_view whole = ".000Z";
    auto text = to_text(value);
    if (!std::holds_alternative<Stamp>(value) || !text.ends_with(whole)) return text;
    text.replace(text.size() - whole.size(), whole.size(), "Z");
    return text;
}

std::vector<std::string> keys_of(const std::vector<Column>& columns) {
    std::vector<std::string> keys;
    for (const auto& column : columns)
        if (!column.key.empty()) keys.push_back(column.key);
    return keys;
}

std::vector<std::string> keys_of(const Record& record) {
    std::vector<std::string> keys;
    for (const auto& [column, value] : record.fields) keys.push_back(column.key);
    return keys;
}

std::string filled(const Template& pattern, const Record& record, Reader reader) {
    return pattern.fill([&](const std::string& key, Template::Shape shape) -> std::string {
        for (const auto& [column, value] : record.fields) {
            if (column.key != key) continue;
            if (shape == Template::Shape::json) return json_of(value);
            const auto* text = std::get_if<std::string>(&value);
            return text ? shown_to(reader, *text) : to_text(value);
        }
        return shape == Template::Shape::json ? "null" : "-";
    });
}

std::string json_line(const Record& record, Standing standing) {
    return safe_for_terminals(object_of(record, standing));
}

void print(std::ostream& out, const Table& table, const Form& form) {
    switch (form.format) {
        case Format::table:
            return print_table(out, table, form);
        case Format::plain:
        case Format::raw:
            return print_plain(out, table);
        case Format::json:
            return print_json(out, table);
        case Format::ndjson:
        case Format::pattern:
            for (const auto& row : table.rows) print(out, record_of(table, row), form);
            return;
    }
}

void print(std::ostream& out, const Record& record, const Form& form) {
    switch (form.format) {
        case Format::json:
        case Format::ndjson:
            out << json_line(record, Standing::alone) << '\n';
            return;
        case Format::pattern:
            out << filled(form.pattern, record, form.reader) << form.pattern.end();
            return;
        case Format::table:
            return print_fields(out, record, form.color);
        case Format::plain:
        case Format::raw:
            for (const auto& [column, value] : record.fields)
                out << column.key << '\t' << to_text(value) << '\n';
            return;
    }
}

void print(std::ostream& out, const std::string& sentence, const Record& record, const Form& form) {
    const bool is_for_people = form.format == Format::table || form.format == Format::plain;
    if (!is_for_people) return print(out, record, form);
    out << printable(sentence, Layout::kept) << '\n';
}

std::vector<std::string> keys_of(const Json& object) {
    std::vector<std::string> keys;
    for (const auto& [name, value] : object.items()) {
        if (!value.is_object()) keys.push_back(name);
        if (!value.is_object()) continue;
        for (const auto& inner : keys_of(value)) keys.push_back(name + '.' + inner);
    }
    return keys;
}

void print(std::ostream& out, const Json& object, const Form& form) {
    if (form.format != Format::pattern) {
        out << text_of(object) << '\n';
        return;
    }
    out << form.pattern.fill([&](const std::string& key, Template::Shape shape) {
        return shown_to(form.reader, text_of(value_at(object, key), shape));
    }) << form.pattern.end();
}

}  // namespace cmq::cmd
