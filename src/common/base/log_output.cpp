#include "base/log_output.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <exception>
#include <iostream>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "base/result.h"
#include "base/signals.h"
#include "base/text.h"

namespace cmq::log {
namespace {

constexpr std::chrono::seconds flush_timeout{2};
constexpr std::chrono::seconds essential_timeout{5};

bool is_error_stream_a_file() {
    struct stat about {};
    return ::fstat(STDERR_FILENO, &about) == 0 && S_ISREG(about.st_mode);
}

/// Does not use stdio, whose lock an exit would wait for. A failure could be reported nowhere.
void write_error_stream(std::string_view text) {
    while (!text.empty()) {
        const auto count = ::write(STDERR_FILENO, text.data(), text.size());
        if (count >= 0) {
            text.remove_prefix(static_cast<std::size_t>(count));
        } else if (errno == EAGAIN) {  // The parent has made it non-blocking.
            pollfd stream{STDERR_FILENO, POLLOUT, 0};
            ::poll(&stream, 1, -1);
        } else if (errno != EINTR) {
            return;
        }
    }
}

class OutputBuffer final : public std::streambuf {
public:
    bool is_of_this_process() const { return process_ == ::getpid(); }
    std::uint64_t dropped() const { return dropped_; }

    void add(std::string text, Urgency urgency) {
        const std::lock_guard lock(mutex_);
        const auto room = urgency == Urgency::audit ? audit_buffer_bytes_max : buffer_bytes_max;
        if (urgency != Urgency::essential && bytes_ + text.size() > room) {
            ++dropped_;
            if (pieces_.empty() || pieces_.back().gap == 0) pieces_.emplace_back();
            ++pieces_.back().gap;
            pieces_.back().urgency = std::max(pieces_.back().urgency, urgency);
        } else {
            bytes_ += text.size();
            pieces_.push_back({std::move(text), urgency});
        }
        changed_.notify_all();
    }

    [[noreturn]] void write_forever() {
        name_thread("log");
        std::unique_lock lock(mutex_);
        for (;;) {
            changed_.wait(lock, [this] { return !pieces_.empty(); });
            const auto piece = std::move(pieces_.front());
            pieces_.pop_front();
            bytes_ -= piece.text.size();
            writing_ = piece.urgency;
            lock.unlock();
            write_error_stream(piece.gap > 0 ? note_of_gap(piece) : piece.text);
            lock.lock();
            writing_.reset();
            if (pieces_.empty()) changed_.notify_all();
        }
    }

    void flush(std::chrono::seconds timeout) {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, timeout, [this] { return pieces_.empty() && !writing_; });
    }

    /// Drops all other lines if something essential waits, and returns whether it does.
    bool clear_way() {
        const std::lock_guard lock(mutex_);
        if (std::ranges::count(pieces_, Urgency::essential, &Piece::urgency) == 0)
            return writing_ == Urgency::essential;
        Piece omitted;
        std::erase_if(pieces_, [&](const Piece& piece) {
            if (piece.urgency == Urgency::essential) return false;
            bytes_ -= piece.text.size();
            omitted.gap += std::max<std::uint64_t>(piece.gap, 1);
            omitted.urgency = std::max(omitted.urgency, piece.urgency);
            return true;
        });
        if (omitted.gap > 0) pieces_.push_front(std::move(omitted));
        return true;
    }

private:
    struct Piece {
        std::string text{};
        Urgency urgency = Urgency::ordinary;  // of a gap: the highest of its lines
        std::uint64_t gap = 0;                // so many dropped lines, in place of a text
    };

    static std::string note_of_gap(const Piece& piece) {
        return to_rfc3339(SystemClock().wall()) +
               " warning log_lines_dropped lines=" + std::to_string(piece.gap) +
               (piece.urgency == Urgency::audit
                    ? " detail=\"some were audit lines; see cmq audit\"\n"
                    : "\n");
    }

    // For std::cerr. Whole lines are passed on, so that those of the log do not cut them.
    std::streamsize xsputn(const char* text, std::streamsize count) override {
        for (std::streamsize at = 0; at < count; ++at) overflow(traits_type::to_int_type(text[at]));
        return count;
    }
    int_type overflow(int_type letter) override {
        if (letter == traits_type::eof()) return 0;
        line_ += traits_type::to_char_type(letter);
        if (letter == '\n') write_output(std::exchange(line_, {}), Urgency::essential);
        return letter;
    }

    const pid_t process_ = ::getpid();
    std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<Piece> pieces_;
    std::size_t bytes_ = 0;
    std::optional<Urgency> writing_;  // of the piece that the thread has taken
    std::atomic<std::uint64_t> dropped_ = 0;
    std::string line_;  // Only the main thread uses std::cerr.
};

/// Never destroyed, as its thread may be in a write that does not return.
std::atomic<OutputBuffer*> started_buffer = nullptr;

OutputBuffer* own_buffer() {
    auto* buffer = started_buffer.load();
    return buffer && buffer->is_of_this_process() ? buffer : nullptr;
}

/// The library's own report would wait for the reader.
[[noreturn]] void report_termination() {
    std::string what = "terminated";
    try {
        if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
    } catch (const std::exception& error) {
        what = error.what();
    } catch (...) {
        what = "unknown exception";
    }
    fatal("internal_error", {{"detail", what}});
    std::abort();
}

}  // namespace

void buffer_output() {
    if (own_buffer() || is_error_stream_a_file()) return;
    auto* buffer = std::make_unique<OutputBuffer>().release();
    const SignalsBlocked blocked;
    std::thread([buffer] { buffer->write_forever(); }).detach();
    started_buffer = buffer;
    std::cerr.rdbuf(buffer);
    std::set_terminate(report_termination);
    CMQ_CHECK(std::atexit(finish_output) == 0);
}

void write_output(std::string text, Urgency urgency) {
    // With --background, a file takes the place of the first stream.
    if (auto* buffer = own_buffer(); buffer && !is_error_stream_a_file())
        return buffer->add(std::move(text), urgency);
    // One call, so that lines of several threads never mix. A failure could be reported nowhere.
    (void)std::fwrite(text.data(), 1, text.size(), stderr);
}

void flush_output() {
    if (auto* buffer = own_buffer()) buffer->flush(flush_timeout);
}

void finish_output() {
    flush_output();
    if (auto* buffer = own_buffer(); buffer && buffer->clear_way())
        buffer->flush(essential_timeout);
}

std::uint64_t dropped_lines() {
    const auto* buffer = own_buffer();
    return buffer ? buffer->dropped() : 0;
}

}  // namespace cmq::log
