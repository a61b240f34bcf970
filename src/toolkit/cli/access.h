// cli/access.h: gives clients a broker's endpoints and credentials as environment variables.
#pragma once

#include <filesystem>
#include <iosfwd>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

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

/// Returns the region for Amazon's clients and for the ARNs in envelopes and events, from the
/// environment.
std::string aws_region();

/// Returns the environment variables by which clients find the broker, omitting unknown values. If
/// `secret_key` is set, the AWS SDK variables are included. They replace the caller's key, files
/// and endpoints, so that a test cannot reach Amazon with them. Only a region is not overridden.
std::vector<std::pair<std::string, std::string>> variables_of(const Access& access);

/// Creates the files that `variables_of` names in place of the caller's AWS credentials and
/// configuration, or empties them. They are private, and lie beside a development broker's CA file.
/// errors  io.
Status reset_aws_files(const Access& access);

/// Removes Amazon's profiles, tokens, roles and container credentials from this process's
/// environment, so that its children do not inherit them.
void unset_amazon_credentials();

/// Prints shell `export` lines that give clients the broker's endpoints and credentials. If they
/// include the AWS SDK variables, a last line does what `unset_amazon_credentials` does.
void print_environment(std::ostream& out, const Access& access);

}  // namespace cmq::cmd
