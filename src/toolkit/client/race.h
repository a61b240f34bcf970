// client/race.h: finds another endpoint while a request waits for its connection.
//
//     first   connect ............... abandoned, unless the request is written by then
//     second      head start | probe ......
//     third                     250 ms | probe, answered: the winner
//
// The other endpoints get only an unsigned probe, so a request never goes to two nodes.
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
    /// Starts probing the other connections after `head_start`, unless `all[first]` is connected.
    /// Until `finish`, the caller must use only `all[first]`.
    Race(std::span<Connection> all, std::size_t first, std::chrono::milliseconds head_start);
    /// Stops probing; call it once, after the request. If the request's slow connection was
    /// abandoned, returns the index of the connection that answered its probe first.
    std::optional<std::size_t> finish();

private:
    std::span<Connection> all_;
    std::promise<void> finished_;
    /// For each probed connection: its index in `all_`, and whether it was the first to answer.
    std::vector<std::pair<std::size_t, std::future<bool>>> rivals_;
};

}  // namespace cmq::client
