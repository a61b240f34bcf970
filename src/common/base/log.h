// base/log.h: what operators see of a running process: its log, and the names of its threads.
//
// One line per event, on stderr: a name that never changes, then keys.
//
//     log::info("leader_elected", {{"engine", engine}, {"term", term}});
//
// error: someone must act. warn: it healed itself. info: a rare change of state. Secrets and
// message bodies are never logged. The pure modules do not log at all.
//
// Clients can trigger some events at will. So of equal lines (see Repeats) only the first few a
// minute are written, and a later line says how many were left out. Level `all` writes every line.
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/clock.h"

namespace cmq::log {

struct Field {
    template <std::integral T>
    Field(std::string_view key_, T value_) : key(key_), value(std::to_string(value_)) {}
    Field(std::string_view key_, std::string_view value_) : key(key_), value(value_) {}
    Field(std::string_view key_, const char* value_) : key(key_), value(value_) {}
    Field(std::string_view key_, const std::string& value_) : key(key_), value(value_) {}

    std::string_view key;
    std::string value;
};

enum class Level { none, error, warn, info, all };

void set_level(Level level);  // default: info; call before threads start

void error(std::string_view event, std::initializer_list<Field> fields = {});
void warn(std::string_view event, std::initializer_list<Field> fields = {});
void info(std::string_view event, std::initializer_list<Field> fields = {});
/// Like `info`, but no line is ever left out: for records that others collect.
void record(std::string_view event, std::initializer_list<Field> fields);

/// Counts equal lines, and says which of them are written. One thread at a time.
class Repeats {
public:
    static constexpr unsigned lines_max = 5;  // of each kind, a minute
    static constexpr std::size_t kinds_max = 200;

    /// Whether a line of this kind may be written now. Beyond `kinds_max` kinds in one minute, all
    /// lines of an event count as one kind.
    bool pass(const std::string& event, const std::string& kind, Steady now);

    struct LeftOut {
        std::string kind;
        std::uint64_t lines;
    };
    /// Removes the kinds whose minute is over, and returns how many of their lines were left out.
    std::vector<LeftOut> take(Steady now);

private:
    struct Seen {
        Steady end;
        std::uint64_t lines = 0;
    };
    std::unordered_map<std::string, Seen> kinds_;
    Steady next_end_ = Steady::max();
};

}  // namespace cmq::log

namespace cmq {

/// Names the calling thread for tools such as top and perf; 15 bytes at most.
void name_thread(const char* name);

}  // namespace cmq
