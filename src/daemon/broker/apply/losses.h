// broker/apply/losses.h: predicts which data a change, such as a lower retention, would lose.
//
// The state is not modified. For each kind of loss, such as expiry, a function compares the old and
// new settings, and counts the affected messages. Each command and setting lists the losses that it
// can cause, and when, such as "if lowered" (api/risk.h). Only the listed losses are reported.
#pragma once

#include <span>
#include <string>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Predicts which data a change would lose, as if the encoded SetQueueAttributes commands in
/// `declared` were applied first. Ignores such a command if `rights` do not allow inspecting its
/// queue, because the answer could reveal how many messages that queue has.
Outcome predict_losses(Core& core, Namespace space, Stamp now, const PeekChange& question,
                       std::span<const std::string> declared = {}, const Rights& rights = {});

}  // namespace cmq::broker
