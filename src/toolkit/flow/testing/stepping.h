// flow/testing/stepping.h: moves a broker's clock from one due time to the next, and says what
// waits.
//
// `client.admin().activity()` shows the broker at one moment. A step ends no lease, so work that
// begins between that moment and the step is not disturbed.
#pragma once

#include <chrono>
#include <ostream>
#include <string>

#include "api/activity.h"
#include "base/result.h"
#include "client/client.h"

namespace cmq::cmd {

/// Returns "1m" for 59.98 s. Only a time below a second keeps its milliseconds.
std::string rounded_duration(std::chrono::milliseconds time);

/// Returns what is busy and what waits, up to ten things: "billing: 1 retry in 1m; the clock is
/// frozen". The text is safe for a terminal, and empty if there are no items.
std::string describe_activity(const broker::Activity& activity);

/// Returns the first moment at which the broker is seen idle. A long wait is explained once.
/// errors  timed_out: the client's deadline has passed, or `checks_once`; it names what is busy.
Result<broker::Activity> await_idle(client::Client& client, std::ostream& notices,
                                    bool checks_once = false);

/// Returns the time until the next thing is due, or `most` if that is less.
std::chrono::milliseconds next_step(const broker::Activity& activity,
                                    std::chrono::milliseconds most);

}  // namespace cmq::cmd
