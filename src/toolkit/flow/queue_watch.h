// flow/queue_watch.h: reads what is undeleted in a queue at the start and all that arrives later,
// even if a consumer deletes it at once (engine/serve/watches.h). A broker that cannot do that is
// sampled.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "flow/observing.h"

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

private:
    Result<client::Watched> fetch();
    Result<bool> deliver(const client::Watched& page, const TakePeeked& take) const;

    client::Client& client_;
    std::string queue_;
    client::WatchOptions options_;
    std::optional<client::Watched> first_page_;  // came with the start, and is not read yet
    bool is_sampling_ = false;
    bool has_failed_ = false;  // the last request
};

}  // namespace cmq::cmd
