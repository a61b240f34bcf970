// client/retry.h: decides whether a request is retried, and tells the user why a command waits.
//
// One rule covers refusals and transport errors. Callers choose only how long to keep retrying.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "base/result.h"

namespace cmq::client {

/// What the CLI does next, given the outcome of a request to the broker.
enum class Next : std::uint8_t {
    done,
    skip,   // This message was refused; others may succeed.
    retry,  // The error may be transient.
    stop
};

/// What the caller knows, beside a request's outcome, that decides whether to retry it.
struct Situation {
    bool may_repeat = true;    // It does no harm if the request is executed twice.
    bool was_reached = true;   // The broker has answered before, so its address is right.
    bool awaits_nodes = true;  // Retry even if the request cannot succeed until a node returns.
    bool insists = false;      // The user gave --retry-for, so more kinds of error are retried.
};

/// Decides from a broker request's `outcome` whether to go on, skip the request, retry or stop.
Next next_after(const Status& outcome, Situation situation = {});
inline Next next_after(const Error& error, Situation situation = {}) {
    return next_after(Status(tl::unexpected(error)), situation);
}
/// Returns whether the same request may succeed later, or at another node.
inline bool may_pass(const Error& error) {
    return next_after(error, {.insists = true}) == Next::retry;
}
bool lacks_room(const Error& error);       // A queue, a quota or a disk is full.
bool is_rate_limited(const Error& error);  // A request rate limit was exceeded.

/// Returns the pause before the next attempt; pauses double from 50 to 400 ms.
std::chrono::milliseconds retry_pause(std::chrono::nanoseconds waited);

/// Tells the user why a CLI command is waiting. Each reason is printed only once. Thread-safe.
class RetryNotices {
public:
    explicit RetryNotices(std::function<void(const std::string&)> print) : say(std::move(print)) {}

    void waiting(const Error& why);
    void resumed();
    enum class Limit : std::uint8_t { none, retries, timeout };
    void give_up(Limit limit = Limit::retries) { reached_ = limit; }
    Limit reached() const { return reached_; }  // the limit that made the command stop retrying

    const std::function<void(const std::string&)> say;

private:
    std::mutex mutex_;
    std::set<std::string> outage_;  // the reasons reported since the broker last served a request
    /// The quota and rate-limit errors already reported; never cleared, because they recur often.
    std::set<std::string> limits_;
    std::atomic<Limit> reached_ = Limit::none;
};

}  // namespace cmq::client
