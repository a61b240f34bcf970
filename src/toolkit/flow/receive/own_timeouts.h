// flow/receive/own_timeouts.h: notices when a Lambda handler changes its message's visibility
// timeout, so that renewing or releasing the message does not overwrite that timeout.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "client/client.h"

namespace cmq::cmd::receiving {

/// Queries the broker to detect whether a Lambda handler has changed the visibility timeout of its
/// message. Thread-safe.
class OwnTimeouts {
public:
    explicit OwnTimeouts(std::string queue) : queue_(std::move(queue)) {}

    void watch(const client::Message& message);
    void forget(const std::string& handle);
    /// Returns the time left of a visibility timeout that the Lambda handler set on its message.
    /// Returns nothing if it set none, or if the broker does not find the message.
    std::optional<std::chrono::seconds> left(client::Client& client, const std::string& handle);

    /// If the Lambda handler set its own visibility timeout, returns the time remaining. Returns
    /// nothing if the lease needs renewal: the handler set no timeout, or that timeout ends soon.
    std::optional<std::chrono::seconds> before_renewal(client::Client& client,
                                                       const std::string& handle);
    /// Looks up the renewed lease's expiry, against which later changes are detected. It is stored
    /// as a message age, which unlike a timestamp stays valid if a test stops the broker's clock.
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
