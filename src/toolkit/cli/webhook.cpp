#include "cli/webhook.h"

#include <ostream>

#include "api/webhook.h"
#include "base/text.h"
#include "config/lookalikes.h"

namespace cmq::cmd {
namespace {

bool is_web_server(std::string_view to) {
    return to.starts_with("http://") || to.starts_with("https://");
}

std::string_view default_content_type(const client::SubscriptionDetails& subscription) {
    // A webhook from SNS's Subscribe stores the content json, but gets envelopes.
    const bool is_json = is_web_server(subscription.to) && subscription.content == "json" &&
                         subscription.attributes.confirmation.empty();
    return is_json ? "application/json" : "";
}

/// Returns the attributes of `present`, with stand-ins for the values that are not revealed.
broker::SubscriptionAttributes with_stand_ins(const client::SubscriptionDetails& present) {
    auto attributes = present.attributes;
    for (const auto& name : present.header_names) attributes.headers.append(name).append(": *\n");
    if (!present.basic_auth_digest.empty()) attributes.basic_auth = "*:*";
    return attributes;
}

}  // namespace

bool is_webhook_target(std::string_view to) {
    return is_web_server(to) || to.starts_with("function:");
}

client::SubscribeOptions with_content_type(const client::SubscriptionDetails& present,
                                           client::SubscribeOptions options) {
    const auto before = default_content_type(present);
    const auto after = default_content_type(changed(present, options));
    auto& type = options.attributes.content_type;
    if (!type && present.attributes.content_type == before && after != before) type = after;
    return options;
}

std::string content_type_notice(const client::SubscriptionDetails& before,
                                const client::SubscriptionDetails& after) {
    const auto pushed_type = [](const client::SubscriptionDetails& one) -> std::string {
        return one.attributes.content_type.empty() ? "text/plain" : one.attributes.content_type;
    };
    const auto was = pushed_type(before), is = pushed_type(after);
    if (was == is || !is_web_server(before.to) || !is_web_server(after.to)) return {};
    return "cmq: the content type changed from " + was + " to " + is +
           "; to choose the type, give --content-type\n";
}

std::vector<Difference> secret_differences(const client::SubscriptionDetails& present,
                                           const client::SubscribeOptions& options) {
    std::vector<Difference> all;
    const auto compare = [&](const char* key, const std::string& digest,
                             std::optional<std::string_view> wanted) {
        if (!options.to.empty() && !is_webhook_target(options.to)) wanted = "";
        if (!wanted || client::digest_for(present, *wanted) == digest) return;
        const auto* after = digest.empty() ? "(hidden)" : "(hidden, different)";
        all.push_back(
            {key, digest.empty() ? "none" : "(hidden)", wanted->empty() ? "none" : after});
    };
    compare("header_file", present.headers_digest, options.attributes.headers);
    compare("basic_auth_file", present.basic_auth_digest, options.attributes.basic_auth);
    return all;
}

Words hidden_settings(const client::SubscriptionDetails& present,
                      const client::SubscribeOptions& options) {
    Words keys;
    if (broker::is_redacted_url(present.to) && broker::redact_url(options.to) == present.to)
        keys.emplace_back("to");
    const auto add = [&keys](const char* key, std::string_view shown, std::string_view wanted) {
        if (shown == broker::redacted && !wanted.empty()) keys.emplace_back(key);
    };
    add("secret_file", present.secret, options.secret);
    add("header_file", present.headers_digest, options.attributes.headers.value_or(""));
    add("basic_auth_file", present.basic_auth_digest, options.attributes.basic_auth.value_or(""));
    return keys;
}

void warn_of_secret(std::string_view secret, const SubscribeOptions& given, std::ostream& err) {
    if (!given.secret_file || secret.starts_with("whsec_")) return;
    const auto file = given.secret_file->string();
    if (secret.find("whsec_") == secret.npos)
        return config::warn_of_pasted_secret(secret, file, err);
    err << "cmq: warning: " << printable(file) << ": whsec_ is not at the start"
        << ", so the whole text is the key; put only the secret in the file\n";
}

Status check_webhook(const client::SubscriptionDetails& present,
                     const client::SubscribeOptions& options) {
    const auto& to = options.to.empty() && !options.removes_target ? present.to : options.to;
    if (is_web_server(to) && !options.secret.empty() && options.secret != present.secret)
        if (const auto key = broker::webhook_key(options.secret); !key)
            return fail(Code::invalid, "secret_file: " + key.error().message);
    const bool is_webhook = is_webhook_target(to);
    auto attributes = is_webhook ? with_stand_ins(present) : broker::SubscriptionAttributes{};
    // The parser has checked the ranges and sizes.
    (void)broker::change(broker::subscription_table, attributes, options.attributes);
    const auto problem = broker::find_webhook_problem(
        attributes, is_webhook ? broker::Protocol::http : broker::Protocol::pull);
    if (!problem) return {};
    const auto row = std::ranges::find(broker::subscription_texts, problem->attribute,
                                       &broker::SubscriptionText::name);
    return fail(Code::invalid, key_of(row->option) + ": " + problem->cause);
}

}  // namespace cmq::cmd
