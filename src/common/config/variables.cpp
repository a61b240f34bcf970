#include "config/variables.h"

#include <cstddef>
#include <optional>
#include <set>

#include "config/files.h"
#include "config/lookalikes.h"
#include "config/values.h"

namespace cmq::config {
namespace {

constexpr std::string_view variable_characters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";

/// ${NAME}, or ${NAME:-word} and the like.
struct VariableUse {
    std::string name;
    std::string_view sign, word;
    std::size_t bytes;
};

/// `text` begins with "${". A word cannot hold another variable.
std::optional<VariableUse> parse_variable_use(std::string_view text) {
    const auto end = text.find_first_of("{}", 2);
    if (end == text.npos || text[end] != '}') return {};
    const auto inner = text.substr(2, end - 2);
    const std::string name(inner.substr(0, inner.find_first_not_of(variable_characters)));
    if (!is_variable_name(name)) return {};
    const auto rest = inner.substr(name.size());
    if (rest.empty()) return VariableUse{name, {}, {}, end + 1};
    for (const std::string_view sign : {":-", "-", ":?", "?"})
        if (rest.starts_with(sign))
            return VariableUse{name, sign, rest.substr(sign.size()), end + 1};
    return {};
}

bool may_be_script(std::string_view key) { return is_body_key(key) || key == "check"; }

/// Whether the `text` that begins with $ is like ${{ env.A }}, ${A:+b} or $NAME.
bool is_foreign_variable(std::string_view text, const Spelling& spelling, std::string_view key) {
    if (text.starts_with("${{")) return true;
    if (may_be_script(key)) return false;
    if (text.starts_with("${")) return true;
    return spelling.style != Spelling::Style::quoted && text.size() > 2 &&
           text.substr(1, 2).find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_") == text.npos;
}

class Substitution {
public:
    /// `values` is null for a kind of file that has no variables.
    Substitution(const VariableValues* values, std::string_view file, std::ostream& err)
        : values_(values), file_(file), err_(err) {}

    /// `node` is the value of `parent_key`, or an item of that value.
    Status fill(Yaml& node, std::string_view parent_key = {}) {
        const bool has_tag = parent_key == "tag" && !node.text.empty();
        node.text = CMQ_TRY(filled(node.text, node.place, node.spelling, parent_key));
        // An empty tag selects every message, which a missing value must not bring about.
        if (has_tag && node.text.empty())
            return wrong(node.place, "the variable of this tag is empty; give it a value");
        std::set<std::string_view> known;
        for (auto& key : node.keys) {
            key.name = CMQ_TRY(filled(key.name, key.place, {Spelling::Style::quoted}, {}));
            if (!known.insert(key.name).second)
                return wrong(key.place, "with --var, \"" + key.name + "\" is a duplicate key");
        }
        for (std::size_t at = 0; at < node.items.size(); ++at) {
            const auto key = node.keys.empty() ? parent_key : std::string_view(node.keys[at].name);
            CMQ_TRY(fill(node.items[at], key));
        }
        return {};
    }

private:
    Result<std::string> filled(std::string_view text, Place place, const Spelling& spelling,
                               std::string_view key) {
        std::string result;
        std::size_t copied = 0, dollars = 0;
        const auto& escaped = spelling.escaped_dollars;
        for (auto at = text.find('$'); at != text.npos; at = text.find('$', at + 1)) {
            const auto number = dollars++;
            if (at < copied || (number < escaped.size() && escaped[number])) continue;
            const auto rest = text.substr(at);
            const auto use = rest.starts_with("${") ? parse_variable_use(rest) : std::nullopt;
            const bool is_escaped = text.substr(0, at).ends_with('$');
            if (use && replaces(*use, key)) {
                result += text.substr(copied, at - copied);
                if (!is_escaped) result += CMQ_TRY(look_up(*use, place));
                copied = at + (is_escaped ? 1 : use->bytes);
            } else if (!is_escaped && (use || is_foreign_variable(rest, spelling, key))) {
                // The shell of a check understands ${NAME:-default} itself.
                if (!use || use->sign.empty() || key != "check") warn(use, place);
            }
        }
        return result += text.substr(copied);
    }

    /// A message or a check may be a script, whose ${TMPDIR:-/tmp} is meant for its shell.
    bool replaces(const VariableUse& use, std::string_view key) const {
        if (!values_ || values_->empty()) return false;
        return use.sign.empty() || !may_be_script(key) || values_->contains(use.name);
    }

    /// Shows only the name, because a default or the text around it may be a secret.
    void warn(const std::optional<VariableUse>& use, Place place) {
        if (!warned_.insert(use ? use->name : std::to_string(place.line)).second) return;
        const auto what = use ? "${" + use->name + '}' : "the expression with $";
        auto advice = use ? "give --var " + use->name + "=VALUE" : "write ${NAME}, and give --var";
        if (!values_) advice = "this kind of file has no variables";
        warn_at(file_, place, what + " is not replaced, and counts as text; " + advice, err_);
    }

    Result<std::string> look_up(const VariableUse& use, Place place) {
        const auto& name = use.name;
        const auto found = values_->find(name);
        const bool is_unset =
            found == values_->end() || (found->second.empty() && use.sign.starts_with(':'));
        if (is_unset && use.sign.ends_with('-')) return std::string(use.word);
        if (is_unset && !use.word.empty())
            return wrong(place, "${" + name + "} has no value (" + std::string(use.word) +
                                    "); give --var " + name + "=VALUE");
        if (is_unset)
            return wrong(place, "${" + name + "} has no value; give --var " + name +
                                    "=VALUE, or write $${" + name + "} to keep the text");
        added_bytes_ += found->second.size();
        if (added_bytes_ <= file_bytes_max) return found->second;
        return wrong(place, "the values of --var add more than " + format_size(file_bytes_max));
    }

    tl::unexpected<Error> wrong(Place place, const std::string& what) const {
        return tl::unexpected(wrong_at(file_, place, what));
    }

    const VariableValues* values_;
    std::string_view file_;
    std::ostream& err_;
    std::set<std::string> warned_;  // names, and the line numbers of other expressions
    std::size_t added_bytes_ = 0;
};

}  // namespace

bool is_variable_name(std::string_view name) {
    return !name.empty() && name.find_first_of("0123456789") != 0 &&
           name.find_first_not_of(variable_characters) == std::string::npos;
}

Result<Yaml> with_variables(Yaml root, const VariableValues& values, std::string_view file,
                            std::ostream& err) {
    CMQ_TRY(Substitution(&values, file, err).fill(root));
    return root;
}

void warn_of_variables(Yaml root, std::string_view file, std::ostream& err) {
    (void)Substitution(nullptr, file, err).fill(root);  // Only a replacement can fail.
}

void warn_of_variables(const std::filesystem::path& file, std::ostream& err) {
    std::error_code ignored;
    if (!std::filesystem::is_regular_file(file, ignored)) return;  // A pipe can be read only once.
    const auto text = read_text(file).value_or("");
    if (text.find('$') == text.npos) return;
    if (auto root = parse_yaml(text, file.string(), Scalars::any_bytes))
        warn_of_variables(*std::move(root), file.string(), err);
}

}  // namespace cmq::config
