#include "cli/replace/shell_script.h"

#include <re2/re2.h>

#include <algorithm>

namespace cmq::cmd {
namespace {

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

bool needs_first_argument(const std::string& script) {
    return ignores_argument_zero(script) && expands_first_argument(script) &&
           !may_do_without_arguments(script);
}

bool ignores_argument_zero(const std::string& script) {
    return RE2::PartialMatch(script, R"(\$\{?[1-9@*])") && !RE2::PartialMatch(script, R"(\$\{?0)");
}

}  // namespace cmq::cmd
