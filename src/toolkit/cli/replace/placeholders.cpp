#include "cli/replace/placeholders.h"

#include <re2/re2.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/text.h"
#include "cli/replace/columns.h"
#include "cli/replace/placeholder_uses.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

/// Returns why `one`, in the last of `words`, is certainly code; empty if it may be data.
std::string certainty_about_position(std::span<const std::string> words,
                                     const PlaceholderUse& one) {
    switch (certain_code_at(words.first(words.size() - 1), words.back().substr(0, one.at))) {
        case CertainCode::none:
            break;
        case CertainCode::program:
            if (words.back().find(' ') != std::string::npos)
                return "a program's name is no script; use --shell " + shell_word(words.back());
            return "the line would choose the program; to run a file of commands, write: "
                   R"(cmq run -- sh -c 'eval "$1"' < FILE)";
        case CertainCode::shell_script:
            return "the shell would run the line as code; use --shell '... {} ...', which quotes "
                   "the line, or pass the line as an argument: " +
                   std::string(safe_shell_form);
        case CertainCode::program_text:
            return "the line would become part of the program's text; pass the line as an "
                   "argument or variable, as in awk -v name={} or jq --arg name {}. If the braces "
                   "are the program's own, write { }, or put the program into a file";
        case CertainCode::ssh_command:
            return "the line would choose the command that ssh runs; name the command, as in: "
                   "ssh HOST gzip {}";
    }
    return {};
}

/// Returns whether the last of `words` belongs to a command that find(1) runs for its own {}.
bool is_in_action_of_find(std::span<const std::string> words) {
    const auto is_find = [](const std::string& word) { return ('/' + word).ends_with("/find"); };
    bool is_inside = false;
    for (auto word = std::ranges::find_if(words, is_find); word != words.end(); ++word) {
        if (*word == "-exec" || *word == "-execdir" || *word == "-ok" || *word == "-okdir")
            is_inside = true;
        if (*word == ";" || *word == "+") is_inside = false;
    }
    return is_inside;
}

constexpr auto known_placeholders =
    "the placeholders are {}, {.}, {/}, {//}, {/.}, {#}, {%}, and {1} to {9999}";

/// Returns why `one` cannot be filled in `word`, wherever that stands; empty if it can.
std::string objection_to_form(const Placeholders& rules, const std::string& word,
                              const PlaceholderUse& one) {
    if (!RE2::FullMatch(one.text, R"(\{([#%]|([1-9]\d{0,3})?(/?\.?|//))\})"))
        return known_placeholders;
    if (!rules.has_columns()) return one.column.empty() ? "" : "a column needs --colsep or --csv";
    if (one.column.empty() && word != "{}" && !one.is_number())
        return "with --colsep or --csv, name a column, as in {1" + one.modifier + '}';
    return {};
}

std::string quoted_argument(const std::string& word) {
    return in_quotes(printable(shortened(word, 40)));
}

/// Returns the error for `part` of `word`, or for all of it if `part` is empty.
tl::unexpected<Error> cannot_fill(const Placeholders& rules, const std::string& part,
                                  const std::string& word, const std::string& why) {
    return fail(Code::invalid, std::string(rules.is_own_input ? "" : "--replace ") +
                                   "cannot fill " + (part.empty() ? "" : part + " in ") +
                                   (rules.is_script ? "the script" : quoted_argument(word)) + ": " +
                                   why);
}

/// Refuses the placeholders of other tools, such as {%.} and {^.txt}, in an argument that is not
/// code. A name such as {title} is refused in a path and, with columns, in any such argument.
Status check_for_names(const Placeholders& rules, const std::string& word) {
    // A blank after a slash is more likely awk, as in '/error/ {print}'.
    auto shape = argument_shape(word);
    if (shape.find('{') == shape.npos || word.find("/ ") != word.npos) return {};
    static const RE2 foreign(R"((\{\d*(?:[%#^@/][^\0{},\s]+|:)\}))");
    static const RE2 named(R"((\{(?:[\pL_][\pL\pM\pN_ -]*[./]*|\d*:[^\0{},\s]+)\}))");
    std::string name;
    const bool is_foreign = RE2::PartialMatch(shape, foreign, &name);
    if (!is_foreign && !RE2::PartialMatch(shape, named, &name)) return {};
    for (const auto* form : {&foreign, &named})
        RE2::GlobalReplace(&shape, *form, std::string(1, '\0'));
    // The braces of HEAD@{upstream} are git's.
    const bool is_word = rules.is_own_input && word.find("@{") == word.npos && is_word_shape(shape);
    if (!is_word && !is_data_shape(shape, [](const std::string&) { return false; })) return {};
    if (!is_foreign && !rules.has_columns() && !has_slash_or_extension(shape)) return {};
    return cannot_fill(rules, name, word,
                       std::string(known_placeholders) + "; if the braces are text, put them " +
                           (rules.is_script ? "in single quotes"
                                            : "into a script: " + std::string(safe_shell_form)));
}

