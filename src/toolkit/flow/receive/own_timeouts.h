// flow/receive/own_timeouts.h: notices a visibility timeout that a Lambda handler sets for its own
// message, so that a renewal or a release does not replace it.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "client/client.h"

namespace cmq::cmd::receiving {

/// Any thread. Each function asks the broker through the caller's client.
class OwnTimeouts {
public:
    explicit OwnTimeouts(std::string queue) : queue_(std::move(queue)) {}

    void watch(const client::Message& message);
    void forget(const std::string& handle);
    /// Returns what is left of a timeout that the handler has set. If the broker does not show the
    /// message, the lease counts as ours.
    std::optional<std::chrono::seconds> left(client::Client& client, const std::string& handle);

    /// Returns what is left of that timeout; nothing: it is about to end or not set, so renew.
    std::optional<std::chrono::seconds> before_renewal(client::Client& client,
                                                       const std::string& handle);
    /// Notes the new end of the lease. Under a frozen clock, the answer to a renewal does not tell
    /// it.
    void after_renewal(client::Client& client, const std::string& handle) { left(client, handle); }

private:
    struct Watched {
        std::string id;
        std::uint64_t copy = 0, receives = 0;
        /// Moving or freezing the broker's clock shifts all times of a message, so the end of our
        /// lease is kept as an age. It is unknown during a renewal.
        std::optional<Stamp::duration> age_at_end;
    };

    const std::string queue_;
    std::mutex mutex_;
    std::map<std::string, Watched> watched_;  // by handle
};

}  // namespace cmq::cmd::receiving
