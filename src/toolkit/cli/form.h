// cli/form.h: how results are printed: what -o and --color chose.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/settings.h"

namespace cmq::cmd {

/// Emphasis on terminals; never the only sign of anything.
enum class Color { off, on };
enum class Reader { terminal, other };

bool is_color_wish(std::string_view word);  // one of those that choose_color knows

/// `wish`: auto, always or never, "" for auto: on a terminal, unless NO_COLOR is set or TERM is
/// dumb. Source: no-color.org.
Color choose_color(std::string_view wish, Reader reader, const config::Surroundings& surroundings);

/// Whether a printed line can be replaced: on any terminal but a dumb one.
bool can_rewrite_lines(Reader reader, const config::Surroundings& surroundings);

enum class Tint { bold, red, green };
std::string tinted(Tint tint, std::string_view text, Color color);

/// `-o template=...`: one line a record, with `{key}` in place of its value.
///
///     {id}          the value as text, a body as it is
///     {body:json}   the value as JSON
///     \n \t \0 \\   control characters;  {{ is a brace
///
/// A line break follows each record, unless the template itself ends with \n or \0.
class Template {
public:
    enum class Shape { text, json };
    using ValueOf = std::function<std::string(const std::string& key, Shape shape)>;

    /// errors  invalid: an open brace, an unknown escape, a key that is not one of `keys`.
    static Result<Template> parse(std::string_view text, const std::vector<std::string>& keys);

    std::string fill(const ValueOf& value_of) const;
    /// What follows each record: a line break, or nothing.
    std::string_view end() const { return ends_itself_ ? "" : "\n"; }

private:
    struct Part {
        std::string text;  // as it is
        std::string key;   // its value follows the text; empty: none
        Shape shape = Shape::text;
    };

    Status add_escape(char letter);
    Status add_key(std::string_view inner, const std::vector<std::string>& keys);

    std::vector<Part> parts_{Part{}};  // the last one is being filled
    bool ends_itself_ = false;
};

enum class Format { table, plain, json, ndjson, raw, pattern };
std::string_view name_of(Format format);  // as it is typed: "ndjson", "template="
/// "template=..." is a pattern; `wide_table` is a table with all columns.
std::optional<Format> format_of(std::string_view name);
inline constexpr std::string_view wide_table = "wide";
std::vector<std::string> format_names();  // of all there are

struct Form {
    Format format = Format::plain;
    Template pattern{};  // of Format::pattern
    Color color = Color::off;
    Reader reader = Reader::other;
    bool is_wide = true;  // a table has all columns; on a terminal only with `-o wide`
    /// In which a table that is not wide must fit, by shorter names; nothing: no limit.
    std::optional<std::size_t> width{};
    bool marks_base64 = false;  // a body in Base64 gets the attribute cmq.encoding, as for SQS
};

}  // namespace cmq::cmd
