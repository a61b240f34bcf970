// config/yaml.h: YAML text to a tree that knows its lines; hides yaml-cpp.
//
// A careful subset: one document, maps, lists and scalars. Aliases and merge keys are expanded;
// tags and duplicate keys are refused. Scalars stay text until the reader of a key converts them,
// so `010` is never eight and `no` is never false. JSON is part of the subset. The text may have
// any encoding and line ends that base/text_input.h knows; its limits are in config/yaml_scan.h.
#pragma once

#include <algorithm>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace cmq::config {

struct Place {
    int line = 1;  // from 1
    int column = 1;
};

/// How a scalar is written in its file.
struct Spelling {
    enum class Style { plain, quoted, block };
    Style style = Style::plain;
    bool precedes_hash = false;             // as in `order #18`, but not `order # a comment`
    bool follows_exclamation_mark = false;  // YAML reads that as an empty tag
    /// For each $ of a scalar in double quotes: whether it is written as an escape, such as \x24.
    std::vector<bool> escaped_dollars{};
};

struct Yaml {
    enum class Kind { nothing, scalar, list, map };
    Kind kind = Kind::nothing;
    Place place;
    std::string text;         // of a scalar
    std::vector<Yaml> items;  // of a list; of a map: the values
    struct Key {
        std::string name;
        Place place;
    };
    std::vector<Key> keys;  // of a map, in order; keys[i] belongs to items[i]
    Spelling spelling{};

    const Yaml* find(std::string_view key) const;
    /// Returns `text` without the line feeds with which a block (| or >) ends.
    std::string line() const;
};

/// What scalars may hold. Configuration takes any bytes, because paths and keys need not be text.
/// It takes no anchors or merge keys.
enum class Scalars { utf8, any_bytes };

/// errors  invalid: "name:line:column: what is wrong".
Result<Yaml> parse_yaml(std::string_view bytes, std::string_view name,
                        Scalars scalars = Scalars::utf8);

/// The same form, for a value that turns out to be wrong later.
Error wrong_at(std::string_view name, Place place, std::string_view what);

/// A scalar that reads back as `text`, whatever it holds.
std::string yaml_quoted(std::string_view text);
/// The same, but without quotes if every YAML parser would read it as text anyway.
std::string yaml_text(std::string_view text);

/// How the text of one key becomes a value of `Target`.
template <class Target>
struct FieldOf {
    std::string_view name;
    std::function<Status(Target&, const std::string&)> assign;
    bool takes_list = false;  // `assign` is then called for each item
};

template <class Target>
Status assign_field(Target& target, const Yaml& value, const FieldOf<Target>& field,
                    std::string_view file) {
    const std::string name(field.name);
    const bool is_list = field.takes_list && value.kind == Yaml::Kind::list;
    for (const auto& item : is_list ? std::span(value.items) : std::span(&value, 1)) {
        if (item.kind != Yaml::Kind::scalar)
            return tl::unexpected(wrong_at(
                file, item.place,
                name + (field.takes_list ? " needs a list of values" : " needs one value")));
        if (const auto assigned = field.assign(target, item.text); !assigned)
            return tl::unexpected(
                wrong_at(file, item.place, name + ": " + assigned.error().message));
    }
    return {};
}

/// Assigns every entry of `map`, whose keys are prefixed with `section`; nested maps become
/// sections: {tls: {key: x}} is "tls.key". errors  invalid, with file, line and column.
template <class Target>
Status assign_fields(Target& target, const Yaml& map, const std::string& section,
                     const std::vector<FieldOf<Target>>& fields, std::string_view file) {
    if (map.kind == Yaml::Kind::nothing) return {};
    if (map.kind != Yaml::Kind::map)
        return tl::unexpected(wrong_at(file, map.place, "a map of settings is expected"));
    for (std::size_t at = 0; at < map.keys.size(); ++at) {
        const auto name = section + map.keys[at].name;
        const auto& value = map.items[at];
        const auto begins_section = [&](const auto& field) {
            return field.name.starts_with(name + '.');
        };
        // A key with a dot is refused: {tls.key: x} and {tls: {key: x}} could set a field twice.
        const bool is_word = map.keys[at].name.find('.') == std::string::npos;
        const auto is_it = [&](const auto& field) { return is_word && field.name == name; };
        if (const auto field = std::find_if(fields.begin(), fields.end(), is_it);
            field != fields.end()) {
            CMQ_TRY(assign_field(target, value, *field, file));
        } else if (std::any_of(fields.begin(), fields.end(), begins_section)) {
            CMQ_TRY(assign_fields(target, value, name + '.', fields, file));
        } else {
            return tl::unexpected(
                wrong_at(file, map.keys[at].place, "\"" + name + "\" is not a known key"));
        }
    }
    return {};
}

}  // namespace cmq::config
