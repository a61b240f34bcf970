#include "cli/output.h"

#include <limits.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "cli/interrupt.h"

namespace cmq::cmd {
namespace {

std::function<bool()> while_waiting;  // of the WhileOutputWaits that exists

std::uint64_t written_to_stdout = 0;
const Output* standard_output = nullptr;

bool is_file(int descriptor) {
    struct stat about {};
    return ::fstat(descriptor, &about) == 0 && S_ISREG(about.st_mode);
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
    int count = 0;
    if (::fstat(STDOUT_FILENO, &about) != 0) return 0;
    if (S_ISFIFO(about.st_mode) && ::ioctl(STDOUT_FILENO, FIONREAD, &count) == 0)
        return static_cast<std::uint64_t>(count);
    if (!S_ISSOCK(about.st_mode) || ::ioctl(STDOUT_FILENO, SIOCOUTQ, &count) != 0) return 0;
    // Other values than 0 count buffers. A peer that closes with unread bytes leaves an error.
    pollfd watched{STDOUT_FILENO, 0, 0};
    ::poll(&watched, 1, 0);
    if (count > 0 || (watched.revents & POLLERR) != 0)
        return std::max<std::uint64_t>(written_to_stdout, 1);
    return watched.revents == 0 ? 0 : written_to_stdout;  // a write may have cleared that error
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
        const auto count =
            ::write(descriptor_, at, may_block_ ? std::min<std::size_t>(left, PIPE_BUF) : left);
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
