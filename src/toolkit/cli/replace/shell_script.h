// cli/replace/shell_script.h: tells which arguments the script of `sh -c` reads.
//
// The first word after the script becomes $0, not $1. A script that expects the body in $1 then
// gets an empty text, which turns `rm -r "out/$1"` into `rm -r out/`.
#pragma once

#include <string>

namespace cmq::cmd {

/// Returns whether a `sh -c` script certainly uses $1, $@ or $*, does not handle their absence, and
/// never reads $0 (its first argument). Doubt gives false, as true may stop cmq from running it.
bool needs_first_argument(const std::string& script);

/// Returns whether `script` mentions $1 or a later argument, but not $0.
bool ignores_argument_zero(const std::string& script);

}  // namespace cmq::cmd
