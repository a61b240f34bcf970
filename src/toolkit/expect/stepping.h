// expect/stepping.h: lets a test wait until a broker is idle, describe its pending work, and
// find how far to advance its clock to reach the next timer, such as a retry or a delayed message.
//
// A consumer may receive a message just after the broker was seen idle. That race is harmless,
// because by default advancing the clock does not expire leases.
#pragma once

#include <chrono>
#include <ostream>
#include <string>

#include "api/activity.h"
#include "base/result.h"
#include "client/client.h"

namespace cmq::cmd {

/// Formats a duration in whole seconds: "1m" for 59.98 s. A time below 1 s keeps its milliseconds.
std::string rounded_duration(std::chrono::milliseconds time);

/// Describes up to ten items of the broker's work, such as "billing: 1 retry in 1m", and says if
/// its clock is frozen. The text is safe for a terminal, and empty if there are no items.
std::string describe_activity(const broker::Activity& activity);

/// Polls until the broker is idle, and returns its last status. Explains a long wait on `notices`.
/// Fails with Code::timed_out at the client's deadline. If `checks_once` is set, polls only once.
Result<broker::Activity> await_idle(client::Client& client, std::ostream& notices,
                                    bool checks_once = false);

/// Returns the time until the next item of `activity` is due, or `most` if that is less.
std::chrono::milliseconds next_step(const broker::Activity& activity,
                                    std::chrono::milliseconds most);

}  // namespace cmq::cmd
