#include "cli/input.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <utility>

#include "base/temporary_file.h"
#include "base/text.h"
#include "cli/interrupt.h"

namespace cmq::cmd {
namespace {

constexpr std::size_t chunk = 64u << 10;

/// Appends what is there; 0: the input ended.
Result<std::size_t> read_some(int descriptor, std::string& to, Deadline deadline) {
    using std::chrono::milliseconds;
    std::array<char, chunk> bytes;
    std::array<pollfd, 2> watched{pollfd{descriptor, POLLIN, 0},
                                  pollfd{Interrupt::noted(), POLLIN, 0}};
    while (true) {
        const auto left =
            deadline ? std::chrono::ceil<milliseconds>(*deadline - std::chrono::steady_clock::now())
                     : milliseconds{-1};
        const auto limit = std::clamp<std::int64_t>(left.count(), deadline ? 0 : -1, INT_MAX);
        const int ready = ::poll(watched.data(), watched.size(), static_cast<int>(limit));
        if (ready == 0) return fail(Code::timed_out, "--timeout expired before the input ended");
        if (ready < 0) continue;
        if (watched[1].revents != 0) return fail(Code::io, "interrupted");
        const auto count = ::read(descriptor, bytes.data(), bytes.size());
        // EAGAIN: somebody else has made it non-blocking.
        if (count < 0 && (errno == EINTR || errno == EAGAIN)) continue;
        if (count < 0)
            return fail(Code::io, std::string("cannot read the input: ") + std::strerror(errno));
        to.append(bytes.data(), static_cast<std::size_t>(count));
        return static_cast<std::size_t>(count);
    }
}

}  // namespace

Result<std::string> read_all(int descriptor, std::size_t bytes_max, Deadline deadline,
                             const std::string& what) {
    std::string text;
    while (CMQ_TRY(read_some(descriptor, text, deadline)) > 0)
        if (text.size() > bytes_max)
            return fail(Code::invalid, "the input is larger than " + std::to_string(bytes_max) +
                                           " bytes, the limit for " + what);
    return text;
}

std::string body_of_text(std::string text) {
    if (!text.empty() && text.find('\n') == text.size() - 1)
        text.resize(text.size() - (text.ends_with("\r\n") ? 2 : 1));
    return text;
}

Result<Descriptor> as_file(int descriptor, Deadline deadline) {
    if (struct stat about{}; ::fstat(descriptor, &about) == 0 && S_ISREG(about.st_mode))
        return Descriptor(::fcntl(descriptor, F_DUPFD_CLOEXEC, 0));
    Descriptor file;
    for (bool is_ended = false; !is_ended;) {
        std::string bytes;
        is_ended = CMQ_TRY(read_some(descriptor, bytes, deadline)) == 0;
        CMQ_TRY(append_to_temporary(file, bytes));
    }
    ::lseek(file.get(), 0, SEEK_SET);
    return file;
}

bool is_plain_text(std::string_view bytes) {
    return is_utf8(bytes) && bytes.find('\0') == bytes.npos;
}

std::string name_of_input(int descriptor) {
    namespace fs = std::filesystem;
    std::error_code unknown;
    const auto file = fs::read_symlink("/proc/self/fd/" + std::to_string(descriptor), unknown);
    return fs::is_regular_file(file, unknown) ? file.string() : "the input";
}

/// Reads once more; only a part of a record is in the buffer.
Status RecordReader::fill() {
    buffer_.erase(0, begin_);
    scanned_ -= begin_;
    begin_ = 0;
    const bool is_text = kind_ == Records::text_lines;
    const bool is_full = buffer_.size() > record_bytes_max;
    if (!is_full) {
        std::string bytes;
        is_ended_ = CMQ_TRY(read_some(descriptor_, is_text ? bytes : buffer_, deadline_)) == 0;
        if (is_text) buffer_ += is_ended_ ? decoder_.finish() : decoder_.add(bytes);
    }
    const bool has_no_lf = is_text && lines_read_ == 0 && (is_full || is_ended_) &&
                           delimiter_ == '\n' && buffer_.find('\n') == buffer_.npos;
    if (has_no_lf) {
        delimiter_ = '\r';
        scanned_ = 0;
    } else if (is_full) {
        return fail(Code::invalid, "a record of the input is longer than 8 MiB");
    }
    return {};
}

/// Moves the next record that is not skipped from the buffer to `record_`, unless one is there.
bool RecordReader::has_record() {
    if (!record_ && !given_.empty()) {
        record_ = std::move(given_.front().text);
        lines_read_ = given_.front().line;
        given_.pop_front();
    }
    while (!record_ && begin_ != buffer_.size()) {
        scanned_ = std::min(buffer_.find(delimiter_, scanned_), buffer_.size());
        if (scanned_ == buffer_.size() && !is_ended_) return false;
        auto record = std::string_view(buffer_).substr(begin_, scanned_ - begin_);
        begin_ = scanned_ = std::min(scanned_ + 1, buffer_.size());
        ++lines_read_;
        // Files that were joined have a byte order mark at the start of later lines, too.
        if (kind_ == Records::text_lines) record = bare_value(record);
        const bool is_blank =
            kind_ == Records::text_lines ? trimmed(record).empty() : record.empty();
        if (!is_blank || kind_ == Records::nul_ended) record_ = record;
        if (is_blank && !record.empty()) ++lines_of_blanks_;
    }
    return record_.has_value();
}

Result<std::optional<std::string>> RecordReader::next() {
    while (!has_record() && !is_ended_) {
        line_ = lines_read_ + 1;
        if (failure_) return tl::unexpected(*failure_);
        CMQ_TRY(fill());
    }
    line_ = lines_read_;
    return std::exchange(record_, std::nullopt);
}

std::optional<double> RecordReader::share() const {
    struct stat about {};
    if (::fstat(descriptor_, &about) != 0 || !S_ISREG(about.st_mode) || about.st_size == 0)
        return {};
    const auto waiting = static_cast<off_t>(buffer_.size() - begin_);
    const auto read = ::lseek(descriptor_, 0, SEEK_CUR) - waiting;
    return static_cast<double>(read) / static_cast<double>(about.st_size);
}

/// Reads what is available: it may be only blank lines, or a part of a record.
bool RecordReader::has_more_now() {
    pollfd watched{descriptor_, POLLIN, 0};
    while (!has_record() && !is_ended_ && !failure_ && ::poll(&watched, 1, 0) > 0)
        if (auto filled = fill(); !filled) failure_ = std::move(filled).error();
    return record_ || failure_;
}

}  // namespace cmq::cmd
