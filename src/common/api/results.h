// api/results.h: jobs, which are messages that were sent under a ticket, and how they end.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::broker {

/// A ticket identifies a batch of jobs. An unnamed ticket is 32 random hex digits in lower case.
inline constexpr std::size_t ticket_digits = 32;
constexpr bool is_ticket(std::string_view text) {
    return text.size() == ticket_digits &&
           text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

/// The longest name of a ticket. A named ticket keeps its inputs and results until it is deleted.
/// Since version 17.
inline constexpr std::size_t ticket_name_bytes_max = 64;
constexpr bool is_ticket_name(std::string_view text) {
    constexpr std::string_view allowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    return text.size() <= ticket_name_bytes_max && text.find_first_not_of("_.-") == 0 &&
           text.find_first_not_of(allowed) == std::string_view::npos && !is_ticket(text);
}

/// How a job ended. The numbers are stored, except `gone`: a pending job that is not in its queue.
enum class JobOutcome : std::uint8_t { pending, succeeded, failed, cancelled, moved, gone };
inline constexpr auto job_outcome_names = std::to_array<std::string_view>(
    {"pending", "succeeded", "failed", "cancelled", "moved", "gone"});

struct JobRun {
    std::int64_t status = 0;
    std::int64_t duration = 0;  // ms
    bool is_cut = false;        // The output was truncated, since it exceeded the message size.
    bool is_open = false;  // A leftover process still had the output pipe open. Since version 17.
};

struct JobResult {
    std::uint64_t sequence = 0;  // the job's position in its queue
    std::string body_start{};    // the start of the job's body, which names the job for people
    std::uint32_t attempts_max = 0;
    JobOutcome outcome = JobOutcome::pending;
    std::uint32_t attempts = 0;
    std::string reason{};         // why the last attempt failed
    std::optional<JobRun> run{};  // nothing: no worker reported on the last attempt
    // Since version 17:
    std::uint64_t line = 0, digest = 0;  // input line number and body hash; only in a named ticket
    std::uint32_t redeliveries_max = 0, redeliveries = 0;
    bool is_cancelled = false;  // The job was cancelled while it ran, so it is not retried.
    bool lacks_output = false;  // the quota had no room for the output and errors of `run`
    // Since version 18:
    bool is_counted_failure = false;  // The job is counted in TicketCounts::failed.
    bool is_redriven = false;
    std::string dead_letters{};  // the queue that got the job's latest dead letter; empty: none
    std::optional<std::uint64_t> dead_letter{};  // its sequence number in `dead_letters`, if known
};

/// The totals over all jobs of one ticket (a batch of jobs).
struct TicketCounts {
    std::uint64_t jobs = 0;
    std::uint64_t finished = 0;   // jobs that have ended; may omit those with JobOutcome::gone
    std::uint64_t succeeded = 0;  // jobs that succeeded and whose output is complete
    std::uint64_t collected = 0;
    // Since version 17:
    std::string name{};
    std::string owner{};  // the creating key's original id (KeyDefinition::series); may be empty
    std::uint64_t bytes = 0;
    std::int64_t age = 0;      // seconds
    bool is_complete = false;  // the input of a named ticket has ended
    // Since version 18:
    std::uint64_t halt_after = 0;  // the number of failed jobs that halts the ticket; 0: no limit
    /// Jobs counted since the ticket's last retry began. Truncated output counts as a failure.
    std::uint64_t failed = 0, cancelled = 0;
    bool is_halted = false;
    bool is_printed = false;  // A sender has printed all results since the last change.
    std::optional<std::int64_t> unchanged_for{};  // seconds; nothing before format version 18
    /// Whether any command has printed all results since the last change. Empty until format
    /// version 19 is in force.
    std::optional<bool> is_read{};
};

struct TicketList {
    std::vector<TicketCounts> tickets{};
    std::optional<std::uint64_t> next{};  // where the next page starts; nothing: this is the last
    bool can_halt = false;                // true since version 18
};

}  // namespace cmq::broker
