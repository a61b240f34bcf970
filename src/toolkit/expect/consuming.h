// expect/consuming.h: deletes chosen messages of a queue, for `cmq expect --consume`.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "cli/interrupt.h"
#include "client/client.h"

namespace cmq::cmd {

/// Returns the state, such as "inflight", of each undeleted message, by its sequence number.
Result<std::map<std::uint64_t, std::string>> phases_of(client::Client& client,
                                                       const std::string& queue,
                                                       const std::set<std::uint64_t>& sequences);

/// Deletes the messages `ids` from the queue, and returns once all are gone, whoever deleted them.
/// Other messages stay as they were.
/// ids      message ids by sequence number
/// timeout  how long to wait for a message that another consumer has received
/// Fails with Code::exists if a message remains in the queue, or with a failed request's error.
Status consume(client::Client& client, const Interrupt& interrupt, const std::string& queue,
               const std::map<std::uint64_t, std::string>& ids, std::chrono::milliseconds timeout);

}  // namespace cmq::cmd
