// flow/inspect/observing.h: looks at messages without receiving them: those of a queue, and what is
// published to a topic.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/text.h"
#include "client/client.h"

namespace cmq::cmd {

inline constexpr std::uint32_t peeked_at_once = 100;

using TakePeeked = std::function<Result<bool>(const client::PeekedMessage& message)>;

/// Calls `take` for each message that is there, in order from sequence `next` on, until it returns
/// false. Afterwards `next` is where later ones begin.
/// phase   as in client::PeekOptions
/// errors  of the broker, explained; those of `take`
Status look_through(client::Client& client, const std::string& queue, const std::string& phase,
                    std::uint64_t& next, const TakePeeked& take);

/// The same for repeated calls. It stops before the queue's outboxes, whose sequences are higher
/// than those of all later messages.
Status sample_queue(client::Client& client, const std::string& queue, const std::string& phase,
                    std::uint64_t& next, const TakePeeked& take);

/// Returns the values of expect::origin_keys that the message has.
client::MessageAttributes origin_fields(const client::KnownMessage& message);

/// The --interval of commands that ask the broker again and again. errors  invalid.
Status check_interval(std::chrono::milliseconds interval);

/// A temporary subscription: it collects what is published from now on. The caller ends it; if it
/// is not renewed, the broker does.
class LiveSubscription {
public:
    /// `filter` has tags or binding keys. errors  of the broker, explained.
    static Result<LiveSubscription> begin(client::Client& client, const std::string& topic,
                                          client::SubscribeOptions filter,
                                          std::string_view prefix = broker::watcher_prefix);
    static bool is_name(std::string_view name) {
        return broker::is_watcher_name(name) ||
               (name.starts_with(broker::live_worker_prefix) &&
                parse_digits(name.substr(broker::live_worker_prefix.size())));
    }

    std::string queue() const { return topic_ + '.' + name_; }
    /// To be called often: renews it once a minute.
    void renew(client::Client& client);
    Status end(client::Client& client) const;

private:
    LiveSubscription(std::string topic, std::string name)
        : topic_(std::move(topic)), name_(std::move(name)) {}

    std::string topic_, name_;
    std::chrono::steady_clock::time_point renewed_ = std::chrono::steady_clock::now();
};

}  // namespace cmq::cmd
