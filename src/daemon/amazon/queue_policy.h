// amazon/queue_policy.h: finds subscribed queues whose Policy would not let Amazon's SNS deliver to
// them. At Amazon, a publish to such a queue succeeds, but the message is lost.
//
// Source: SNS Developer Guide, "Subscribing an Amazon SQS queue to an Amazon SNS topic".
#pragma once

#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// With --strict-aws, warns of subscribed queues whose Policy does not let `topic` send, then runs
/// `step`. The check is made at a publish, as set-up tools may subscribe before setting a policy.
Step after_checking_policies(Talk& talk, std::string_view topic, Step step);

}  // namespace cmq::amazon
