#include "cli/access.h"

#include <cstdlib>
#include <ostream>
#include <string_view>

#include "base/text.h"

namespace cmq::cmd {
namespace {

bool is_set(const char* name) {
    const char* value = std::getenv(name);
    return value && *value;
}

/// Whether the user has chosen an endpoint for STS, or may assume a role, which a broker cannot
/// grant. An endpoint that also serves SQS is an earlier broker.
bool has_own_sts() {
    const char* sts = std::getenv("AWS_ENDPOINT_URL_STS");
    const char* sqs = std::getenv("AWS_ENDPOINT_URL_SQS");
    if (sts && *sts) return !sqs || std::string_view(sts) != sqs;
    return is_set("AWS_ENDPOINT_URL") || is_set("AWS_ROLE_ARN") || is_set("AWS_PROFILE") ||
           is_set("AWS_DEFAULT_PROFILE");
}

}  // namespace

std::vector<std::pair<std::string, std::string>> variables_of(const Access& access) {
    std::vector<std::pair<std::string, std::string>> all{
        {"CMQ_ENDPOINT", access.endpoint},     {"CMQ_CA_FILE", access.ca_file},
        {"CMQ_SECRET_ID", access.secret_id},   {"CMQ_SECRET_KEY_FILE", access.secret_key_file},
        {"CMQ_SECRET_KEY", access.secret_key}, {"CMQ_HTTP_ENDPOINT", access.http_endpoint}};
    all.emplace_back("CMQ_ACCOUNT_ID", access.account_id);
    if (!access.secret_key.empty() && !access.http_endpoint.empty()) {
        all.emplace_back("AWS_ENDPOINT_URL_SQS", access.http_endpoint);
        all.emplace_back("AWS_ENDPOINT_URL_SNS", access.http_endpoint);
        if (!has_own_sts()) all.emplace_back("AWS_ENDPOINT_URL_STS", access.http_endpoint);
        if (!is_set("AWS_ACCESS_KEY_ID") && !is_set("AWS_PROFILE")) {
            all.emplace_back("AWS_ACCESS_KEY_ID", access.secret_id);
            all.emplace_back("AWS_SECRET_ACCESS_KEY", access.secret_key);
        }
        const char* region = is_set("AWS_REGION")           ? std::getenv("AWS_REGION")
                             : is_set("AWS_DEFAULT_REGION") ? std::getenv("AWS_DEFAULT_REGION")
                                                            : "us-east-1";
        for (const auto* name : {"AWS_REGION", "AWS_DEFAULT_REGION"})  // SDKs read one of them
            if (!is_set(name)) all.emplace_back(name, region);
    }
    std::erase_if(all, [](const auto& variable) { return variable.second.empty(); });
    return all;
}

void print_environment(std::ostream& out, const Access& access) {
    for (const auto& [name, value] : variables_of(access))
        out << "export " << name << '=' << shell_quoted(value) << '\n';
    out.flush();
}

}  // namespace cmq::cmd
