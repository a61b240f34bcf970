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

/// A sender chooses its ticket at random: 32 hexadecimal digits in lower case.
inline constexpr std::size_t ticket_digits = 32;
constexpr bool is_ticket(std::string_view text) {
    return text.size() == ticket_digits &&
           text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

/// A named ticket keeps its inputs and results until it is deleted. Since version 17.
inline constexpr std::size_t ticket_name_bytes_max = 64;
constexpr bool is_ticket_name(std::string_view text) {
    constexpr std::string_view allowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    return text.size() <= ticket_name_bytes_max && text.find_first_not_of("_.-") == 0 &&
           text.find_first_not_of(allowed) == std::string_view::npos && !is_ticket(text);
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
    // Since version 17:
    std::uint64_t line = 0, digest = 0;  // of the input; only in a named ticket
    std::uint32_t redeliveries_max = 0, redeliveries = 0;
    bool is_cancelled = false;  // while it ran, so it gets no further attempt
    bool lacks_output = false;  // the quota had no room for the output and errors of `run`
    // Since version 18:
    bool is_counted_failure = false;  // It was added to TicketCounts::failed.
    bool is_redriven = false;
    std::string dead_letters{};  // the queue to which its latest dead letter went; empty: none
    std::optional<std::uint64_t> dead_letter{};  // its sequence there; nothing: it is not known
};

/// Of all jobs of a ticket.
struct TicketCounts {
    std::uint64_t jobs = 0;
    std::uint64_t finished = 0;   // may lack those that are gone
    std::uint64_t succeeded = 0;  // with all their output
    std::uint64_t collected = 0;
    // Since version 17:
    std::string name{};
    std::string owner{};  // KeyDefinition::series of the key that made it; may be empty
    std::uint64_t bytes = 0;
    std::int64_t age = 0;      // s
    bool is_complete = false;  // the input of a named ticket has ended
    // Since version 18:
    std::uint64_t halt_after = 0;             // so many failures; 0: never
    std::uint64_t failed = 0, cancelled = 0;  // since the last retry began; cut output is a failure
    bool is_halted = false;
    bool is_printed = false;  // A sender has printed all results since the last change.
    std::optional<std::int64_t> unchanged_for{};  // s; nothing: version 18 is not in force
    /// Any command has printed all results since the last change; nothing: version 19 is not in
    /// force.
    std::optional<bool> is_read{};
};

struct TicketList {
    std::vector<TicketCounts> tickets{};
    std::optional<std::uint64_t> next{};  // ask again from here; nothing: that was all
    bool can_halt = false;                // true since version 18
};

}  // namespace cmq::broker
