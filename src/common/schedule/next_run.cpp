#include "schedule/next_run.h"

#include <absl/time/time.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include "schedule/cron.h"

namespace cmq::schedule {
namespace {

constexpr std::array<std::string_view, 5> utc_names{"", "UTC", "Etc/UTC", "GMT", "Etc/GMT"};
constexpr int years_ahead_max = 40;  // 29 February falls on a given weekday at least that often
/// As in cron(8), a change of the clocks by this much is a correction, not daylight saving.
constexpr absl::Duration correction = absl::Hours(3);

/// Accepts one spelling of each file below the directory of zones, and nothing outside it.
bool is_zone_name(const std::string& name) {
    const auto is_allowed = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '/' || c == '_' || c == '-' || c == '+';
    };
    return std::ranges::all_of(name, is_allowed) && !name.starts_with('/') &&
           name.find("//") == std::string::npos && !name.starts_with("posix") &&
           !name.starts_with("right/");
}

Result<absl::TimeZone> load_zone(const std::string& name) {
    if (std::ranges::find(utc_names, name) != utc_names.end()) return absl::UTCTimeZone();
    const char* const given = std::getenv("TZDIR");
    std::error_code ignored;  // a path that cannot be examined is not a zone file
    const auto directory =
        std::filesystem::absolute(given && *given ? given : "/usr/share/zoneinfo", ignored);
    // Abseil remembers every failure until the process ends, so it gets only files that exist.
    absl::TimeZone zone;
    if (is_zone_name(name) && std::filesystem::is_regular_file(directory / name, ignored) &&
        absl::LoadTimeZone((directory / name).string(), &zone))
        return zone;
    if (!std::filesystem::exists(directory / "Europe", ignored))
        return fail(Code::invalid, "time zone \"" + name + "\" is not in " + directory.string() +
                                       "; install tzdata on every node");
    return fail(Code::invalid, '"' + name + R"(" is not a time zone; one is "Europe/Berlin")");
}

/// Returns when a job runs that matches a local time: never, once or twice, in ascending order.
std::vector<absl::Time> runs_at(const absl::TimeZone::TimeInfo& local, const Cron& cron) {
    using Info = absl::TimeZone::TimeInfo;
    if (local.kind == Info::UNIQUE) return {local.pre};
    const bool runs_once =
        cron.has_fixed_time() && absl::AbsDuration(local.post - local.pre) < correction;
    if (local.kind == Info::SKIPPED)
        return runs_once ? std::vector{local.trans} : std::vector<absl::Time>();
    return runs_once ? std::vector{local.pre} : std::vector{local.pre, local.post};
}

std::optional<absl::Time> first_run_after(absl::Time after, const Cron& cron,
                                          const absl::TimeZone& zone) {
    // If the clocks are about to go back, local times that have passed come again.
    constexpr absl::Duration one_day = absl::Hours(24);
    const auto from =
        std::min(absl::ToCivilMinute(after, zone),
                 absl::ToCivilMinute(after + one_day, zone) - absl::ToInt64Minutes(one_day));
    const absl::CivilDay last = absl::CivilYear(from) + years_ahead_max + 1;
    std::optional<absl::Time> first;
    for (auto local = cron.first_match(from, last); local;
         local = cron.first_match(*local + 1, last)) {
        const auto runs = runs_at(zone.At(*local), cron);
        for (const auto run : runs)
            if (run > after && (!first || run < *first)) first = run;
        if (!runs.empty() && runs.front() > after) break;  // all further runs are later
    }
    return first;
}

}  // namespace

Result<Stamp> next_run(const Plan& plan, Stamp after) {
    if (plan.every.count() > 0) return after + plan.every;
    const auto cron = CMQ_TRY(Cron::parse(plan.cron));
    const auto zone = CMQ_TRY(load_zone(plan.time_zone));
    const auto run = first_run_after(absl::FromUnixMillis(milliseconds_of(after)), cron, zone);
    if (!run) return fail(Code::invalid, '"' + plan.cron + "\" never comes");
    return stamp_of(absl::ToUnixMillis(*run));
}

}  // namespace cmq::schedule
