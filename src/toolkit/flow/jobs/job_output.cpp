#include "flow/jobs/job_output.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/temporary_file.h"
#include "cli/output.h"

namespace cmq::cmd {
namespace {

constexpr std::size_t waiting_bytes_max = std::size_t{1} << 20U;

tl::unexpected<Error> last_system_error() {
    return fail(Code::io, std::generic_category().message(errno));
}

}  // namespace

Status write_fully(int descriptor, std::string_view bytes) {
    while (!bytes.empty()) {
        pollfd out{descriptor, POLLOUT, 0};
        ::poll(&out, 1, -1);
        const auto count = write_some(descriptor, bytes);
        if (count < 0 && errno != EINTR && errno != EAGAIN) return last_system_error();
        if (count > 0) bytes.remove_prefix(static_cast<std::size_t>(count));
    }
    return {};
}

bool is_broken_pipe(int descriptor) {
    pollfd watched{descriptor, 0, 0};
    struct stat about {};
    return ::poll(&watched, 1, 0) > 0 && ::fstat(descriptor, &about) == 0 &&
           (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode));
}

bool is_same_file(int descriptor, int other) {
    struct stat first {
    }, second{};
    return ::fstat(descriptor, &first) == 0 && ::fstat(other, &second) == 0 &&
           first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}

void OutputRelay::add(std::string_view bytes) {
    if (status_ && !bytes.empty() && waiting_.size() >= waiting_bytes_max)
        status_ = append_to_temporary(spilled_, std::exchange(waiting_, {}));
    if (!status_) return;
    // A newline may be inside a NUL-ended record, and a NUL inside a line, so no cut is safe.
    if (together_ == Together::lines && bytes.find('\0') != bytes.npos) together_ = Together::jobs;
    std::size_t complete = together_ == Together::none ? bytes.size() : 0;
    if (together_ == Together::lines) complete = bytes.rfind('\n') + 1;  // 0 if there is none
    waiting_ += bytes.substr(0, complete);
    if (complete > 0) progress_.print_above([this] { status_ = flush(); });
    waiting_ += bytes.substr(complete);
}

void OutputRelay::finish() {
    if (!status_ || !has_rest()) return;
    if (::isatty(to_) != 0 && !waiting_.ends_with('\n')) waiting_ += '\n';
    status_ = flush();
}

Status OutputRelay::flush() {
    for (off_t at = 0; spilled_.is_open();) {
        std::string part(waiting_bytes_max, '\0');
        const auto count = ::pread(spilled_.get(), part.data(), part.size(), at);
        if (count < 0) return last_system_error();
        if (count == 0) spilled_ = {};
        part.resize(static_cast<std::size_t>(count));
        CMQ_TRY(write_(to_, part));
        at += count;
    }
    return write_(to_, std::exchange(waiting_, {}));
}

}  // namespace cmq::cmd
