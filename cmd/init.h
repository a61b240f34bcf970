// cmd/init.h: what a new broker begins with: its cmq.yaml, and what its clients must be told.
#pragma once

#include <filesystem>
#include <iosfwd>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cmq::cmd {

/// How clients reach a broker. Empty: not known.
struct Access {
    std::string endpoint;
    std::filesystem::path ca_file;
    std::string secret_id;
    std::filesystem::path secret_key_file;
    std::string http_endpoint{};  // without TLS
    std::string secret_key{};     // only where it may be printed
};

/// Environment variables by which clients find the broker. What is not known is left out. Where the
/// key may be printed, those of Amazon's SDKs are among them; but not a key or a region if this
/// process has one, as other services may need it.
std::vector<std::pair<std::string, std::string>> variables_of(const Access& access);

/// Prints shell lines that export them; others keep their values in the shell.
void print_environment(std::ostream& out, const Access& access);

/// The command line that remembers the broker as a context with the name of its directory.
std::string context_command(const std::filesystem::path& directory, Access access);

/// Returns the text of a cmq.yaml with every key and its help. Values in `chosen` (YAML) are set,
/// all other keys are commented out and show their defaults.
std::string server_file(const std::map<std::string_view, std::string>& chosen);

}  // namespace cmq::cmd
