// cli/outcome_text.h: describes to the user what became of a message after its lease.
#pragma once

#include <string>

#include "api/consumers.h"
#include "api/outcomes.h"

namespace cmq::cmd {

/// Returns whether the broker has named an outcome for the lease, and this release knows the name.
bool is_known(const broker::LeaseOutcome& lease);
/// Returns "retry in 4s" or "moved to \"dead\"", for example; "released" if nothing more is known.
std::string outcome_text(const broker::LeaseOutcome& lease);
/// Returns the fate of a message that has no attempt left, such as "moved to \"dead\"", worded to
/// follow a number of messages. Returns an empty string for any other outcome.
std::string final_outcome_text(const broker::LeaseOutcome& lease);
/// Returns why ready jobs are not given to an idle worker. The text has no count, so that it stays
/// the same and is printed only once.
std::string withholding_text(const broker::Withholding& withholding);

}  // namespace cmq::cmd
