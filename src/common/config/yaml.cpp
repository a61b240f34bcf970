#include "config/yaml.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <sstream>
#include <unordered_map>

#include "base/text.h"
#include "base/text_input.h"
#include "config/yaml_scan.h"

namespace cmq::config {
namespace {

Place place_of(const YAML::Mark& mark) { return {mark.line + 1, mark.column + 1}; }

Place place_of(std::string_view text, std::size_t offset) {
    const auto before = text.substr(0, offset);
    const auto line_start = before.rfind('\n') + 1;  // 0 in the first line
    return {static_cast<int>(std::ranges::count(before, '\n')) + 1,
            static_cast<int>(offset - line_start) + 1};
}

std::string too_deep() {
    return "lists and maps are nested more than " + std::to_string(yaml_depth_max) + " deep";
}

std::string too_many() {
    return "the file has more than " + std::to_string(yaml_values_max) + " values; split it";
}

/// An escape that yaml-cpp 0.7 gets wrong: it decodes \_ and \N to Latin-1, and refuses the
/// surrogate pairs in which JSON writes an emoji.
struct Escape {
    char32_t code_point;
    std::size_t bytes;
};

/// `text` begins at a backslash, or at the mask that stands for it.
std::optional<Escape> misread_escape(std::string_view text) {
    if (text.substr(1, 1) == "_") return Escape{0xa0, 2};
    if (text.substr(1, 1) == "N") return Escape{0x85, 2};
    constexpr std::size_t pair_bytes = 12;
    if (text.size() < pair_bytes || text[1] != 'u' || text[6] != text[0] || text[7] != 'u')
        return {};
    const auto unit = [text](std::size_t at) {
        return static_cast<char32_t>(parse_hex(text.substr(at, 4)).value_or(0));
    };
    const auto pair = from_surrogates(unit(2), unit(8));
    if (!pair) return {};
    return Escape{*pair, pair_bytes};
}

/// Hides the backslashes of such escapes from the parser; it never occurs in UTF-8.
constexpr char mask = '\xf8';

/// Returns whether anything was masked. Lines and columns stay as they are.
bool mask_escapes(std::string& text) {
    if (text.find(mask) != text.npos) return false;
    bool is_any = false;
    for (auto at = text.find('\\'); at != text.npos; at = text.find('\\', at + 2)) {
        const auto escape = misread_escape(std::string_view(text).substr(at));
        if (!escape) continue;
        for (auto& c : std::span(text).subspan(at, escape->bytes))
            if (c == '\\') c = mask;
        is_any = true;
    }
    return is_any;
}

/// Decodes the masked escapes of a scalar in double quotes; any other gets its backslashes back.
std::string unmasked(std::string_view scalar, char first_in_file) {
    std::string text;
    for (auto at = scalar.find(mask); at != scalar.npos; at = scalar.find(mask)) {
        text += scalar.substr(0, at);
        const auto escape = first_in_file == '"' ? misread_escape(scalar.substr(at)) : std::nullopt;
        append_utf8(text, escape ? escape->code_point : U'\\');
        scalar.remove_prefix(at + (escape ? escape->bytes : 1));
    }
    return text += scalar;
}

/// Returns the offset of the quote that closes the one with which `source` begins, or npos.
std::size_t closing_quote(std::string_view source) {
    const char quote = source[0];
    for (std::size_t at = 1; at < source.size(); ++at) {
        const bool escapes_next = quote == '"' ? source[at] == '\\' : source.substr(at, 2) == "''";
        if (escapes_next) {
            ++at;
        } else if (source[at] == quote) {
            return at;
        }
    }
    return source.npos;
}

/// Whether a later line of `quoted` is a key or list item that begins in `column` or further left.
/// YAML forbids that, but yaml-cpp reads on to the next quote, wherever it is.
bool swallows_entry(std::string_view quoted, int column) {
    for (auto end = quoted.find('\n'); end != quoted.npos; end = quoted.find('\n', end + 1)) {
        const auto begin = quoted.find_first_not_of(' ', end + 1);
        if (begin == quoted.npos || begin - end > static_cast<std::size_t>(column)) continue;
        const auto word = quoted.substr(begin, quoted.find_first_of(" \n\"", begin) - begin);
        if (word == "-" || word.ends_with(':')) return true;
    }
    return false;
}

/// yaml-cpp keeps at most one line feed at the end of a scalar in single quotes, which is how
/// PyYAML writes a text that ends with several. `source` begins at the opening quote.
void restore_final_line_feeds(std::string& scalar, std::string_view source) {
    const auto opened = source.substr(0, closing_quote(source));
    const auto blank = opened.substr(opened.find_last_not_of(" \t\n") + 1);
    const auto breaks = static_cast<std::size_t>(std::ranges::count(blank, '\n'));
    if (breaks < 2) return;
    while (scalar.ends_with('\n')) scalar.pop_back();
    scalar.append(breaks - 1, '\n');  // the first break only folds the line
}

/// `written` is a scalar in double quotes, as its file has it.
std::vector<bool> escaped_dollars_in(std::string_view written) {
    std::vector<bool> dollars;
    for (std::size_t at = 0; at < written.size(); ++at) {
        if (written[at] == '$') dollars.push_back(false);
        if (written[at] != '\\') continue;
        const auto code = written.substr(++at);
        if (code.starts_with("x24") || code.starts_with("u0024") || code.starts_with("U00000024"))
            dollars.push_back(true);
    }
    return dollars;
}

/// `source` begins where the scalar with this `text` does.
Spelling spelling_of(std::string_view text, std::string_view source) {
    if (source.starts_with('|') || source.starts_with('>')) return {Spelling::Style::block};
    if (source.starts_with('\'')) return {Spelling::Style::quoted};
    if (source.starts_with('"')) {
        const auto written = source.substr(0, closing_quote(source));
        return {.style = Spelling::Style::quoted, .escaped_dollars = escaped_dollars_in(written)};
    }
    const auto next = source.starts_with(text) ? source.substr(text.size(), 3) : std::string_view();
    return {.precedes_hash = next.starts_with(" #") && next.find_first_not_of(" #\t\n") == 2,
            .follows_exclamation_mark = source.starts_with('!')};
}

/// Builds the tree from the parser's events. Keeps the first error, and stops the parser at a
/// limit.
class Builder final : public YAML::EventHandler {
public:
    /// `is_masked`: mask_escapes has changed `source`.
    Builder(std::string_view name, std::string_view source, Scalars scalars, bool is_masked)
        : name_(name), source_(source), scalars_(scalars), is_masked_(is_masked) {}

