#include "recovery/server_file.h"

#include "base/log.h"
#include "base/text.h"
#include "config/files.h"
#include "node/config/server.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

/// The absolute path, without a slash at its end.
fs::path whole(const fs::path& path) {
    const auto all = fs::absolute(path).lexically_normal();
    return all.has_filename() ? all : all.parent_path();
}

/// The brackets of an IPv6 address are a pattern to a shell.
std::string url_word(const std::string& url) {
    return url.find('[') == url.npos ? url : shell_quoted(url);
}

}  // namespace

std::string context_command(const fs::path& directory, Access access) {
    return printable("cmq context add " + shell_quoted(whole(directory).filename().string()) +
                     " --endpoint " + url_word(access.endpoint) + " --ca-file " +
                     shell_quoted(whole(access.ca_file).string()) + " --secret-id " +
                     shell_word(access.secret_id) + " --secret-key-file " +
                     shell_quoted(whole(access.secret_key_file).string()) + " --use");
}

std::string server_file(const std::map<std::string_view, std::string>& chosen) {
    std::string text =
        "# cmq broker configuration; see cmq.yaml(5). Paths are relative to this file.\n"
        "# Start the broker with: cmq serve --config cmq.yaml\n";
    std::string section;
    for (const auto& key : config::server_keys()) {
        const auto dot = key.name.find('.');
        const std::string mine(dot == key.name.npos ? "" : key.name.substr(0, dot));
        if (mine != section && !mine.empty()) text += '\n' + mine + ":\n";
        section = mine;
        const auto found = chosen.find(key.name);
        text += mine.empty() ? "\n# " : "  # ";
        text += std::string(key.help) + '\n' + (mine.empty() ? "" : "  ");
        const bool is_said = found != chosen.end();
        const bool adapts = key.name == "limits.disk_reserve";  // to the disk, unless it is set
        if (!is_said && (mine.empty() || key.initial.empty() || adapts)) text += '#';
        text += std::string(mine.empty() ? key.name : key.name.substr(dot + 1)) + ": " +
                (is_said ? found->second : std::string(key.initial)) + '\n';
    }
    return text;
}

void hide_from_git(const fs::path& directory) {
    constexpr std::string_view everything = "# Keys and data of a cmq broker.\n*\n";
    auto file = directory / ".gitignore";
    const auto of_keys = directory / "identity" / ".gitignore";
    std::error_code none;
    if (fs::exists(of_keys, none)) return;
    if (fs::exists(file, none) || fs::exists(directory / ".git", none) ||
        fs::equivalent(directory, ".", none)) {
        if (config::read_text(file).value_or("") == everything) return;
        file = of_keys;
    }
    if (!fs::exists(file.parent_path(), none)) return;
    if (const auto written = config::write_private(file, everything); !written)
        log::warn("gitignore_not_written", {{"detail", written.error().message}});
}

}  // namespace cmq::cmd
