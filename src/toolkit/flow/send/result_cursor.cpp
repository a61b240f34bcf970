#include "flow/send/result_cursor.h"

#include <numeric>
#include <utility>

#include "api/limits.h"
#include "base/result.h"

namespace cmq::cmd {

/// Ids rise, so one that does not was deduplicated, and has no result of its own.
void ResultCursor::note_sent(std::uint64_t id) {
    if (id <= last_id_) return;
    last_id_ = id;
    ++sent_;
    is_waiting_ = true;
}

void ResultCursor::note_stored(std::uint64_t jobs) {
    CMQ_CHECK(jobs >= sent_);
    printable_ = sent_ = jobs;
    is_waiting_ = true;
}

/// The first page is always read in order, as it tells where an earlier command has stopped.
ResultCursor::Request ResultCursor::ask() {
    CMQ_CHECK(unacknowledged_ == 0);  // Otherwise the oldest results would be printed again.
    Request request{.kind = Request::Kind::listed, .after = through_};
    if (!window_.empty()) {
        request.jobs = next_in_window();
    } else if (rules_.is_resumed) {
        // While the first result is missing, later ones could fill every answer.
        request.jobs.resize(was_page_empty_ ? 1 : broker::result_page_max);
        std::iota(request.jobs.begin(), request.jobs.end(), through_ + 1);
    } else {
        request.kind =
            rules_.is_named || !unread_.empty() ? Request::Kind::behind : Request::Kind::oldest;
    }
    page_ = {.kind = request.kind};
    check_invariants();
    return request;
}

std::vector<std::uint64_t> ResultCursor::next_in_window() {
    std::vector<std::uint64_t> numbers;
    for (page_end_ = page_after_; numbers.size() < broker::result_page_max;) {
        if (page_end_ == window_end_) window_.insert(++window_end_);
        numbers.push_back(page_end_ = *window_.upper_bound(page_end_));
    }
    return numbers;
}

std::optional<std::vector<client::JobResult>> ResultCursor::accept(client::ResultPage page) {
    counts_ = std::move(page.counts);
    if (!rules_.is_named && has_uncounted_jobs()) {
        begin_new_ticket();
        return std::nullopt;
    }
    if (!collected_earlier_) collected_earlier_ = sent_ > 0 ? 0 : counts_.collected;
    while (!window_.empty() && *window_.begin() <= counts_.collected) {  // by another reader
        window_.erase(window_.begin());
        window_.insert(++window_end_);
        skip_through(*window_.begin() - 1);
    }
    if (page_.kind == Request::Kind::oldest) {
        through_ = counts_.collected;
        page_.through = page.through;
        page_.lost = page.through - std::min(page.through, through_ + page.results.size());
    }
    auto results = select(std::move(page.results));
    was_page_empty_ = results.empty();
    check_invariants();
    return results;
}

/// Returns the results that are due: each is new, may be printed, and overtakes none that it must
/// follow. Only a list of jobs is answered with gaps for unfinished jobs; other gaps are losses.
std::vector<client::JobResult> ResultCursor::select(std::vector<client::JobResult> results) const {
    const bool ends_at_gap = window_.empty() && page_.kind == Request::Kind::listed;
    std::vector<client::JobResult> due;
    for (auto& result : results) {
        const auto last = due.empty() ? through_ : due.back().job;
        if (result.job > printable_ || (ends_at_gap && result.job > last + 1)) break;
        if (result.job > last && (window_.empty() || window_.contains(result.job)))
            due.push_back(std::move(result));
    }
    return due;
}

/// A reader that finds all results collected closes an unnamed ticket. If its sender has more
/// input, the next job makes a new ticket, whose jobs count from 1 again.
void ResultCursor::begin_new_ticket() {
    closed_jobs_ = sent_ - counts_.jobs;
    through_ = unacknowledged_ = page_after_ = page_end_ = window_end_ = 0;
    window_.clear();
    for (auto& one : unread_) one.through = 0;
    check_invariants();
}

void ResultCursor::note_printed(std::uint64_t job, std::uint64_t output_end) {
    CMQ_CHECK(job > through_);
    CMQ_CHECK(job <= printable_);
    if (!window_.empty()) {
        CMQ_CHECK(window_.contains(job));
        window_.erase(job);
        window_.insert(++window_end_);
    }
    through_ = window_.empty() ? job : *window_.begin() - 1;
    ++printed_;
    ++page_.printed;
    if (!rules_.is_named || rules_.awaits_reader) unread_.push_back({output_end, through_});
    check_invariants();
}

std::uint64_t ResultCursor::end_page() {
    if (page_.lost > 0) skip_through(std::max(through_, page_.through));
    lost_ += page_.lost;
    if (rules_.is_unordered && window_.empty()) window_.insert(window_end_ = through_ + 1);
    check_invariants();
    return page_.lost;
}

bool ResultCursor::look_ahead() {
    is_waiting_ = std::max(through_, counts_.collected) < std::min(counts_.jobs, printable_);
    const bool goes_on = rules_.is_unordered && move_in_window();
    check_invariants();
    return goes_on || page_.printed == broker::result_page_max;
}

/// Moves through the window while the counts show finished jobs that are not printed. Those that
/// finish meanwhile may be in an earlier part, so they wait for the next round.
bool ResultCursor::move_in_window() {
    if (page_after_ == 0) finished_before_ = counts_.finished;
    const bool goes_on = finished_before_ > window_end_ - window_.size() &&
                         page_end_ < std::min(counts_.jobs, printable_);
    if (!goes_on || page_.printed == 0) page_after_ = goes_on ? page_end_ : 0;
    return goes_on;
}

void ResultCursor::skip_through(std::uint64_t job) {
    (unread_.empty() ? unacknowledged_ : unread_.back().through) = through_ = job;
}

void ResultCursor::note_read(std::uint64_t bytes) {
    for (; !unread_.empty() && unread_.front().end <= bytes; unread_.pop_front())
        unacknowledged_ = unread_.front().through;
    check_invariants();
}

void ResultCursor::check_invariants() const {
    CMQ_CHECK(closed_jobs_ <= sent_);
    CMQ_CHECK(unread_.size() <= printed_);
    // No result is deleted before those of all earlier jobs have been printed and read.
    CMQ_CHECK(unacknowledged_ <= (unread_.empty() ? through_ : unread_.front().through));
    if (!unread_.empty()) CMQ_CHECK(unread_.back().through <= through_);
    CMQ_CHECK(page_after_ <= page_end_);
    CMQ_CHECK(page_end_ <= window_end_);
    if (window_.empty()) return;
    CMQ_CHECK(rules_.is_unordered);
    CMQ_CHECK(*window_.begin() == through_ + 1);
    CMQ_CHECK(*window_.rbegin() == window_end_);
}

}  // namespace cmq::cmd
