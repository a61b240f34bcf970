// config/variables.h: fills ${NAME} in a YAML file. This happens after parsing, so a value cannot
// change the structure of the file, and errors still name the right line and column.
#pragma once

#include <filesystem>
#include <functional>
#include <iosfwd>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "config/yaml.h"

namespace cmq::config {

using VariableValues = std::map<std::string, std::string, std::less<>>;

/// Returns whether `name` is a letter or '_', followed by letters, digits and '_'.
bool is_variable_name(std::string_view name);

/// Replaces each ${NAME} in keys and scalars by its value, and $${NAME} by ${NAME}. It also knows
/// ${NAME:-default} and ${NAME:?message}, with or without the colon. Without `values` it replaces
/// nothing. It warns of text that looks like a variable but is not replaced. A $ that is written as
/// \x24 never begins a variable.
/// errors  invalid, with file, line and column: a name has no value, two keys become equal, or the
///         values add more than file_bytes_max.
Result<Yaml> with_variables(Yaml root, const VariableValues& values, std::string_view file,
                            std::ostream& err);

/// Warns of text that looks like a variable, in a kind of file that does not support variables.
void warn_of_variables(Yaml root, std::string_view file, std::ostream& err);
/// Warns of ${NAME} in a configuration file that does not support variables. Ignores read errors.
void warn_of_variables(const std::filesystem::path& file, std::ostream& err);

}  // namespace cmq::config
