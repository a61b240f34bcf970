// schedule/cron.h: the time fields of a crontab, and the local times that they match. Pure.
//
// Source: crontab(5) and cron(8) of Debian.
#pragma once

#include <absl/time/civil_time.h>

#include <bitset>
#include <optional>
#include <string_view>

#include "base/result.h"

namespace cmq::schedule {

class Cron {
public:
    /// Parses five crontab time fields, or a nickname such as @daily. Otherwise fails as `invalid`.
    static Result<Cron> parse(std::string_view text);

    /// Fails as `invalid` if a step is larger than its field: the minutes `*/120` mean every hour.
    /// `parse` accepts such a step, because stored schedules may have one.
    static Status check_steps(std::string_view text);

    /// Returns the first matching minute from `from` on, or nothing if there is none up to `last`.
    std::optional<absl::CivilMinute> first_match(absl::CivilMinute from, absl::CivilDay last) const;

    /// Returns whether neither the minute nor the hour begins with `*`. Such a job runs once even
    /// if daylight saving skips or repeats its time.
    bool has_fixed_time() const { return has_fixed_time_; }

    using Values = std::bitset<60>;

private:
    bool matches(absl::CivilDay day) const;

    Values minutes_, hours_, days_, months_, weekdays_;
    bool has_fixed_time_ = false;
    bool either_day_counts_ = false;  // ORs day of month and weekday, if neither begins with `*`
};

}  // namespace cmq::schedule
