// flow/receive/missed_messages.h: finds the messages that a backlog has dropped at its limits
// before its only consumer could print them.
//
// Neither source of facts is enough alone. The broker's count of drops includes messages that were
// in flight, and are printed anyway. Sequences also jump without a loss: between FIFO groups, and
// after an answer was lost.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "client/client.h"

namespace cmq::cmd::receiving {

class MissedMessages {
public:
    /// The consumer of `queue` must have been there since the first message.
    explicit MissedMessages(std::string queue) : queue_(std::move(queue)) {}

    /// Notes that `message` is printed next. Returns the size of the gap before it.
    std::uint64_t before(const client::Message& message, client::Client& client);
    /// Returns how many more messages were missed, such as those after the last printed one.
    std::uint64_t at_end(client::Client& client);
    std::uint64_t total() const { return missed_; }

private:
    std::string queue_;
    std::uint64_t next_sequence_ = 0, printed_ = 0, missed_ = 0;
    std::uint64_t dropped_ = 0;  // as the broker last said
};

std::string gap_warning(std::uint64_t missed);

}  // namespace cmq::cmd::receiving
