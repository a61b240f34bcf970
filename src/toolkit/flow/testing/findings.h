// flow/testing/findings.h: what a record says of a test once a turn has ended.
//
// A failure is a headline and indented lines; an empty one means that nothing has failed. A hint
// appears only beside a failure that it can explain, and the record notes it so that it appears
// once.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "flow/testing/record.h"

namespace cmq::cmd::testing {

inline constexpr auto rest_name = "nothing is dropped, refused or left over";

/// Returns what an expectation is called in output and reports.
std::string name_of(const expect::Expectation& expectation);

bool is_met(const Record& record, std::size_t index);
/// Describes an entry that is met; empty if its name says all. Unless `is_whole`, more messages may
/// have arrived than the entry has seen.
std::string describe_success(const Entry& entry, bool is_whole);
/// Describes an entry that is not met. `details` are indented lines from outside the record, and
/// `activity` is the broker's at the end of the turn.
std::string describe_failure(Record& record, std::size_t index, const std::string& details,
                             broker::Activity activity = {});
/// In strict mode: returns the failure of what no entry covers.
std::string failure_of_rest(Record& record);
/// After the last turn: returns why entries that were met may prove too little.
std::vector<std::string> doubts_of(const Record& record);

/// Describes the activity, without the test's own subscriptions and the messages that may stay.
std::string describe_pending(const Record& record, broker::Activity activity);
/// Returns "advanced the clock by 10m of 1h".
std::string describe_steps(const Turn& turn);

}  // namespace cmq::cmd::testing
