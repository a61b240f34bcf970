#include "server/console.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace cmq::server {
namespace {

constexpr std::string_view console_root = "/console";

/// With Trusted Types, a browser refuses every attempt of the page to turn text into markup.
/// Nothing is cached, so that the files of two releases are never mixed.
constexpr std::string_view console_fields =
    "\r\nContent-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
    "img-src 'self'; connect-src 'self'; form-action 'none'; base-uri 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'"
    "\r\nX-Content-Type-Options: nosniff"
    "\r\nX-Frame-Options: DENY"
    "\r\nReferrer-Policy: no-referrer"
    "\r\nCross-Origin-Opener-Policy: same-origin"
    "\r\nCross-Origin-Resource-Policy: same-origin"
    "\r\nCache-Control: no-cache";

std::string_view media_type_of(std::string_view name) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> types{
        {{".html", "text/html; charset=utf-8"},
         {".css", "text/css; charset=utf-8"},
         {".js", "text/javascript; charset=utf-8"},
         {".svg", "image/svg+xml"}}};
    for (const auto& [ending, type] : types)
        if (name.ends_with(ending)) return type;
    return "application/octet-stream";
}

}  // namespace

/// The location is relative, so that it keeps the prefix of a proxy.
net::Response redirect_to_console() {
    net::Response moved{302, "text/plain; charset=utf-8", "The console is at /console/\n"};
    moved.fields = "\r\nLocation: console/";
    return moved;
}

bool is_console_path(std::string_view path) {
    return path.ends_with(console_root) || path.substr(0, path.rfind('/')).ends_with(console_root);
}

std::optional<net::Response> console_page(std::string_view path) {
    // The page names its files relative to /console/.
    if (path.ends_with(console_root)) return redirect_to_console();
    if (!is_console_path(path)) return std::nullopt;
    auto name = path.substr(path.rfind('/') + 1);
    if (name.empty()) name = "index.html";
    const auto files = console_files();
    const auto file = std::ranges::find(files, name, &ConsoleFile::name);
    if (file == files.end()) return std::nullopt;
    net::Response page{200, media_type_of(name), std::string(file->content)};
    page.fields = console_fields;
    return page;
}

}  // namespace cmq::server