Status check_placeholders_of(const Placeholders& rules, const ScriptCommand& command,
                             const IsProgram& is_program) {
    auto all = command.words;
    all.insert(all.end(), command.data.begin(), command.data.end());
    for (std::size_t at = 0; at < all.size(); ++at) {
        CMQ_TRY(check_for_names(rules, all[at]));
        const std::span<const std::string> seen(all.data(), at + 1);
        for (const auto& one : placeholders_to_fill(rules, all[at])) {
            std::string why;
            if (at < command.words.size())
                why = rules.is_own_input ? certainty_about_position(seen, one)
                                         : doubt_about_position(rules, seen, one, is_program);
            if (at < command.words.size() && one.text == "{}" && is_in_action_of_find(seen))
                why =
                    "find would run its command on the line, not on each file that it finds; "
                    R"(write: sh -c 'find "$1" ... -exec ... \{\} +' sh {})";
            if (why.empty()) why = objection_to_form(rules, all[at], one);
            if (!why.empty())
                return cannot_fill(rules, rules.is_script ? one.text : "", all[at], why);
        }
    }
    return {};
}

/// Returns `words` as the user would type them.
std::string typed_words(std::vector<std::string> words) {
    for (auto& word : words)
        if (!is_plain_shape(argument_shape(word))) word = shell_word(word);
    return joined(words, " ");
}

/// Refuses the ::: and :::: with which GNU parallel takes its input from the command line.
Status check_for_sources(const std::vector<std::string>& words) {
    constexpr std::ptrdiff_t shown_max = 5;
    const auto is_source = [](const std::string& word) {
        return word == ":::" || word == "::::" || word == ":::+" || word == "::::+";
    };
    const auto is_parallel = [](const auto& word) { return ('/' + word).ends_with("/parallel"); };
    const auto source = std::ranges::find_if(words, is_source);
    if (source == words.end() || std::any_of(words.begin(), source, is_parallel)) return {};
    const auto text = "the jobs come from standard input, not from " + *source + "; ";
    if (std::ranges::count_if(words, is_source) > 1)
        return fail(Code::invalid,
                    text + "write a line for each combination, and split it with --colsep");
    const auto shown = std::min(words.end() - source - 1, shown_max);
    std::vector<std::string> values(source + 1, source + 1 + shown);
    if (source + 1 + shown != words.end()) values.emplace_back("...");
    return fail(Code::invalid,
                text + "write: " + (source->starts_with("::::") ? "cat " : R"(printf '%s\n' )") +
                    typed_words(values) + " | cmq run -- " +
                    (source == words.begin() ? "PROGRAM" : typed_words({words.begin(), source})));
}

/// Refuses a command whose only placeholder is {%}, which is the base name in rush.
Status check_for_lone_slot(const Placeholders& rules, const std::vector<std::string>& words) {
    for (const auto& word : words)
        for (const auto& one : placeholders_to_fill(rules, word))
            if (one.text != "{%}") return {};
    return fail(Code::invalid,
                "the program would not get the line, since {%} is the number of the slot; add {} "
                "for the line, or write {/} for its base name");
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
    return "-- " + typed_words(std::move(words));
}

}  // namespace

Status Placeholders::check(const std::vector<std::string>& words,
                           const IsProgram& is_program) const {
    if (!is_on && has_columns())
        return fail(Code::invalid, is_csv ? "--csv needs --replace" : "--colsep needs --replace");
    if (!is_on) return {};
    if (words.empty()) return fail(Code::invalid, "--replace needs a program after --");
    if (separator) CMQ_TRY(check_column_separator(*separator));
    if (is_own_input) CMQ_TRY(check_for_sources(words));
    const auto all = with_placeholder(*this, words);
    const auto commands = commands_in(*this, all);
    if (is_script && all != words && (!commands || commands->back().words == Words{"{}"}))
        return fail(Code::invalid,
                    "the script has no placeholder; write {} where the line belongs");
    if (!commands) return tl::unexpected(commands.error());
    for (const auto& command : *commands)
        CMQ_TRY(check_placeholders_of(*this, command, is_program));
    return is_own_input ? check_for_lone_slot(*this, all) : Status{};
}

Status Placeholders::check_script(const std::vector<std::string>& words, BodyIn body) const {
    if (is_script) {
        if (!find_script_needing_argument(words)) return {};
        return fail(Code::invalid, "with --shell, $1 and $@ are empty; write {} for the line");
    }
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

}  // namespace cmq::cmd
