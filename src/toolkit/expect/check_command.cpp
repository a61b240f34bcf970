#include "expect/check_command.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <optional>
#include <span>
#include <sstream>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/temporary_file.h"
#include "base/text.h"
#include "cli/message_printer.h"
#include "flow/process/child.h"
#include "flow/send/export_format.h"

namespace cmq::cmd {
namespace {

constexpr std::size_t check_output_bytes_max = 8'192, check_output_lines_max = 30;
constexpr std::size_t check_write_bytes = 32'768;

/// Copies a file into a pipe without blocking. It keeps the reading end open, to learn afterwards
/// whether anything was read; a file's offset would not show that for a reader of /dev/stdin.
class CheckInput {
public:
    Status start() {
        std::array<int, 2> ends{};
        if (::pipe2(ends.data(), O_CLOEXEC) != 0) return failure();
        reading_ = Descriptor(ends[0]);
        writing_ = Descriptor(ends[1]);
        room_ = Descriptor(::epoll_create1(EPOLL_CLOEXEC));
        epoll_event writable{};
        writable.events = EPOLLOUT;
        if (!room_.is_open() || ::fcntl(ends[1], F_SETFL, O_NONBLOCK) != 0 ||
            ::epoll_ctl(room_.get(), EPOLL_CTL_ADD, ends[1], &writable) != 0)
            return failure();
        return {};
    }

    /// Writes the next part of `file` if the pipe has room, and closes the pipe at the file's end.
    Status feed(const Descriptor& file) {
        if (!writing_.is_open()) return {};
        std::string bytes(65'536, '\0');
        const auto count = ::pread(file.get(), bytes.data(), bytes.size(), written_);
        if (count < 0) return failure();
        if (count == 0) {
            writing_ = {};
            room_ = {};
            return {};
        }
        const auto taken = ::write(writing_.get(), bytes.data(), static_cast<std::size_t>(count));
        if (taken < 0 && errno != EAGAIN) return failure();
        if (taken > 0) written_ += taken;
        return {};
    }

    const Descriptor& reading() const { return reading_; }
    /// Returns a descriptor that is readable while the pipe has room; -1 once all is written.
    int room() const { return room_.get(); }
    bool was_read() const {
        int unread = 0;
        return ::ioctl(reading_.get(), FIONREAD, &unread) == 0 && unread < written_;
    }

private:
    static Status failure() {
        return fail(Code::io,
                    std::string("cannot pass the messages to the check: ") + std::strerror(errno));
    }

    Descriptor reading_, writing_, room_;
    off_t written_ = 0;
};

std::string end_of_check_output(std::string_view output) {
    while (output.ends_with('\n')) output.remove_suffix(1);
    if (output.empty()) return {};
    const auto lines = split(output, '\n');
    std::string text = "; the end of its output:";
    for (const auto line : std::span(lines).last(std::min(lines.size(), check_output_lines_max)))
        text.append("\n       ").append(printable(line, Layout::kept));
    return text;
}

}  // namespace

Status CheckCommand::add(std::size_t number, const client::PeekedMessage& message, Stamp now) {
    if (number >= added_.size()) added_.resize(2 * number + 1);
    if (added_[number]) return {};
    added_[number] = true;
    ++messages_;
    std::ostringstream line;
    MessagePrinter(line, export_form(), Separator::line)
        .print(peeked_record(message, now), message.body);
    unwritten_ += line.str();
    // The first message is written at once, so that an unusable TMPDIR fails before the wait.
    return file_.is_open() && unwritten_.size() < check_write_bytes ? Status{} : flush();
}

Status CheckCommand::flush() {
    if (unwritten_.empty()) return {};
    const auto kept = append_to_temporary(file_, std::exchange(unwritten_, {}));
    if (kept) return {};
    return fail(kept.error().code, "cannot keep the messages for the check in " +
                                       kept.error().message + "; set TMPDIR");
}

Result<std::string> CheckCommand::run(const std::string& command,
                                      const std::function<bool()>& goes_on) {
    constexpr std::chrono::milliseconds longest_wait{50};
    CMQ_TRY(flush());
    CheckInput input;
    CMQ_TRY(input.start());
    std::string output;
    const auto keep_end = [&output](std::string_view bytes) {
        output += bytes;
        output.erase(0, output.size() - std::min(output.size(), check_output_bytes_max));
        return true;
    };
    const ChildOptions options{.words = {"/bin/sh", "-ec", command},
                               .on_output = keep_end,
                               .merges_errors = true,
                               .has_watchdog = true,
                               .input_pipe = &input.reading()};
    const auto child = CMQ_TRY(start_child(options));
    std::optional<ChildEnd> end;
    Status fed;
    while (!end && fed && goes_on()) {
        fed = input.feed(file_);
        end = child->poll(input.room(), SystemClock().steady() + longest_wait);
    }
    if (!end) child->stop();
    CMQ_TRY(fed);
    if (end && end->is_good() && input.was_read()) return std::string();
    auto how = end ? end->text() : "did not exit within --timeout, and was stopped";
    if (end && end->is_good()) how += ", but did not read its standard input";
    return "\n     found " + counted(messages_, "message") + "\n     the check " + how +
           end_of_check_output(output);
}

}  // namespace cmq::cmd
