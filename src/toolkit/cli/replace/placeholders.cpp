#include "cli/replace/placeholders.h"

#include <re2/re2.h>

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "cli/replace/columns.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

struct PlaceholderUse {
    std::size_t at = 0;
    std::string text{}, column{}, modifier{};  // "{2/.}", "2" and "/."
};

/// Also finds those of GNU parallel that are not supported, but not a shell's ${1} and ${#}.
std::vector<PlaceholderUse> placeholders_in(const std::string& word) {
    static const RE2 pattern(R"((\$\{(?:\d+|#)\}|\{(-?\d+|)([./+]*|[#%]+|=.*=)\}))");
    std::vector<PlaceholderUse> all;
    re2::StringPiece rest(word);
    for (PlaceholderUse one;
         RE2::FindAndConsume(&rest, pattern, &one.text, &one.column, &one.modifier);) {
        one.at = word.size() - rest.size() - one.text.size();
        if (!one.text.starts_with('$')) all.push_back(one);
    }
    return all;
}

std::string argument_shape(std::string word) {
    for (const auto& one : placeholders_in(word))
        word.replace(one.at, one.text.size(), one.text.size(), '\0');
    return word;
}

/// Without a separator, the {3} of "[0-9]{3}" is not meant as a column.
std::vector<PlaceholderUse> placeholders_to_fill(const Placeholders& rules,
                                                 const std::string& word) {
    if (!rules.is_on && word != "{}") return {};
    auto all = placeholders_in(word);
    if (!rules.has_columns() && !is_plain_shape(argument_shape(word)))
        std::erase_if(all, [](const PlaceholderUse& one) { return !one.column.empty(); });
    return all;
}

std::vector<std::string> with_placeholder(const Placeholders& rules,
                                          std::vector<std::string> words) {
    const auto has_none = [&](const auto& word) {
        return placeholders_to_fill(rules, word).empty();
    };
    if (std::ranges::all_of(words, has_none)) words.emplace_back("{}");
    return words;
}

/// Returns why `one` cannot be filled in the last of `words`; empty if it can.
std::string placeholder_objection(const Placeholders& rules, std::span<const std::string> words,
                                  const PlaceholderUse& one, const IsProgram& is_program) {
    const auto& word = words.back();
    if (auto danger = danger_of_position(words.first(words.size() - 1), word.substr(0, one.at)))
        return *std::move(danger);
    if (!is_data_shape(argument_shape(word), is_program))
        return "the argument could be code; begin a path that has blanks with ./, or pass the body "
               "to a script as an argument: " +
               std::string(safe_shell_form);
    if (!RE2::FullMatch(one.text, R"(\{([#%]|([1-9]\d{0,3})?(/?\.?|//))\})"))
        return "the placeholders are {}, {.}, {/}, {//}, {/.}, {#}, {%}, and {1} to {9999}";
    if (!rules.has_columns()) return one.column.empty() ? "" : "a column needs --colsep or --csv";
    if (one.column.empty() && word != "{}" && one.text != "{#}" && one.text != "{%}")
        return "with --colsep or --csv, name a column, as in {1" + one.modifier + '}';
    return {};
}

std::string quoted_argument(const std::string& word) {
    return in_quotes(printable(shortened(word, 40)));
}

Result<std::vector<std::string>> columns_of_body(const Placeholders& rules,
                                                 const std::string& body) {
    if (!rules.has_columns()) return std::vector{body};
    return split_columns(body, rules.separator.value_or(","),
                         rules.is_csv ? CellQuotes::csv : CellQuotes::literal);
}

/// Returns a text if the columns look as if they were split by the wrong rules.
std::string advice_on_columns(const Placeholders& rules, const std::vector<std::string>& columns) {
    const auto is_quoted = [](const std::string& cell) { return cell.starts_with('"'); };
    if (rules.separator && !rules.is_csv && std::ranges::any_of(columns, is_quoted))
        return "a column begins with a quote, which --colsep keeps; to read quoted cells, add "
               "--csv";
    if (rules.is_csv && !rules.separator && columns[0].find_first_of(";\t|") != std::string::npos)
        return "--csv splits at commas; for semicolons, tabs or bars, add --colsep";
    return {};
}

std::string part_of_path(std::string path, std::string_view modifier) {
    static const RE2 last_name("/*[^/]*/*$", RE2::Latin1), extension(R"(\.[^/.]*$)", RE2::Latin1);
    if (modifier == "//") {
        const auto* top = path.starts_with('/') ? "/" : ".";
        RE2::Replace(&path, last_name, "");
        return path.empty() ? top : path;
    }
    if (modifier.starts_with('/')) path.erase(0, path.rfind('/') + 1);
    if (modifier.ends_with('.')) RE2::Replace(&path, extension, "");
    return path;
}

