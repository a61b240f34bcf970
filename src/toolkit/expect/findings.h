// expect/findings.h: writes the reports and warnings of `cmq expect`.
//
// A failure text is a headline and indented lines; an empty text means that nothing has failed. A
// hint for the user appears at most once per run, and only beside a failure that it can explain.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "expect/record.h"

namespace cmq::cmd::testing {

/// The name in reports of the check that `cmq expect --strict` adds to the user's assertions.
inline constexpr auto rest_name = "nothing is dropped, refused or left over";

std::string name_of(const expect::Expectation& expectation);
/// Returns the start of a failure text: the expectation's name, and what was expected.
std::string headline_of(const expect::Expectation& expectation);

bool is_met(const Record& record, std::size_t index);
/// Returns the report line for a passed check that found more messages than required; else empty.
/// If `is_whole` is false, not all messages were counted, so the text says "at least".
std::string describe_success(const Entry& entry, bool is_whole);
/// Returns the failure text of the unmet expectation `index`. `details` are indented lines to
/// include, and `activity` is the broker's activity when the check ended.
std::string describe_failure(Record& record, std::size_t index, const std::string& details,
                             broker::Activity activity = {});
/// Returns why `cmq expect --strict` fails apart from the user's assertions: dropped messages,
/// rejected requests, or messages left in queues. Returns an empty string if there are none.
std::string failure_of_rest(Record& record);
/// At the end of a test, returns warnings about assertions that may have passed wrongly.
std::vector<std::string> doubts_of(const Record& record);

/// Describes the broker's pending work. The text omits the test's own subscriptions, and any ready
/// messages that the test allows to remain.
std::string describe_pending(const Record& record, broker::Activity activity);
/// Describes how much simulated time was used and allowed: "advanced the clock by 10m of 1h".
std::string describe_steps(const Turn& turn);

}  // namespace cmq::cmd::testing
