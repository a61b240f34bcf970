// cli/outcome_text.h: describes to the user what became of a message after its lease.
#pragma once

#include <string>

#include "api/consumers.h"
#include "api/outcomes.h"
#include "cli/form.h"

namespace cmq::cmd {

/// Returns whether the broker reported what became of a leased message, in terms that cmq knows.
bool is_known(const broker::LeaseOutcome& lease);
/// Describes what became of a leased message, such as "retry in 4s"; "released" if that is unknown.
std::string outcome_text(const broker::LeaseOutcome& lease);
/// Returns the fate of a message that has no attempt left, such as "moved to \"dead\"". The caller
/// puts a message count before the text. Returns an empty string for any other outcome.
std::string final_outcome_text(const broker::LeaseOutcome& lease);
/// Explains why the broker does not give ready jobs to an idle worker. The text has no job count,
/// so that it stays the same and is printed only once.
std::string withholding_text(const broker::Withholding& withholding);
/// Returns a consumer's name, or else its program, and its address.
std::string holder_text(const broker::ConsumerView& holder, Format format);

}  // namespace cmq::cmd
