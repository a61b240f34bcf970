// broker/apply/withholding.h: reserves a failed message for the worker best suited to retry it.
//
// Workers are ranked by their recent failures (api/consumers.h). Those that have not tried the
// message come first, unless they fail every job. A worker is denied the message only if another
// active worker ranks strictly higher, so workers never wait for each other. The leader adds the
// active workers and the messages that just failed to each receive command. Older failures are no
// longer reserved, except for their last attempt.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Which ready messages a receive may take.
struct MessageChoice {
    std::optional<std::vector<std::uint64_t>> only{};  // if set, allows only these sequence numbers
    std::vector<Held*> withheld{};
};

/// Chooses the ready messages that `receive` may take; changes nothing. Skips a retry that is
/// reserved for a worker with fewer failures. If stored job results exceed the namespace's byte
/// quota, allows only the oldest message and the first unfinished job of each batch.
MessageChoice choose_messages(Core& core, Queue& queue, const Receive& receive);

/// Records that `worker` has just received the message `held`.
void note_worker(Held& held, WorkerId worker);

}  // namespace cmq::broker
