// cli/webhook.h: compares and checks a subscription's headers and credentials, which the broker
// does not reveal.
#pragma once

#include <iosfwd>
#include <string_view>
#include <vector>

#include "cli/attributes.h"

namespace cmq::cmd {

/// Whether `to`, written as for --to, is a web server or a function.
bool is_webhook_target(std::string_view to);

/// Returns how `options` change a subscription's headers and credentials, with the values hidden.
std::vector<Difference> secret_differences(const client::SubscriptionDetails& present,
                                           const client::SubscribeOptions& options);

/// Returns the names of the settings in `options` that cannot be compared with `present`, because
/// the broker hides their values from an access key without the right `manage`.
Words hidden_settings(const client::SubscriptionDetails& present,
                      const client::SubscribeOptions& options);

/// Warns of a signing secret that was probably copied together with the text around it.
void warn_of_secret(std::string_view secret, const SubscribeOptions& given, std::ostream& err);

/// Refuses the webhook settings that the broker would refuse, and names their keys in a seed file.
Status check_webhook(const client::SubscriptionDetails& present,
                     const client::SubscribeOptions& options);

}  // namespace cmq::cmd
