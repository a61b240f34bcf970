// flow/receive/end.h: when a consumer stops asking for messages.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace cmq::cmd::receiving {

using Duration = std::chrono::milliseconds;
inline constexpr Duration forever = Duration::max();
inline constexpr std::uint64_t unlimited = UINT64_MAX;

/// The limits of a consumer's run. The consumer ends at the first limit that it reaches.
struct End {
    std::uint64_t count = unlimited;  // the most messages to receive
    /// True for --drain: `count` messages were ready at the start, and receiving fewer is reported.
    bool are_ready = false;
    /// The sequence of the first message that came after the start of a drain. If it is set, the
    /// drain takes all older messages, even beyond `count`.
    std::optional<std::uint64_t> newer_from{};
    bool is_one_batch = false;  // The consumer ends after the first batch of messages.
    /// How long to wait for the next message; if unset, the queue's long-poll setting applies.
    std::optional<Duration> wait = forever;
    std::optional<Duration> empty_for{};  // The run ends once the queue is empty for this long.
    /// How long to wait for a first message before an empty queue may end the run.
    std::optional<Duration> first_wait{};
    /// How long to tolerate an unreachable broker. If unset, the timeout for a message applies.
    std::optional<Duration> outage = std::chrono::seconds{30};

    static End after(std::uint64_t count, std::optional<Duration> wait) {
        End end{.count = count, .wait = wait};
        if (wait && *wait != forever) end.outage.reset();
        return end;
    }
    static End when_drained(std::uint64_t ready) {
        return {.count = ready, .are_ready = true, .wait = Duration{0}, .outage = Duration{5'000}};
    }
    static End when_empty(Duration empty_for, std::optional<Duration> first_wait = {}) {
        return {.empty_for = empty_for, .first_wait = first_wait};
    }
    static End never() { return {.outage = forever}; }

    /// Returns whether this consumer may receive a failed message again. A consumer with a message
    /// limit must not, because the retry would take the place of another message.
    bool allows_retries() const { return count == unlimited; }
    /// Returns whether the consumer runs without a message limit set by the user (--count).
    bool is_stream() const { return count == unlimited || are_ready; }
    bool is_never() const { return count == unlimited && !empty_for; }
};

}  // namespace cmq::cmd::receiving
