// launch/restart_advice.h: finds the command that starts a local broker again, for error messages.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

namespace cmq::cmd {

/// Returns " --data DIR" to append to a suggested cmq command; empty for the default directory.
std::string data_option(const std::filesystem::path& data);
/// Returns the command that restarts the stopped local broker at `url`; nothing if the broker runs
/// or its data directory DIR is unknown. DIR is inferred from a CA path, DIR/identity/ca.pem, given
/// in `ca_file` or in a saved connection profile.
std::optional<std::string> how_to_restart(const std::string& url,
                                          const std::filesystem::path& ca_file);

/// Returns whether `url` is that of the development broker in the usual directory, which does not
/// run.
bool is_stopped_dev_broker(const std::string& url, const std::filesystem::path& ca_file);

}  // namespace cmq::cmd
