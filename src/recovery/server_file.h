// recovery/server_file.h: what a new broker begins with: its cmq.yaml, and what its clients must be
// told.
#pragma once

#include <filesystem>
#include <map>
#include <string>
#include <string_view>

#include "cli/access.h"

namespace cmq::cmd {

/// The command line that remembers the broker as a context with the name of its directory.
std::string context_command(const std::filesystem::path& directory, Access access);

/// Returns the text of a cmq.yaml with every key and its help. Values in `chosen` (YAML) are set,
/// all other keys are commented out and show their defaults.
std::string server_file(const std::map<std::string_view, std::string>& chosen);

/// Gives a broker's directory a .gitignore. If it is also the user's, as with `--data .`, only the
/// folder of its keys gets one. A failure is logged: a broker also starts on a full disk.
void hide_from_git(const std::filesystem::path& directory);

}  // namespace cmq::cmd
