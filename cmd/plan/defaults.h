// cmd/plan/defaults.h: finds the non-default settings that a seed file omits, to reset them.
//
// A default is what a new object from the same file would get. A setting that is already at its
// default is not sent, since a cluster that is being upgraded may not know that setting.
#pragma once

#include <optional>

#include "api/attribute_values.h"
#include "cli/text.h"
#include "client/topics.h"

namespace cmq::cmd {

/// Whether `cmq apply` keeps the settings that its file omits, or resets them to their defaults.
enum class Omitted { keep, reset };

/// An object's settings from a `cmq apply` file, plus defaults that reset the omitted settings.
template <class Changes>
struct Defaulted {
    Changes changes{};  // the file's settings, and the default for each of `keys`
    Words keys{};       // the omitted settings that are reset, named as in the file
};

/// Returns whether `given` sets no message size limit, so that a new queue or topic allows SQS's.
bool leaves_sizes_open(const broker::AttributeChanges& given);

/// Returns `given`, plus the default for each omitted setting that `present` has at another value.
Defaulted<broker::AttributeChanges> queue_defaults(
    const broker::AttributeChanges& given, const broker::Attributes& present,
    const std::optional<broker::TransactionPolicy>& transactions);
Defaulted<broker::AttributeChanges> topic_defaults(const broker::AttributeChanges& given,
                                                   const broker::Attributes& present);
/// Returns `given` with defaults for the omitted settings, except the signing secret, which the
/// broker cannot remove. An empty list of tags is written as one empty tag.
Defaulted<client::SubscribeOptions> subscription_defaults(
    const client::SubscribeOptions& given, const client::SubscriptionDetails& present);

}  // namespace cmq::cmd
