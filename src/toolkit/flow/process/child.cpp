#include "flow/process/child.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <mutex>
#include <set>
#include <string_view>
#include <thread>
#include <utility>

#include "base/descriptor.h"
#include "base/signals.h"
#include "base/text.h"
#include "cli/text.h"
#include "config/modes.h"
#include "flow/process/process_tree.h"

namespace cmq::cmd {
namespace {

bool is_file(const std::string& file) {
    return ::access(file.c_str(), F_OK) == 0 && ::access((file + "/.").c_str(), F_OK) != 0;
}
bool can_run(const std::string& file) { return ::access(file.c_str(), X_OK) == 0 && is_file(file); }

std::string how_to_make_executable(const std::string& file) {
    struct statvfs mount {};
    if (::statvfs(file.c_str(), &mount) == 0 && (mount.f_flag & ST_NOEXEC) != 0)
        return "move it to another file system, because this one is mounted with noexec";
    return config::chmod_advice("+x", file);
}

tl::unexpected<Error> cannot(const std::string& what) {
    return fail(Code::io, "cannot " + what + ": " + std::strerror(errno));
}

std::vector<std::string> environment_with(const std::map<std::string, std::string>& variables) {
    std::vector<std::string> all;
    for (char** at = environ; *at; ++at) {
        const std::string_view variable(*at);
        if (!variables.contains(std::string(variable.substr(0, variable.find('=')))))
            all.emplace_back(variable);
    }
    for (const auto& [name, value] : variables) all.push_back(name + '=' + value);
    return all;
}

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
    std::vector<char*> pointers;
    for (auto& text : texts) pointers.push_back(text.data());
    pointers.push_back(nullptr);
    return pointers;
}

/// Runs in a child of vfork(), in our memory. Writes errno to `failure` if no program starts.
[[noreturn]] void become_program(char* const* arguments, char* const* settings,
                                 const std::function<bool()>& prepare, int failure) {
    // We cannot stop until the child executes, so Ctrl-Z would hang the terminal if it stopped the
    // child earlier. The program gets the default action back.
    for (const int number : {SIGTSTP, SIGTTIN, SIGTTOU})
        if (::signal(number, [](int) {}) == SIG_IGN) ::signal(number, SIG_IGN);
    for (const int number : {SIGPIPE, SIGXFSZ}) ::signal(number, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    if (prepare()) ::execvpe(arguments[0], arguments, settings);
    const int reason = errno;
    ::_exit(::write(failure, &reason, sizeof reason) < 0 ? 2 : 1);
}

/// With fork(), copying our page tables would cost as much as a short job itself. posix_spawn()
/// cannot run `prepare`. Inlining would let the child overwrite variables of the caller.
[[gnu::noinline]] pid_t spawn_program(char* const* arguments, char* const* settings,
                                      const std::function<bool()>& prepare, int failure) {
    // NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork)
    const auto id = ::vfork();  // NOLINT(bugprone-unsafe-functions): see above
    if (id == 0) become_program(arguments, settings, prepare, failure);
    // NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork)
    return id;
}

/// Returns a descriptor on which poll() reports the end of our child `id`; -1: errno says why not.
/// glibc has no pidfd_open before 2.36, and some containers forbid it: then a thread waits.
int watch(pid_t id) {
    const auto ended = static_cast<int>(::syscall(SYS_pidfd_open, id, 0));
    if (ended >= 0) return ended;
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return -1;
    std::thread([id, end = ends[1]] {
        siginfo_t how;
        // Its status stays for reap().
        while (::waitid(P_PID, static_cast<id_t>(id), &how, WEXITED | WNOWAIT) < 0 &&
               errno == EINTR) {
        }
        ::close(end);
    }).detach();
    return ends[0];
}

ChildEnd child_end_of(int status) {
    if (WIFEXITED(status)) return {ChildEnd::How::exited, WEXITSTATUS(status)};
    return {ChildEnd::How::killed, WTERMSIG(status)};
}

void reap_later(pid_t id) {
    std::thread([id] { ::waitpid(id, nullptr, 0); }).detach();
}

struct PipeEnds {
    Descriptor reading{}, writing{};
};

Result<PipeEnds> open_pipe() {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return cannot("make a pipe");
    return PipeEnds{Descriptor(ends[0]), Descriptor(ends[1])};
}

std::size_t bytes_in(const Descriptor& pipe) {
    int count = 0;
    ::ioctl(pipe.get(), FIONREAD, &count);
    return static_cast<std::size_t>(count);
}

/// The standard input of a program.
struct ChildInput {
    Descriptor file{};     // closed: the program shares ours
    std::size_t size = 0;  // the bytes that were put into a pipe
    bool ends_line = false;

    InputRead read() const {
        const auto left = size > 0 ? bytes_in(file) : 0;
        if (left <= (ends_line ? 1U : 0U)) return InputRead::all;
        return left < size ? InputRead::part : InputRead::none;
    }
};

/// Returns a pipe that holds all of `bytes`, or a file in memory if no pipe can. If we fed a
/// program while it runs, our death would look to it like the end of its input.
Result<ChildInput> readable(std::string_view bytes) {
    const auto size = static_cast<int>(bytes.size());
    auto ends = CMQ_TRY(open_pipe());
    const int to = ends.writing.get();
    const bool fits = ::fcntl(to, F_GETPIPE_SZ) >= size || ::fcntl(to, F_SETPIPE_SZ, size) >= size;
    if (fits && ::write(to, bytes.data(), bytes.size()) == size)
        return ChildInput{std::move(ends.reading), bytes.size(), bytes.ends_with('\n')};
    Descriptor file(::memfd_create("input", MFD_CLOEXEC));
    if (!file.is_open() || ::pwrite(file.get(), bytes.data(), bytes.size(), 0) != size)
        return cannot("store the input of a program");
    return ChildInput{std::move(file)};
}

bool redirect(const Descriptor& file, int stream) {
    return !file.is_open() || ::dup2(file.get(), stream) == stream;
}

/// The standard output or standard error of a program.
struct ChildStream {
    int ours = -1;
    Descriptor pipe{};  // closed: the stream is shared, or has ended
    OutputReader reader{};

    /// Takes all that is in the pipe, which must be readable.
    void read() {
        std::string bytes(bytes_in(pipe), '\0');
        const auto count = ::read(pipe.get(), bytes.data(), bytes.size());
        if (count <= 0 || !reader({bytes.data(), static_cast<std::size_t>(count)})) pipe = {};
    }

    /// A process that the program left behind would die of SIGPIPE if its pipe lost its reader. So
    /// cat(1), if there is one, copies the rest to our stream, even after our own end.
    void abandon() const {
        if (!pipe.is_open()) return;
        const auto copier = start_program({"cat"}, {}, [this] {
            return ::setsid() >= 0 && redirect(pipe, STDIN_FILENO) &&
                   ::dup2(ours, STDOUT_FILENO) >= 0 && ::dup2(ours, STDERR_FILENO) >= 0;
        });
        if (copier) reap_later(*copier);
    }
};

// Without --job-timeout, a second signal or a cancel finds an orphan only by its mark.
constexpr auto run_marks_variable = "_CMQ_RUN", watchdog_variable = "_CMQ_WATCHDOG";

/// Keeps the marks of the runs that we are part of, so that they find our programs, too.
std::string marks_with(const std::string& mark) {
    constexpr std::size_t marks_max = 32;
    const char* inherited = std::getenv(run_marks_variable);
    const auto all = (inherited ? inherited : "") + mark;
    return all.substr(all.size() - std::min(all.size(), marks_max * mark.size()));
}

/// A second process of this executable, which reads a program's id from a pipe. The pipe closes
/// when we die, and the watchdog then kills the program's tree. The destructor dismisses it.
class ChildWatchdog {
public:
    ChildWatchdog() = default;
    ChildWatchdog(const ChildWatchdog&) = delete;
    ChildWatchdog& operator=(const ChildWatchdog&) = delete;
    ~ChildWatchdog() {
        if (id_ != 0 && ::kill(id_, SIGKILL) == 0) ::waitpid(id_, nullptr, 0);
    }

    /// Its own session and name keep it from signals to our process group, and from `pkill cmq`.
    Status start(const std::string& mark) {
        pipe_ = CMQ_TRY(open_pipe());
        const auto detach = [this] {
            return ::setsid() >= 0 && redirect(pipe_.reading, STDIN_FILENO);
        };
        id_ = CMQ_TRY(
            start_program({"/proc/self/exe", "watchdog"}, {{watchdog_variable, mark}}, detach));
        return {};
    }

    /// The program's process calls this before it executes, so it never runs unwatched.
    bool enrol() const {
        const pid_t program = ::getpid();
        return ::write(pipe_.writing.get(), &program, sizeof program) == sizeof program;
    }

private:
    pid_t id_ = 0;
    PipeEnds pipe_;
};

/// The watchdog takes us for its program, and finds our descendants by a mark that they inherit.
class OwnWatchdog final : public SharedWatchdog {
public:
    Status begin() {
        if (!ProcessTree::check_available()) return {};
        CMQ_TRY(watchdog_.emplace().start(mark_));
        if (!watchdog_->enrol()) return cannot("start a watchdog");
        ::setenv(run_marks_variable, marks_with(mark_).c_str(), 1);
        return {};
    }

    void stop_all() override {
        if (!watchdog_) return;
        watchdog_.reset();
        ProcessTree tree(mark_);
        tree.signal(SIGTERM);
        if (!tree.ends_within(Child::grace_default)) tree.signal(SIGKILL);
    }

private:
    std::string mark_ = hex_encode(random_bytes(16));
    std::optional<ChildWatchdog> watchdog_;
};

class ChildProcess final : public PolledChild {
public:
    ChildProcess(pid_t id, std::string mark, Descriptor ended, ChildInput input, ChildStream output,
                 ChildStream errors, std::unique_ptr<ChildWatchdog> watchdog);
    ChildProcess(const ChildProcess&) = delete;
    ChildProcess& operator=(const ChildProcess&) = delete;
    ~ChildProcess() override;

    std::optional<ChildEnd> wait_until(Steady until) override;
    std::optional<ChildEnd> poll(int descriptor, Steady until) override;
    void signal(int number) override;
    void forward(int number) override;
    static void kill_all();

private:
    void poll_until(Steady until, int other = -1);
    void signal_locked(int number);
    bool has_tree_ended();
    void reap();

    static inline std::mutex mutex_;  // guards these two, and `end_` and `tree_` of each
    static inline std::set<ChildProcess*> all_;
    static inline bool are_killed_ = false;

    pid_t id_;
    std::string mark_;  // in its environment
    Descriptor ended_;  // poll() reports its end there
    ChildInput input_;
    ChildStream output_, errors_;
    std::unique_ptr<ChildWatchdog> watchdog_;  // may be null
    std::optional<ChildEnd> end_;              // once it is reaped
    std::optional<ProcessTree> tree_;          // once it was signalled
};

}  // namespace

std::string own_program() {
    std::error_code unknown;
    return std::filesystem::read_symlink("/proc/self/exe", unknown);
}

Status check_program(const std::string& name) {
    if (name.find('/') != name.npos) {
        if (can_run(name)) return {};
        if (is_file(name))
            return fail(Code::invalid,
                        in_quotes(name) + " is not executable; " + how_to_make_executable(name));
    } else if (!name.empty()) {
        const char* path = std::getenv("PATH");
        std::string_view folders = path ? path : "/bin:/usr/bin";
        for (std::size_t end = 0; end != folders.npos; folders.remove_prefix(end + 1)) {
            end = folders.find(':');
            const auto folder = folders.substr(0, end);  // an empty one is the working directory
            if (can_run(std::string(folder.empty() ? "." : folder) + '/' + name)) return {};
            if (end == folders.npos) break;
        }
    }
    const bool is_here = name.find('/') == name.npos && is_file(name);
    return fail(Code::invalid, "there is no program \"" + name + "\" that can be run" +
                                   (is_here ? ", did you mean ./" + name + '?' : ""));
}

Result<pid_t> start_program(std::vector<std::string> words,
                            const std::map<std::string, std::string>& variables,
                            const std::function<bool()>& prepare) {
    auto environment = environment_with(variables);
    const auto arguments = pointers_to(words);
    const auto settings = pointers_to(environment);
    std::array<int, 2> failure{};  // closed when the program starts
    if (::pipe2(failure.data(), O_CLOEXEC) != 0) return cannot("make a pipe");
    const SignalsBlocked blocked;  // until the child has set its actions
    const auto id = spawn_program(arguments.data(), settings.data(), prepare, failure[1]);
    int reason = id < 0 ? errno : 0;
    ::close(failure[1]);
    while (id > 0 && ::read(failure[0], &reason, sizeof reason) < 0 && errno == EINTR) continue;
    ::close(failure[0]);
    if (reason == 0) return id;
    if (id > 0) ::waitpid(id, nullptr, 0);
    if (reason == ENOENT && check_program(words[0]))
        return fail(Code::io, "cannot run " + words[0] +
                                  ": the program that its first line names does not exist");
    if (reason == E2BIG)
        return fail(Code::invalid, "cannot run " + words[0] + ": " + std::strerror(reason));
    errno = reason;
    return cannot("run " + words[0]);
}

/// By default, Linux allows a user 1 MiB in a pipe and 64 MiB in all. We take half of the latter.
std::size_t pipe_bytes_max(std::uint32_t programs) {
    const auto ends = open_pipe();
    auto size = static_cast<int>(std::bit_floor((32U << 20U) / std::max(programs, 32U)));
    while (ends && size > PIPE_BUF && ::fcntl(ends->writing.get(), F_GETPIPE_SZ) < size &&
           ::fcntl(ends->writing.get(), F_SETPIPE_SZ, size) < size)
        size /= 2;
    return static_cast<std::size_t>(size);
}

int ChildEnd::status() const {
    return how == How::exited ? number : how == How::killed ? 128 + number : 255;
}

std::string ChildEnd::text() const {
    switch (how) {
        case How::exited:
            return "exited with " + std::to_string(number);
        case How::killed:
            return "was killed by signal " + std::to_string(number);
        case How::unknown:
            break;
    }
    return "ended, and the system does not say how";
}

std::string ChildEnd::reason() const {
    if (how == How::unknown) return "unknown exit status";
    return (how == How::exited ? "exit status " : "signal ") + std::to_string(number);
}

Child::Stopped Child::stop(std::chrono::milliseconds grace, const Clock& clock) {
    signal(SIGTERM);
    if (wait_until(clock.steady() + grace)) return Stopped::terminated;
    signal(SIGKILL);
    return wait_until(clock.steady() + grace) ? Stopped::killed : Stopped::still_running;
}

Result<std::unique_ptr<PolledChild>> start_child(const ChildOptions& options) {
    // A start briefly needs four more descriptors, so only a few happen at once.
    static std::array<std::mutex, 8> turns;
    static std::atomic<std::size_t> starts = 0;
    const std::lock_guard turn(turns[starts++ % turns.size()]);
    const auto mark = hex_encode(random_bytes(16));
    std::unique_ptr<ChildWatchdog> watchdog;
    if (options.has_watchdog && ProcessTree::check_available()) {
        watchdog = std::make_unique<ChildWatchdog>();
        CMQ_TRY(watchdog->start(mark));
    }
    ChildInput input;
    if (!options.shares_input && !options.input_pipe) input = CMQ_TRY(readable(options.input));
    PipeEnds output, errors;
    if (options.on_output) output = CMQ_TRY(open_pipe());
    if (options.on_errors) errors = CMQ_TRY(open_pipe());
    const auto prepare = [&, parent = ::getpid()] {
        ProcessTree::mark_this_process(mark);
        // Some emulators refuse these two. Programs must still run there.
        if (options.adopts_orphans) ::prctl(PR_SET_CHILD_SUBREAPER, 1UL);
        // A watchdog needs the program alive, to find descendants that lack the mark.
        if (!watchdog) ::prctl(PR_SET_PDEATHSIG, static_cast<unsigned long>(SIGKILL));
        if (watchdog && !watchdog->enrol()) return false;
        return ::getppid() == parent &&
               redirect(options.input_pipe ? *options.input_pipe : input.file, STDIN_FILENO) &&
               redirect(output.writing, STDOUT_FILENO) &&
               redirect((options.merges_errors ? output : errors).writing, STDERR_FILENO);
    };
    auto variables = options.variables;
    variables[run_marks_variable] = marks_with(mark);
    const auto id = CMQ_TRY(start_program(options.words, variables, prepare));
    if (Descriptor ended(watch(id)); ended.is_open())
        return std::unique_ptr<PolledChild>(std::make_unique<ChildProcess>(
            id, mark, std::move(ended), std::move(input),
            ChildStream{STDOUT_FILENO, std::move(output.reading), options.on_output},
            ChildStream{STDERR_FILENO, std::move(errors.reading), options.on_errors},
            std::move(watchdog)));
    const auto why = cannot("watch " + options.words[0]);
    ::kill(id, SIGKILL);
    ::waitpid(id, nullptr, 0);
    return why;
}

void kill_children() { ChildProcess::kill_all(); }

Result<std::unique_ptr<SharedWatchdog>> SharedWatchdog::start() {
    auto watchdog = std::make_unique<OwnWatchdog>();
    CMQ_TRY(watchdog->begin());
    return std::unique_ptr<SharedWatchdog>(std::move(watchdog));
}

bool run_as_watchdog() {
    const char* mark = std::getenv(watchdog_variable);
    if (!mark) return false;
    ::prctl(PR_SET_NAME, "watchdog");
    pid_t program = 0;
    if (::read(STDIN_FILENO, &program, sizeof program) != sizeof program) return true;
    ProcessTree tree(program, mark);
    if (char byte = 0; ::read(STDIN_FILENO, &byte, 1) == 0) tree.signal(SIGKILL);
    return true;
}

/// A worker cannot reap orphans itself: waitpid(-1) would also take the exit statuses of its jobs.
Status leave_process_one() {
    if (::getpid() != 1) return {};
    sigset_t signals, before;
    sigemptyset(&signals);
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) sigaddset(&signals, number);
    ::sigprocmask(SIG_BLOCK, &signals, &before);
    const auto child = ::fork();
    while (child > 0) {
        int status = 0;
        for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;)
            if (ended == child) std::_Exit(child_end_of(status).status());
        siginfo_t about{};
        const int number = ::sigwaitinfo(&signals, &about);
        const bool is_ctrl_c = number == SIGINT && about.si_code == SI_KERNEL;  // reaches both
        if (number > 0 && number != SIGCHLD && !is_ctrl_c) ::kill(child, number);
    }
    if (child < 0) return cannot("start a process");
    ::sigprocmask(SIG_SETMASK, &before, nullptr);
    return {};
}

