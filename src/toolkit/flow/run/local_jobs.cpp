#include "flow/run/local_jobs.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "flow/environment.h"

namespace cmq::cmd {
namespace {

/// No job starts while those that have ended hold so much. A job that streams may be so far ahead.
constexpr std::uint64_t unprinted_bytes_max = std::uint64_t{64} << 20U;

/// Returns what an ended job counts towards that limit.
std::uint64_t weight_of(const LocalJob& job) {
    constexpr std::uint64_t overhead = 1'024;
    const auto input = job.result.input ? job.result.input->size() : 0;
    return overhead + input + job.result.run.errors.size() + job.output.size();
}

}  // namespace

JobBoard::JobBoard(Rules rules)
    : rules_(rules), closed_event_(::eventfd(0, EFD_CLOEXEC)), slots_(rules.slots) {
    if (!closed_event_.is_open())  // main reports it, as it does the limit on threads
        throw std::system_error(errno, std::generic_category(), "cannot run jobs");
}

bool JobBoard::await_room() {
    std::unique_lock lock(mutex_);
    room_.wait(lock, [this] { return is_closed_ || held_bytes_ < unprinted_bytes_max; });
    return !is_closed_;
}

void JobBoard::add(const SharedJob& job) {
    const std::lock_guard lock(mutex_);
    if (!rules_.is_unordered) unprinted_.push_back(job);
}

void JobBoard::begin_attempt(LocalJob& job, bool is_last) {
    const std::lock_guard lock(mutex_);
    job.output = {};
    job.is_last_attempt = is_last;
}

bool JobBoard::streams(const LocalJob& job) const {
    return rules_.is_plain && job.is_last_attempt && !unprinted_.empty() &&
           unprinted_.front().get() == &job;
}

Status JobBoard::add_output(LocalJob& job, std::string_view bytes) {
    std::unique_lock lock(mutex_);
    const bool is_needed =
        rules_.is_plain || rules_.keeps_output || job.output.size() <= record_output_bytes_max;
    if (is_needed) CMQ_TRY(job.output.append(bytes));
    if (!streams(job)) return {};
    news_.notify_one();
    room_.wait(lock, [&] {
        return stop_from_ || job.output.size() - job.printed_bytes < unprinted_bytes_max;
    });
    return {};
}

void JobBoard::end(const SharedJob& job, LocalJob::State state) {
    const std::lock_guard lock(mutex_);
    job->state = state;
    held_bytes_ += weight_of(*job);
    if (rules_.is_unordered) unprinted_.push_back(job);
    if (has_news()) news_.notify_one();
}

void JobBoard::end_slot() {
    const std::lock_guard lock(mutex_);
    --slots_;
    news_.notify_one();
}

bool JobBoard::has_news() const {
    if (unprinted_.empty()) return slots_ == 0;
    const auto& job = *unprinted_.front();
    return job.state != LocalJob::State::running ||
           (streams(job) && job.printed_bytes < job.output.size());
}

Result<JobBoard::Next> JobBoard::take(Steady until) {
    std::unique_lock lock(mutex_);
    while (!has_news() && SystemClock().steady() < until)
        system_scheduler().wait(news_, lock, until);
    if (unprinted_.empty() || !has_news()) return Next{};
    const auto job = unprinted_.front();
    room_.notify_all();
    // Of an unfinished job, only an output that has begun to stream is printed.
    const bool is_wanted = job->state != LocalJob::State::unfinished || job->printed_bytes > 0;
    if (is_wanted && job->printed_bytes < job->output.size()) {
        auto piece = job->output.read(job->printed_bytes);
        job->printed_bytes = piece ? job->printed_bytes + piece->size() : job->output.size();
        if (!rules_.keeps_output) job->output.release(job->printed_bytes);
        CMQ_TRY(piece);
        return Next{job, *std::move(piece)};
    }
    held_bytes_ -= weight_of(*job);
    unprinted_.pop_front();
    return Next{job};
}

bool JobBoard::has_ended() const {
    const std::lock_guard lock(mutex_);
    return slots_ == 0 && unprinted_.empty();
}

void JobBoard::close(const Status& why) {
    const std::lock_guard lock(mutex_);
    if (status_) status_ = why;
    is_closed_ = true;
    ::eventfd_write(closed_event_.get(), 1);
    room_.notify_all();
}

void JobBoard::stop(const Status& why, Steady from) {
    close(why);
    const std::lock_guard lock(mutex_);
    stop_from_ = std::min(from, stop_from_.value_or(from));
    room_.notify_all();
}

bool JobBoard::is_closed() const {
    const std::lock_guard lock(mutex_);
    return is_closed_;
}

bool JobBoard::must_stop_jobs() const {
    const std::lock_guard lock(mutex_);
    return stop_from_ && SystemClock().steady() >= *stop_from_;
}

Status JobBoard::status() const {
    const std::lock_guard lock(mutex_);
    return status_;
}

}  // namespace cmq::cmd
