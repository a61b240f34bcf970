// cli/access.h: what the clients of a broker must be told, as environment variables.
#pragma once

#include <filesystem>
#include <iosfwd>
#include <string>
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
    std::string account_id{};     // for SQS and SNS, if one was chosen
};

/// Environment variables by which clients find the broker. What is not known is left out. Where the
/// key may be printed, those of Amazon's SDKs are among them; but not a key or a region if this
/// process has one, as other services may need it.
std::vector<std::pair<std::string, std::string>> variables_of(const Access& access);

/// Prints shell lines that export them; others keep their values in the shell.
void print_environment(std::ostream& out, const Access& access);

}  // namespace cmq::cmd
