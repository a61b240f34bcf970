// flow/testing/stepping.h: moves a broker's clock from one due time to the next, and describes
// pending work.
//
// `client.admin().activity()` shows the broker at one moment. A clock step never expires a lease,
// so work that begins between that moment and the step is not disturbed.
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

/// Describes up to ten items of the broker's running or pending work: "billing: 1 retry in 1m; the
/// clock is frozen". The text is safe for a terminal, and empty if there are no items.
std::string describe_activity(const broker::Activity& activity);

/// Polls until the broker is idle, and returns that activity. Explains a long wait on `notices`.
/// errors  timed_out: the broker is busy at the client's deadline, or at once with `checks_once`.
Result<broker::Activity> await_idle(client::Client& client, std::ostream& notices,
                                    bool checks_once = false);

/// Returns the time until the next item of `activity` is due, or `most` if that is less.
std::chrono::milliseconds next_step(const broker::Activity& activity,
                                    std::chrono::milliseconds most);

}  // namespace cmq::cmd
