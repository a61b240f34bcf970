// amazon/queue_policy.h: finds the queues to which Amazon's SNS could not deliver, because their
// Policy does not allow it. The publish succeeds there, too, and the message is lost.
//
// Source: SNS Developer Guide, "Subscribing an Amazon SQS queue to an Amazon SNS topic".
#pragma once

#include <string_view>

#include "amazon/action.h"

namespace cmq::amazon {

/// With --strict-aws, warns of such queues among the subscribers of `topic`. Then takes `step`.
/// It is for a publish, because set-up tools may subscribe a queue before they set its policy.
Step after_checking_policies(Talk& talk, std::string_view topic, Step step);

}  // namespace cmq::amazon
