#include "flow/send/job_matcher.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "api/errors.h"
#include "base/hash.h"
#include "base/text.h"

namespace cmq::cmd {

Result<std::vector<JobMatcher::Job>> JobMatcher::list_jobs(client::Ticket& ticket) {
    std::vector<Job> jobs;
    for (bool has_more = true; has_more;) {
        const auto page = ticket.digests_after(jobs.size());
        if (!page && api::is(page.error(), broker::Reason::ticket_missing))
            return std::vector<Job>();
        CMQ_TRY(page);
        if (jobs.empty()) jobs.reserve(page->jobs);
        for (std::size_t at = 0; at < page->digests.size(); ++at) {
            const auto digest = parse_digits(page->digests[at]);
            const auto state = at < page->states.size()
                                   ? broker::job_state_letters.find(page->states[at])
                                   : std::string_view::npos;
            if (!digest || state == std::string_view::npos)
                return fail(Code::corrupt, "the broker's list of jobs is malformed");
            jobs.push_back(
                {*digest, static_cast<std::uint32_t>(jobs.size() + 1), static_cast<State>(state)});
        }
        has_more = !page->digests.empty() && jobs.size() < page->jobs;
    }
    return jobs;
}

JobMatcher::JobMatcher(std::vector<Job> jobs) : jobs_(std::move(jobs)) {
    std::ranges::sort(jobs_, {}, [](const Job& job) { return std::tuple(job.digest, job.number); });
    for (const auto& job : jobs_) ++unmatched_.at(static_cast<std::size_t>(job.state));
}

const JobMatcher::Job* JobMatcher::take(std::uint64_t digest) {
    const auto equal = std::ranges::equal_range(jobs_, digest, {}, &Job::digest);
    const auto job = std::ranges::partition_point(equal, &Job::is_matched);
    if (job == equal.end()) return nullptr;
    job->is_matched = true;
    ++matched_;
    if (job->state == State::succeeded) ++matched_succeeded_;
    if (job->state == State::failed) ++matched_failed_;
    --unmatched_.at(static_cast<std::size_t>(job->state));
    return &*job;
}

bool JobMatcher::has_job_for(std::string_view body) const {
    const auto equal = std::ranges::equal_range(jobs_, xxh3(body), {}, &Job::digest);
    return !equal.empty() && !equal.back().is_matched;
}

bool JobMatcher::match(std::string_view body, std::uint64_t line) {
    const auto number = static_cast<std::uint32_t>(line > 0 ? line : lines_.size() + 1);
    const auto next = static_cast<std::uint32_t>(jobs_.size() + lines_.size() - matched_ + 1);
    const auto* job = take(xxh3(body));
    lines_.push_back({job != nullptr ? job->number : next, number});
    return job != nullptr;
}

std::uint64_t JobMatcher::count_unmatched(State state) const {
    return unmatched_.at(static_cast<std::size_t>(state));
}

std::vector<std::uint64_t> JobMatcher::list_unmatched(State state) const {
    std::vector<std::uint64_t> numbers;
    for (const auto& job : jobs_)
        if (!job.is_matched && job.state == state) numbers.push_back(job.number);
    std::ranges::sort(numbers);
    return numbers;
}

std::string JobMatcher::summary(std::uint64_t lines) const {
    auto text = std::to_string(matched_succeeded_) + " of " + counted(lines, "line");
    // The state `failed` includes the jobs that a halt has cancelled, which never ran.
    text += matched_failed_ == 0
                ? " had run earlier"
                : " had succeeded earlier, and " + std::to_string(matched_failed_) +
                      " had failed or been cancelled";
    if (count_unmatched() == 0) return text;
    const auto unfinished = count_unmatched(State::waiting) + count_unmatched(State::begun);
    return text + "; it has " + counted(count_unmatched(), "other job") + ", of which " +
           std::to_string(count_unmatched(State::failed)) + " did not succeed" +
           (unfinished > 0 ? ", and " + std::to_string(unfinished) + " did not end yet" : "");
}

Result<client::ResultPage> JobMatcher::read(client::Ticket& ticket,
                                            std::span<const std::uint64_t> positions,
                                            std::uint64_t sent) const {
    std::map<std::uint64_t, std::uint64_t> position_of;  // by job
    for (const auto position : positions)
        if (position <= sent) position_of.emplace(lines_.at(position - 1).job, position);
    std::vector<std::uint64_t> jobs;
    for (const auto& [job, position] : position_of) jobs.push_back(job);
    // An empty list would bring all results. Job 0 brings the counts, and the running jobs.
    auto page = CMQ_TRY(ticket.results_of(jobs.empty() ? std::vector<std::uint64_t>{0} : jobs));
    std::erase_if(page.results, [&](const auto& one) { return !position_of.contains(one.job); });
    for (auto& result : page.results) result.job = position_of.at(result.job);
    std::ranges::sort(page.results, {}, &client::JobResult::job);

    auto& counts = page.counts;
    const auto others_succeeded = count_unmatched(State::succeeded);
    const auto others_ended = others_succeeded + count_unmatched(State::failed);
    counts.jobs = sent;
    counts.finished = std::min(sent, counts.finished - std::min(counts.finished, others_ended));
    counts.succeeded =
        std::min(counts.finished, counts.succeeded - std::min(counts.succeeded, others_succeeded));
    counts.is_complete = counts.is_complete || !counts.is_halted;  // Others may still be sending.
    return page;
}

void JobMatcher::restore(client::JobResult& result) const {
    const auto& line = lines_.at(result.job - 1);
    result.job = line.job;
    result.line = line.number;
}

}  // namespace cmq::cmd
