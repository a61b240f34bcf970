// flow/child.h: starts other programs, and waits for their end.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace cmq::cmd {

/// Looks for it in PATH, unless the name holds a slash. errors  invalid: none that can be run.
Status check_program(const std::string& name);

/// Starts `words[0]`; each word is one argument, and there is no shell. `variables` are added to
/// our environment. The program inherits ignored signals (nohup) except those that we ignore for
/// our own purposes. `prepare` runs in the new process, and may only make system calls; false:
/// errno says why nothing starts. errors  io.
Result<pid_t> start_program(std::vector<std::string> words,
                            const std::map<std::string, std::string>& variables,
                            const std::function<bool()>& prepare);

struct ChildEnd {
    enum class How : std::uint8_t { exited, killed, unknown };
    How how = How::unknown;
    int number = 0;  // exit status, or the signal
    bool is_good() const { return how == How::exited && number == 0; }
    std::string text() const;    // "exited with 3", "was killed by signal 9"
    std::string reason() const;  // for a dead letter: "exit status 3", "signal 9"
};

/// A program that gets one text as its input, and shares our output and errors. The caller waits
/// for its end.
class Child {
public:
    virtual ~Child() = default;
    /// Writes its input meanwhile. Nothing: it still runs at `until`.
    virtual std::optional<ChildEnd> wait_until(Steady until) = 0;
    /// Sends a signal to the program and its descendants. From then on `wait_until` waits for all
    /// of them. Call it only while that returns nothing, and with Descendants::tracked.
    virtual void signal(int number) = 0;
    /// With ChildOutput::recorded: what it has printed, or at least the last recorded_bytes_max.
    virtual std::string_view output() const = 0;
};

/// Recorded: its standard output passes through a pipe on the way to ours.
enum class ChildOutput : std::uint8_t { shared, recorded };
inline constexpr std::size_t recorded_bytes_max = std::size_t{6} << 20U;

/// Tracked: the program adopts its descendants when their parents exit (flow/process_tree.h).
enum class Descendants : std::uint8_t { ignored, tracked };

/// As start_program. SIGCHLD must not be ignored, or the system discards the exit status.
Result<std::unique_ptr<Child>> start_child(const std::vector<std::string>& words,
                                           const std::map<std::string, std::string>& variables,
                                           std::string input, Descendants descendants,
                                           ChildOutput output);
/// start_child, or what a test puts in its place.
using StartChild = std::function<decltype(start_child)>;

}  // namespace cmq::cmd
