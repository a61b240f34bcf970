// engine/serve/shorten.h: what has to be taken out of an answer: messages whose bodies are damaged,
// and more bytes than one answer may have. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/reply.h"

namespace cmq::engine {

/// Takes all messages that follow the first damaged one out of a receive, for a queue that keeps an
/// order. Any of them may be in its group, whose name is part of the body.
///
/// returns   their handles: they are to be given back.
std::vector<std::uint64_t> end_at_damage(broker::Answer& answer);

/// Takes messages with damaged bodies out of a receive, and returns them.
std::vector<broker::Delivery> take_damaged(broker::Answer& answer);

/// Takes the last messages out of an answer that has all its bodies, until these are no more than
/// broker::answer_bytes_max; the first message stays. A peek says where to go on.
///
/// returns   handles of receives that were taken out: they are to be given back.
std::vector<std::uint64_t> shorten(broker::Answer& answer);

}  // namespace cmq::engine
