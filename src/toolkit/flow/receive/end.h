// flow/receive/end.h: when a consumer stops asking for messages.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace cmq::cmd::receiving {

using Duration = std::chrono::milliseconds;
inline constexpr Duration forever = Duration::max();
inline constexpr std::uint64_t unlimited = UINT64_MAX;

/// A consumer ends at the first of these limits that it reaches.
struct End {
    std::uint64_t count = unlimited;  // of messages
    bool are_ready = false;           // So many were ready at the start, so a shortfall is news.
    bool is_one_batch = false;        // The first answer with messages is the last.
    std::optional<Duration> wait = forever;  // for the next message; nothing: the queue's setting
    std::optional<Duration> empty_for{};     // The queue has been empty for this long,
    std::optional<Duration> first_wait{};    // and a message has come or this time has passed.
    /// How long the broker may be away; nothing: until `wait` is over.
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

    /// Returns whether a message that fails may come again. With a count, it would take the place
    /// of another message.
    bool allows_retries() const { return count == unlimited; }
    /// Returns whether the queue decides how many messages come.
    bool is_stream() const { return count == unlimited || are_ready; }
    bool is_never() const { return count == unlimited && !empty_for; }
};

}  // namespace cmq::cmd::receiving
