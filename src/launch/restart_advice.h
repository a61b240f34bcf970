// launch/restart_advice.h: finds the command that starts a local broker again, for error messages.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

namespace cmq::cmd {

/// Returns " --data DIR" to append to a suggested cmq command; empty for the default directory.
std::string data_option(const std::filesystem::path& data);
/// Returns the command that restarts the local broker at `url` with its data. Returns nothing if it
/// is running, or if neither `ca_file` nor a saved connection profile reveals its data directory.
std::optional<std::string> how_to_restart(const std::string& url,
                                          const std::filesystem::path& ca_file);

}  // namespace cmq::cmd
