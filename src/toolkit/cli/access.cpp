#include "cli/access.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <ostream>
#include <system_error>

#include "base/descriptor.h"
#include "base/text.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

/// These would let Amazon's clients find other credentials, or ignore the broker's address.
constexpr std::array withheld_variables{"AWS_PROFILE",
                                        "AWS_DEFAULT_PROFILE",
                                        "AWS_CREDENTIAL_FILE",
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
                                        "AWS_USE_FIPS_ENDPOINT",
                                        "AWS_USE_DUALSTACK_ENDPOINT",
                                        "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"};

constexpr auto credentials_name = "aws_credentials", config_name = "aws_config";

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
        const auto folder = access.ca_file.parent_path();
        all.emplace_back("AWS_CONFIG_FILE", folder / config_name);
        all.emplace_back("AWS_SHARED_CREDENTIALS_FILE", folder / credentials_name);
        all.emplace_back("AWS_CREDENTIAL_PROFILES_FILE", folder / credentials_name);  // Java v1
        all.emplace_back("AWS_SDK_LOAD_CONFIG", "1");  // Without it, JavaScript v2 reads ~/.aws.
        all.emplace_back("AWS_EC2_METADATA_DISABLED", "true");
        for (const auto* name : {"AWS_REGION", "AWS_DEFAULT_REGION"}) {  // SDKs read one of them
            const auto own = config::environment_value(name);
            all.emplace_back(name, own.empty() ? aws_region() : own);
        }
    }
    std::erase_if(all, [](const auto& variable) { return variable.second.empty(); });
    return all;
}

Status reset_aws_files(const Access& access) {
    for (const auto* name : {credentials_name, config_name}) {
        const auto file = access.ca_file.parent_path() / name;
        // Truncating would follow a link to the user's own file. If the file stays, `open` fails.
        ::unlink(file.c_str());
        const Descriptor empty(::open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
        if (!empty.is_open())
            return fail(Code::io, file.string() + ": " + std::generic_category().message(errno));
    }
    return {};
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
