// server/console.h: serves the files of the web console, which the build embeds from
// src/daemon/console.
//
// They hold no data and need no key. The page signs its calls to the API as any client does.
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
/// Defined in the source that src/make/embed.sh writes.
std::vector<ConsoleFile> console_files();

/// Sends a browser from / or /console to /console/.
net::Response redirect_to_console();

/// Whether `path` is /console or lies below it, perhaps after the prefix of a proxy.
bool is_console_path(std::string_view path);
/// Returns the response to a GET of `path`; nothing if the console has no such file.
std::optional<net::Response> console_page(std::string_view path);

}  // namespace cmq::server
