// flow/inspect/queue_watch.h: reads a queue's undeleted messages and all later arrivals, even those
// that a consumer deletes at once (engine/serve/watches.h).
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

/// Follows the messages that arrive in a queue, without receiving them.
class QueueWatch {
public:
    /// `client` must outlive the watch.
    QueueWatch(client::Client& client, std::string queue, client::WatchOptions options = {})
        : client_(client), queue_(std::move(queue)), options_(std::move(options)) {}

    /// Asks the broker to start buffering the queue's arrivals. Fails if the queue does not exist
    /// yet. If a later call succeeds, the watch covers all messages since the queue was created.
    Status start();
    /// Calls `take` for each unread message that arrived before this call. After `take` has
    /// returned false, only `close` may be called. Fails with `unavailable` if messages were
    /// missed, and passes on errors from the broker or `take`.
    Status read(const TakePeeked& take);
    /// Ends the watch, freeing the broker's buffer of arrivals without waiting for it to expire.
    void close();

    bool is_started() const { return !options_.cursor.empty(); }
    /// Returns the sequence number after the last message read.
    std::uint64_t position() const { return position_; }

private:
    Result<client::Watched> fetch();
    Result<bool> deliver(const client::Watched& page, const TakePeeked& take) const;

    client::Client& client_;
    std::string queue_;
    client::WatchOptions options_;
    std::optional<client::Watched> first_page_;  // fetched by `start`; not yet delivered by `read`
    std::uint64_t position_ = 0;
    bool has_failed_ = false;  // The last request to the broker failed.
};

/// Returns whether `subscription` is known to deliver to a queue in SNS's JSON envelope format.
bool delivers_envelopes(client::Client& client, std::string_view topic,
                        const client::SubscriptionName& subscription);
/// Returns the warning that `subscription` (TOPIC.NAME) delivered a body without an SNS envelope.
std::string bare_body_warning(const std::string& subscription, const std::string& queue);

/// Warns if a subscription delivers a message without the SNS JSON envelope that its queue expects.
/// Direct sends lack an envelope too, so the class compares two counts: deliveries and envelopes.
/// It works only on a development broker, and ignores errors so that it never fails a user's test.
class EnvelopeWatch {
public:
    /// `client` must outlive the watch. `ignored` names queues, topics and subscriptions to skip.
    EnvelopeWatch(client::Client& client, const std::vector<std::string>& ignored)
        : client_(client), ignored_(ignored.begin(), ignored.end()) {}

    void start();
    void poll();  // Reads new arrivals; call it often to keep the broker's buffers small.
    std::set<std::string> warnings();
    void close();

private:
    struct Target {
        QueueWatch watch;
        bool is_lost = false;
        std::uint64_t counted = 0;    // messages that have arrived since the queue's creation
        std::uint64_t delivered = 0;  // the broker's last count of topic deliveries to this queue
        /// How many messages have arrived with and without an SNS envelope since the last check.
        std::uint64_t envelopes = 0, bare = 0;
    };
    void read_all();
    void compare();

    client::Client& client_;
    std::set<std::string> ignored_, warnings_;
    bool is_on_ = false;
    Steady read_at_{};
    std::map<std::string, Target> targets_;  // by queue name
};

}  // namespace cmq::cmd
