#include "launch/restart_advice.h"

#include <vector>

#include "base/text.h"
#include "cli/cli.h"
#include "client/endpoint.h"
#include "cluster/join/identity.h"
#include "config/contexts.h"
#include "config/files.h"
#include "node/config/server.h"
#include "node/identity/setup.h"
#include "store/files.h"

namespace cmq::cmd {
namespace {

namespace fs = std::filesystem;

constexpr auto start_of_dev = "cmq serve --dev --background";

/// Returns the command that starts the broker of `directory`, if that has `port` and does not run.
std::optional<std::string> start_command(store::Files& files, const fs::path& directory,
                                         std::uint16_t port) {
    const auto file = directory / "cmq.yaml";
    const auto configured = config::read_server_file(file);
    // Users of the package's service cannot read its configuration.
    const bool is_denied = !configured && configured.error().code != Code::not_found;
    if (is_denied && directory == "/var/lib/cmq" && port == node::default_port)
        return "systemctl start cmq";
    const auto data = configured ? configured->data : directory;
    if (cluster::DirectoryLock::holder(files, data).value_or(std::nullopt)) return {};
    const auto is_among = [port](auto... ports) { return ((ports == port) || ...); };
    if (configured) {
        if (!is_among(configured->https_port, configured->http_port, configured->tcp_port,
                      configured->tcps_port))
            return {};
        if (directory == "/var/lib/cmq") return "systemctl start cmq";  // that of the package
        return "cmq serve --config " + shell_quoted(file.string());
    }
    constexpr auto usual = node::default_port;
    const auto stored = node::read_ports(files, data).value_or(std::nullopt);
    const bool has_port = stored ? is_among(stored->https, stored->http, stored->tcp, stored->tcps)
                                 : is_among(usual, usual + 1, usual + 2, usual + 4);
    if (!has_port || !cluster::has_identity(files, data).value_or(false)) return {};
    return start_of_dev + data_option(data);
}

}  // namespace

std::string data_option(const fs::path& data) {
    const auto usual = config::dev_directory(config::surroundings_of_process());
    return usual && *usual == data ? "" : " --data " + shell_quoted(data.string());
}

/// This is only advice: a file that cannot be read gives none.
std::optional<std::string> how_to_restart(const std::string& url, const fs::path& ca_file) {
    if (!is_on_this_machine(url)) return {};
    std::error_code none;
    std::vector<fs::path> directories{config::data_of(fs::absolute(ca_file, none))};
    if (const auto file = config::user_file(config::surroundings_of_process()))
        if (const auto contexts = config::read_contexts(*file))
            for (const auto& context : contexts->all)
                directories.push_back(config::data_of(context.ca_file));
    std::erase(directories, fs::path());
    const auto files = store::system_files();
    const auto port = client::parse_endpoint(url)->port;
    for (const auto& directory : directories)
        if (auto command = start_command(*files, directory, port)) return command;
    return {};
}

bool is_stopped_dev_broker(const std::string& url, const fs::path& ca_file) {
    return how_to_restart(url, ca_file) == start_of_dev;
}

}  // namespace cmq::cmd
