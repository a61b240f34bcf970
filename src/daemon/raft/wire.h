// raft/wire.h: messages as bytes.
//
//     u8 version | u8 kind | from | to | term | body
//
// Numbers are varints (base/bytes.h). Flags share one byte; a reader ignores unknown bits. The body
// of an append is previous, previous term, commit, round, count, then for each entry: term (the
// difference to the one before), u8 kind, u64 chain, length; then all payloads, back to back. The
// indexes follow from `previous`.
#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"
#include "raft/messages.h"

namespace cmq::raft {

/// Returns pieces to be sent one after the other: first the head, then the payloads of the entries,
/// which are shared, not copied.
std::vector<Blob> encode(const Message& message);

/// errors  corrupt: not a message of this version, or longer or shorter than it says.
Result<Message> decode_message(std::string_view bytes);

}  // namespace cmq::raft
