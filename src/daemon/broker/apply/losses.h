// broker/apply/losses.h: predicts which data a command would lose, without changing the state.
//
// One function counts each kind of loss (api/risk.h), from the messages and from the settings
// before and after the change. A kind of loss is reported only if it is declared for the command,
// or for a setting that the command changes in the harmful direction.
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
/// Answers format version 17's query for a change's data loss: only expiry, overflow and history.
Outcome predict_losses(Core& core, Namespace space, Stamp now, const PeekLoss& question);

}  // namespace cmq::broker
