#include "launch/background.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <iostream>

#include "base/log_output.h"

namespace cmq::cmd {
namespace {

tl::unexpected<Error> failed(const std::string& what) {
    return fail(Code::io, "--background: " + what + ": " + std::strerror(errno));
}

/// Exits with status 0 once the child has detached, or with the child's status if that ends first.
[[noreturn]] void wait_for(pid_t child, int ready) {
    char byte = 0;
    ssize_t count = 0;
    while ((count = ::read(ready, &byte, 1)) < 0 && errno == EINTR) continue;
    if (count == 1) std::_Exit(EXIT_SUCCESS);
    int status = 0;
    while (::waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
    std::_Exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

/// Closes inherited descriptors: a shell that reads a pipe to its end must not wait for the broker.
/// Where a container forbids close_range they stay open.
void close_others(int kept) {
    const auto close = [](int first, int last) {
        if (first <= last)
            ::close_range(static_cast<unsigned>(first), static_cast<unsigned>(last), 0);
    };
    constexpr int least = STDERR_FILENO + 1;
    constexpr int most = 0x7fffffff;
    if (kept < least) return close(least, most);
    close(least, kept - 1);
    close(kept + 1, most);
}

}  // namespace

Result<Background> Background::begin(int kept) {
    std::cout.flush();
    std::cerr.flush();
    std::array<int, 2> ends{};
    close_others(kept);
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return failed("pipe");
    const auto child = ::fork();
    if (child < 0) return failed("fork");
    if (child > 0) {
        ::close(ends[1]);
        wait_for(child, ends[0]);
    }
    ::close(ends[0]);
    return Background(ends[1]);
}

Status Background::detach(const std::filesystem::path& log) const {
    const int nothing = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    const int out = ::open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (nothing < 0 || out < 0) return failed(log.string());
    if (::setsid() < 0 || ::chdir("/") != 0) return failed("detach");
    std::cout.flush();
    std::cerr.flush();
    log::flush_output();
    for (const auto& [from, to] : {std::pair{nothing, STDIN_FILENO}, std::pair{out, STDOUT_FILENO},
                                   std::pair{out, STDERR_FILENO}})
        if (::dup2(from, to) < 0) return failed("dup2");
    ::close(nothing);
    ::close(out);
    // A parent that was killed meanwhile needs no answer.
    if (::write(parent_, "1", 1) != 1 && errno != EPIPE) return failed("write");
    ::close(parent_);
    return {};
}

}  // namespace cmq::cmd
