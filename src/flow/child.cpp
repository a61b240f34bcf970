#include "flow/child.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <thread>
#include <utility>

#include "base/text.h"
#include "cli/text.h"
#include "flow/process_tree.h"

namespace cmq::cmd {
namespace {

bool is_file(const std::string& file) {
    return ::access(file.c_str(), F_OK) == 0 && ::access((file + "/.").c_str(), F_OK) != 0;
}
bool can_run(const std::string& file) { return ::access(file.c_str(), X_OK) == 0 && is_file(file); }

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

/// Writes to our standard output. If that is closed the bytes are dropped: the work of the program
/// does not depend on them.
void pass_on(std::string_view bytes) {
    while (!bytes.empty()) {
        pollfd out{STDOUT_FILENO, POLLOUT, 0};
        ::poll(&out, 1, -1);
        const auto count = ::write(STDOUT_FILENO, bytes.data(), bytes.size());
        if (count < 0 && errno != EINTR && errno != EAGAIN) return;
        if (count > 0) bytes.remove_prefix(static_cast<std::size_t>(count));
    }
}

void close_if_open(int descriptor) {
    if (descriptor >= 0) ::close(descriptor);
}

class ChildProcess final : public Child {
public:
    ChildProcess(pid_t id, int feed, int printed, std::string input)
        : id_(id), ended_(watch(id)), feed_(feed), printed_(printed), input_(std::move(input)) {}
    ChildProcess(const ChildProcess&) = delete;
    ChildProcess& operator=(const ChildProcess&) = delete;
    ~ChildProcess() override;

    bool is_watched() const { return ended_ >= 0; }
    std::optional<ChildEnd> wait_until(Steady until) override;
    void signal(int number) override;
    std::string_view output() const override { return output_; }
    void reap();

private:
    void wait_for_program(Steady until);
    void feed_some();
    void close_feed();
    void record_pending();

