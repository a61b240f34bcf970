// cmd/server/init_scripts.h: the shell commands that the value of `cmq with --init` stands for.
#pragma once

#include <ostream>
#include <string>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

struct InitScript {
    std::string name;     // for error messages
    std::string command;  // for /bin/sh
};

/// Returns `init` itself or, if it is a directory, its scripts in the order that LocalStack runs
/// them: by name, and then those of each subdirectory. The other files are listed on `err`.
/// errors  invalid: the directory has no script, or one that cannot work; as config::read_text.
Result<std::vector<InitScript>> find_init_scripts(const std::string& init, std::ostream& err);

}  // namespace cmq::cmd
