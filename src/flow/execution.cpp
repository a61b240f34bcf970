#include "flow/execution.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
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
#include "cli/errors.h"
#include "cli/print.h"
#include "cli/text.h"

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

using std::chrono::seconds;

/// `order-id` is ORDER_ID.
std::string variable_name(std::string name) {
    for (auto& c : name)
        if (c == '-' || c == '.') c = '_';
    return upper(name);
}

std::map<std::string, std::string> variables_of(const std::string& queue,
                                                const client::Message& message) {
    std::map<std::string, std::string> variables{
        {"CMQ_QUEUE", queue},
        {"CMQ_MESSAGE_ID", message.id},
        {"CMQ_MESSAGE_HANDLE", message.handle},
        {"CMQ_MESSAGE_ENQUEUED", to_rfc3339(message.enqueued)},
        {"CMQ_MESSAGE_RECEIVES", std::to_string(message.receives)},
        {"CMQ_MESSAGE_GROUP", message.group},
        {"CMQ_MESSAGE_TAGS", to_text(message.tags)},
        {"CMQ_DEAD_LETTER_FROM", message.origin ? message.origin->queue : ""}};
    constexpr std::size_t value_bytes_max =
        65'536;  // Linux starts no program with much longer ones
    for (const auto& [name, value] : message.attributes) {
        if (value.size() > value_bytes_max) continue;
        variables["CMQ_ATTRIBUTE_" + variable_name(name)] = value;
        if (name == "traceparent" || name == "tracestate") variables[variable_name(name)] = value;
    }
    return variables;
}

/// None after the first receive, then one second, doubled each time.
seconds pause_after(std::uint64_t receives, seconds most) {
    if (receives < 2) return seconds{0};
    const auto doublings = std::min<std::uint64_t>(receives - 2, 20);
    return std::min(seconds{std::int64_t{1} << doublings}, most);
}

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

Result<Child> Child::start(const std::vector<std::string>& words,
                           const std::map<std::string, std::string>& variables, std::string input) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return cannot("make a pipe");
    const auto id = start_program(
        words, variables, [from = ends[0]] { return ::dup2(from, STDIN_FILENO) == STDIN_FILENO; });
    ::close(ends[0]);
    if (!id) {
        ::close(ends[1]);
        return tl::unexpected(id.error());
    }
    Child child(*id, watch(*id), ends[1], std::move(input));
    if (child.ended_ >= 0 && ::fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0) return child;
    const auto why = cannot("watch " + words[0]);
    ::kill(*id, SIGKILL);
    child.reap();
    return why;
}

Child::Child(Child&& other) noexcept
    : id_(other.id_),
      ended_(std::exchange(other.ended_, -1)),
      feed_(std::exchange(other.feed_, -1)),
      input_(std::move(other.input_)),
      written_(other.written_) {}

Child::~Child() {
    close_feed();
    if (ended_ >= 0) ::close(ended_);
}

std::optional<ChildEnd> Child::wait_until(std::chrono::steady_clock::time_point until) {
    using std::chrono::milliseconds;
    while (true) {
        const auto left = std::chrono::ceil<milliseconds>(until - std::chrono::steady_clock::now());
        std::array<pollfd, 2> watched{pollfd{ended_, POLLIN, 0}, pollfd{feed_, POLLOUT, 0}};
        ::poll(watched.data(), watched.size(), std::max(0, static_cast<int>(left.count())));
        if (watched[0].revents != 0) return reap();
        if (watched[1].revents != 0) feed_some();
        if (left.count() <= 0) return {};
    }
}

/// A program may end without reading all of its input.
void Child::feed_some() {
    const auto count = ::write(feed_, input_.data() + written_, input_.size() - written_);
    if (count > 0) written_ += static_cast<std::size_t>(count);
    const bool is_gone = count < 0 && errno != EAGAIN && errno != EINTR;
    if (is_gone || written_ == input_.size()) close_feed();
}

void Child::close_feed() {
    if (feed_ >= 0) ::close(feed_);
    feed_ = -1;
}

ChildEnd Child::reap() const {
    int status = 0;
    pid_t ended = -1;
    do {
        ended = ::waitpid(id_, &status, 0);
    } while (ended < 0 && errno == EINTR);
    if (ended != id_) return {};
    if (WIFEXITED(status)) return {ChildEnd::How::exited, WEXITSTATUS(status)};
    return {ChildEnd::How::killed, WTERMSIG(status)};
}

