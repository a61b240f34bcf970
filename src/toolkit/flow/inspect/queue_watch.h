// flow/inspect/queue_watch.h: reads what is undeleted in a queue at the start and all that arrives
// later, even if a consumer deletes it at once (engine/serve/watches.h). A broker that cannot do
// that is sampled.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "flow/inspect/observing.h"

namespace cmq::cmd {

/// To be printed once if `is_sampling`.
inline constexpr std::string_view sampling_warning =
    "cmq: warning: this broker can only be sampled, so a message that is deleted between two polls "
    "is missed; upgrade all its nodes to see every message\n";

class QueueWatch {
public:
    /// `client` outlives this.
    QueueWatch(client::Client& client, std::string queue, client::WatchOptions options = {})
        : client_(client), queue_(std::move(queue)), options_(std::move(options)) {}

    /// Returns once the broker watches. If the queue does not exist, a later call may succeed; it
    /// then covers the queue from its creation. errors  of the broker, not explained.
    Status start();
    /// Calls `take` for each new message, up to those that arrived before this call. After `take`
    /// has returned false, only `close` may be called.
    /// errors  unavailable: messages were missed; of the broker, explained; those of `take`.
    Status read(const TakePeeked& take);
    /// Frees the broker's buffer, which would otherwise expire.
    void close();

    bool is_started() const { return is_sampling_ || !options_.cursor.empty(); }
    bool is_sampling() const { return is_sampling_; }
    /// The sequence that follows the last page; 0 if it samples.
    std::uint64_t position() const { return position_; }

private:
    Result<client::Watched> fetch();
    Result<bool> deliver(const client::Watched& page, const TakePeeked& take) const;

    client::Client& client_;
    std::string queue_;
    client::WatchOptions options_;
    std::optional<client::Watched> first_page_;  // came with the start, and is not read yet
    std::uint64_t position_ = 0;
    bool is_sampling_ = false;
    bool has_failed_ = false;  // the last request
};

/// Whether `subscription` of `topic` gives SNS envelopes to a queue; false if that is not known.
bool delivers_envelopes(client::Client& client, std::string_view topic,
                        const client::SubscriptionName& subscription);
/// The warning for such a subscription, named TOPIC.NAME, that has delivered a bare body.
std::string bare_body_warning(const std::string& subscription, const std::string& queue);

/// Watches the queues that get SNS envelopes on a development broker, to find bodies that were
/// published without one. A message does not say whether it was sent or published, so a bare body
/// counts only if the subscriptions have delivered more messages than envelopes have arrived.
///
/// This only leads to warnings, so it ignores errors: they must not change a verdict.
class EnvelopeWatch {
public:
    /// `client` outlives this. `ignored` has names of queues, topics and subscriptions.
    EnvelopeWatch(client::Client& client, const std::vector<std::string>& ignored)
        : client_(client), ignored_(ignored.begin(), ignored.end()) {}

    void start();
    void poll();  // Call it often, so that the broker's buffers stay small.
    std::set<std::string> warnings();
    void close();

private:
    struct Target {
        QueueWatch watch;
        bool is_lost = false;
        std::uint64_t counted = 0;              // arrivals since the queue's creation
        std::uint64_t delivered = 0;            // by its subscriptions, at the last comparison
        std::uint64_t envelopes = 0, bare = 0;  // arrivals since then
    };
    void read_all();
    void compare();

    client::Client& client_;
    std::set<std::string> ignored_, warnings_;
    bool is_on_ = false;
    Steady read_at_{};
    std::map<std::string, Target> targets_;  // by queue
};

}  // namespace cmq::cmd
