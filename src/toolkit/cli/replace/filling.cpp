// The members of Placeholders that run for each job. They avoid compiling regular expressions, and
// judge the position of a placeholder only if its value is not plain.
#include <re2/re2.h>

#include <algorithm>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include "cli/replace/columns.h"
#include "cli/replace/placeholder_uses.h"
#include "cli/replace/placeholders.h"
#include "cli/text.h"

namespace cmq::cmd {
namespace {

/// Keeps the last separator, because compiling it takes longer than splitting a row.
const RE2& compiled_separator(const std::string& separator) {
    thread_local std::optional<RE2> last;
    return last && last->pattern() == separator ? *last : last.emplace(separator);
}

Result<std::vector<std::string>> columns_of_body(const Placeholders& rules,
                                                 const std::string& body) {
    if (!rules.has_columns()) return std::vector{body};
    static const RE2 other_separator(R"(^[^",]*[;\t|])");
    if (rules.is_csv && !rules.separator && RE2::PartialMatch(body, other_separator))
        return fail(Code::invalid,
                    "the first column has a semicolon, tab or bar; name the separator, as in "
                    "--colsep ';' or --colsep ,");
    const auto syntax = rules.keeps_quotes ? RowSyntax::exact : RowSyntax::plain;
    auto row = scan_row(body, compiled_separator(rules.separator.value_or(",")),
                        rules.is_csv ? RowSyntax::csv_body : syntax);
    if (row) return std::move(row->cells);
    if (rules.is_csv && !rules.is_own_input)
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

/// `start` is the filled part of `word` before `one`. The query of a URL is not part of its path.
bool is_in_path(const std::string& word, const PlaceholderUse& one, std::string_view start) {
    if (word.find('?') < one.at) return false;
    return !one.modifier.empty() || start.ends_with('/') ||
           has_slash_or_extension(argument_shape(word));
}

/// Fills a command for one job.
struct CommandFiller {
    const Placeholders& rules;
    const Placeholders::Job& job;
    const std::vector<std::string>& columns;
    const IsProgram& is_program;

    /// Returns the values of `one`: a bare {} has one for each column.
    Result<std::vector<std::string>> values_of(const PlaceholderUse& one) const {
        if (one.text == "{}") return columns;
        return std::vector{CMQ_TRY(placeholder_value(one, job, columns))};
    }

    /// Returns whether a value for `one`, in the last of `words`, must be plain.
    bool needs_plain_value(std::span<const std::string> words, const PlaceholderUse& one) const {
        if (!rules.is_on) return follows_ssh(words.first(words.size() - 1));
        const IsProgram every_name = [](const std::string&) { return true; };
        return rules.is_own_input &&
               !doubt_about_position(rules, words, one, is_program ? is_program : every_name)
                    .empty();
    }

    tl::unexpected<Error> not_plain(const PlaceholderUse& one) const {
        return fail(Code::invalid,
                    (rules.is_on ? "in this place, " + one.text : "after ssh, the body") +
                        " could run as code, so it may have only letters, digits and _./:@+,=- "
                        "(no leading -)" +
                        (rules.is_own_input ? "; see Placeholders in cmq-workers(7)" : ""));
    }

    /// Fails if one of `words` could be code, and would get a value that is not plain.
    Status check_values(std::span<const std::string> words) const {
        for (std::size_t at = 0; at < words.size(); ++at)
            for (const auto& one : placeholders_to_fill(rules, words[at])) {
                const auto values = CMQ_TRY(values_of(one));
                if (!std::ranges::all_of(values, is_plain_value) &&
                    needs_plain_value(words.first(at + 1), one))
                    return not_plain(one);
            }
        return {};
    }

