#include "base/log.h"

#include <pthread.h>

#include <algorithm>
#include <array>
#include <mutex>

#include "base/log_output.h"
#include "base/text.h"

namespace cmq::log {
namespace {

Level most = Level::info;

const char* name_of(Level level) {
    switch (level) {
        case Level::error:
            return " error ";
        case Level::warn:
            return " warning ";
        case Level::info:
            return " info ";
        case Level::all:
        case Level::none:
            break;
    }
    return " ";
}

bool needs_quotes(std::string_view value) {
    return value.empty() || value.find_first_of(" \"=\\") != std::string_view::npos ||
           has_control_characters(value);
}

void append_value(std::string& line, std::string_view value) {
    if (!needs_quotes(value)) {
        line += value;
        return;
    }
    std::string escaped;
    for (const char c : value) {
        if (c == '"' || c == '\\') escaped += '\\';
        escaped += c;
    }
    line += '"' + printable(escaped) + '"';  // it may come from outside
}

void append_field(std::string& line, const Field& field) {
    line += ' ';
    line += field.key;
    line += '=';
    append_value(line, field.value);
}

void write_line(Level level, std::string_view text, Urgency urgency = Urgency::ordinary) {
    auto line = to_rfc3339(SystemClock().wall()) + name_of(level);
    line.append(text).append("\n");
    write_output(std::move(line), urgency);
}

/// Fields that only tell one request from another: who sent it, by how much its clock is off, and
/// how many messages it dropped. Lines that differ in nothing else count as equal.
bool is_of_one_request(const Field& field) {
    constexpr std::array<std::string_view, 4> keys{"request", "remote", "clock_off", "dropped"};
    return std::ranges::find(keys, field.key) != keys.end();
}

/// Whether the line may be written. Also reports the lines that were left out in past minutes.
bool pass_repeats(std::string_view event, std::initializer_list<Field> fields) {
    static std::mutex mutex;
    static Repeats repeats;
    std::string kind(event);
    for (const auto& field : fields)
        if (!is_of_one_request(field)) append_field(kind, field);
    const auto now = SystemClock().steady();
    const std::lock_guard lock(mutex);
    for (const auto& [past, lines] : repeats.take(now))
        write_line(Level::warn, past + " left_out=" + std::to_string(lines));
    return repeats.pass(std::string(event), kind, now);
}

void write_event(Level level, std::string_view event, std::initializer_list<Field> fields,
                 Urgency urgency = Urgency::ordinary) {
    std::string line(event);
    for (const auto& field : fields) append_field(line, field);
    write_line(level, line, urgency);
}

void write(Level level, std::string_view event, std::initializer_list<Field> fields) {
    if (level > most || (most != Level::all && !pass_repeats(event, fields))) return;
    write_event(level, event, fields);
}

}  // namespace

void set_level(Level level) { most = level; }

void error(std::string_view event, std::initializer_list<Field> fields) {
    write(Level::error, event, fields);
}
void warn(std::string_view event, std::initializer_list<Field> fields) {
    write(Level::warn, event, fields);
}
void info(std::string_view event, std::initializer_list<Field> fields) {
    write(Level::info, event, fields);
}

void record(std::string_view event, std::initializer_list<Field> fields) {
    if (Level::info <= most) write_event(Level::info, event, fields, Urgency::audit);
}

void fatal(std::string_view event, std::initializer_list<Field> fields) {
    write_event(Level::error, event, fields, Urgency::essential);
    finish_output();
}

bool Repeats::pass(const std::string& event, const std::string& kind, Steady now) {
    const bool is_known = kinds_.size() < kinds_max || kinds_.contains(kind);
    auto& seen = kinds_.try_emplace(is_known ? kind : event, Seen{now + std::chrono::minutes{1}})
                     .first->second;
    next_end_ = std::min(next_end_, seen.end);
    return ++seen.lines <= lines_max;
}

std::vector<Repeats::LeftOut> Repeats::take(Steady now) {
    std::vector<LeftOut> all;
    if (now < next_end_) return all;
    next_end_ = Steady::max();
    for (auto at = kinds_.begin(); at != kinds_.end();) {
        const auto& [kind, seen] = *at;
        if (seen.end > now) {
            next_end_ = std::min(next_end_, seen.end);
            ++at;
            continue;
        }
        if (seen.lines > lines_max) all.push_back({kind, seen.lines - lines_max});
        at = kinds_.erase(at);
    }
    return all;
}

}  // namespace cmq::log

namespace cmq {

// The only error is a name that is too long; the thread then keeps its old name.
void name_thread(const char* name) { (void)pthread_setname_np(pthread_self(), name); }

}  // namespace cmq
