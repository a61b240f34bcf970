// server/console.h: serves the files of the web console, which the build embeds from
// src/daemon/console.
//
// The files hold no data and need no access key. The page signs its API calls as any client does.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "net/client_types.h"

namespace cmq::server {

struct ConsoleFile {
    std::string_view name;
    std::string_view content;
};
/// Returns the embedded files of the web console. src/make/embed.sh generates the definition.
std::vector<ConsoleFile> console_files();

/// Sends a browser from / or /console to /console/.
net::Response redirect_to_console();

/// Whether `path` is /console or lies below it, perhaps after the prefix of a proxy.
bool is_console_path(std::string_view path);
/// Returns the response to a GET of `path`; nothing if the console has no such file.
std::optional<net::Response> console_page(std::string_view path);

}  // namespace cmq::server