    Yaml root;
    std::optional<Error> error;

    void OnDocumentStart(const YAML::Mark& mark) override {
        if (std::exchange(has_document_, true))
            wrong(place_of(mark), "only one document is allowed in a file");
    }
    void OnDocumentEnd() override {}
    void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
        add({Yaml::Kind::nothing, place_of(mark), {}, {}, {}}, anchor);
    }
    void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
        const auto found = anchored_.find(anchor);
        if (found == anchored_.end())
            stop(place_of(mark), "this alias is inside the value that it stands for");
        count_copy(found->second, open_.size(), place_of(mark));
        auto copy = found->second;
        copy.place = place_of(mark);
        add(std::move(copy), YAML::NullAnchor);
    }
    void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  const std::string& value) override {
        refuse_tag(mark, tag);
        const auto source = source_.substr(offset_of_value(mark, anchor));
        if (source.starts_with('"') || source.starts_with('\'')) check_closed(mark, source);
        auto text = is_masked_ && !source.empty() ? unmasked(value, source[0]) : value;
        if (source.starts_with('\'')) restore_final_line_feeds(text, source);
        if (scalars_ == Scalars::utf8 && !is_utf8(text)) wrong(place_of(mark), not_utf8_message());
        const auto spelling = spelling_of(text, source);
        add({Yaml::Kind::scalar, place_of(mark), std::move(text), {}, {}, spelling}, anchor);
    }
    void OnSequenceStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                         YAML::EmitterStyle::value style) override {
        begin(Yaml::Kind::list, mark, tag, anchor, style);
    }
    void OnSequenceEnd() override { end(); }
    void OnMapStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                    YAML::EmitterStyle::value style) override {
        begin(Yaml::Kind::map, mark, tag, anchor, style);
    }
    void OnMapEnd() override { end(); }

