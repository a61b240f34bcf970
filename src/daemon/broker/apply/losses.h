// broker/apply/losses.h: predicts which data a command would lose, without changing the state.
//
// Each kind of loss, such as expiry, has its own function, which counts the affected messages from
// the settings before and after the change. Each command and setting lists the losses that it can
// cause, and when, such as "if lowered" (api/risk.h). Only the listed losses are reported.
#pragma once

#include <span>
#include <string>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Answers a query about which data a change would lose. `declared` has encoded SetQueueAttributes
/// commands to assume as applied first. Those for queues that `rights` may not inspect are ignored,
/// because the answer could reveal how many messages such a queue has.
Outcome predict_losses(Core& core, Namespace space, Stamp now, const PeekChange& question,
                       std::span<const std::string> declared = {}, const Rights& rights = {});
/// Answers an older query for how many messages a change of settings would drop (format 17).
/// It counts only expiry, a subscription's limits, and deleted messages that are kept for a rewind.
Outcome predict_losses(Core& core, Namespace space, Stamp now, const PeekLoss& question);

}  // namespace cmq::broker
