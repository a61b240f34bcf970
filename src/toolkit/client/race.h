// client/race.h: finds another endpoint while a request waits for its connection.
//
//     first   connect ............... abandoned, unless the request is written by then
//     second      head start | probe ......
//     third                     250 ms | probe, answered: the winner
//
// The rivals get only an unsigned probe, so a request never goes to two nodes.
#pragma once

#include <chrono>
#include <future>
#include <optional>
#include <span>
#include <vector>

#include "client/connection.h"

namespace cmq::client {

inline constexpr std::chrono::milliseconds race_delay{250};

class Race {
public:
    /// Until `finish`, the caller uses only `all[first]`. If that is connected, nothing happens.
    Race(std::span<Connection> all, std::size_t first, std::chrono::milliseconds head_start);
    /// Must be called once, after the request. Returns the winner if the request was abandoned.
    std::optional<std::size_t> finish();

private:
    std::span<Connection> all_;
    std::promise<void> finished_;
    std::vector<std::pair<std::size_t, std::future<bool>>> rivals_;  // and whether each has won
};

}  // namespace cmq::client
