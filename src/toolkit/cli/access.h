// cli/access.h: gives clients a broker's endpoints and credentials as environment variables.
#pragma once

#include <filesystem>
#include <iosfwd>
#include <string>
#include <utility>
#include <vector>

namespace cmq::cmd {

/// The endpoints and credentials by which clients reach a broker. An empty field is unknown.
struct Access {
    std::string endpoint;
    std::filesystem::path ca_file;
    std::string secret_id;
    std::filesystem::path secret_key_file;
    std::string http_endpoint{};  // the endpoint without TLS
    std::string secret_key{};     // set only if the secret may be printed
    std::string account_id{};     // the AWS account id for SQS and SNS, if one was chosen
};

/// Returns the environment variables by which clients find the broker, omitting unknown values. If
/// `secret_key` is set, the AWS SDK variables are included. An AWS key or region that is already in
/// this process's environment is not overridden, as other services may need it.
std::vector<std::pair<std::string, std::string>> variables_of(const Access& access);

/// Prints shell `export` lines that give clients the broker's endpoints and credentials. It prints
/// no `unset` lines, so the shell's other variables stay as they are.
void print_environment(std::ostream& out, const Access& access);

}  // namespace cmq::cmd