private:
    bool takes_anchors() const { return scalars_ == Scalars::utf8; }
    void wrong(Place place, std::string_view what) {
        if (!error) error = wrong_at(name_, place, what);
    }
    [[noreturn]] void stop(Place place, const std::string& what) {
        wrong(place, what);
        throw YAML::ParserException(YAML::Mark::null_mark(), what);
    }
    /// The parser takes all that follows an open quote for its text.
    void check_closed(const YAML::Mark& mark, std::string_view source) {
        const auto end = closing_quote(source);
        if (end == source.npos) stop(place_of(mark), "this quote is never closed");
        if (swallows_entry(source.substr(0, end), block_columns_.back()))
            stop(place_of(mark),
                 "this quote is not closed before the next entry; close it, or indent the lines "
                 "that belong to the text");
    }
    /// The parser's mark is at the anchor, which comments and line ends may follow.
    std::size_t offset_of_value(const YAML::Mark& mark, YAML::anchor_t anchor) const {
        auto at = static_cast<std::size_t>(mark.pos);
        if (anchor != YAML::NullAnchor && at < source_.size() && source_[at] == '&') {
            at = source_.find_first_not_of(" \t\n", source_.find_first_of(" \t\n,]}", at));
            while (at < source_.size() && source_[at] == '#')
                at = source_.find_first_not_of(" \t\n", source_.find('\n', at));
        }
        return std::min(at, source_.size());
    }
    /// Checks the limits before `value` is copied into `depth` lists and maps.
    void count_copy(const Yaml& value, std::size_t depth, Place place) {
        const bool nests = value.kind == Yaml::Kind::list || value.kind == Yaml::Kind::map;
        if (nests && depth == yaml_depth_max) stop(place, too_deep());
        values_ += value.items.size();
        copied_bytes_ += value.text.size();
        for (const auto& key : value.keys) copied_bytes_ += key.name.size();
        if (values_ > yaml_values_max) stop(place, "with its aliases, " + too_many());
        if (copied_bytes_ > yaml_copied_mebibytes_max << 20)
            stop(place, "anchors and aliases stand for more than " +
                            std::to_string(yaml_copied_mebibytes_max) + " MiB of text");
        for (const auto& item : value.items) count_copy(item, depth + 1, place);
    }
    void refuse_tag(const YAML::Mark& mark, const std::string& tag) {
        if (!tag.empty() && tag != "?" && tag != "!")
            wrong(place_of(mark),
                  "the tag " + tag +
                      " is not supported; put quotes around a value that begins with !");
    }

    void begin(Yaml::Kind kind, const YAML::Mark& mark, const std::string& tag,
               YAML::anchor_t anchor, YAML::EmitterStyle::value style) {
        refuse_tag(mark, tag);
        if (open_.size() == yaml_depth_max) stop(place_of(mark), too_deep());
        open_.push_back({kind, place_of(mark), {}, {}, {}});
        key_lines_.emplace_back();
        pending_.push_back({anchor});
        const auto at = offset_of_value(mark, anchor);
        block_columns_.push_back(style == YAML::EmitterStyle::Flow
                                     ? block_columns_.back()
                                     : static_cast<int>(at - source_.substr(0, at).rfind('\n')));
    }

    void end() {
        auto whole = std::move(open_.back());
        if (const auto key = pending_.back().merge_key) merge(whole, *key);
        open_.pop_back();
        key_lines_.pop_back();
        block_columns_.pop_back();
        add(std::move(whole), pending_.back().anchor);
        pending_.pop_back();
    }

    /// Replaces << by the entries of its maps. The map's own keys win, then those of earlier maps.
    void merge(Yaml& map, std::size_t key) {
        auto value = std::move(map.items[key]);
        map.items.erase(map.items.begin() + static_cast<std::ptrdiff_t>(key));
        map.keys.erase(map.keys.begin() + static_cast<std::ptrdiff_t>(key));
        for (auto& other :
             value.kind == Yaml::Kind::list ? std::span(value.items) : std::span(&value, 1)) {
            if (other.kind != Yaml::Kind::map)
                wrong(other.place, "<< needs a map, or a list of maps");
            for (std::size_t at = 0; at < other.keys.size(); ++at) {
                if (!key_lines_.back().emplace(other.keys[at].name, 0).second) continue;
                map.keys.push_back(std::move(other.keys[at]));
                map.items.push_back(std::move(other.items[at]));
            }
        }
    }

    void add(Yaml value, YAML::anchor_t anchor) {
        if (anchor != YAML::NullAnchor) {
            if (!takes_anchors())
                wrong(value.place, "anchors are not supported in this kind of file");
            count_copy(value, 0, value.place);
            anchored_[anchor] = value;
        }
        if (open_.empty()) {
            root = std::move(value);
            return;
        }
        auto& parent = open_.back();
        const bool is_key =
            parent.kind == Yaml::Kind::map && parent.keys.size() == parent.items.size();
        if (is_key) {
            add_key(parent, value);
        } else {
            // The parser places a missing value at the next token, often in a later line.
            if (value.kind == Yaml::Kind::nothing && !parent.keys.empty() &&
                value.place.line != parent.keys.back().place.line)
                value.place = parent.keys.back().place;
            if (++values_ > yaml_values_max) stop(value.place, too_many());
            parent.items.push_back(std::move(value));
        }
    }

    void add_key(Yaml& map, const Yaml& key) {
        if (key.kind != Yaml::Kind::scalar) wrong(key.place, "a key must be a word");
        if (const auto [first, is_new] = key_lines_.back().emplace(key.text, key.place.line);
            !is_new)
            wrong(key.place, "\"" + key.text + "\" stands here a second time (first in line " +
                                 std::to_string(first->second) + ')');
        if (key.text == "<<" && key.spelling.style == Spelling::Style::plain && takes_anchors())
            pending_.back().merge_key = map.keys.size();
        map.keys.push_back({key.text, key.place});
    }

    std::string name_;
    std::string_view source_;
    Scalars scalars_;
    bool is_masked_;
    std::vector<Yaml> open_;
    std::vector<std::unordered_map<std::string, int>> key_lines_;  // one for each of open_
    std::vector<int> block_columns_{0};  // of the innermost list or map without brackets
    struct Pending {
        YAML::anchor_t anchor;
        std::optional<std::size_t> merge_key{};  // the index of <<
    };
    std::vector<Pending> pending_;                       // one for each of open_
    std::unordered_map<YAML::anchor_t, Yaml> anchored_;  // the values that are complete
    std::size_t values_ = 0, copied_bytes_ = 0;
    bool has_document_ = false;
};