Result<std::string> placeholder_value(const PlaceholderUse& one, const Placeholders::Job& job,
                                      const std::vector<std::string>& columns) {
    if (one.modifier == "#") return job.number;
    if (one.modifier == "%") return std::to_string(job.slot);
    const auto column = one.column.empty() ? 1 : std::stoul(one.column);
    if (column > columns.size()) return fail(Code::invalid, "the body has no column " + one.column);
    return part_of_path(columns[column - 1], one.modifier);
}

/// `start` is the filled part of `word` before `one`. The query of a URL is not part of its path.
bool is_in_path(const std::string& word, const PlaceholderUse& one, std::string_view start) {
    static const RE2 slash_or_extension(R"(/|\.[\0\w]+$)", RE2::Latin1);
    if (word.find('?') < one.at) return false;
    return !one.modifier.empty() || start.ends_with('/') ||
           RE2::PartialMatch(argument_shape(word), slash_or_extension);
}

Result<Placeholders::Filled> fill_words(const Placeholders& rules,
                                        const std::vector<std::string>& words,
                                        const Placeholders::Job& job,
                                        const std::vector<std::string>& columns) {
    Placeholders::Filled filled;
    for (const auto& word : with_placeholder(rules, words)) {
        if (word == "{}") {
            filled.words.insert(filled.words.end(), columns.begin(), columns.end());
            continue;
        }
        auto& text = filled.words.emplace_back();
        std::size_t from = 0;
        for (const auto& one : placeholders_to_fill(rules, word)) {
            const auto value = CMQ_TRY(placeholder_value(one, job, columns));
            text.append(word, from, one.at - from).append(value);
            from = one.at + one.text.size();
            // {//} turns an empty column into ".".
            const bool is_empty =
                one.modifier == "//" ? placeholder_value({.column = one.column}, job, columns) == ""
                                     : value.empty();
            if (!is_empty || !is_in_path(word, one, text)) continue;
            if (rules.is_csv) return fail(Code::invalid, one.text + " is empty in a path");
            if (!filled.warning.empty()) filled.warning += ", ";
            filled.warning += one.text + " is empty in the path " + quoted_argument(word);
        }
        text.append(word, from);
    }
    return filled;
}

}  // namespace

Status Placeholders::check(const std::vector<std::string>& words,
                           const IsProgram& is_program) const {
    if (!is_on && has_columns())
        return fail(Code::invalid, is_csv ? "--csv needs --replace" : "--colsep needs --replace");
    if (!is_on) return {};
    if (words.empty()) return fail(Code::invalid, "--replace needs a program after --");
    if (separator)
        if (const RE2 pattern(*separator, RE2::Quiet); !pattern.ok() || !columns_of_body(*this, ""))
            return fail(Code::invalid,
                        R"(--colsep takes a regular expression such as '\t' or '\|': )" +
                            (pattern.ok() ? "this one matches the empty string" : pattern.error()));
    std::vector<std::string> seen;
    for (const auto& word : with_placeholder(*this, words)) {
        seen.push_back(word);
        for (const auto& one : placeholders_to_fill(*this, word))
            if (const auto why = placeholder_objection(*this, seen, one, is_program); !why.empty())
                return fail(Code::invalid,
                            "--replace cannot fill " + quoted_argument(word) + ": " + why);
    }
    return {};
}

std::vector<std::string> Placeholders::warnings(const std::vector<std::string>& words) const {
    std::vector<std::string> all;
    for (const auto& word : words) {
        auto found = placeholders_in(word);
        if (is_on)
            for (const auto& filled : placeholders_to_fill(*this, word))
                std::erase_if(found, [&](const auto& one) { return one.at == filled.at; });
        if (found.empty()) continue;
        auto remedy = std::string(is_on ? "--colsep or --csv" : "--replace");
        if (!is_on && !is_plain_shape(argument_shape(word)))
            remedy.append(" -- ").append(safe_shell_form);
        all.push_back(printable(found[0].text) + " is not replaced" +
                      (word == found[0].text ? "" : " inside " + quoted_argument(word)) +
                      "; to fill in placeholders, use: " + remedy);
    }
    return all;
}

std::optional<std::string> Placeholders::code_warning(const std::vector<std::string>& words) const {
    const auto all = with_placeholder(*this, words);
    for (std::size_t at = 0; at < all.size(); ++at)
        if (all[at] == "{}")
            if (auto danger = danger_of_position({all.data(), at}, "")) return danger;
    return {};
}

Result<Placeholders::Filled> Placeholders::fill(const std::vector<std::string>& words,
                                                const Job& job) const {
    const auto columns = CMQ_TRY(columns_of_body(*this, job.body));
    if (has_columns() && std::ranges::all_of(columns, [](const auto& one) { return one.empty(); }))
        return fail(Code::invalid, "all columns are empty");
    auto filled = fill_words(*this, words, job, columns);
    const auto advice = advice_on_columns(*this, columns);
    if (filled) filled->advice = advice;
    if (!filled && !advice.empty()) filled.error().message += "; " + advice;
    return filled;
}

}  // namespace cmq::cmd
