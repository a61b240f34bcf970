// cli/parser.h: finds the options among the words of a command, with CLI11. cli/arguments.h
// interprets the values, and reports errors to the user.
//
//     --wait 5s   --wait=5s   -o json   -ojson   -o=json   --drain
//
// A value is kept byte for byte; it may be empty or begin with a dash. A flag takes no value, and
// short options cannot be combined (-ab for -a -b).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

struct OptionBinding {
    std::string_view name;    // "--output"
    std::string_view letter;  // "-o"; empty: none
    bool takes_value = true;
    std::vector<std::string>* values = nullptr;  // gets a value per occurrence; "" for a flag
};

/// Parses `words`, the command-line arguments before `--`, appending each option's values to its
/// OptionBinding::values. Returns the positional arguments and unknown options, in order. Parsing
/// stops at a flag that has a value or an option that lacks one; that word is returned last.
/// Fails with `internal` if CLI11 rejects `options`, for example two with the same name.
Result<std::vector<std::string>> parse_options(const std::vector<OptionBinding>& options,
                                               const std::vector<std::string>& words);

}  // namespace cmq::cmd