/// Refuses what the parser would misread, or would need too much memory for.
Status check_text(std::string_view text, const YamlScan& scan, std::string_view name,
                  Scalars scalars) {
    const auto wrong = [&](std::size_t offset, std::string_view what) {
        return tl::unexpected(wrong_at(name, place_of(text, offset), what));
    };
    // A comment may hold any bytes. Only the parser knows whether a # begins one.
    if (const auto at = find_invalid_utf8(text); at && scalars == Scalars::utf8)
        if (text.find('#', text.rfind('\n', *at) + 1) > *at) return wrong(*at, not_utf8_message());
    // The parser takes these two for an escape and for the end of the file.
    if (const auto at = text.find_first_of(std::string_view("\0\x04", 2)); at != text.npos)
        return wrong(at, "this control character must be written as \\x" +
                             hex_encode(text.substr(at, 1)) + " between double quotes");
    if (scan.too_deep) return wrong(*scan.too_deep, too_deep());
    if (scan.too_many) return wrong(*scan.too_many, too_many());
    return {};
}

/// Names the cause where the parser's own words do not.
Error syntax_error(const YAML::Exception& exception, std::string_view text, const YamlScan& scan,
                   std::string_view name) {
    const auto place = place_of(exception.mark);
    if (scan.tab_indent)
        if (const auto tab = place_of(text, *scan.tab_indent); tab.line <= place.line)
            return wrong_at(name, tab, "this line is indented with a tab; YAML needs spaces");
    const auto is_near = [&](std::size_t offset, int lines_before) {
        if (offset == text.npos) return false;
        const auto line = place_of(text, offset).line;
        return line <= place.line && line >= place.line - lines_before;
    };
    if (const auto at = text.find("\u00a0"); is_near(at, 1))
        return wrong_at(name, place_of(text, at),
                        "this is a no-break space; YAML needs a plain one");
    if (is_near(text.find("```"), 0))
        return wrong_at(name, place, "this is the code fence of a Markdown page; remove it");
    if (const auto at = text.find("// "); is_near(at, 1))
        return wrong_at(name, place_of(text, at), "a comment begins with #, not with //");
    if (const auto at = static_cast<std::size_t>(exception.mark.pos) - 1;
        at < text.size() && text.substr(at).starts_with("${"))
        return wrong_at(name, place, "within [] or {}, put quotes around a text that has ${NAME}");
    const auto& what = exception.msg;
    if (what.starts_with(YAML::ErrorMsg::INVALID_ESCAPE) || what == YAML::ErrorMsg::INVALID_HEX)
        return wrong_at(name, place,
                        what + "; between double quotes, a backslash is written as two");
    if (what.starts_with(YAML::ErrorMsg::INVALID_UNICODE))
        return wrong_at(name, place, "this escape is half of a surrogate pair, or no character");
    if (what.starts_with(YAML::ErrorMsg::UNKNOWN_ANCHOR) ||
        what == YAML::ErrorMsg::ALIAS_NOT_FOUND || what == YAML::ErrorMsg::CHAR_IN_ALIAS)
        return wrong_at(
            name, place,
            "put quotes around a value that begins with *; an alias needs an earlier anchor");
    if (what == YAML::ErrorMsg::UNKNOWN_TOKEN || what == YAML::ErrorMsg::CHAR_IN_BLOCK)
        return wrong_at(name, place,
                        what + "; put quotes around a value that begins with @, %, `, > or |");
    if (what == YAML::ErrorMsg::MAP_VALUE)
        return wrong_at(name, place,
                        what + "; check the indentation, and quote a text that contains \": \"");
    return wrong_at(name, place, what);
}

