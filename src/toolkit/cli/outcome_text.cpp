#include "cli/outcome_text.h"

#include <chrono>

#include "cli/print.h"
#include "cli/text.h"
#include "config/values.h"

namespace cmq::cmd {

bool is_known(const broker::LeaseOutcome& lease) {
    return lease.outcome == broker::outcomes::retry || lease.outcome == broker::outcomes::gone ||
           !final_outcome_text(lease).empty();
}

std::string outcome_text(const broker::LeaseOutcome& lease) {
    namespace outcomes = broker::outcomes;
    const auto& outcome = lease.outcome;
    const auto there = in_quotes(lease.dead_letters);
    auto retry = lease.delay == 0
                     ? "retry at once"
                     : "retry in " + config::format_duration(std::chrono::seconds{lease.delay});
    if (outcome == outcomes::retry) return retry;
    if (outcome == outcomes::waiting_for_room)
        return retry + "; the dead-letter queue " + there + " is full";
    if (outcome == outcomes::at_next_receive) return "moves to " + there + " at the next receive";
    if (outcome == outcomes::gone) return "no longer in the queue";
    if (outcome == outcomes::not_held) return "its lease had already ended";
    return is_known(lease) ? final_outcome_text(lease) : "released";
}

std::string final_outcome_text(const broker::LeaseOutcome& lease) {
    namespace outcomes = broker::outcomes;
    const auto& outcome = lease.outcome;
    const auto there = in_quotes(lease.dead_letters);
    if (outcome == outcomes::dead_lettered) return "moved to " + there;
    if (outcome == outcomes::in_transit || outcome == outcomes::at_next_receive)
        return "on the way to " + there;
    if (outcome == outcomes::waiting_for_room)
        return "stayed because the dead-letter queue " + there + " is full";
    if (outcome == outcomes::failed) return "failed permanently";
    return outcome == outcomes::cancelled ? "cancelled by --halt, --cancel or --supersede" : "";
}

std::string holder_text(const broker::ConsumerView& holder, Format format) {
    const auto& [program, name] = holder.label;
    const auto& who = name.empty() ? program : name;
    return (who.empty() ? "" : who + " at ") + client_address(holder.address, format);
}

std::string withholding_text(const broker::Withholding& withholding) {
    return std::string("a failed job is kept for another worker, which is busy, because ") +
           (withholding.is_failing ? "the idle worker has failed three different jobs in a row"
                                   : "the job has only one attempt left") +
           "; the wait ends when that worker has made no progress for five minutes";
}

}  // namespace cmq::cmd
