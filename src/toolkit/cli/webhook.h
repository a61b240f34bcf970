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

/// Returns the changes that `options` make to the headers and credentials. It has no values.
std::vector<Difference> secret_differences(const client::SubscriptionDetails& present,
                                           const client::SubscribeOptions& options);

/// Returns the keys of those `options` that may or may not differ from `present`: a key without the
/// right manage does not see their values.
Words hidden_settings(const client::SubscriptionDetails& present,
                      const client::SubscribeOptions& options);

/// Warns of a signing secret that was probably copied together with the text around it.
void warn_of_secret(std::string_view secret, const SubscribeOptions& given, std::ostream& err);

/// Refuses the webhook settings that the broker would refuse, and names their keys in a seed file.
Status check_webhook(const client::SubscriptionDetails& present,
                     const client::SubscribeOptions& options);

}  // namespace cmq::cmd
