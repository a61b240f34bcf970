#include "flow/process/process_tree.h"

#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <optional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/text.h"
#include "config/files.h"

namespace cmq::cmd {
namespace {

struct ProcessStatus {
    pid_t id = 0, parent = 0;
    char state = 0;
    std::uint64_t started = 0;
};

/// Returns nothing if the process is gone. See proc_pid_stat(5).
std::optional<ProcessStatus> read_process(pid_t id) {
    const auto line = config::read_text("/proc/" + std::to_string(id) + "/stat");
    if (!line) return {};
    // The second field is the name in parentheses, which may contain any character.
    std::istringstream fields(line->substr(line->rfind(')') + 1));
    ProcessStatus process{id};
    fields >> process.state >> process.parent;
    constexpr int after_parent = 5, start_time = 22;
    std::string skipped;
    for (int field = after_parent; field < start_time; ++field) fields >> skipped;
    if (!(fields >> process.started)) return {};
    return process;
}

std::vector<ProcessStatus> list_processes() {
    std::vector<ProcessStatus> all;
    std::error_code failed;  // ends the list
    for (std::filesystem::directory_iterator at("/proc", failed), end; !failed && at != end;
         at.increment(failed)) {
        const auto id = parse_digits(at->path().filename().string());
        if (!id) continue;
        if (const auto process = read_process(static_cast<pid_t>(*id))) all.push_back(*process);
    }
    return all;
}

/// Returns `mark` as a huge limit of file locks. Processes inherit it, and Linux does not apply it.
rlim_t limit_for(std::string_view mark) {
    return std::hash<std::string_view>{}(mark) >> 3U | rlim_t{1} << (sizeof(rlim_t) * 8 - 3);
}

/// The mark is all that ties an orphan to us. A process of another user is missed, because neither
/// form can be read. The limit has only the innermost mark, and the environment has all.
bool has_mark(pid_t id, std::string_view mark) {
    if (rlimit locks{};
        ::prlimit(id, RLIMIT_LOCKS, nullptr, &locks) == 0 && locks.rlim_cur == limit_for(mark))
        return true;
    std::ifstream variables("/proc/" + std::to_string(id) + "/environ");
    for (std::string one; std::getline(variables, one, '\0');)
        if (one.find(mark) != std::string::npos) return true;
    return false;
}

}  // namespace

std::uint64_t count_processes_with(const std::vector<std::string>& arguments,
                                   const std::vector<std::string>& without, pid_t only) {
    std::uint64_t count = 0;
    for (const auto& process : only != 0 ? std::vector{ProcessStatus{only}} : list_processes()) {
        std::set<std::string> its;
        std::ifstream words("/proc/" + std::to_string(process.id) + "/cmdline");
        for (std::string one; std::getline(words, one, '\0') && one != "--";) its.insert(one);
        const auto has = [&its](const std::string& one) { return its.contains(one); };
        count += std::ranges::all_of(arguments, has) && std::ranges::none_of(without, has);
    }
    return count;
}

Status ProcessTree::check_available() {
    std::error_code failed;  // then the result is empty
    if (std::filesystem::read_symlink("/proc/self", failed) == std::to_string(::getpid()))
        return {};
    return fail(Code::invalid, "/proc is not mounted for this PID namespace");
}

/// If a hard limit forbids it, the mark in the environment remains.
void ProcessTree::mark_this_process(std::string_view mark) {
    rlimit locks{};
    if (::getrlimit(RLIMIT_LOCKS, &locks) != 0) return;
    locks.rlim_cur = limit_for(mark);
    ::setrlimit(RLIMIT_LOCKS, &locks);
}

ProcessTree::ProcessTree(pid_t root, std::string_view mark) : mark_(mark) {
    const auto first = read_process(root);
    if (!first) return;
    since_ = first->started;
    members_[root] = {since_};
}

ProcessTree::ProcessTree(std::string_view mark) : ProcessTree(::getpid(), mark) {
    members_.erase(::getpid());
}

/// The members are stopped first, so that none starts a child that the signal would miss. The
/// number of rounds is limited because processes of another user cannot be stopped.
void ProcessTree::signal(int number) {
    constexpr int rounds_max = 100;
    update();
    for (int round = 0; round < rounds_max; ++round) {
        send(SIGSTOP);
        if (!update()) break;
    }
    send(number);
    send(SIGCONT);
}

bool ProcessTree::has_ended() {
    update();
    return std::ranges::all_of(members_, [](const auto& one) { return one.second.is_zombie; });
}

bool ProcessTree::ends_within(std::chrono::milliseconds timeout) {
    constexpr std::chrono::milliseconds between_scans{20};
    const auto deadline = SystemClock().steady() + timeout;
    while (!has_ended()) {
        if (SystemClock().steady() >= deadline) return false;
        ::poll(nullptr, 0, static_cast<int>(between_scans.count()));
    }
    return true;
}

std::vector<std::string> ProcessTree::names() const {
    std::vector<std::string> all;
    for (const auto& [id, member] : members_) {
        const auto name = config::read_text("/proc/" + std::to_string(id) + "/comm");
        if (name && !member.is_zombie)
            all.push_back(name->substr(0, name->find('\n')) + " (pid " + std::to_string(id) + ')');
    }
    return all;
}

bool ProcessTree::update() {
    const auto all = list_processes();
    const auto before = std::exchange(members_, {});
    const auto add = [this](const ProcessStatus& process) {
        return members_.try_emplace(process.id, Member{process.started, process.state == 'Z'})
            .second;
    };
    for (const auto& process : all) {
        const auto known = before.find(process.id);
        if (known != before.end() && known->second.started == process.started) add(process);
    }
    const auto kept = members_.size();
    for (const auto& process : all)
        if (process.started >= since_ && process.id != ::getpid() &&
            !members_.contains(process.id) && has_mark(process.id, mark_))
            add(process);
    for (bool has_grown = true; std::exchange(has_grown, false);)
        for (const auto& process : all)
            if (members_.contains(process.parent) && add(process)) has_grown = true;
    return members_.size() > kept;
}

/// A member that cannot be signalled shows in has_ended().
void ProcessTree::send(int number) const {
    for (const auto& member : members_) ::kill(member.first, number);
}

}  // namespace cmq::cmd