/// Returns the escape of a character that a terminal would interpret.
std::string escape_of(std::string_view character) {
    const auto byte = [character](std::size_t at) {
        return unsigned{static_cast<unsigned char>(character[at])};
    };
    auto code_point = character.size() == 1 ? byte(0) : byte(0) & (0x7fU >> character.size());
    for (std::size_t at = 1; at < character.size(); ++at)
        code_point = code_point << 6 | (byte(at) & 0x3f);
    const std::string bytes{static_cast<char>(code_point >> 8), static_cast<char>(code_point)};
    return code_point < 0x80 ? "\\x" + hex_encode(bytes.substr(1)) : "\\u" + hex_encode(bytes);
}

}  // namespace

const Yaml* Yaml::find(std::string_view key) const {
    for (std::size_t at = 0; at < keys.size(); ++at)
        if (keys[at].name == key) return &items[at];
    return nullptr;
}

std::string Yaml::line() const {
    if (spelling.style != Spelling::Style::block) return text;
    return text.substr(0, text.find_last_not_of('\n') + 1);
}

Result<Yaml> parse_yaml(std::string_view bytes, std::string_view name, Scalars scalars) {
    auto text = with_lf_line_ends(decode_text(bytes));
    const auto scan = scan_yaml(text);
    CMQ_TRY(check_text(text, scan, name, scalars));
    if (scalars == Scalars::utf8) std::ranges::replace(text, mask, '\xf9');  // no UTF-8 either
    const bool is_masked = mask_escapes(text);
    Builder builder(name, text, scalars, is_masked);
    std::istringstream stream{text};
    try {
        YAML::Parser parser(stream);
        while (!builder.error && parser.HandleNextDocument(builder)) continue;
    } catch (const YAML::Exception& exception) {
        if (!builder.error) builder.error = syntax_error(exception, text, scan, name);
    }
    if (builder.error) return tl::unexpected(*builder.error);
    return std::move(builder.root);
}

Error wrong_at(std::string_view name, Place place, std::string_view what) {
    return {Code::invalid, std::string(name) + ':' + std::to_string(place.line) + ':' +
                               std::to_string(place.column) + ": " + std::string(what)};
}

std::string yaml_quoted(std::string_view text) {
    std::string out = "\"";
    while (!text.empty()) {
        auto character = text.substr(0, utf8_length(text[0]));
        const bool is_text = is_utf8(character);
        if (!is_text) character = text.substr(0, 1);
        text.remove_prefix(character.size());
        if (character == "\"" || character == "\\") out += '\\';
        if (is_text && printable(character) != character) {
            out += escape_of(character);
        } else {
            out += character;
        }
    }
    return out + '"';
}

std::string yaml_text(std::string_view text) {
    constexpr std::array others{"null", "true", "false", "yes", "no", "on", "off", "y", "n"};
    const auto word = lower(text);
    const auto is_letter = [](char c) { return c >= 'a' && c <= 'z'; };
    const auto is_plain = [&](char c) {
        return is_letter(c) || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
    };
    const bool is_word = !word.empty() && is_letter(word[0]) && std::ranges::all_of(word, is_plain);
    if (!is_word || std::ranges::find(others, word) != others.end()) return yaml_quoted(text);
    return std::string(text);
}

}  // namespace cmq::config