Status Execution::take(const std::vector<client::Message>& messages) {
    for (const auto& message : messages) {
        leases_.hold(message);
        const auto end = run(message);
        if (!end && end.error().code == Code::io) {
            (void)cmd::give_back(client_, options_.queue, {&message.handle, 1}, Returned::unseen,
                                 &leases_);
            return tl::unexpected(end.error());
        }
        ++account_.taken;
        if (end && end->is_good()) {
            remove(message);
            continue;
        }
        ++account_.failed;
        if (options_.max_receives > 0 && message.receives >= options_.max_receives)
            spent_.insert(message.id);
        progress_.say("message " + message.id + ": " +
                      (end ? options_.words[0] + ' ' + end->text() : end.error().message));
        give_back(message);
    }
    return {};
}

/// A lost lease does not stop the program; the delete reports it later.
Result<ChildEnd> Execution::run(const client::Message& message) const {
    auto body = message.body;
    if (options_.coding == Coding::base64) body = CMQ_TRY(base64_decode(message.body));
    auto child = CMQ_TRY(
        Child::start(options_.words, variables_of(options_.queue, message), std::move(body)));
    while (true)
        if (const auto end =
                child.wait_until(std::chrono::steady_clock::now() + std::chrono::hours{1}))
            return *end;
}

/// A program may delete or release its message itself.
void Execution::remove(const client::Message& message) {
    const bool was_held = leases_.let_go(message.handle);
    const auto failed = client_.delete_messages(options_.queue, {&message.handle, 1});
    if (failed && failed->empty()) return;
    const auto& error = failed ? failed->front().error : failed.error();
    if (error.code == Code::not_found && was_held && !comes_again(message)) return;
    ++account_.undeleted;
    progress_.say(
        "message " + message.id +
        (error.code == Code::unknown_outcome
             ? " was processed but may not have been deleted, so it may be delivered again: "
             : " was processed but not deleted, so it will be delivered again: ") +
        error.message);
}

/// The first messages of the queue, where those are that were received and not deleted.
std::vector<client::PeekedMessage> Execution::head() const {
    auto page = client_.peek(options_.queue, {100, "undeleted", 0});
    return page ? std::move(page->messages) : std::vector<client::PeekedMessage>();
}

/// Whether the broker took the message back without counting the receive, as no program does.
bool Execution::comes_again(const client::Message& message) const {
    return std::ranges::any_of(head(), [&](const client::PeekedMessage& one) {
        const auto receives = one.receives + (one.phase == "inflight" ? 0 : 1);
        return one.id == message.id && receives <= message.receives;
    });
}

/// A message that is released at the end stays hidden until then, or we would receive it again.
void Execution::give_back(const client::Message& message) {
    if (options_.release == Release::at_end) {
        to_release_.push_back(message.handle);
        return;
    }
    leases_.let_go(message.handle);
    const auto pause = pause_after(message.receives, options_.pause_max);
    // If this fails, the message becomes visible anyway when its lease ends.
    (void)client_.change_visibility(options_.queue, message.handle,
                                    options_.queue_retries ? seconds{0} : pause);
}

Status Execution::finish() {
    (void)cmd::give_back(client_, options_.queue, to_release_, Returned::failed, &leases_);
    to_release_.clear();
    count_dead();
    const std::uint64_t bad = account_.failed + account_.undeleted;
    if (bad == 0) return {};
    return fail(
        account_.failed == account_.taken ? Code::internal : Code::partial,
        std::to_string(bad) + " of " + counted(account_.taken, "message") + " failed; " + future());
}

/// After a rewind the broker allows a message all its receives again, but its count includes the
/// earlier ones. So only messages that are no longer in the queue count as dead letters.
void Execution::count_dead() {
    if (spent_.empty()) return;
    for (const auto& message : head()) spent_.erase(message.id);
    account_.dead += std::exchange(spent_, {}).size();
}

/// Says what happens to messages that were not deleted.
std::string Execution::future() const {
    const std::string again = "messages that were not deleted will be delivered again";
    const auto there = " to \"" + options_.dead_letters + '"';
    if (options_.dead_letters.empty()) return again;
    if (options_.max_receives == 0) return again + ", or were moved" + there;
    const std::uint64_t dead = account_.dead;
    if (dead == 0) return again;
    if (dead == account_.failed + account_.undeleted) return "all of them moved" + there;
    return std::to_string(dead) + " moved" + there + ", the others will be delivered again";
}

}  // namespace cmq::cmd
