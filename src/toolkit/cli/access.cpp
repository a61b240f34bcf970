#include "cli/access.h"

#include <array>
#include <cstdlib>
#include <ostream>

#include "base/text.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

/// These would let Amazon's clients find other credentials, or ignore the broker's address.
constexpr std::array withheld_variables{"AWS_PROFILE",
                                        "AWS_DEFAULT_PROFILE",
                                        "AWS_CREDENTIAL_FILE",
                                        "AWS_CREDENTIAL_PROFILES_FILE",
                                        "AWS_ACCESS_KEY",
                                        "AWS_SECRET_KEY",
                                        "AMAZON_ACCESS_KEY_ID",
                                        "AMAZON_SECRET_ACCESS_KEY",
                                        "AWS_SESSION_TOKEN",
                                        "AWS_SECURITY_TOKEN",
                                        "AMAZON_SESSION_TOKEN",
                                        "AWS_CREDENTIAL_EXPIRATION",
                                        "AWS_BEARER_TOKEN_BEDROCK",
                                        "AWS_ROLE_ARN",
                                        "AWS_ROLE_SESSION_NAME",
                                        "AWS_WEB_IDENTITY_TOKEN_FILE",
                                        "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
                                        "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                                        "AWS_CONTAINER_AUTHORIZATION_TOKEN",
                                        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
                                        "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"};

bool serves_amazon_clients(const Access& access) {
    return !access.secret_key.empty() && !access.http_endpoint.empty();
}

}  // namespace

std::string aws_region() {
    for (const char* name : {"AWS_REGION", "AWS_DEFAULT_REGION"})
        if (const char* region = std::getenv(name); region && *region) return region;
    return "us-east-1";
}

std::vector<std::pair<std::string, std::string>> variables_of(const Access& access) {
    std::vector<std::pair<std::string, std::string>> all{
        {"CMQ_ENDPOINT", access.endpoint},     {"CMQ_CA_FILE", access.ca_file},
        {"CMQ_SECRET_ID", access.secret_id},   {"CMQ_SECRET_KEY_FILE", access.secret_key_file},
        {"CMQ_SECRET_KEY", access.secret_key}, {"CMQ_HTTP_ENDPOINT", access.http_endpoint}};
    all.emplace_back("CMQ_ACCOUNT_ID", access.account_id);
    if (serves_amazon_clients(access)) {
        // The first is for all other services, whose calls then fail at the broker.
        for (const std::string service : {"", "_SQS", "_SNS", "_STS"})
            all.emplace_back("AWS_ENDPOINT_URL" + service, access.http_endpoint);
        all.emplace_back("AWS_ACCESS_KEY_ID", access.secret_id);
        all.emplace_back("AWS_SECRET_ACCESS_KEY", access.secret_key);
        for (const auto* name : {"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"})
            all.emplace_back(name, "/dev/null");
        for (const auto* name : {"AWS_REGION", "AWS_DEFAULT_REGION"})  // SDKs read one of them
            if (config::environment_value(name).empty()) all.emplace_back(name, aws_region());
    }
    std::erase_if(all, [](const auto& variable) { return variable.second.empty(); });
    return all;
}

void unset_amazon_credentials() {
    for (const auto* name : withheld_variables) ::unsetenv(name);
}

void print_environment(std::ostream& out, const Access& access) {
    for (const auto& [name, value] : variables_of(access))
        out << "export " << name << '=' << shell_quoted(value) << '\n';
    if (serves_amazon_clients(access)) {
        out << "unset";
        for (const auto* name : withheld_variables) out << ' ' << name;
        out << '\n';
    }
    out.flush();
}

}  // namespace cmq::cmd
