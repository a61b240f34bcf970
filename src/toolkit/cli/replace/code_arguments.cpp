#include "cli/replace/code_arguments.h"

#include <re2/re2.h>

#include <algorithm>

#include "base/text.h"

namespace cmq::cmd {
namespace {

// A `line` is a command up to a placeholder, with NUL before each word.

std::string line_of_words(std::span<const std::string> words) {
    std::string line(1, '\0');
    for (const auto& word : words) line += word + '\0';
    return line;
}

/// Returns a pattern for a line up to the name of its program, which may follow env, nice and the
/// like. Those may have numbers, variables, and the `options`.
std::string before_program(const std::string& options) {
    const std::string folder = R"(\0([^\0=]*/)?)";
    return "^(" + folder + "(env|nice|nohup|sudo|time|timeout)(\\0(" + options +
           R"(|-?\d[\w.]*|\w+=[^\0]*))*)*)" + folder;
}

constexpr auto wrapper_options =
    R"(-[^\0]*|(-[Cfgou]|--(chdir|group|unset|user))\0[^\0]*|(-s|--signal)\0[A-Z]\w*)";
constexpr auto interpreter_options = R"(([-+]\w*[oO]\0\w+\0|[-+][^\0]*\0)*)";

/// Returns a pattern for a shell's name and options, up to its script.
std::string before_script() {
    const std::string options = interpreter_options;
    return R"((a|ba|da|k|mk|z)?sh\0)" + options + R"(-\w*c\w*\0)" + options;
}

/// Only the program counts, not a later word: the gzip of `flock gzip -c` is a file.
bool takes_data_after(const std::string& line, const std::string& option) {
    static const std::string start = before_program("-n");
    static const RE2 with_c(
        start + R"(((\w+-)*(gcc|g\+\+|clang|clang\+\+)(-[\d.]+)?|cc|c\+\+|)"
                R"(g(un)?zip|b(un)?zip2|(un)?(xz|zstd|lz4)|tar|(md5|sha\d+|ck)sum|curl|wget|)"
                R"([ef]?grep|cut|diff|du|head|ls|od|rsync|sort|stat|tail|touch|uniq|wc)\0)",
        RE2::Latin1);
    static const RE2 with_e(start + R"(([ef]?grep|cat|curl|diff|echo|readlink|realpath|test|xz)\0)",
                            RE2::Latin1);
    return RE2::PartialMatch(line, option == "c" ? with_c : with_e);
}

/// Returns whether the placeholder is the value of -c or -e. Only for known interpreters does that
/// include forms such as `bash -lc` and `sh -c --`.
bool follows_code_option(const std::string& line) {
    static const RE2 letter(R"(\0-([ce])(\0[^\0]*)?$)", RE2::Latin1);
    static const RE2 name(R"(\0--(eval|command)[\0=][^\0]*$)", RE2::Latin1);
    static const std::string options = interpreter_options;
    static const RE2 combined(
        R"([\0/]((a|ba|da|k|z|c|tc|fi)?sh|su|perl|python|ruby|node)[\d.]*\0)" + options +
            R"(-\w*[ceE]\w*(\0)" + options + R"()?[^\0]*$)",
        RE2::Latin1);
    std::string option;
    return (RE2::PartialMatch(line, letter, &option) && !takes_data_after(line, option)) ||
           RE2::PartialMatch(line, name) || RE2::PartialMatch(line, combined);
}

/// Returns whether the placeholder is in the program text of an interpreter other than a shell.
bool is_in_program_text(const std::string& line) {
    static const RE2 text(
        before_program(wrapper_options) +
            R"(((python[\d.]*\0(-[bBdEiIOqsSuvx]+\0)*-[bBdEiIOqsSuvx]*c\0?)"
            R"(|(perl|ruby)[\d.]*\0(-[^\0]*\0)*-[\dalnpsw]*e\0?|perl\0(-[^\0]*\0)*-[\dalnpsw]*E\0?)"
            R"(|node(js)?\0(-[^\0]*\0)*(-e|-p|-pe|--eval|--print)[\0=])"
            R"(|php[\d.]*\0-r\0|(lua[\d.]*|Rscript)\0-e\0)[^\0]*)"
            // The program of awk and jq is their first operand, unless an option names a file.
            R"(|([gmn]?awk\0(-[Fv]\0?[^\0]+\0|--\0)*)"
            R"(|jq\0(-[acCejMnrRsS]+\0|--(tab|slurp|args|\w+-(input|output|keys|status))\0)"
            R"(|--(arg|argjson|rawfile|slurpfile)\0[^\0]*\0[^\0]*\0)*)([^\0-][^\0]*)?)$)",
        RE2::Latin1);
    return RE2::PartialMatch(line, text);
}

/// A shell counts behind any program, such as docker, but not as the pattern of `grep sh -c`.
bool is_in_shell_script(const std::string& line) {
    static const RE2 shell(R"([\0/]()" + before_script() + R"(|(c|tc|fi)sh\0-c\0)[^\0]*$)",
                           RE2::Latin1);
    static const RE2 starts_shell(
        before_program(wrapper_options) +
            R"((su\0([^\0]*\0)*|flock\0((-[wE]|--timeout|--wait)\0[^\0]*\0|-[^\0]*\0)*)"
            R"([^\0-][^\0]*\0)(-l?c\0|--command[\0=])[^\0]*$)",
        RE2::Latin1);
    return (RE2::PartialMatch(line, shell) && !takes_data_after(line, "c")) ||
           RE2::PartialMatch(line, starts_shell);
}

/// Returns whether the placeholder is in the first word of the command that ssh runs.
bool starts_ssh_command(const std::string& line) {
    static const std::string options =
        R"((-[46AaCfGgKkMNnqsTtVvXxYy]*([BbcDEeFIiJLlmOoPpQRSWw]\0?[^\0]+)?\0|--\0)*)";
    static const RE2 start(before_program(wrapper_options) + R"(ssh\0)" + options +
                               R"([^\0-][^\0]*\0)" + options + R"(\s*([^\0\s=-][^\0\s=]*)?$)",
                           RE2::Latin1);
    return RE2::PartialMatch(line, start);
}

bool is_url_shape(const std::string& shape) {
    static const RE2 characters(R"([\0\pL\pM\pN_./=:?&%#+,@~\[\]-]*)");
    static const RE2 scheme_or_query(R"(^[^&]*(\w://|\?[\0\w.\[\]-]+=))");
    return RE2::FullMatch(shape, characters) && RE2::PartialMatch(shape, scheme_or_query);
}

/// Only its first word tells "gzip in/{}" from "My Out/{}".
bool is_path_shape(std::string shape, const IsProgram& is_program) {
    static const RE2 option(R"(^[\w-]+=)"), characters(R"(([\0\pL\pM\pN_./:,) -]| \()*)");
    static const RE2 path(R"(^\0|^[^\0]*/)");
    static const RE2 command(R"(^( |s/|(\.|cd|eval|exec|source) )| (-[^ ]|\.*/))");
    RE2::Replace(&shape, option, "");
    const auto first = shape.substr(0, shape.find(' '));
    return RE2::FullMatch(shape, characters) && RE2::PartialMatch(shape, path) &&
           !RE2::PartialMatch(shape, command) &&
           (first.find('\0') != first.npos || !is_program(first));
}

/// Returns whether $1 may belong to a function, may be set by the script, or may be optional.
bool may_do_without_arguments(std::string script) {
    static const RE2 set_options(R"(\bset( +[-+]\w*o +\w+| +[-+]\w+)+ *[;&#\n])", RE2::Latin1);
    static const RE2 doubt(
        R"(\(\s*\)|(^|[;&|(){!`\n]|\s(then|else|do)\s))"  // f(), or the start of a command
        R"(\s*((if|elif|while|until|builtin|command|\w+=\S*)\s+)*)"
        R"(((function|set|eval|source|\.)\s|argv[=+[]))"  // that may give other arguments
        R"(|\$\{[1@*]:?[-=?+]|\$\{?#)"                    // ${1:-default} and $#
        R"(|="?\$\{?1(?s:.*)\$\{\w+:?[-=?+])"             // a=$1, and later ${a:-default}
        R"(|(\[|\btest) +(! +)?(-[nz] +)?"?\$\{?[1@*])",  // [ -z "$1" ]
        RE2::Latin1);
    RE2::GlobalReplace(&script, set_options, ";");
    return RE2::PartialMatch(script, doubt);
}

/// Follows the quoting from the start for as long as it is simple. Beyond that point, only a
/// single quote or a comment could keep the shell from expanding a $1.
bool expands_first_argument(std::string script) {
    static const RE2 escaped(R"((?s)\\.|\$\$)", RE2::Latin1);
    static const RE2 expansion(R"(^([^'"#]|'[^']*'|(?m:^|[ \t;])#.*\n|#[^\n'"]*\n|)"
                               R"re("([^"`$]|\$\w|\$\{\w+\}|\$\([^()'"#]*\))*")*)re"
                               R"([^'#]*\$\{?[1@*])",
                               RE2::Latin1);
    // A here-document has its own quoting, and \' may or may not end a string.
    script.resize(std::min({script.find("<<"), script.find("\\'"), script.size()}));
    RE2::GlobalReplace(&script, escaped, "_");
    return RE2::PartialMatch(script, expansion);
}

}  // namespace

std::optional<std::string> danger_of_position(std::span<const std::string> before,
                                              std::string_view start) {
    if (before.empty()) return "the body would choose the program";
    if (follows_ssh(before))
        return "ssh would run the body as shell code; leave out --replace and --arg, and read "
               R"x(standard input: ssh HOST '... "$(cat)" ...')x";
    if (!follows_code_option(line_of_words(before).append(start))) return {};
    return "after an option such as -c or -e, the body could run as code; pass it to a script as "
           "an argument: " +
           std::string(safe_shell_form);
}

bool follows_ssh(std::span<const std::string> before) {
    static const RE2 ssh(R"([\0/]ssh\0)", RE2::Latin1);
    const auto line = line_of_words(before);
    // The ssh of `rsync -e ssh` or `grep ssh` does not get the body.
    return RE2::PartialMatch(line, ssh) && !takes_data_after(line, "c");
}

CertainCode certain_code_at(std::span<const std::string> before, std::string_view start) {
    if (before.empty()) return CertainCode::program;
    const auto line = line_of_words(before).append(start);
    if (is_in_shell_script(line)) return CertainCode::shell_script;
    if (is_in_program_text(line)) return CertainCode::program_text;
    return starts_ssh_command(line) ? CertainCode::ssh_command : CertainCode::none;
}

std::optional<std::size_t> find_script_needing_argument(std::span<const std::string> words) {
    static const auto start = before_program(wrapper_options);
    static const RE2 shell('(' + start + before_script() + R"()[^\0])", RE2::Latin1);
    std::string before;
    if (!RE2::PartialMatch(line_of_words(words), shell, &before)) return {};
    const auto at = static_cast<std::size_t>(std::ranges::count(before, '\0')) - 1;
    if (RE2::PartialMatch(words[at], R"(\$\{?0)") || may_do_without_arguments(words[at])) return {};
    return expands_first_argument(words[at]) ? std::optional(at) : std::nullopt;
}

bool reads_only_first_argument(std::span<const std::string> words) {
    const auto script = find_script_needing_argument(words);
    return script && !RE2::PartialMatch(words[*script], R"(\$\{?[2-9@*!]|\b(shift|for|getopts)\b)");
}

bool ends_with_shell_script(std::span<const std::string> words) {
    static const RE2 shell(R"([\0/])" + before_script() + R"([^\0+-][^\0]*\0$)", RE2::Latin1);
    return RE2::PartialMatch(line_of_words(words), shell);
}

bool has_brace_syntax(std::span<const std::string> words) {
    static const RE2 program(before_program("-n") + R"((xargs|parallel|find|jq|[ef]?grep)\0)",
                             RE2::Latin1);
    return RE2::PartialMatch(line_of_words(words), program);
}

bool is_plain_shape(const std::string& shape) {
    static const RE2 plain(R"([\0\pL\pM\pN_./=:-]*)");
    return RE2::FullMatch(shape, plain);
}

bool is_data_shape(const std::string& shape, const IsProgram& is_program) {
    return is_plain_shape(shape) || is_url_shape(shape) || is_path_shape(shape, is_program);
}

bool is_word_shape(const std::string& shape) {
    static const RE2 word(R"([\0\pL\pM\pN_./:@+,=-]*)");
    return RE2::FullMatch(shape, word);
}

bool is_plain_value(const std::string& value) {
    if (value.empty() || value.starts_with('-')) return false;
    // Compiling the classes of Unicode takes longer than a small job.
    return has_only(value, "_./:@+,=-") || (value.find('\0') == value.npos && is_word_shape(value));
}

}  // namespace cmq::cmd
