#include "cli/replace/placeholder_uses.h"

#include <re2/re2.h>

#include <algorithm>
#include <utility>

namespace cmq::cmd {
namespace {

std::string with_masks(std::string word, const std::vector<PlaceholderUse>& masked) {
    for (const auto& one : masked) word.replace(one.at, one.text.size(), one.text.size(), '\0');
    return word;
}

}  // namespace

std::vector<PlaceholderUse> placeholders_in(const std::string& word) {
    static const RE2 pattern(R"((\$\{(?:\d+|#)\}|\{(-?\d+|)([./+]*|[#%]+|=.*=)\}))");
    std::vector<PlaceholderUse> all;
    if (word.find('{') == word.npos) return all;
    re2::StringPiece rest(word);
    for (PlaceholderUse one;
         RE2::FindAndConsume(&rest, pattern, &one.text, &one.column, &one.modifier);) {
        one.at = word.size() - rest.size() - one.text.size();
        if (!one.text.starts_with('$')) all.push_back(one);
    }
    return all;
}

std::string argument_shape(const std::string& word) {
    return with_masks(word, placeholders_in(word));
}

std::vector<PlaceholderUse> placeholders_to_fill(const Placeholders& rules,
                                                 const std::string& word) {
    if (!rules.is_on && word != "{}") return {};
    auto all = placeholders_in(word);
    const auto is_column = [](const PlaceholderUse& one) { return !one.column.empty(); };
    if (!rules.has_columns() && std::ranges::any_of(all, is_column) &&
        !is_plain_shape(with_masks(word, all)))
        std::erase_if(all, is_column);
    return all;
}

std::vector<std::string> with_placeholder(const Placeholders& rules,
                                          std::vector<std::string> words) {
    const auto has_none = [&](const auto& word) {
        return placeholders_to_fill(rules, word).empty();
    };
    if (!std::ranges::all_of(words, has_none)) return words;
    if (rules.is_script) {
        words.back() += " {}";
    } else {
        words.emplace_back("{}");
    }
    return words;
}

Result<std::vector<ScriptCommand>> commands_in(const Placeholders& rules,
                                               const std::vector<std::string>& words) {
    if (!rules.is_script) return std::vector{ScriptCommand{words}};
    const auto& script = words.back();
    return commands_of_script(script, with_masks(script, placeholders_to_fill(rules, script)));
}

std::optional<std::size_t> find_value_after_script(const Placeholders& rules,
                                                   std::span<const std::string> words) {
    for (std::size_t at = 0; at < words.size(); ++at)
        if (!placeholders_to_fill(rules, words[at]).empty() &&
            ends_with_shell_script(words.first(at)))
            return at;
    return {};
}

std::string doubt_about_position(const Placeholders& rules, std::span<const std::string> words,
                                 const PlaceholderUse& one, const IsProgram& is_program) {
    const auto& word = words.back();
    if (auto danger = danger_of_position(words.first(words.size() - 1), word.substr(0, one.at)))
        return *std::move(danger);
    const auto shape = argument_shape(word);
    if ((rules.is_own_input && is_word_shape(shape)) || is_data_shape(shape, is_program)) return {};
    return "the argument could be code; begin a path that has blanks with ./, or pass the body "
           "to a script as an argument: " +
           std::string(safe_shell_form);
}

bool has_slash_or_extension(const std::string& shape) {
    static const RE2 slash_or_extension(R"(/|\.[\0\w]+$)", RE2::Latin1);
    return RE2::PartialMatch(shape, slash_or_extension);
}

}  // namespace cmq::cmd
