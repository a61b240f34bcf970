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

/// Detects visibility timeouts that handlers set themselves, by asking the broker through the
/// caller's client. Thread-safe.
class OwnTimeouts {
public:
    explicit OwnTimeouts(std::string queue) : queue_(std::move(queue)) {}

    void watch(const client::Message& message);
    void forget(const std::string& handle);
    /// Returns what is left of a timeout that the handler has set. If the broker does not show the
    /// message, the lease counts as ours.
    std::optional<std::chrono::seconds> left(client::Client& client, const std::string& handle);

    /// Returns what is left of a timeout that the handler has set. Returns nothing if there is none
    /// or it is about to end; the caller must then renew the lease.
    std::optional<std::chrono::seconds> before_renewal(client::Client& client,
                                                       const std::string& handle);
    /// Reads the new end of the lease from the broker. If the broker's clock is frozen, the answer
    /// to the renewal does not tell it.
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
    std::map<std::string, Watched> watched_;  // by receipt handle
};

}  // namespace cmq::cmd::receiving
