// support/await.h: the one way in which tests poll for a condition that no event announces.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "tests/support/sanitized.h"

namespace cmq::support {

/// Only a failing test waits this long for anything, even with an unoptimized broker under load.
inline constexpr std::chrono::seconds wait_timeout{is_sanitized ? 300 : 180};

struct AwaitOptions {
    /// Returns what the message of a timeout adds, such as the last answer or a log.
    std::function<std::string()> seen = nullptr;
    std::chrono::seconds timeout = wait_timeout;
    /// Lower it to catch a state that passes quickly, or if each call does a part of the work.
    std::chrono::milliseconds pause_max{250};
};

/// While `await` calls its condition in this thread: the last program that failed unnoticed there.
inline thread_local std::optional<std::string> failed_while_polling;

/// Calls `holds` until it returns true, with pauses that grow with the time waited. Throws if a
/// call that began after the timeout returns false. `what` completes "timed out waiting for".
/// A call does not count if one of its programs has failed, and it has not read that ExitStatus.
inline void await(const std::string& what, const std::function<bool()>& holds,
                  const AwaitOptions& options = {}) {
    constexpr std::chrono::microseconds pause_min{200};
    constexpr int waited_per_pause = 4;
    const auto begin = std::chrono::steady_clock::now();
    std::chrono::nanoseconds waited{0};
    std::string failure;
    const auto is_met = [&] {
        struct Polling {
            std::optional<std::string> outer = std::exchange(failed_while_polling, "");
            ~Polling() { failed_while_polling = std::move(outer); }
        } const polling;
        const bool has_held = holds();
        failure = failed_while_polling.value_or("");
        return has_held && failure.empty();
    };
    while (!is_met()) {
        if (waited >= options.timeout)
            throw std::runtime_error("timed out waiting for " + what +
                                     (options.seen ? "; saw: " + options.seen() : "") +
                                     (failure.empty() ? "" : "; " + failure));
        std::this_thread::sleep_for(std::min<std::chrono::nanoseconds>(
            pause_min + waited / waited_per_pause, options.pause_max));
        waited = std::chrono::steady_clock::now() - begin;
    }
}

/// Like `await`, but a timeout fails the case and returns false. Use it where an exception must
/// not unwind: in other threads, and while the case keeps another thread blocked.
bool check_eventually(const std::string& what, const std::function<bool()>& holds,
                      const AwaitOptions& options = {});

}  // namespace cmq::support
