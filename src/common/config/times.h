// config/times.h: parses the dates and times that users write on the command line and in files.
//
// The web UI has its own parser (console/data/values.js). Both parsers are tested against
// tests/console/times.json. For the time zones of cron schedules, see schedule/next_run.h.
#pragma once

#include <chrono>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace cmq::config {

/// Reads a time that is the same on every machine: one with `Z`, `UTC` or an offset, or Unix
/// seconds.
std::optional<Stamp> parse_absolute_time(std::string_view text);

/// Reads how long ago something was: `10m`, `3m 20s ago`.
std::optional<std::chrono::milliseconds> parse_time_ago(std::string_view text);

/// Parses `text`, the value of the command-line `option`: an absolute time, or a local one (a date,
/// `today`, `yesterday` or `tomorrow`, with an optional time of day). Prints to `err` how a local
/// time was interpreted.
///
/// errors  invalid: the zone in TZ cannot be loaded; daylight saving skips or repeats the time; or
///         the text is not a time, and then the message ends with `hint`.
Result<Stamp> parse_time(std::string_view option, const std::string& text, std::ostream& err,
                         std::string_view hint = {}, Stamp now = SystemClock().wall());

}  // namespace cmq::config
