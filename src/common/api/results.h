// api/results.h: jobs, which are messages that were sent under a ticket, and how they end.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cmq::broker {

/// A sender chooses its ticket at random: 32 hexadecimal digits in lower case.
inline constexpr std::size_t ticket_digits = 32;
constexpr bool is_ticket(std::string_view text) {
    return text.size() == ticket_digits &&
           text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

/// Values are stored, except `gone`: a job is gone if it is pending and its queue does not have it.
enum class JobOutcome : std::uint8_t { pending, succeeded, failed, cancelled, moved, gone };
inline constexpr auto job_outcome_names = std::to_array<std::string_view>(
    {"pending", "succeeded", "failed", "cancelled", "moved", "gone"});

struct JobRun {
    std::int64_t status = 0;
    std::int64_t duration = 0;  // ms
    bool is_cut = false;        // there was more output than a message holds
    bool is_open = false;       // a process still had the output pipe open; since format 17
};

struct JobResult {
    std::uint64_t sequence = 0;  // of the job in its queue
    std::string body_start{};    // names the job for people
    std::uint32_t attempts_max = 0;
    JobOutcome outcome = JobOutcome::pending;
    std::uint32_t attempts = 0;
    std::string reason{};         // why the last attempt failed
    std::optional<JobRun> run{};  // nothing: no worker reported on the last attempt
};

/// Of all jobs of a ticket.
struct TicketCounts {
    std::uint64_t jobs = 0;
    std::uint64_t finished = 0;   // may lack those that are gone
    std::uint64_t succeeded = 0;  // with all their output
    std::uint64_t collected = 0;
};

}  // namespace cmq::broker
