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

/// Detects visibility timeouts that Lambda handlers set on their own messages, by asking the broker
/// through the caller's client. Thread-safe.
class OwnTimeouts {
public:
    explicit OwnTimeouts(std::string queue) : queue_(std::move(queue)) {}

    void watch(const client::Message& message);
    void forget(const std::string& handle);
    /// Returns the time left of a visibility timeout that the Lambda handler set on its message.
    /// Returns nothing if it set none, or if the broker does not find the message.
    std::optional<std::chrono::seconds> left(client::Client& client, const std::string& handle);

    /// Returns the time left of a visibility timeout that the Lambda handler set on its message.
    /// Returns nothing if there is none or it ends soon; the caller must then renew the lease.
    std::optional<std::chrono::seconds> before_renewal(client::Client& client,
                                                       const std::string& handle);
    /// Reads the new end of the lease from the broker. The response to the renewal is not enough,
    /// because a test may have stopped the broker's clock.
    void after_renewal(client::Client& client, const std::string& handle) { left(client, handle); }

private:
    struct Watched {
        std::string id;
        std::uint64_t copy = 0, receives = 0;
        /// The message's age when our lease ends; unknown during a renewal. Unlike a timestamp, an
        /// age stays valid when a test moves or stops the broker's clock.
        std::optional<Stamp::duration> age_at_end;
    };

    const std::string queue_;
    std::mutex mutex_;
    std::map<std::string, Watched> watched_;  // by receipt handle
};

}  // namespace cmq::cmd::receiving
