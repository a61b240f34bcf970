#include "cli/placeholders.h"

#include <re2/re2.h>

#include <algorithm>
#include <string_view>

#include "base/text.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

constexpr auto safe_shell_form = R"(sh -c '... "$1" ...' sh {})";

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

bool is_plain_argument(std::string word) {
    static const RE2 plain(R"([\pL\pM\pN_./=:-]*)");
    for (const auto& one : placeholders_in(word))
        word.replace(one.at, one.text.size(), one.text.size(), '_');
    return RE2::FullMatch(word, plain);
}

/// Without a separator, the {3} of "[0-9]{3}" is not meant as a column.
std::vector<PlaceholderUse> placeholders_to_fill(const Placeholders& rules,
                                                 const std::string& word) {
    auto all = placeholders_in(word);
    if (!rules.separator && !is_plain_argument(word))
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

/// Returns whether the placeholder that follows `before` is the value of -c or -e. Only for known
/// interpreters does that include forms such as `bash -lc` and `sh -c --`. Words end with NUL.
bool follows_code_option(const std::string& before) {
    static const RE2 direct(R"(\0(-[ce]\0[^\0]*|-[ce]|--(eval|command)[\0=][^\0]*)$)", RE2::Latin1);
    static const std::string options = R"((-\w*o\0\w+\0|-[^\0]*\0)*)";
    static const RE2 combined(
        R"([\0/]((a|ba|da|k|z|c|tc|fi)?sh|su|perl|python|ruby|node)[\d.]*\0)" + options +
            R"(-\w*[ceE]\w*(\0)" + options + R"()?[^\0]*$)",
        RE2::Latin1);
    return RE2::PartialMatch(before, direct) || RE2::PartialMatch(before, combined);
}

/// Returns why `one` cannot be filled in `word`; empty if it can.
std::string placeholder_objection(const Placeholders& rules, const std::string& before,
                                  const std::string& word, const PlaceholderUse& one) {
    const auto advice = std::string("; pass it to a script as an argument: ") + safe_shell_form;
    if (before.size() == 1) return "the body would choose the program";
    if (RE2::PartialMatch(before, R"([\0/]ssh\0)"))
        return "ssh would run the body as shell code; leave out --replace and --arg, and read "
               R"x(standard input: ssh HOST '... "$(cat)" ...')x";
    if (follows_code_option(before + word.substr(0, one.at)))
        return "after an option such as -c or -e, the body could run as code" + advice;
    if (!is_plain_argument(word))
        return "the rest of the argument may only have letters, digits and _./=:-" + advice;
    if (!RE2::FullMatch(one.text, R"(\{([#%]|([1-9]\d{0,3})?(/?\.?|//))\})"))
        return "the placeholders are {}, {.}, {/}, {//}, {/.}, {#}, {%}, and {1} to {9999}";
    if (!rules.separator) return one.column.empty() ? "" : "a column needs --colsep";
    if (one.column.empty() && word != "{}" && one.text != "{#}" && one.text != "{%}")
        return "with --colsep, name a column, as in {1" + one.modifier + '}';
    return {};
}

std::string quoted_argument(const std::string& word) {
    return in_quotes(printable(shortened(word, 40)));
}

Result<std::vector<std::string>> split_columns(const std::string& body, const RE2& separator) {
    std::vector<std::string> columns;
    std::size_t from = 0;
    for (re2::StringPiece found;
         separator.Match(body, from, body.size(), RE2::UNANCHORED, &found, 1);) {
        if (found.empty()) return fail(Code::invalid, "--colsep matches the empty string");
        columns.emplace_back(body.data() + from, found.data());
        from += columns.back().size() + found.size();
    }
    columns.push_back(body.substr(from));
    static const RE2 padding(R"(^\s+|\s+$)", RE2::Latin1);
    for (auto& column : columns) RE2::GlobalReplace(&column, padding, "");
    return columns;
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

}  // namespace

Status Placeholders::check(const std::vector<std::string>& words) const {
    if (!is_on) return separator ? fail(Code::invalid, "--colsep needs --replace") : Status{};
    if (words.empty()) return fail(Code::invalid, "--replace needs a program after --");
    if (separator)
        if (const RE2 pattern(*separator, RE2::Quiet); !pattern.ok() || !split_columns("", pattern))
            return fail(Code::invalid,
                        R"(--colsep takes a regular expression such as '\t' or '\|': )" +
                            (pattern.ok() ? "this one matches the empty string" : pattern.error()));
    std::string before(1, '\0');
    for (const auto& word : with_placeholder(*this, words)) {
        for (const auto& one : placeholders_to_fill(*this, word))
            if (const auto why = placeholder_objection(*this, before, word, one); !why.empty())
                return fail(Code::invalid,
                            "--replace cannot fill " + quoted_argument(word) + ": " + why);
        before += word + '\0';
    }
    return {};
}

std::vector<std::string> Placeholders::warnings(const std::vector<std::string>& words) const {
    std::vector<std::string> all;
    for (const auto& word : words) {
        const auto found = placeholders_in(word);
        if (found.empty() || (is_on && !placeholders_to_fill(*this, word).empty())) continue;
        all.push_back(printable(found[0].text) + " is not replaced" +
                      (word == found[0].text ? "" : " inside " + quoted_argument(word)) +
                      "; to fill in placeholders, use: --replace" +
                      (is_plain_argument(word) ? "" : std::string(" -- ") + safe_shell_form));
    }
    return all;
}

Result<std::vector<std::string>> Placeholders::fill(const std::vector<std::string>& words,
                                                    const Job& job) const {
    std::vector<std::string> columns{job.body}, filled;
    if (separator) columns = CMQ_TRY(split_columns(job.body, *separator));
    for (auto& word : with_placeholder(*this, words)) {
        if (word == "{}") {
            filled.insert(filled.end(), columns.begin(), columns.end());
            continue;
        }
        // From right to left, the positions stay valid.
        const auto all = placeholders_to_fill(*this, word);
        for (auto one = all.rbegin(); one != all.rend(); ++one) {
            const auto value = CMQ_TRY(placeholder_value(*one, job, columns));
            word.replace(one->at, one->text.size(), value);
        }
        filled.push_back(std::move(word));
    }
    return filled;
}

}  // namespace cmq::cmd
