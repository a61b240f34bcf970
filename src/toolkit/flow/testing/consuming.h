// flow/testing/consuming.h: deletes chosen messages of a queue, for `cmq expect --consume`.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "cli/interrupt.h"
#include "client/client.h"

namespace cmq::cmd {

/// Returns the phase of each of these messages that is not deleted, by sequence.
/// errors  of the broker, explained.
Result<std::map<std::uint64_t, std::string>> phases_of(client::Client& client,
                                                       const std::string& queue,
                                                       const std::set<std::uint64_t>& sequences);

/// Returns once none of these messages is left in the queue, whoever deleted it. Other messages
/// stay as they were.
/// ids      by sequence
/// timeout  how long to wait for a message that another consumer has received
/// errors   exists: a message could not be deleted; of the broker, explained.
Status consume(client::Client& client, const Interrupt& interrupt, const std::string& queue,
               const std::map<std::uint64_t, std::string>& ids, std::chrono::milliseconds timeout);

}  // namespace cmq::cmd
