// protocol/tcp.h: the broker's side of CMQ's TCP protocol (wire/packets.h): packets to commands,
// replies to packets. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/excerpts.h"
#include "protocol/http_actions.h"
#include "wire/packets.h"

namespace cmq::protocol::tcp {

Decoded<Introduction> read_introduction(const Packet& packet);
/// errors  those of the HTTP API.
Decoded<Call> decode(const Packet& packet, broker::Namespace space);
/// Returns the queue or topic that a request names; empty: none.
std::string_view target_of(const Packet& packet);

struct EncodedReply {
    std::string text;
    Excerpts excerpts{};  // long bodies
};

// Replies.
EncodedReply encode(const Packet& asked, const broker::Answer& answer);
std::string encode_error(const Packet& asked, const WireError& error);
std::string encode_error(const Packet& asked, int result, std::string_view message);
std::string encode_done(const Packet& asked);  // success, without a result
/// Encodes the reply to command::action, which states the format in force.
std::string encode_answer(const Packet& asked, std::string_view json, broker::FormatVersion format);

/// Asks a producer what became of a message that it sent in a transaction.
std::string check_back(std::string_view queue, broker::MessageId id);

}  // namespace cmq::protocol::tcp
