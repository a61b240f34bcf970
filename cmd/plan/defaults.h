// cmd/plan/defaults.h: resets the settings that a `cmq apply` file omits to their defaults.
//
// A default is the value that the queue, topic or subscription would get if it were created now. A
// setting already at its default is not sent.
#pragma once

#include <cstdint>
#include <optional>

#include "api/attribute_values.h"
#include "base/result.h"
#include "cli/description.h"
#include "cli/text.h"
#include "client/client.h"
#include "client/topics.h"

namespace cmq::cmd {

/// Whether `cmq apply` keeps the settings that its file omits, or resets them to their defaults.
enum class Omitted { keep, reset };

template <class Changes>
struct Defaulted {
    Changes changes{};  // the `cmq apply` file's settings, plus defaults for those it omits
    Words keys{};       // the names of the omitted settings that are reset to their defaults
};

// These return the settings of a new object whose entry in the file names none. The default rewind
// time of a queue depends on the `retention` that the file names.
broker::Attributes new_queue(const QueueWish& queue, std::optional<std::int64_t> retention);
client::TopicDetails new_topic();
client::SubscriptionDetails new_subscription(const SubscriptionWish& subscription);

/// Returns `given` with omitted settings set to their defaults, unless already so in `present`.
Defaulted<broker::AttributeChanges> queue_defaults(
    const QueueWish& queue, const broker::AttributeChanges& given,
    const broker::Attributes& present,
    const std::optional<broker::TransactionPolicy>& transactions);
Defaulted<broker::AttributeChanges> topic_defaults(const broker::AttributeChanges& given,
                                                   const broker::Attributes& present);
/// Returns `given` with omitted settings set to those of `usual`, unless already so in `present`.
/// An omitted signing secret is left as it is, because the broker cannot remove one.
Defaulted<client::SubscribeOptions> subscription_defaults(
    const client::SubscribeOptions& given, const client::SubscriptionDetails& present,
    const broker::SubscriptionAttributes& usual);

}  // namespace cmq::cmd
