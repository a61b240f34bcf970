#include "schedule/cron.h"

#include <algorithm>
#include <array>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"

namespace cmq::schedule {
namespace {

struct Field {
    const char* name;
    unsigned least, most;
    std::string_view words;  // three letters each, for the numbers from `least` on
};
constexpr Field minute_field{"minute", 0, 59, ""};
constexpr Field hour_field{"hour", 0, 23, ""};
constexpr Field day_field{"day of the month", 1, 31, ""};
constexpr Field month_field{"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"};
constexpr Field weekday_field{"day of the week", 0, 7, "sunmontuewedthufrisat"};
constexpr std::size_t field_count = 5;
constexpr unsigned last_sunday = 7;  // 0 is Sunday, too

constexpr auto nicknames = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"@yearly", "0 0 1 1 *"},
    {"@annually", "0 0 1 1 *"},
    {"@monthly", "0 0 1 * *"},
    {"@weekly", "0 0 * * 0"},
    {"@daily", "0 0 * * *"},
    {"@midnight", "0 0 * * *"},
    {"@hourly", "0 * * * *"},
});

tl::unexpected<Error> bad_text(std::string_view text, const std::string& problem) {
    return fail(Code::invalid, '"' + std::string(text) + "\" " + problem);
}

Result<unsigned> number_in(const Field& field, std::string_view text) {
    const auto word = text.size() == 3 ? field.words.find(lower(text)) : std::string_view::npos;
    if (word != std::string_view::npos && word % 3 == 0)
        return field.least + static_cast<unsigned>(word / 3);
    const auto number = parse_digits(text);
    if (!number || *number < field.least || *number > field.most)
        return bad_text(text, std::string("is no ") + field.name + ", which is " +
                                  std::to_string(field.least) + " to " +
                                  std::to_string(field.most));
    return static_cast<unsigned>(*number);
}

/// Parses "*", "5" or "1-5", each with an optional step after "/".
Result<Cron::Values> range_in(const Field& field, std::string_view text) {
    const auto slash = std::min(text.find('/'), text.size());
    const auto range = text.substr(0, slash);
    const auto dash = std::min(range.find('-'), range.size());
    unsigned first = field.least, last = field.most;
    if (range != "*") {
        first = CMQ_TRY(number_in(field, range.substr(0, dash)));
        if (dash < range.size()) {
            last = CMQ_TRY(number_in(field, range.substr(dash + 1)));
        } else if (slash == text.size()) {
            last = first;
        }
    }
    if (&field == &weekday_field && first > 0 && last == 0) last = last_sunday;
    if (first > last) return bad_text(text, "runs backwards; write it as a list of two ranges");
    const auto step = slash < text.size() ? parse_digits(text.substr(slash + 1)).value_or(0) : 1;
    if (step == 0) return bad_text(text, "needs a step of 1 or more after the /");
    Cron::Values values;
    for (auto value = first; value <= last; ++value) values[value] = (value - first) % step == 0;
    return values;
}

Result<Cron::Values> list_in(const Field& field, std::string_view text) {
    Cron::Values values;
    for (const auto range : split(text, ',')) values |= CMQ_TRY(range_in(field, range));
    return values;
}

Result<std::string_view> fields_of_nickname(std::string_view word) {
    for (const auto& [nickname, fields] : nicknames)
        if (equal_ignoring_case(word, nickname)) return fields;
    return bad_text(word,
                    "is not @yearly, @annually, @monthly, @weekly, @daily, @midnight or @hourly");
}

bool has_value(const Cron::Values& values, int value) {
    return values[static_cast<std::size_t>(value)];
}

std::vector<std::string> words_of(std::string_view text) {
    std::istringstream in{std::string(text)};
    std::vector<std::string> words;
    for (std::string word; in >> word;) words.push_back(word);
    return words;
}

}  // namespace

Status Cron::check_steps(std::string_view text) {
    constexpr std::array<std::uint64_t, field_count> sizes{60, 24, 31, 12, 7};
    const auto words = words_of(text);
    for (std::size_t at = 0; at < std::min(words.size(), field_count); ++at)
        for (const auto range : split(words[at], ','))
            if (const auto slash = range.find('/');
                slash != range.npos && parse_digits(range.substr(slash + 1)) > sizes.at(at))
                return bad_text(range, "has a step above " + std::to_string(sizes.at(at)) +
                                           ", the size of its field, so it would run too often; "
                                           "for a longer interval, use --every");
    return {};
}

Result<Cron> Cron::parse(std::string_view text) {
    const auto words = words_of(text);
    if (words.size() == 1 && words[0].starts_with('@'))
        return parse(CMQ_TRY(fields_of_nickname(words[0])));
    if (words.size() != field_count)
        return bad_text(text,
                        "does not have five fields: minute, hour, day of the month, month, day of "
                        "the week");
    Cron cron;
    cron.minutes_ = CMQ_TRY(list_in(minute_field, words[0]));
    cron.hours_ = CMQ_TRY(list_in(hour_field, words[1]));
    cron.days_ = CMQ_TRY(list_in(day_field, words[2]));
    cron.months_ = CMQ_TRY(list_in(month_field, words[3]));
    cron.weekdays_ = CMQ_TRY(list_in(weekday_field, words[4]));
    if (cron.weekdays_[0]) cron.weekdays_.set(last_sunday);
    cron.has_fixed_time_ = !words[0].starts_with('*') && !words[1].starts_with('*');
    cron.either_day_counts_ = !words[2].starts_with('*') && !words[4].starts_with('*');
    return cron;
}

bool Cron::matches(absl::CivilDay day) const {
    if (!has_value(months_, day.month())) return false;
    const bool of_month = has_value(days_, day.day());
    const bool of_week = has_value(weekdays_, static_cast<int>(absl::GetWeekday(day)) + 1);
    return either_day_counts_ ? of_month || of_week : of_month && of_week;
}

std::optional<absl::CivilMinute> Cron::first_match(absl::CivilMinute from,
                                                   absl::CivilDay last) const {
    for (auto at = from; absl::CivilDay(at) <= last;) {
        if (!matches(absl::CivilDay(at))) {
            at = absl::CivilDay(at) + 1;
        } else if (!has_value(hours_, at.hour())) {
            at = absl::CivilHour(at) + 1;
        } else if (!has_value(minutes_, at.minute())) {
            ++at;
        } else {
            return at;
        }
    }
    return std::nullopt;
}

}  // namespace cmq::schedule
