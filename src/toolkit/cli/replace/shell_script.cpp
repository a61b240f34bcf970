#include "cli/replace/shell_script.h"

#include <re2/re2.h>

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace cmq::cmd {
namespace {

class ScriptScanner {
public:
    ScriptScanner(std::string_view script, std::string_view shape)
        : script_(script), shape_(shape), levels_(1) {}

    Result<std::vector<ScriptCommand>> scan();

private:
    /// The state of the script, or of one $(...) in it.
    struct Level {
        ScriptCommand command{};
        std::optional<std::string> word{};
        char quote = 0;  // the open quote; 0: none
        bool is_after_redirection = false;
        std::size_t open_parentheses = 0;
    };

    bool is_next(std::string_view text) const { return shape_.substr(at_).starts_with(text); }
    std::string_view obstacle() const;
    void take_next();
    void take_expansion();
    void take_unquoted(char letter);
    void take_parenthesis(char letter);
    void add(char letter);
    void add_text(char letter) { add(letter == '{' || letter == '$' ? '\\' : letter); }
    void end_word();
    void end_command();

    std::string_view script_, shape_;
    std::size_t at_ = 0;
    std::vector<Level> levels_;
    std::vector<ScriptCommand> commands_;
};

/// Returns the length of the $name or simple ${...} at the start of `text`; 0 if there is none.
std::size_t length_of_variable(std::string_view text) {
    static const RE2 variable(R"(^(\$([A-Za-z_]\w*|[\d$#?!@*-]|\{[^\0{}'"`$\\(\n]+\})))",
                              RE2::Latin1);
    re2::StringPiece found;
    return RE2::PartialMatch({text.data(), text.size()}, variable, &found) ? found.size() : 0;
}

Result<std::vector<ScriptCommand>> ScriptScanner::scan() {
    while (at_ < shape_.size() && obstacle().empty()) {
        const char quote = levels_.back().quote;
        const bool is_escaped = quote != '\'' && is_next({"\\\0", 2});
        if (is_escaped || (shape_[at_] == '\0' && quote != 0))
            return fail(Code::invalid,
                        "a placeholder of --shell must be outside quotes, since it is quoted for "
                        R"(you: write "My Files/"{}. If the braces are text, write { } or \{\})");
        take_next();
    }
    if (shape_.find('\0', at_) != shape_.npos)
        return fail(Code::invalid,
                    "--shell cannot follow the quoting after " + std::string(obstacle()) +
                        R"(; begin the script with line={}; and write "$line" from there on)");
    for (; !levels_.empty(); levels_.pop_back()) end_command();
    return std::move(commands_);
}

/// Names the construct that begins here, if the scanner cannot follow it.
std::string_view ScriptScanner::obstacle() const {
    const auto& level = levels_.back();
    if (level.quote == '\'') return {};
    for (const std::string_view start : {"`", "$((", "$["})
        if (is_next(start)) return start;
    // The $ of ${} would join the quote that the placeholder begins with.
    if (is_next({"$\0", 2})) return "$";
    if (is_next("${") && length_of_variable(shape_.substr(at_)) == 0) return "${";
    if (level.quote != 0) return {};
    for (const std::string_view start : {"<<", "((", "$'", "$\""})
        if (is_next(start)) return start;
    if (level.word) return {};
    if (is_next("#")) return "a comment";
    if (is_next("[[")) return "[[";
    // The ) after a pattern would seem to close the $(.
    const bool is_case = is_next("case ") || is_next("case\t") || is_next("case\\");
    return is_case && levels_.size() > 1 ? "a case inside $(...)" : "";
}

void ScriptScanner::take_next() {
    auto& quote = levels_.back().quote;
    const char letter = shape_[at_];
    if (letter == '$' && quote != '\'') return take_expansion();
    ++at_;
    if (letter == '\0') {
        add(script_[at_ - 1]);
    } else if (letter == quote) {
        quote = 0;
    } else if (quote == '\'') {
        add_text(letter);
    } else if (letter == '\\' && at_ < shape_.size()) {
        if (const char escaped = shape_[at_++]; escaped != '\n') add_text(escaped);
    } else if (quote == '"') {
        add(letter);
    } else {
        take_unquoted(letter);
    }
}

void ScriptScanner::take_expansion() {
    add('_');
    if (is_next("$(")) {
        levels_.emplace_back();
        at_ += 2;
    } else {
        at_ += std::max<std::size_t>(length_of_variable(shape_.substr(at_)), 1);
    }
}

void ScriptScanner::take_unquoted(char letter) {
    const auto is_one_of = [letter](std::string_view all) { return all.find(letter) != all.npos; };
    auto& level = levels_.back();
    if (is_one_of("'\"")) {
        level.quote = letter;
        if (!level.word) level.word.emplace();
    } else if (is_one_of(" \t")) {
        end_word();
    } else if (is_one_of("<>")) {
        if (level.word && parse_digits(*level.word)) level.word.reset();  // the 2 of 2>
        end_word();
        level.is_after_redirection = true;
        if (is_next("&") || is_next("|")) ++at_;
    } else if (is_one_of(";&|\n")) {
        end_command();
    } else if (is_one_of("()")) {
        take_parenthesis(letter);
    } else {
        add(is_one_of("*?[]~") ? '_' : letter);
    }
}

void ScriptScanner::take_parenthesis(char letter) {
    end_command();
    auto& open = levels_.back().open_parentheses;
    if (letter == '(') {
        ++open;
    } else if (open > 0) {
        --open;
    } else if (levels_.size() > 1) {
        levels_.pop_back();
    }
}

void ScriptScanner::add(char letter) {
    auto& word = levels_.back().word;
    if (!word) word.emplace();
    *word += letter;
}

void ScriptScanner::end_word() {
    static const RE2 assignment(R"(^[A-Za-z_]\w*=)", RE2::Latin1);
    static const RE2 prefix("[!{}]|if|then|elif|else|fi|while|until|do|done|esac|exec|command",
                            RE2::Latin1);
    auto& level = levels_.back();
    auto word = std::exchange(level.word, std::nullopt);
    if (!word) return;
    const bool is_first = level.command.words.empty();
    if (std::exchange(level.is_after_redirection, false) ||
        (is_first && RE2::PartialMatch(*word, assignment))) {
        level.command.data.push_back(*std::move(word));
    } else if (!is_first || !RE2::FullMatch(*word, prefix)) {
        level.command.words.push_back(*std::move(word));
    }
}

void ScriptScanner::end_command() {
    end_word();
    auto& level = levels_.back();
    level.is_after_redirection = false;
    commands_.push_back(std::exchange(level.command, {}));
}

}  // namespace

Result<std::vector<ScriptCommand>> commands_of_script(const std::string& script,
                                                      const std::string& shape) {
    return ScriptScanner(script, shape).scan();
}

bool names_evaluator(const std::string& script) {
    static const RE2 name(R"((^|[^\w.-])(eval|ssh|xargs|(a|ba|c|da|fi|k|mk|tc|z)?sh)($|[^\w./-]))",
                          RE2::Latin1);
    return RE2::PartialMatch(script, name);
}

}  // namespace cmq::cmd
