// cli/outcome_text.h: words for what the broker says has become of a message.
#pragma once

#include <string>

#include "api/consumers.h"
#include "api/outcomes.h"

namespace cmq::cmd {

/// Whether the broker has named an outcome, and this release knows it.
bool is_known(const broker::LeaseOutcome& lease);
/// Returns "retry in 4s" or "moved to \"dead\"", for example; "released" if nothing more is known.
std::string outcome_text(const broker::LeaseOutcome& lease);
/// Returns what follows a number of messages that have no attempt left: "moved to \"dead\"".
/// Empty for any other outcome.
std::string final_outcome_text(const broker::LeaseOutcome& lease);
/// Returns why ready jobs are not given to an idle worker. The text has no count, so it is said
/// once.
std::string withholding_text(const broker::Withholding& withholding);

}  // namespace cmq::cmd
