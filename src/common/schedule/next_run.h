// schedule/next_run.h: the next time of a recurring message. Pure, except that time zones other
// than UTC are read from $TZDIR or /usr/share/zoneinfo.
#pragma once

#include <chrono>
#include <string>

#include "base/ids.h"
#include "base/result.h"

namespace cmq::schedule {

struct Plan {
    std::chrono::seconds every{0};  // 0: as `cron` says
    std::string cron;               // as in crontab(5); see schedule/cron.h
    std::string time_zone;          // "Europe/Berlin"; empty: UTC
};

/// Returns the first time after `after`. As in cron(8), a time that daylight saving skips moves to
/// the end of the gap, and one that it repeats counts once, unless minute or hour begins with `*`.
/// errors  invalid: the plan is wrong, has no further time, or its time zone is not installed.
Result<Stamp> next_run(const Plan& plan, Stamp after);

}  // namespace cmq::schedule
