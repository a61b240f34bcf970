// cli/webhook.h: compares and checks a subscription's headers and credentials, which the broker
// does not reveal.
#pragma once

#include <iosfwd>
#include <string_view>
#include <vector>

#include "cli/attributes.h"

namespace cmq::cmd {

/// Returns whether the subscription target `to` (as for --to) is a URL or a serverless function.
bool is_webhook_target(std::string_view to);

/// Returns `options` with the content type that suits the subscription after the change, unless
/// they name a type or `present` has one of its own. A webhook with JSON content gets
/// application/json, which web frameworks require; the broker's default is that of the CMQ API.
client::SubscribeOptions with_content_type(const client::SubscriptionDetails& present,
                                           client::SubscribeOptions options);

/// Returns a line that tells the user of a webhook's new content type; empty if the type stays.
std::string content_type_notice(const client::SubscriptionDetails& before,
                                const client::SubscriptionDetails& after);

/// Returns how `options` change a subscription's headers and credentials, with the values hidden.
std::vector<Difference> secret_differences(const client::SubscriptionDetails& present,
                                           const client::SubscribeOptions& options);

/// Returns the names of the settings in `options` that cannot be compared with `present`, because
/// the broker hides their values from an access key that lacks the `manage` permission.
Words hidden_settings(const client::SubscriptionDetails& present,
                      const client::SubscribeOptions& options);

/// Warns if a webhook signing secret seems to have been pasted together with surrounding text.
void warn_of_secret(std::string_view secret, const SubscribeOptions& given, std::ostream& err);

/// Fails if the broker would refuse these webhook settings. The error names the bad YAML field.
Status check_webhook(const client::SubscriptionDetails& present,
                     const client::SubscribeOptions& options);

}  // namespace cmq::cmd
