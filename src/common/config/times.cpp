#include "config/times.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <ostream>
#include <utility>

#include "base/text.h"
#include "config/values.h"

namespace cmq::config {
namespace {

constexpr std::size_t date_size = 10;  // 2026-11-23

/// Reads RFC 3339, in which the hour may have one digit.
std::optional<Stamp> parse_with_offset(std::string text) {
    if (text.find(':') == date_size + 2) text.insert(date_size + 1, "0");
    const auto time = parse_rfc3339(text);
    return time ? std::optional{*time} : std::nullopt;
}

std::chrono::seconds utc_offset_at(Stamp time) {
    const std::time_t seconds = milliseconds_of(time) / 1'000;
    std::tm parts{};
    ::tzset();
    return std::chrono::seconds{::localtime_r(&seconds, &parts) ? parts.tm_gmtoff : 0};
}

/// Replaces a leading `today`, `yesterday` or `tomorrow` with its local date.
std::string with_date(const std::string& text, Stamp now) {
    using Day = std::pair<std::string_view, int>;
    for (const auto& [name, days] : {Day{"yesterday", -1}, Day{"today", 0}, Day{"tomorrow", 1}})
        if (starts_ignoring_case(text, name))
            return to_rfc3339(now + utc_offset_at(now) + std::chrono::days{days})
                .substr(0, date_size)
                .append(text, name.size());
    return text;
}

/// Returns whether `zone`, in lower case, begins like a POSIX rule: `cet-1`, `<+08>-8`.
bool is_posix_rule(std::string_view zone) {
    const bool is_quoted = zone.starts_with('<');
    const auto end =
        is_quoted ? zone.find('>') : zone.find_first_not_of("abcdefghijklmnopqrstuvwxyz");
    if (end == zone.npos || end < (is_quoted ? 4U : 3U)) return false;
    zone.remove_prefix(is_quoted ? end + 1 : end);
    if (zone.starts_with('+') || zone.starts_with('-')) zone.remove_prefix(1);
    return parse_digits(zone.substr(0, 1)).has_value();
}

/// Returns whether `zone`, in lower case, means UTC.
bool is_utc_name(std::string_view zone) {
    constexpr std::array<std::string_view, 10> utc_names{
        "utc", "uct", "gmt", "gmt0", "gmt+0", "gmt-0", "greenwich", "universal", "zulu", "z"};
    if (zone.starts_with("etc/")) zone.remove_prefix(4);
    return std::ranges::find(utc_names, zone) != utc_names.end();
}

/// The C library reports no error for a zone that it cannot load: it uses UTC.
Status check_local_zone() {
    const char* const variable = std::getenv("TZ");
    if (!variable) return {};
    const std::string zone = variable + (*variable == ':' ? 1 : 0);
    if (zone.empty() || zone[0] == '/' || is_utc_name(lower(zone)) || is_posix_rule(lower(zone)))
        return {};
    const char* const given = std::getenv("TZDIR");
    const std::string directory = given && *given ? given : "/usr/share/zoneinfo";
    std::string magic;
    std::ifstream file(directory + '/' + zone);
    file.width(4);
    if (file >> magic && magic == "TZif") return {};
    std::error_code ignored;  // a directory that cannot be examined has no usable zones
    const bool has_zones = std::filesystem::exists(directory + "/Europe", ignored);
    return fail(
        Code::invalid,
        "TZ=" + printable(shell_word(variable)) + " is not a zone in " + printable(directory) +
            "; " +
            (has_zones ? "set TZ to a name from tzdata, such as Europe/Berlin" : "install tzdata") +
            ", or give the time with its offset");
}

}  // namespace

std::optional<Stamp> parse_absolute_time(std::string_view text) {
    // Smaller numbers are probably meant as a duration, larger ones as milliseconds.
    if (const auto number = parse_digits(text).value_or(0);
        number >= 1'000'000'000 && number <= 100'000'000'000)
        return Stamp{std::chrono::seconds{number}};
    auto small = lower(text);
    for (const std::string_view utc : {" utc", "utc", " gmt", "gmt"})
        if (small.ends_with(utc)) small.replace(small.size() - utc.size(), utc.size(), "z");
    // ISO 8601 can write midnight as the end of the day before.
    const bool ends_day = small.find("t24:00:00") == date_size;
    if (ends_day) small.replace(date_size + 1, 2, "00");
    const auto time = parse_with_offset(small);
    if (!time || !ends_day) return time;
    return *time + std::chrono::days{1};
}

std::optional<std::chrono::milliseconds> parse_time_ago(std::string_view text) {
    if (text.ends_with("ago")) text.remove_suffix(3);
    std::string compact;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const bool follows_unit = at > 0 && text[at - 1] >= 'a' && text[at - 1] <= 'z';
        const bool ends_part = at + 1 == text.size() || parse_digits(text.substr(at + 1, 1));
        if (text[at] != ' ' || !follows_unit || !ends_part) compact += text[at];
    }
    const auto duration = parse_duration(compact);
    return duration ? std::optional{*duration} : std::nullopt;
}

Result<Stamp> parse_time(std::string_view option, const std::string& text, std::ostream& err,
                         std::string_view hint, Stamp now) {
    if (const auto time = parse_absolute_time(text)) return *time;
    const auto subject = std::string(option) + ": \"" + text + '"';
    const auto local = with_date(text, now);
    const bool is_day = local.size() == date_size;
    const auto as_utc = parse_with_offset(local + (is_day ? "T00:00Z" : "Z"));
    if (!as_utc)
        return fail(Code::invalid, subject +
                                       " is not a time, either local (today, yesterday 14:30, "
                                       "2026-11-23 14:30) or with its zone (2026-11-23T10:00:00Z)" +
                                       std::string(hint));
    CMQ_TRY(check_local_zone());
    // The offsets of the day before and the day after differ if the clocks change in between.
    const auto first = *as_utc - utc_offset_at(*as_utc - std::chrono::days{1});
    const auto second = *as_utc - utc_offset_at(*as_utc + std::chrono::days{1});
    const auto fits = [wanted = *as_utc](Stamp time) {
        return time + utc_offset_at(time) == wanted;
    };
    if (!is_day && first != second && fits(first) == fits(second))
        return fail(Code::invalid, subject + (fits(first) ? " occurs twice" : " does not exist") +
                                       " in the local zone, because the clocks change; write " +
                                       to_rfc3339(first) + " or " + to_rfc3339(second));
    const auto time = fits(second) && !fits(first) ? second : first;
    err << "cmq: " << subject << " is " << to_rfc3339(time) << '\n';
    return time;
}

}  // namespace cmq::config
