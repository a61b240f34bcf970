// cli/parser.h: finds the options among the words of a command, with CLI11. What the values mean,
// and what is said about a wrong word, is decided in cli/arguments.h.
//
//     --wait 5s   --wait=5s   -o json   -ojson   -o=json   --drain
//
// A value is kept byte for byte; it may be empty or begin with a dash. A flag takes no value, and
// letters are not bundled.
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

/// Parses a command line, appending each option's values to its OptionBinding::values.
///
/// words    the command-line arguments before `--`.
/// returns  the other words in order: positional arguments and unknown options. Parsing stops at a
///          flag that has a value or an option that lacks one; that word is the last one returned.
/// errors   internal: CLI11 rejects the options, for example two with the same name.
Result<std::vector<std::string>> parse_options(const std::vector<OptionBinding>& options,
                                               const std::vector<std::string>& words);

}  // namespace cmq::cmd