    Result<std::vector<std::string>> fill_words(const std::vector<std::string>& words) const {
        std::vector<std::string> filled;
        for (const auto& word : words) {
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
                    one.modifier == "//"
                        ? placeholder_value({.column = one.column}, job, columns) == ""
                        : value.empty();
                if (is_empty && is_in_path(word, one, text))
                    return fail(Code::invalid, one.text + " is empty in a path");
                // x/.env and x/.bashrc would both become the directory x/.
                if (one.modifier == "." && value.ends_with('/') &&
                    placeholder_value({.column = one.column}, job, columns) != value)
                    return fail(Code::invalid, one.text + " leaves nothing of the file's name");
            }
            text.append(word, from);
        }
        return filled;
    }

    Result<std::vector<std::string>> fill_program(std::vector<std::string> words) const {
        CMQ_TRY(check_values(words));
        if (const auto zero = find_value_after_script(rules, words)) words.push_back(words[*zero]);
        return fill_words(words);
    }

    /// The values become arguments, which the script first moves into variables, because its
    /// functions and `set` have their own $1. So no value is ever part of the script's text.
    Result<std::vector<std::string>> fill_script(std::vector<std::string> words) const {
        const auto commands = CMQ_TRY(commands_in(rules, words));
        for (const auto& command : commands) {
            CMQ_TRY(check_values(command.words));
            CMQ_TRY(fill_words(command.words));  // only to find an empty value in a path
            CMQ_TRY(fill_words(command.data));
        }
        const auto script = words.back();
        std::vector<std::string> arguments{"sh"};
        std::string prelude, text;
        std::size_t from = 0;
        for (const auto& one : placeholders_to_fill(rules, script)) {
            std::vector<std::string> variables;
            auto values = CMQ_TRY(values_of(one));
            for (auto& value : values) {
                if (!is_plain_value(value) && names_evaluator(script)) return not_plain(one);
                const auto number = std::to_string(arguments.size());
                arguments.push_back(std::move(value));
                prelude.append("_cmq_").append(number).append("=${").append(number).append("}; ");
                variables.push_back("\"${_cmq_" + number + "}\"");
            }
            text.append(script, from, one.at - from).append(joined(variables, " "));
            from = one.at + one.text.size();
        }
        words.back() = prelude + "set --; " + text + script.substr(from);
        words.insert(words.end(), arguments.begin(), arguments.end());
        return words;
    }
};

}  // namespace

Result<std::vector<std::string>> Placeholders::fill(const std::vector<std::string>& words,
                                                    const Job& job,
                                                    const IsProgram& is_program) const {
    const auto columns = CMQ_TRY(columns_of_body(*this, job.body));
    if (has_columns() && are_all_empty(columns)) return std::vector<std::string>{};
    const CommandFiller filler{*this, job, columns, is_program};
    auto all = with_placeholder(*this, words);
    return is_script ? filler.fill_script(std::move(all)) : filler.fill_program(std::move(all));
}

Result<std::vector<std::string>> Placeholders::fill_batch(
    const std::vector<std::string>& words, const std::vector<std::string>& bodies) const {
    return CommandFiller{*this, {}, bodies, {}}.fill_program(with_placeholder(*this, words));
}

std::string Placeholders::used_part(const std::vector<std::string>& words,
                                    const std::string& body) const {
    if (!has_columns()) return body;
    const auto columns = columns_of_body(*this, body);
    if (!columns || are_all_empty(*columns)) return body;
    std::set<std::size_t> used;
    for (const auto& word : with_placeholder(*this, words))
        for (const auto& one : placeholders_to_fill(*this, word)) {
            if (!one.column.empty()) used.insert(std::stoul(one.column) - 1);
            for (std::size_t at = 0; one.text == "{}" && at < columns->size(); ++at)
                used.insert(at);
        }
    std::string part;
    for (const auto at : used) {
        if (at >= columns->size()) return body;
        const auto& cell = (*columns)[at];
        part.append(1, '\0').append(std::to_string(cell.size())).append(":").append(cell);
    }
    return part;
}

}  // namespace cmq::cmd
