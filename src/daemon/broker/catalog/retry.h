// broker/catalog/retry.h: when a message is pushed again after its endpoint did not take it.
//
// A pure function, so that the node that pushes, tests and a reader of the manual agree.
// Source: the CMQ API, section "HTTP push".
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>
#include "api/message.h"

namespace cmq::broker {

inline constexpr unsigned backoff_retries = 3;

/// How long to wait after attempt `attempt` (from 1) with `message` failed; nothing: that was the
/// last one.
///
///     backoff            3 more, each after 10 to 20 s: messages that failed together spread out
///     exponential_decay  after 1, 2, 4 ... 512 s, and then each 512 s until the message expires
std::optional<std::chrono::milliseconds> retry_after(Retry strategy, unsigned attempt,
                                                     MessageId message, QueueId subscription);

/// The same for a queue of another cluster, which is tried until it is back: 1, 2, 4, 8, 10, 10 s.
std::chrono::milliseconds stream_retry_after(unsigned attempt);

/// The same for a subscription's `retry_delays`, which list the seconds after each attempt:
/// "0,5,20,end".
std::optional<std::chrono::milliseconds> listed_retry_after(std::string_view delays,
                                                            unsigned attempt);
inline constexpr std::int64_t listed_delay_max = 3'600;  // s
/// Returns the number of attempts in such a list; for an empty one, that of `backoff`.
std::int64_t listed_attempts(std::string_view delays);

/// Returns the longest pause between two attempts.
std::chrono::milliseconds longest_pause(Protocol protocol, Retry strategy);

}  // namespace cmq::broker
