// flow/send/job_matcher.h: pairs the lines of an input with the jobs of a named ticket, by content.
//
// The nth equal line is the nth equal job. A line without a job gets the ticket's next number. The
// results of those jobs can then be read as if the ticket had only them, in the order of the input.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/results.h"
#include "base/result.h"
#include "client/client.h"

namespace cmq::cmd {

class JobMatcher {
public:
    using State = broker::JobState;

    struct Job {
        std::uint64_t digest = 0;  // of what identifies the job; in a broker, XXH3 of the body
        std::uint32_t number = 0;
        State state{};
        bool is_matched = false;
    };

    /// Reads the digests of all jobs. A ticket that does not exist has none.
    static Result<std::vector<Job>> list_jobs(client::Ticket& ticket);
    explicit JobMatcher(std::vector<Job> jobs = {});

    /// Returns the first job with this digest that is not matched yet, and matches it; null: none.
    const Job* take(std::uint64_t digest);
    /// Returns whether `match` would find a job for this line.
    bool has_job_for(std::string_view body) const;
    /// Takes the next line of the input, and returns whether the ticket had a job for it.
    bool match(std::string_view body, std::uint64_t line);

    /// The number of jobs that the ticket had when it was loaded.
    std::uint64_t stored_jobs() const { return jobs_.size(); }
    /// These count or list the jobs that no line has matched so far, by their state at that time.
    std::uint64_t count_unmatched() const { return jobs_.size() - matched_; }
    std::uint64_t count_unmatched(State state) const;
    std::vector<std::uint64_t> list_unmatched(State state) const;
    /// Says how many of the input's `lines` had ended earlier, and what else the ticket has.
    std::string summary(std::uint64_t lines) const;
    std::string summary() const { return summary(lines_.size()); }

    /// Returns the results of the lines at these `positions`, from 1, whose jobs have ended. Each
    /// has its position as its job number. The counts are for the first `sent` lines.
    Result<client::ResultPage> read(client::Ticket& ticket,
                                    std::span<const std::uint64_t> positions,
                                    std::uint64_t sent) const;
    /// Gives a result from `read` its real job number, and its line in this input.
    void restore(client::JobResult& result) const;

private:
    struct Line {
        std::uint32_t job = 0, number = 0;
    };

    std::vector<Job> jobs_;  // by digest, then by number
    std::vector<Line> lines_;
    std::array<std::uint64_t, broker::job_state_letters.size()> unmatched_{};  // by state
    std::uint64_t matched_ = 0, matched_succeeded_ = 0, matched_failed_ = 0;
};

}  // namespace cmq::cmd
