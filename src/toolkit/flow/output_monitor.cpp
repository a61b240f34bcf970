#include "flow/output_monitor.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "cli/interrupt.h"
#include "cli/output.h"

namespace cmq::cmd {
namespace {

constexpr std::chrono::milliseconds reader_grace{500};  // after a signal, or the deadline
constexpr std::chrono::seconds reader_stall{10};

class StandardOutputMonitor final : public OutputMonitor {
public:
    bool is_pipe() const override {
        struct stat about {};
        return ::fstat(STDOUT_FILENO, &about) == 0 &&
               (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode));
    }
    bool is_reader_gone() const override {
        pollfd watched{STDOUT_FILENO, 0, 0};
        return ::poll(&watched, 1, 0) > 0 && (watched.revents & (POLLERR | POLLHUP)) != 0;
    }
    bool is_interrupted() const override { return Interrupt::is_noted(); }
    bool reader_goes_within(std::chrono::microseconds time) override {
        return cmd::reader_goes_within(time);
    }
    std::uint64_t printed_bytes() const override { return cmd::printed_bytes(); }
    std::uint64_t written_bytes() const override { return cmd::output_bytes(); }
    std::uint64_t unread_bytes() const override { return cmd::unread_bytes(); }
    void while_write_waits(std::function<bool()> call) override {
        waiting_.emplace(std::move(call));
    }
    void say_if_unheard(const std::string& line) override { say_on_terminal_if_unheard(line); }

private:
    std::optional<WhileOutputWaits> waiting_;
};

}  // namespace

std::unique_ptr<OutputMonitor> monitor_standard_output() {
    return std::make_unique<StandardOutputMonitor>();
}

Steady TimeLimit::at() const {
    const std::lock_guard lock(mutex_);
    return at_;
}

void TimeLimit::note_wait(Steady from, Steady to) {
    const std::lock_guard lock(mutex_);
    from = std::max(from, waited_until_);
    if (rule_ == ReaderTime::counted || at_ == Steady::max() || to <= from) return;
    at_ += to - from;
    waited_until_ = to;
}

std::uint64_t ReaderWait::taken_bytes() {
    const auto written = output_.written_bytes(), unread = output_.unread_bytes();
    const auto without_reads = unread_ + written - written_;
    if (unread < without_reads || unread_ == 0) moved_ = clock_.steady();
    consumed_ += without_reads - std::min(without_reads, unread);
    if (written > written_) marks_.push_back({written, consumed_ + unread});
    written_ = written;
    unread_ = unread;
    taken_ = std::max(taken_, written - std::min(written, unread));
    // The unread bytes may also be what others wrote after ours, as with 2>&1.
    for (; !marks_.empty() && (marks_[0].consumed <= consumed_ || marks_[0].written <= taken_);
         marks_.pop_front())
        taken_ = std::max(taken_, marks_[0].written);
    return mode_ == Mode::never ? written : taken_;
}

bool ReaderWait::until(const std::function<bool()>& is_done) {
    constexpr std::chrono::microseconds pause_first{50}, pause_most{5'000};
    auto looked = clock_.steady();
    for (auto pause = pause_first; !is_done(); pause = std::min(2 * pause, pause_most)) {
        if (output_.reader_goes_within(pause)) return is_done();
        taken_bytes();
        const auto now = clock_.steady();
        if (const auto from = std::exchange(looked, now); !has_stalled())
            deadline_.note_wait(from, now);
        if (is_urged() && now >= moved_ + reader_grace) return is_done();
        if (has_given_up()) return is_done();
        say_why();
    }
    return true;
}

bool ReaderWait::until_read() {
    taken_bytes();
    return until([&, end = consumed_ + unread_] {
        taken_bytes();
        return consumed_ >= end;
    });
}

bool ReaderWait::keeps_writing() {
    constexpr std::chrono::milliseconds between_calls{100};
    taken_bytes();
    if (!has_stalled()) deadline_.note_wait(clock_.steady() - between_calls, clock_.steady());
    if (output_.is_pipe()) say_why();
    return !is_late() || clock_.steady() < moved_ + reader_grace;
}

bool ReaderWait::has_stalled() const { return clock_.steady() >= moved_ + reader_stall; }

/// A caller that waits for our exit before it reads may treat standard error in the same way.
void ReaderWait::say_why() {
    const auto now = clock_.steady();
    const bool has_begun = has_begun_ || consumed_ > 0;
    if (now < moved_ + (has_begun ? reader_stall : std::chrono::seconds{3})) return;
    if (!said_why_) {
        said_why_ = now;
        pollfd errors{STDERR_FILENO, POLLOUT, 0};  // After 2>&1 it may be the same full pipe.
        if (::poll(&errors, 1, 0) > 0) progress_.say_news(notice());
    } else if (now >= *said_why_ + reader_grace && !std::exchange(has_repeated_why_, true)) {
        output_.say_if_unheard(notice());
    }
}

std::string ReaderWait::notice() const {
    const std::string start = has_begun_ || consumed_ > 0
                                  ? "the reader of standard output has stalled; waiting, because "
                                  : "nothing reads standard output; waiting, because ";
    if (mode_ == Mode::never)
        return start + "its pipe is full. Read the output, or redirect it to a file";
    const auto usual = std::string("a ") + noun_ + " is deleted only after " +
                       (written_ > 0 ? "it" : "its output") + " was read";
    return start + (reason_.empty() ? usual : reason_) +
           ". Read the output, redirect it to a file, or pass --no-await-reader";
}

}  // namespace cmq::cmd
