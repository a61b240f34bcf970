// launch/restart_advice.h: finds the command that starts a local broker again, for error messages.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

namespace cmq::cmd {

/// Returns " --data DIR" for `cmq serve --dev` and `cmq stop`; empty if they find it without.
std::string data_option(const std::filesystem::path& data);
/// Returns the command that starts the broker at `url` again, with its messages. Its data directory
/// is that of a context, or of `ca_file`. Nothing: there is none, or its broker runs.
std::optional<std::string> how_to_restart(const std::string& url,
                                          const std::filesystem::path& ca_file);

}  // namespace cmq::cmd
