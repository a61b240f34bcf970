// flow/process/child.h: starts other programs, and waits for their end.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/descriptor.h"
#include "base/result.h"

namespace cmq::cmd {

/// Fails with `invalid` unless `name` is an executable. A name without a slash is sought in PATH.
Status check_program(const std::string& name);

/// Returns the path of this program, or nothing if it is unknown; a start then fails.
std::string own_program();

/// Starts `words[0]`; each word is one argument, and there is no shell. `variables` are added to
/// our environment. The program inherits ignored signals (nohup) except those that we ignore for
/// our own purposes. `prepare` runs in the new process, and may only make system calls; to abort
/// the start, it sets errno and returns false. Fails with Code::invalid if the arguments or the
/// environment are too long, or with Code::io for any other error.
Result<pid_t> start_program(std::vector<std::string> words,
                            const std::map<std::string, std::string>& variables,
                            const std::function<bool()>& prepare);

/// Returns how many bytes of input a pipe holds for each of `programs` that run at the same time.
std::size_t pipe_bytes_max(std::uint32_t programs);

/// How much of ChildOptions::input was read, apart from a last newline. Input that no pipe can hold
/// counts as read: it is in a file, whose offset a reader of /dev/stdin does not move.
enum class InputRead : std::uint8_t { all, part, none };

struct ChildEnd {
    enum class How : std::uint8_t { exited, killed, unknown };
    How how = How::unknown;
    int number = 0;               // the exit status, or the number of the fatal signal
    bool is_output_open = false;  // A surviving descendant still has the output pipe open.
    InputRead input_read = InputRead::all;
    bool is_good() const { return how == How::exited && number == 0; }
    int status() const;          // Returns the status as a shell does: 128 + the signal if killed.
    std::string text() const;    // for example "exited with 3" or "was killed by signal 9"
    std::string reason() const;  // a dead letter's failure reason: "exit status 3", "signal 9"
};

/// One run of a program. The thread that started it must wait for its end: the kernel kills the
/// program if that thread ends first, unless ChildOptions::has_watchdog is set.
class Child {
public:
    static constexpr std::chrono::seconds grace_default{5};
    enum class Stopped : std::uint8_t { terminated, killed, still_running };

    virtual ~Child() = default;
    /// Waits for the program's end, passing on its output. Returns nothing if it outlasts `until`.
    /// After that end, each call reads the pipes that descendants still hold for up to a second.
    virtual std::optional<ChildEnd> wait_until(Steady until) = 0;
    /// Sends a signal to the program and its descendants. From then on `wait_until` waits for all
    /// of them.
    virtual void signal(int number) = 0;

    /// Sends SIGTERM, and SIGKILL to what still runs after `grace`. If the program has already
    /// ended, this stops the processes that it left behind.
    Stopped stop(std::chrono::milliseconds grace = grace_default,
                 const Clock& clock = SystemClock());
};

/// A child process that can be awaited together with a descriptor, such as a server's socket.
class PolledChild : public Child {
public:
    /// Waits until the program ends or prints, `descriptor` (-1: none) is readable, or `until`
    /// passes. Checks the program at least once, and returns nothing if it still runs.
    virtual std::optional<ChildEnd> poll(int descriptor, Steady until) = 0;
    /// Sends a signal to the program but not its descendants, if it still runs.
    virtual void forward(int number) = 0;
};

/// Receives a program's output. If it returns false, the program's pipe is closed.
using OutputReader = std::function<bool(std::string_view bytes)>;

struct ChildOptions {
    std::vector<std::string> words{};
    std::map<std::string, std::string> variables{};
    std::string input{};  // standard input; fully written before the program starts
    OutputReader on_output{}, on_errors{};  // empty: the program inherits our stdout or stderr
    bool merges_errors = false;  // Standard error goes to `on_output`, too, through the same pipe.
    bool shares_input = false;   // The program reads our standard input instead of `input`.
    /// Makes the program a subreaper, so that orphaned descendants can always be found and
    /// signalled. A program that waits for all its children then waits for its daemons, too.
    bool adopts_orphans = false;
    /// If we die, even of SIGKILL, a watchdog process kills the program with its descendants.
    /// Otherwise only the program is killed. It costs a second process, and needs /proc.
    bool has_watchdog = false;
    /// Replaces `input`: the reading end of a pipe that the caller fills while the program runs.
    const Descriptor* input_pipe = nullptr;
};

/// Starts a program, with the rules and errors of start_program. SIGCHLD must not be ignored, or
/// the system discards the exit status.
Result<std::unique_ptr<PolledChild>> start_child(const ChildOptions& options);
/// A function like start_child, so that tests can replace that function.
using StartChild = std::function<Result<std::unique_ptr<Child>>(const ChildOptions&)>;

/// Kills all programs that start_child has started or will start, with descendants. Thread-safe.
void kill_children();

/// One watchdog for all programs that we start from now on, and their descendants. It kills them if
/// we die, even of SIGKILL. They are left alone once this object is destroyed.
class SharedWatchdog {
public:
    /// Changes our environment, so call it before any thread starts. Without /proc, only the
    /// programs themselves die with us. Fails with Code::io.
    static Result<std::unique_ptr<SharedWatchdog>> start();
    virtual ~SharedWatchdog() = default;
    /// Dismisses the watchdog, sends SIGTERM to what still runs, and SIGKILL after a grace period.
    virtual void stop_all() = 0;
};

/// Returns false unless this process was started as a watchdog. A watchdog monitors cmq, kills
/// cmq's child program if cmq dies, and then returns true.
bool run_as_watchdog();

/// If this process has PID 1, forks and returns in the child; the parent stays to reap orphans and
/// forward signals. Call it before any thread starts. Fails with Code::io if the fork fails.
Status leave_process_one();

}  // namespace cmq::cmd
