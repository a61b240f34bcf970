// support/process.h: runs a program, feeds it, and keeps what it says. A deadline is only a safety
// net: nothing here waits for time to pass.
#pragma once

#include <sys/types.h>

#include <csignal>
#include <filesystem>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <source_location>
#include <string>
#include <vector>

namespace cmq::support {

inline constexpr int killed_status = 128 + SIGKILL;

/// An exit status; 128 + signal if the program was killed.
///
/// A status from `run` must be 0 unless the test reads it. So no check of an output can pass
/// because the program failed. The case fails when the last copy of an unread status is destroyed.
class ExitStatus {
public:
    ExitStatus(int number = -1) : number_(number) {}
    operator int() const;
    /// `failure` describes the run, and `place` is where the test started it.
    void require_reading(std::string failure, const std::source_location& place);

private:
    struct Unread;
    int number_;
    std::shared_ptr<Unread> unread_;
};

struct Outcome {
    ExitStatus status;
    std::string out;
    std::string err;

    /// Checks that the status is one of `expected`, as in `cmq(words).with_status({3}).err`.
    Outcome with_status(std::initializer_list<int> expected,
                        std::source_location place = std::source_location::current()) const;
};

/// Which of a program's streams are a terminal; the others are pipes. What it prints on a terminal
/// is its `out`, or, with `error`, its `err`; lines end with "\r\n" there.
enum class OnTerminal { nothing, error, all };

struct ProcessOptions {
    std::map<std::string, std::string> environment{};   // beside PATH; nothing else is inherited
    std::filesystem::path directory{};                  // empty: ours
    std::optional<std::filesystem::path> out_file{};    // in place of a pipe
    std::optional<std::filesystem::path> error_file{};  // in place of a pipe; is added to
    int inherited = -1;  // a descriptor that stays open, with its number
    OnTerminal on_terminal = OnTerminal::nothing;
};

class Process {
public:
    /// `words[0]` is the program's path.
    Process(const std::vector<std::string>& words, const ProcessOptions& options = {});
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;
    ~Process();  // kills what still runs

    pid_t id() const { return id_; }
    void signal(int number) const;
    void type(const std::string& text) const;  // its input, or on its terminal
    /// One line of its output; "" when it ended.
    std::string read_line();
    void close_output();  // as a reader that goes away
    /// Writes `input` and closes it, reads until both outputs end, and waits for the end.
    Outcome finish(const std::string& input = {});

private:
    void take_output(Outcome& outcome, const std::string& input);

    pid_t id_ = -1;
    int in_ = -1, out_ = -1, err_ = -1;
    std::string unread_;  // beyond the last line read
};

Outcome run(const std::vector<std::string>& words, const ProcessOptions& options = {},
            const std::string& input = {},
            std::source_location place = std::source_location::current());

/// The program under test: $CMQ_BINARY, else build/release/cmq.
std::string cmq_binary();
/// The same, of the previous release (Makefile): $CMQ_PREVIOUS_BINARY, else
/// build/release/cmq_previous.
std::string cmq_previous_binary();

}  // namespace cmq::support
