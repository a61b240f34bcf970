// flow/process/process_tree.h: signals a process and all its descendants, as /proc lists them.
//
// A process group would be simpler, but programs such as timeout(1) and setsid(1) leave it. And a
// program outside our own group gets neither Ctrl-C nor Ctrl-Z, and cannot ask for a password.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cmq::cmd {

/// Counts the processes whose command line has all of `arguments` before any `--`, and none of
/// `without`. If `only` is not 0, only the process with that id is examined.
std::uint64_t count_processes_with(const std::vector<std::string>& arguments,
                                   const std::vector<std::string>& without, pid_t only = 0);

class ProcessTree {
public:
    /// Fails with `invalid` if /proc is not mounted, or belongs to another PID namespace.
    static Status check_available();

    /// Gives this process a mark that its descendants keep even if they clear their environment. It
    /// makes only system calls.
    static void mark_this_process(std::string_view mark);

    /// Tracks `root` and its descendants. A descendant whose parent has exited is found if `root`
    /// is a subreaper (PR_SET_CHILD_SUBREAPER), by the unique text `mark` in its environment, or
    /// if `root` has called `mark_this_process`.
    ProcessTree(pid_t root, std::string_view mark);
    /// Tracks the descendants of this process that have the text `mark` in their environment.
    explicit ProcessTree(std::string_view mark);

    /// Signals every process in the tree. A process stays in the tree when its parent exits.
    void signal(int number);
    bool has_ended();
    bool ends_within(std::chrono::milliseconds timeout);
    /// Returns "node (pid 123)" for each process that ran at the last check.
    std::vector<std::string> names() const;

private:
    struct Member {
        std::uint64_t started = 0;  // the start time, which detects a reused process id
        bool is_zombie = false;
    };

    /// Rescans /proc: forgets ended processes and adds new descendants. Returns true if any is new.
    bool update();
    void send(int number) const;

    std::string mark_;
    std::uint64_t since_ = 0;  // the root's start time; older processes cannot be descendants
    std::map<pid_t, Member> members_;
};

}  // namespace cmq::cmd
