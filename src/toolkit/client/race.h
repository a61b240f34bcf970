// client/race.h: finds another endpoint while a request waits for its connection.
//
// If the first endpoint is slow to connect, the others are probed, 250 ms apart. The first to
// answer replaces it, unless the request has been written by then. A probe carries neither
// credentials nor the request, so a request never goes to two nodes.
#pragma once

#include <chrono>
#include <future>
#include <optional>
#include <span>
#include <vector>

#include "client/connection.h"

namespace cmq::client {

inline constexpr std::chrono::milliseconds race_delay{250};

/// Probes a client's other endpoints while the connection to the first one is slow.
class Race {
public:
    /// If `all[first]` has not connected after `head_start`, probes the rest of `all` for a broker
    /// that answers sooner. Until `finish`, the caller must use only `all[first]`.
    Race(std::span<Connection> all, std::size_t first, std::chrono::milliseconds head_start);
    /// Stops testing alternative endpoints; call it once. If one answered while the preferred
    /// endpoint was still connecting, returns its index; the preferred one was then abandoned.
    std::optional<std::size_t> finish();

private:
    std::span<Connection> all_;
    std::promise<void> finished_;
    /// For each probed connection: its index in `all_`, and whether it was the first to answer.
    std::vector<std::pair<std::size_t, std::future<bool>>> rivals_;
};

}  // namespace cmq::client
