#include "config/values.h"

#include <array>
#include <optional>

#include "base/text.h"
#include "base/text_input.h"

namespace cmq::config {
namespace {

constexpr std::uint64_t duration_max = 10ull * 365 * 24 * 3600 * 1000;  // ms

struct Unit {
    std::string_view name;
    std::uint64_t worth;
};
constexpr std::array time_units{Unit{"d", 86'400'000}, Unit{"h", 3'600'000}, Unit{"m", 60'000},
                                Unit{"s", 1'000}, Unit{"ms", 1}};
constexpr std::array size_units{Unit{"TiB", 1ull << 40}, Unit{"GiB", 1ull << 30},
                                Unit{"MiB", 1ull << 20}, Unit{"KiB", 1ull << 10}, Unit{"B", 1}};
constexpr std::array rate_units{Unit{"/s", 3'600}, Unit{"/m", 60}, Unit{"/h", 1}};
// These are read, but never written. A bare G is decimal in Kubernetes and binary in Docker.
constexpr Unit week{"w", 604'800'000};
constexpr std::array other_size_units{Unit{"Ti", 1ull << 40},
                                      Unit{"Gi", 1ull << 30},
                                      Unit{"Mi", 1ull << 20},
                                      Unit{"Ki", 1ull << 10},
                                      Unit{"TB", 1'000'000'000'000},
                                      Unit{"GB", 1'000'000'000},
                                      Unit{"MB", 1'000'000},
                                      Unit{"KB", 1'000},
                                      Unit{"kB", 1'000}};

std::string quoted(std::string_view text) { return '"' + std::string(text) + '"'; }

tl::unexpected<Error> no_duration(std::string_view text) {
    const bool bare = parse_digits(text).has_value();
    return fail(Code::invalid,
                bare ? quoted(text) + " has no unit; write " + std::string(text) + "s for seconds"
                     : quoted(text) + " is not a duration like 500ms, 5s, 2m, 1h30m or 4d");
}

std::string_view take(std::string_view& rest, std::string_view of) {
    const auto end = std::min(rest.find_first_not_of(of), rest.size());
    const auto taken = rest.substr(0, end);
    rest.remove_prefix(end);
    return taken;
}

template <std::size_t count>
const Unit* find_unit(const std::array<Unit, count>& units, std::string_view name) {
    for (const auto& unit : units)
        if (unit.name == name) return &unit;
    return nullptr;
}

/// Returns the seconds of a rate's period: `/s`, `/10min` or `per day`.
std::optional<std::uint64_t> parse_rate_period(std::string_view text) {
    static constexpr std::array periods{Unit{"s", 1},      Unit{"sec", 1},     Unit{"second", 1},
                                        Unit{"m", 60},     Unit{"min", 60},    Unit{"minute", 60},
                                        Unit{"h", 3'600},  Unit{"hr", 3'600},  Unit{"hour", 3'600},
                                        Unit{"d", 86'400}, Unit{"day", 86'400}};
    if (!text.starts_with('/') && !text.starts_with("per ")) return {};
    text = trimmed(text.substr(text.starts_with('/') ? 1 : 4));
    const auto digits = take(text, "0123456789");
    const auto count = parse_whole(digits.empty() ? "1" : digits);
    text = trimmed(text);
    if (text.size() > 2 && text.ends_with('s')) text.remove_suffix(1);  // a plural, unlike ms
    const auto* unit = find_unit(periods, text);
    if (!count || !unit || *count == 0 || *count > INT64_MAX / unit->worth) return {};
    return *count * unit->worth;
}

}  // namespace

Result<std::uint64_t> parse_whole(std::string_view text) {
    const auto number = parse_digits(text);
    if (!number) return fail(Code::invalid, quoted(text) + " is not a whole number");
    if (text.size() > 1 && text[0] == '0')
        return fail(Code::invalid,
                    quoted(text) + " has a leading zero; write " + std::to_string(*number));
    return *number;
}

Result<bool> parse_truth(std::string_view text) {
    const auto word = lower(text);
    if (word == "true" || word == "on") return true;
    if (word == "false" || word == "off") return false;
    return fail(Code::invalid, quoted(text) + " is not true or false");
}

Result<std::chrono::milliseconds> parse_duration(std::string_view text) {
    if (text == "0") return std::chrono::milliseconds{0};
    if (text.empty()) return no_duration(text);
    std::uint64_t total = 0;
    std::uint64_t unit_before = week.worth + 1;
    for (auto rest = text; !rest.empty();) {
        const auto number = parse_whole(take(rest, "0123456789"));
        const auto name = take(rest, "abcdefghijklmnopqrstuvwxyz");
        const auto* unit = name == week.name ? &week : find_unit(time_units, name);
        // Units must decrease, so that none appears twice.
        if (!number || !unit || unit->worth >= unit_before) return no_duration(text);
        if (*number > duration_max / unit->worth)
            return fail(Code::invalid, quoted(text) + " is longer than 10 years");
        total += *number * unit->worth;
        unit_before = unit->worth;
    }
    if (total > duration_max) return fail(Code::invalid, quoted(text) + " is longer than 10 years");
    return std::chrono::milliseconds{total};
}

Result<std::chrono::seconds> parse_seconds(std::string_view text) {
    const auto duration = CMQ_TRY(parse_duration(text));
    const auto whole = std::chrono::floor<std::chrono::seconds>(duration);
    if (whole != duration)
        return fail(Code::invalid, quoted(text) + " is not a whole number of seconds");
    return whole;
}

Result<std::uint64_t> parse_size(std::string_view text) {
    auto rest = text;
    const auto number = parse_whole(take(rest, "0123456789"));
    const auto point = take(rest, "."), decimals = take(rest, "0123456789");
    const auto* unit = find_unit(size_units, rest.empty() ? "B" : rest);
    if (!unit) unit = find_unit(other_size_units, rest);
    const bool has_fraction = point == "." && !decimals.empty() && unit && unit->worth > 1;
    if (!number || !unit || (!point.empty() && !has_fraction))
        return fail(Code::invalid,
                    quoted(text) + " is not a size like 512B, 64KiB, 1.5GiB or 10GB");
    if (*number > (1ull << 60) / unit->worth)
        return fail(Code::invalid, quoted(text) + " is more than 1 EiB");
    std::uint64_t fraction = 0;  // in bytes, rounded down
    for (auto digit = decimals.rbegin(); digit != decimals.rend(); ++digit)
        fraction = (fraction + static_cast<std::uint64_t>(*digit - '0') * unit->worth) / 10;
    return *number * unit->worth + fraction;
}

Result<std::int64_t> parse_rate(std::string_view text) {
    auto rest = text;
    const auto number = parse_whole(take(rest, "0123456789"));
    const auto period = parse_rate_period(rest.empty() ? "/s" : trimmed(rest));
    constexpr std::uint64_t hour_seconds = 3'600;
    if (!number || !period || *number > INT64_MAX / hour_seconds)
        return fail(Code::invalid, quoted(text) + " is not a rate like 20, 20/s, 30/m or 5/h");
    const auto per_hour = static_cast<std::int64_t>(*number * hour_seconds / *period);
    if (*number * hour_seconds % *period == 0) return per_hour;
    return fail(Code::invalid,
                quoted(text) + " is not a whole number per hour; " +
                    (per_hour == 0 ? "the lowest rate is 1/h"
                                   : "the next lower rate is " + format_rate(per_hour)));
}

std::string format_rate(std::int64_t per_hour) {
    const auto count = static_cast<std::uint64_t>(per_hour);
    auto unit = rate_units.begin();
    while (count % unit->worth != 0) ++unit;
    return std::to_string(count / unit->worth) + std::string(unit->name);
}

Result<std::string> parse_account_id(std::string_view text) {
    const std::string id(bare_value(text));
    if (id.size() == 12 && parse_digits(id)) return id;
    return fail(Code::invalid, "an account id must be 12 digits, not " + shell_quoted(id));
}

std::string format_duration(std::chrono::milliseconds duration) {
    auto left = static_cast<std::uint64_t>(duration.count());
    std::string text;
    for (const auto& unit : time_units) {
        if (left < unit.worth) continue;
        text += std::to_string(left / unit.worth);
        text += unit.name;
        left %= unit.worth;
    }
    return text.empty() ? "0s" : text;
}

std::string format_size(std::uint64_t bytes) {
    for (const auto& unit : size_units)
        if (bytes >= unit.worth && bytes % unit.worth == 0)
            return std::to_string(bytes / unit.worth) + std::string(unit.name);
    return "0B";
}

}  // namespace cmq::config
