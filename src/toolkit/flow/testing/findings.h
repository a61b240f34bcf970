// flow/testing/findings.h: writes the reports and warnings of `cmq expect` from its Record.
//
// A failure text is a headline and indented lines; an empty text means that nothing has failed. A
// hint appears only beside a failure that it can explain, and the record notes it so that it
// appears once.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "flow/testing/record.h"

namespace cmq::cmd::testing {

/// The name of the extra check of `cmq expect --strict`, in output and reports.
inline constexpr auto rest_name = "nothing is dropped, refused or left over";

/// Returns what an expectation is called in output and reports.
std::string name_of(const expect::Expectation& expectation);

bool is_met(const Record& record, std::size_t index);
/// Returns the details of a met expectation; empty if its name says all. If `is_whole` is false,
/// more messages may have arrived than were counted, so the text says "at least".
std::string describe_success(const Entry& entry, bool is_whole);
/// Returns the failure text of the unmet expectation `index`. `details` are indented lines to
/// include, and `activity` is the broker's activity when the check ended.
std::string describe_failure(Record& record, std::size_t index, const std::string& details,
                             broker::Activity activity = {});
/// Returns the --strict failure text for dropped, refused and leftover messages; empty if none.
std::string failure_of_rest(Record& record);
/// After the last check: returns warnings about expectations that may have passed wrongly.
std::vector<std::string> doubts_of(const Record& record);

/// Describes the broker's pending work, except the test's own subscriptions and allowed leftovers.
std::string describe_pending(const Record& record, broker::Activity activity);
/// Describes how far a check has moved the broker's clock: "advanced the clock by 10m of 1h".
std::string describe_steps(const Turn& turn);

}  // namespace cmq::cmd::testing