ChildProcess::ChildProcess(pid_t id, std::string mark, Descriptor ended, ChildInput input,
                           ChildStream output, ChildStream errors,
                           std::unique_ptr<ChildWatchdog> watchdog)
    : id_(id),
      mark_(std::move(mark)),
      ended_(std::move(ended)),
      input_(std::move(input)),
      output_(std::move(output)),
      errors_(std::move(errors)),
      watchdog_(std::move(watchdog)) {
    const std::lock_guard lock(mutex_);
    all_.insert(this);
    if (are_killed_) signal_locked(SIGKILL);
}

ChildProcess::~ChildProcess() {
    output_.abandon();
    errors_.abandon();
    const std::lock_guard lock(mutex_);
    all_.erase(this);
    // A program that outlasted SIGKILL must not stay a zombie when it finally ends.
    if (!end_) reap_later(id_);
}

std::optional<ChildEnd> ChildProcess::wait_until(Steady until) {
    constexpr std::chrono::milliseconds between_scans{50}, late_output{1'000};
    const auto now = [] { return SystemClock().steady(); };
    while (!end_ || !has_tree_ended()) {
        if (now() >= until) return {};
        poll_until(end_ ? now() + between_scans : until);
        if (!end_ && now() >= until) poll_until(until);  // it may have ended while a reader blocked
    }
    // A descendant may still be passing on the output, as after `exec > >(tee log)`.
    const Steady limit = now() + late_output;
    while (output_.pipe.is_open() || errors_.pipe.is_open()) {
        poll_until(limit);
        if (now() >= limit) break;
    }
    return ChildEnd{end_->how, end_->number, output_.pipe.is_open(), input_.read()};
}

std::optional<ChildEnd> ChildProcess::poll(int descriptor, Steady until) {
    if (!end_) poll_until(until, descriptor);
    return end_ ? wait_until(until) : std::nullopt;
}

/// Returns after the first events.
void ChildProcess::poll_until(Steady until, int other) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - SystemClock().steady());
    std::array watched{pollfd{output_.pipe.get(), POLLIN, 0}, pollfd{errors_.pipe.get(), POLLIN, 0},
                       pollfd{ended_.get(), POLLIN, 0}, pollfd{other, POLLIN, 0}};
    ::poll(watched.data(), watched.size(), std::max(0, static_cast<int>(left.count())));
    if (watched[0].revents != 0) output_.read();
    if (watched[1].revents != 0) errors_.read();
    if (watched[2].revents != 0) reap();
}

void ChildProcess::signal(int number) {
    const std::lock_guard lock(mutex_);
    signal_locked(number);
}

void ChildProcess::forward(int number) {
    if (!end_) ::kill(id_, number);
}

void ChildProcess::kill_all() {
    const std::lock_guard lock(mutex_);
    are_killed_ = true;
    for (auto* child : all_)
        if (!child->end_ || child->tree_) child->signal_locked(SIGKILL);
}

void ChildProcess::signal_locked(int number) {
    if (!tree_ && ProcessTree::check_available())
        tree_ = end_ ? ProcessTree(mark_) : ProcessTree(id_, mark_);
    if (tree_) tree_->signal(number);
    // The tree misses the program if /proc cannot be read, as when we are out of descriptors.
    if (!tree_ || number == SIGKILL) forward(number);
}

bool ChildProcess::has_tree_ended() {
    const std::lock_guard lock(mutex_);
    return !tree_ || tree_->has_ended();
}

/// The program has ended, so this does not wait.
void ChildProcess::reap() {
    const std::lock_guard lock(mutex_);
    int status = 0;
    end_ = ::waitpid(id_, &status, 0) == id_ ? child_end_of(status) : ChildEnd{};
    ended_ = {};
}

}  // namespace cmq::cmd
