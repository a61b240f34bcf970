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

/// Returns the index of a word with a placeholder that would become a shell script's $0.
std::optional<std::size_t> find_value_after_script(const Placeholders& rules,
                                                   std::span<const std::string> words) {
    for (std::size_t at = 0; at < words.size(); ++at)
        if (!placeholders_to_fill(rules, words[at]).empty() &&
            ends_with_shell_script(words.first(at)))
            return at;
    return {};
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
    if (rules.is_csv && !rules.separator && RE2::PartialMatch(body, R"(^[^",]*[;\t|])"))
        return fail(Code::invalid,
                    "the first column has a semicolon, tab or bar; name the separator, as in "
                    "--colsep ';' or --colsep ,");
    const auto syntax = rules.keeps_quotes ? RowSyntax::exact : RowSyntax::plain;
    auto row =
        scan_row(body, rules.separator.value_or(","), rules.is_csv ? RowSyntax::csv_body : syntax);
    if (row) return std::move(row->cells);
    if (rules.is_csv)
        row.error().message +=
            "; check the row and --colsep, or send the table with cmq send --csv";
    return tl::unexpected(row.error());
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

bool has_slash_or_extension(const std::string& shape) {
    static const RE2 slash_or_extension(R"(/|\.[\0\w]+$)", RE2::Latin1);
    return RE2::PartialMatch(shape, slash_or_extension);
}

/// Refuses a form such as {title} in a path and, with columns, in any argument that is not code.
Status check_for_names(const Placeholders& rules, const std::string& word) {
    static const RE2 named(R"((\{[\pL_][\pL\pM\pN_ -]*[./]*\}))");
    std::string name, shape = argument_shape(word);
    // A blank after a slash is more likely awk, as in '/error/ {print}'.
    if (!RE2::PartialMatch(word, named, &name) || word.find("/ ") != word.npos) return {};
    RE2::GlobalReplace(&shape, named, std::string(1, '\0'));
    if (!is_data_shape(shape, [](const std::string&) { return false; })) return {};
    if (!rules.has_columns() && !has_slash_or_extension(shape)) return {};
    return fail(Code::invalid, "--replace cannot fill " + name + " in " + quoted_argument(word) +
                                   ": write {} for the body, and {1}, {2} and so on for columns; "
                                   "if the braces are text, put them into a script: " +
                                   safe_shell_form);
}

/// `start` is the filled part of `word` before `one`. The query of a URL is not part of its path.
bool is_in_path(const std::string& word, const PlaceholderUse& one, std::string_view start) {
    if (word.find('?') < one.at) return false;
    return !one.modifier.empty() || start.ends_with('/') ||
           has_slash_or_extension(argument_shape(word));
}

Result<std::vector<std::string>> fill_words(const Placeholders& rules,
                                            const std::vector<std::string>& words,
                                            const Placeholders::Job& job,
                                            const std::vector<std::string>& columns) {
    std::vector<std::string> filled;
    auto all = with_placeholder(rules, words);
    if (const auto zero = find_value_after_script(rules, all)) all.push_back(all[*zero]);
    for (const auto& word : all) {
        if (word == "{}") {
            filled.insert(filled.end(), columns.begin(), columns.end());
            continue;
        }
        auto& text = filled.emplace_back();
        std::size_t from = 0;
        for (const auto& one : placeholders_to_fill(rules, word)) {
            const auto value = CMQ_TRY(placeholder_value(one, job, columns));
            text.append(word, from, one.at - from).append(value);
            from = one.at + one.text.size();
            // {//} turns an empty column into ".".
            const bool is_empty =
                one.modifier == "//" ? placeholder_value({.column = one.column}, job, columns) == ""
                                     : value.empty();
            if (is_empty && is_in_path(word, one, text))
                return fail(Code::invalid, one.text + " is empty in a path");
        }
        text.append(word, from);
    }
    return filled;
}

/// Returns `words` for a shell, with a word for $0 after the script, and then the body.
std::string with_argument_zero(const Placeholders& rules, std::vector<std::string> words,
                               std::size_t script) {
    const auto zero = script + 1;
    if (zero == words.size() || !placeholders_to_fill(rules, words[zero]).empty())
        words.insert(words.begin() + static_cast<std::ptrdiff_t>(zero), "sh");
    if (zero + 1 == words.size()) words.emplace_back("{}");
    // A message escapes line breaks, so a copy of such a script would be a different script.
    if (has_control_characters(words[script])) words[script] = "<your script>";
    for (auto& word : words)
        if (!is_plain_shape(argument_shape(word))) word = shell_word(word);
    return "-- " + joined(words, " ");
}

}  // namespace

Status Placeholders::check(const std::vector<std::string>& words,
                           const IsProgram& is_program) const {
    if (!is_on && has_columns())
        return fail(Code::invalid, is_csv ? "--csv needs --replace" : "--colsep needs --replace");
    if (!is_on) return {};
    if (words.empty()) return fail(Code::invalid, "--replace needs a program after --");
    if (separator) CMQ_TRY(check_column_separator(*separator));
    std::vector<std::string> seen;
    for (const auto& word : with_placeholder(*this, words)) {
        CMQ_TRY(check_for_names(*this, word));
        seen.push_back(word);
        for (const auto& one : placeholders_to_fill(*this, word))
            if (const auto why = placeholder_objection(*this, seen, one, is_program); !why.empty())
                return fail(Code::invalid,
                            "--replace cannot fill " + quoted_argument(word) + ": " + why);
    }
    return {};
}

Status Placeholders::check_script(const std::vector<std::string>& words, BodyIn body) const {
    const bool is_filled = body != BodyIn::input;
    const auto all = is_filled ? with_placeholder(*this, words) : words;
    if (body == BodyIn::batch_arguments && reads_only_first_argument(all))
        return fail(Code::invalid,
                    "the script reads only $1, so the rest of each batch would be deleted unread; "
                    R"(use "$@", or leave out --batch-size)");
    if (const auto zero = is_filled ? find_value_after_script(*this, all) : std::nullopt) {
        const bool is_list = all[*zero] == "{}" && (has_columns() || body != BodyIn::arguments);
        if (!is_list && *zero + 1 == all.size()) return {};
        return fail(
            Code::invalid,
            "the first of the values after the script would become its $0, not $1; write: " +
                with_argument_zero(*this, words, *zero - 1));
    }
    const auto script = find_script_needing_argument(all);
    if (!script || *script + 2 < all.size()) return {};
    return fail(Code::invalid,
                std::string("the script's $1 and $@ would be empty, because ") +
                    (is_filled ? "no value follows the script; write: "
                               : "the body is on standard input; if the script reads it there, "
                                 "remove the unused $1 or $@; otherwise write: --arg ") +
                    with_argument_zero(*this, words, *script));
}

Status Placeholders::check_unfilled(const std::vector<std::string>& words) const {
    if (is_on) return {};
    for (const auto& word : words)
        if (!placeholders_in(word).empty() && is_plain_shape(argument_shape(word)))
            return fail(Code::invalid, warnings({word}).front() +
                                           "; if the braces are text, put the command into a "
                                           "script: -- sh -c '...'");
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

Result<std::vector<std::string>> Placeholders::fill(const std::vector<std::string>& words,
                                                    const Job& job) const {
    const auto columns = CMQ_TRY(columns_of_body(*this, job.body));
    if (has_columns() && are_all_empty(columns)) return std::vector<std::string>{};
    return fill_words(*this, words, job, columns);
}

}  // namespace cmq::cmd
