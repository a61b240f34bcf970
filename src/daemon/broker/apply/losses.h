// broker/apply/losses.h: what a change would lose. Nothing here changes the state.
//
// Each kind of loss (api/risk.h) has one function that counts it, from the messages and from the
// settings before and after the change. The answer has a loss only if the command, or a setting
// that it moves in the harmful direction, declares that kind.
#pragma once

#include <span>
#include <string>

#include "broker/apply/core.h"

namespace cmq::broker {

/// declared  as in PeekDeclared. One for a queue that `rights` do not allow to inspect is ignored,
///           because the answer could tell how many messages that queue has.
Outcome predict_losses(Core& core, Namespace space, Stamp now, const PeekChange& question,
                       std::span<const std::string> declared = {}, const Rights& rights = {});
/// Answers the question of format 17, which has only the kinds `counted_by_peek_loss`.
Outcome predict_losses(Core& core, Namespace space, Stamp now, const PeekLoss& question);

}  // namespace cmq::broker
