// flow/inspect/emptiness.h: the rule by which a queue is empty, for `--until-empty` and `cmq wait`.
//
// A queue is empty if no message is ready, in flight or waiting for a retry. Messages that were
// sent with a delay do not count, and neither do the messages behind them in a FIFO group.
#pragma once

#include <chrono>
#include <cstdint>
#include <ostream>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/client.h"

namespace cmq::cmd {

struct QueueStatus {
    client::QueueDetails details{};
    bool is_empty = false;
};

/// Fetches the queue's details, and decides whether it is empty. Up to `held` messages in flight
/// are the caller's own, and do not count. Errors from the broker are returned unchanged.
Result<QueueStatus> queue_status(client::Client& client, const std::string& queue,
                                 std::uint64_t held = 0);

/// Returns a notice about the delayed messages that an "empty" queue still has; empty if none.
std::string left_behind(const client::QueueDetails& details, const std::string& queue);

/// How long a queue may make no progress before a waiting CLI command looks for the cause.
inline constexpr std::chrono::seconds stall_time{5};

struct StallCause {
    std::string text{};  // empty if no cause is found or access is denied
    /// Changes when the cause is worth printing again. For a job that keeps running, that is each
    /// time that its duration has doubled, and when its worker's liveness changes.
    std::string identity{};
};

/// Returns why queue `name` makes no progress, and names the job that has run longest.
StallCause cause_of_stall(client::Client& client, const std::string& name);

/// Waits until all `queues` are empty at the same time. If one makes no progress, prints the cause
/// to `notices`. errors  timed_out: a queue is not empty at `deadline`; any broker error, with
/// advice added.
Status await_empty(client::Client& client, const std::vector<std::string>& queues, Steady deadline,
                   std::ostream& notices);

}  // namespace cmq::cmd