    pid_t id_;
    int ended_;    // poll() reports its end there
    int feed_;     // its input; -1: all is written, or it reads no more
    int printed_;  // its output; -1: it is not recorded, or has ended
    std::string input_, output_;
    std::size_t written_ = 0;
    std::optional<ChildEnd> end_;      // once it is reaped
    std::optional<ProcessTree> tree_;  // once it was signalled
};

}  // namespace

Status check_program(const std::string& name) {
    if (name.find('/') != name.npos) {
        if (can_run(name)) return {};
        if (is_file(name))
            return fail(Code::invalid,
                        in_quotes(name) + " may not be run: chmod +x " + shell_quoted(name));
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
    const auto id = ::fork();
    if (id == 0) {
        sigset_t none;
        sigemptyset(&none);
        ::sigprocmask(SIG_SETMASK, &none, nullptr);
        for (const int number : {SIGPIPE, SIGXFSZ}) ::signal(number, SIG_DFL);
        if (prepare()) ::execvpe(arguments[0], arguments.data(), settings.data());
        const int reason = errno;
        ::_exit(::write(failure[1], &reason, sizeof reason) < 0 ? 2 : 1);
    }
    int reason = id < 0 ? errno : 0;
    ::close(failure[1]);
    while (id > 0 && ::read(failure[0], &reason, sizeof reason) < 0 && errno == EINTR) continue;
    ::close(failure[0]);
    if (reason == 0) return id;
    if (id > 0) ::waitpid(id, nullptr, 0);
    if (reason == ENOENT && check_program(words[0]))
        return fail(Code::io, "cannot run " + words[0] +
                                  ": the program that its first line names does not exist");
    errno = reason;
    return cannot("run " + words[0]);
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

Result<std::unique_ptr<Child>> start_child(const std::vector<std::string>& words,
                                           const std::map<std::string, std::string>& variables,
                                           std::string input, Descendants descendants,
                                           ChildOutput output) {
    std::array<int, 2> ends{}, printed{-1, -1};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return cannot("make a pipe");
    if (output == ChildOutput::recorded && ::pipe2(printed.data(), O_CLOEXEC) != 0) {
        const auto failure = cannot("make a pipe");
        for (const int end : ends) ::close(end);
        return failure;
    }
    const auto id = start_program(words, variables, [from = ends[0], to = printed[1], descendants] {
        if (to >= 0 && ::dup2(to, STDOUT_FILENO) != STDOUT_FILENO) return false;
        if (descendants == Descendants::tracked && ::prctl(PR_SET_CHILD_SUBREAPER, 1UL) != 0)
            return false;
        return ::dup2(from, STDIN_FILENO) == STDIN_FILENO;
    });
    ::close(ends[0]);
    close_if_open(printed[1]);
    if (!id) {
        ::close(ends[1]);
        close_if_open(printed[0]);
        return tl::unexpected(id.error());
    }
    auto child = std::make_unique<ChildProcess>(*id, ends[1], printed[0], std::move(input));
    if (child->is_watched() && ::fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0)
        return std::unique_ptr<Child>(std::move(child));
    const auto why = cannot("watch " + words[0]);
    ::kill(*id, SIGKILL);
    child->reap();
    return why;
}

ChildProcess::~ChildProcess() {
    close_feed();
    close_if_open(ended_);
    close_if_open(printed_);
    // A program that outlasted SIGKILL must not stay a zombie when it finally ends.
    if (!end_) std::thread([id = id_] { ::waitpid(id, nullptr, 0); }).detach();
}

std::optional<ChildEnd> ChildProcess::wait_until(Steady until) {
    constexpr int between_scans_ms = 50;
    if (!end_) wait_for_program(until);
    while (end_ && tree_ && !tree_->has_ended()) {
        if (SystemClock().steady() >= until) return {};
        pollfd printed{printed_, POLLIN, 0};
        if (::poll(&printed, 1, between_scans_ms) > 0) record_pending();
    }
    return end_;
}

void ChildProcess::signal(int number) {
    if (!tree_) tree_.emplace(id_);
    tree_->signal(number);
    // The tree misses the program if /proc cannot be read, as when we are out of descriptors.
    if (!end_ && number == SIGKILL) ::kill(id_, SIGKILL);
}

void ChildProcess::wait_for_program(Steady until) {
    using std::chrono::milliseconds;
    while (true) {
        const auto left = std::chrono::ceil<milliseconds>(until - SystemClock().steady());
        std::array<pollfd, 3> watched{pollfd{ended_, POLLIN, 0}, pollfd{feed_, POLLOUT, 0},
                                      pollfd{printed_, POLLIN, 0}};
        ::poll(watched.data(), watched.size(), std::max(0, static_cast<int>(left.count())));
        if (watched[0].revents != 0 || watched[2].revents != 0) record_pending();
        if (watched[0].revents != 0) return reap();
        if (watched[1].revents != 0) feed_some();
        if (left.count() <= 0) return;
    }
}

/// A program may end without reading all of its input.
void ChildProcess::feed_some() {
    const auto count = ::write(feed_, input_.data() + written_, input_.size() - written_);
    if (count > 0) written_ += static_cast<std::size_t>(count);
    const bool is_gone = count < 0 && errno != EAGAIN && errno != EINTR;
    if (is_gone || written_ == input_.size()) close_feed();
}

/// Takes all that is in the pipe, and closes it if that is nothing: so call it only if the pipe is
/// readable or the program has ended. A descendant may keep the pipe open for longer.
void ChildProcess::record_pending() {
    int pending = 0;
    if (printed_ < 0 || ::ioctl(printed_, FIONREAD, &pending) != 0 || pending == 0) {
        close_if_open(std::exchange(printed_, -1));
        return;
    }
    std::string bytes(static_cast<std::size_t>(pending), '\0');
    const auto count = ::read(printed_, bytes.data(), bytes.size());
    bytes.resize(count > 0 ? static_cast<std::size_t>(count) : 0);
    pass_on(bytes);
    output_ += bytes;
    if (output_.size() > 2 * recorded_bytes_max)
        output_.erase(0, output_.size() - recorded_bytes_max);
}

void ChildProcess::close_feed() {
    if (feed_ >= 0) ::close(feed_);
    feed_ = -1;
}

void ChildProcess::reap() {
    int status = 0;
    pid_t ended = -1;
    do {
        ended = ::waitpid(id_, &status, 0);
    } while (ended < 0 && errno == EINTR);
    if (ended != id_) {
        end_ = ChildEnd{};
    } else if (WIFEXITED(status)) {
        end_ = ChildEnd{ChildEnd::How::exited, WEXITSTATUS(status)};
    } else {
        end_ = ChildEnd{ChildEnd::How::killed, WTERMSIG(status)};
    }
}

}  // namespace cmq::cmd
