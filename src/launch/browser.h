// launch/browser.h: opens an address that contains a secret in the user's web browser.
//
// Every user of a machine can read a command line. So the browser is given the name of a private
// file, which redirects it to the address.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/files.h"

namespace cmq::cmd {

/// Returns the commands that may open a browser: those in the colon-separated $BROWSER, or else
/// xdg-open if there is a display. In a command, spaces separate words, and %s stands for the URL.
std::vector<std::string> browser_commands(const config::Surroundings& surroundings);

/// Writes a redirect to `address` into `file`, and opens that with the first of `commands` that
/// works. The file is left behind, as nothing tells when the browser has read it.
/// errors  io: the file cannot be written; not_found: each command is missing, or fails at once.
Status open_in_browser(const std::vector<std::string>& commands, const std::string& address,
                       const std::filesystem::path& file);

}  // namespace cmq::cmd
