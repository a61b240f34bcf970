// api/results.h: the results of jobs. A job is a message whose sender collects a worker's output.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cmq::broker {

/// The length of a generated ticket (the id of a batch of jobs), in random lower-case hex digits.
inline constexpr std::size_t ticket_digits = 32;
constexpr bool is_ticket(std::string_view text) {
    return text.size() == ticket_digits &&
           text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

/// The longest name that a user can give a ticket (a batch of jobs). A named ticket keeps its
/// inputs and results until it is deleted. Since format version 17.
inline constexpr std::size_t ticket_name_bytes_max = 64;
constexpr bool is_ticket_name(std::string_view text) {
    constexpr std::string_view allowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
    return text.size() <= ticket_name_bytes_max && text.find_first_not_of("_.-") == 0 &&
           text.find_first_not_of(allowed) == std::string_view::npos && !is_ticket(text);
}

/// How a job ended. Values are stored on disk, except `gone` (a pending job's message vanished).
enum class JobOutcome : std::uint8_t { pending, succeeded, failed, cancelled, moved, gone };
inline constexpr auto job_outcome_names = std::to_array<std::string_view>(
    {"pending", "succeeded", "failed", "cancelled", "moved", "gone"});

struct JobRun {
    std::int64_t status = 0;
    std::int64_t duration = 0;  // in milliseconds
    bool is_cut = false;        // The job's output was truncated at the message size limit.
    /// A child process outlived the job and kept the job's output open. Since cluster format 17.
    bool is_open = false;
};

struct JobResult {
    std::uint64_t sequence = 0;  // the job's position in its queue
    std::string body_start{};    // the first bytes of the job's message, to label it in reports
    std::uint32_t attempts_max = 0;
    JobOutcome outcome = JobOutcome::pending;
    std::uint32_t attempts = 0;
    std::string reason{};         // why the last attempt failed
    std::optional<JobRun> run{};  // the worker's report on the last attempt, if it sent one
    // The remaining fields need cluster format version 17 or later.
    /// The job's line in the sender's input, and its body's hash; 0 if its batch has no name.
    std::uint64_t line = 0, digest = 0;
    std::uint32_t redeliveries_max = 0, redeliveries = 0;
    bool is_cancelled = false;  // The job was cancelled while it ran, so it is not retried.
    bool lacks_output = false;  // The job's stdout and stderr were dropped: the quota was full.
    // The remaining fields need format version 18 or later.
    bool is_counted_failure = false;  // The job is counted as failed in its job batch's totals.
    bool is_redriven = false;
    std::string dead_letters{};  // the dead-letter queue that the job last went to; empty: none
    std::optional<std::uint64_t> dead_letter{};  // sequence number of its dead letter, if known
};

/// The totals over all jobs of one ticket (a batch of jobs).
struct TicketCounts {
    std::uint64_t jobs = 0;
    std::uint64_t finished = 0;   // ended jobs; may omit those whose message expired or was purged
    std::uint64_t succeeded = 0;  // jobs that succeeded and whose output is complete
    std::uint64_t collected = 0;
    /// The name of this batch of jobs. This field and the following ones need format version 17.
    std::string name{};
    /// The access key that created this job batch (its original id, if rotated); may be empty.
    std::string owner{};
    std::uint64_t bytes = 0;
    std::int64_t age = 0;      // seconds since this batch of jobs was created
    bool is_complete = false;  // All jobs were submitted. Only for job batches that a user named.
    // The remaining fields need format version 18 or later.
    std::uint64_t halt_after = 0;  // The batch halts after this many failed jobs; 0: no limit.
    /// How many jobs of this batch failed or were cancelled. A job whose output was truncated
    /// counts as failed. Both counts restart when the user retries the batch.
    std::uint64_t failed = 0, cancelled = 0;
    bool is_halted = false;
    bool is_printed = false;  // The client that submitted the jobs has printed all their results.
    /// Seconds since the batch of jobs last changed.
    std::optional<std::int64_t> unchanged_for{};
    /// Whether the CLI has shown a user all results of this batch of jobs since the batch last
    /// changed. Empty until the cluster uses format version 19.
    std::optional<bool> is_read{};

    /// Returns whether the input and all jobs have ended. A halt ends the input.
    bool has_ended() const { return (is_complete || is_halted) && finished >= jobs; }
};

/// How far a job has come. `failed` stands for every end without success.
enum class JobState : std::uint8_t { waiting, begun, succeeded, failed };
inline constexpr std::string_view job_state_letters = "wbsf";

/// A page of a named ticket's jobs, by which a sender finds the lines that it has sent before.
struct JobDigests {
    std::uint64_t jobs = 0;              // of the whole ticket
    std::vector<std::string> digests{};  // JobResult::digest, in decimal
    std::string states{};                // one of job_state_letters for each digest
};

struct TicketList {
    std::vector<TicketCounts> tickets{};
    std::optional<std::uint64_t> next{};  // where the next page starts; nothing: this is the last
    bool can_halt = false;  // The broker can halt a batch after failed jobs (format version 18).
};

}  // namespace cmq::broker
