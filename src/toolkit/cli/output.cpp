#include "cli/output.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>

#include "base/descriptor.h"
#include "cli/interrupt.h"

namespace cmq::cmd {
namespace {

std::function<bool()> while_waiting;  // of the WhileOutputWaits that exists

std::uint64_t written_to_stdout = 0;
const Output* standard_output = nullptr;
std::atomic<int> doubtful_writes = 0;  // those under way, and those that have met ECONNRESET

bool is_file(int descriptor) {
    struct stat about {};
    return ::fstat(descriptor, &about) == 0 && S_ISREG(about.st_mode);
}

/// Returns the bytes that wait in a pipe. For a socket, only 0 is exact, because it counts buffers.
std::uint64_t waiting_in(int descriptor, const struct stat& about) {
    int count = 0;
    if (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode))
        ::ioctl(descriptor, S_ISFIFO(about.st_mode) ? FIONREAD : SIOCOUTQ, &count);
    return static_cast<std::uint64_t>(count);
}

}  // namespace

bool reader_goes_within(std::chrono::microseconds time) {
    pollfd watched{STDOUT_FILENO, 0, 0};
    const auto seconds = std::chrono::floor<std::chrono::seconds>(time);
    const timespec limit{seconds.count(), std::chrono::nanoseconds(time - seconds).count()};
    return ::ppoll(&watched, 1, &limit, nullptr) > 0;
}

std::uint64_t printed_bytes() {
    return written_to_stdout + (standard_output ? standard_output->buffered() : 0);
}

std::uint64_t output_bytes() { return written_to_stdout; }

std::uint64_t unread_bytes() {
    struct stat about {};
    if (::fstat(STDOUT_FILENO, &about) != 0) return 0;
    const auto waiting = waiting_in(STDOUT_FILENO, about);
    if (!S_ISSOCK(about.st_mode)) return waiting;
    // A peer that closes with unread bytes leaves an error. A plain hang-up means that it read all.
    pollfd watched{STDOUT_FILENO, 0, 0};
    ::poll(&watched, 1, 0);
    const bool is_reset =
        (watched.revents & POLLERR) != 0 || (watched.revents != 0 && doubtful_writes > 0);
    return waiting > 0 || is_reset ? std::max<std::uint64_t>(written_to_stdout, 1) : 0;
}

ssize_t write_some(int descriptor, std::string_view bytes) {
    ++doubtful_writes;
    const auto count = ::write(descriptor, bytes.data(), bytes.size());
    if (count >= 0 || errno != ECONNRESET) --doubtful_writes;
    return count;
}

void say_on_terminal_if_unheard(const std::string& line) {
    struct stat about {};
    if (::fstat(STDERR_FILENO, &about) != 0 || waiting_in(STDERR_FILENO, about) == 0) return;
    const Descriptor terminal(::open("/dev/tty", O_WRONLY | O_NONBLOCK | O_CLOEXEC));
    if (terminal.is_open()) write_some(terminal.get(), "cmq: " + line + '\n');
}

WhileOutputWaits::WhileOutputWaits(std::function<bool()> call) { while_waiting = std::move(call); }
WhileOutputWaits::~WhileOutputWaits() { while_waiting = {}; }

Output::Output(int descriptor) : descriptor_(descriptor), may_block_(!is_file(descriptor)) {
    setp(buffer_.data(), buffer_.data() + buffer_.size());
    if (descriptor == STDOUT_FILENO) standard_output = this;
}

Output::~Output() {
    if (standard_output == this) standard_output = nullptr;
}

int Output::overflow(int letter) {
    if (!write()) return traits_type::eof();
    if (letter != traits_type::eof()) sputc(traits_type::to_char_type(letter));
    return traits_type::not_eof(letter);
}

int Output::sync() { return write() ? 0 : -1; }

/// errno says why it failed. What is left is dropped: the stream takes nothing more then.
bool Output::write() {
    const char* at = pbase();
    const char* const end = pptr();
    setp(buffer_.data(), buffer_.data() + buffer_.size());
    while (at != end) {
        const auto left = static_cast<std::size_t>(end - at);
        if (may_block_ && !await_room()) return false;
        // A pipe that has room takes PIPE_BUF bytes without blocking.
        const auto count = write_some(
            descriptor_, {at, may_block_ ? std::min<std::size_t>(left, PIPE_BUF) : left});
        if (count < 0 && errno != EINTR && errno != EAGAIN) return false;
        at += std::max<ssize_t>(count, 0);
        if (descriptor_ == STDOUT_FILENO)
            written_to_stdout += static_cast<std::uint64_t>(std::max<ssize_t>(count, 0));
    }
    return true;
}

/// Waits until the reader takes more. After a signal, a slow reader has only a moment left.
bool Output::await_room() {
    using std::chrono::milliseconds, std::chrono::steady_clock;
    constexpr milliseconds moment{500}, slice{100};
    std::array<pollfd, 2> watched{pollfd{descriptor_, POLLOUT, 0},
                                  pollfd{Interrupt::noted(), POLLIN, 0}};
    while (true) {
        const auto usual = while_waiting ? slice : milliseconds{-1};
        const auto left =
            end_ ? std::max(milliseconds{0},
                            std::chrono::ceil<milliseconds>(*end_ - steady_clock::now()))
                 : usual;
        const auto events = ::poll(watched.data(), end_ ? 1 : 2, static_cast<int>(left.count()));
        if (events == 0 && (end_ || !while_waiting())) {
            errno = end_ ? EINTR : ETIMEDOUT;
            return false;
        }
        if (!end_ && watched[1].revents != 0) end_ = steady_clock::now() + moment;
        if (watched[0].revents != 0) return true;
    }
}

}  // namespace cmq::cmd
