// broker/apply/withholding.h: reserves a failed message for the worker best suited to retry it.
//
// Workers are ranked by their recent failures (api/consumers.h). Those that have not tried the
// message come first, unless they fail every job. A receive lists the other active workers, and the
// message is withheld from it only if one of them ranks strictly higher, so workers never wait for
// each other. The leader limits how long a message is withheld, by listing the recent failures.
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

/// Chooses the ready messages that `receive` may take. Skips failed messages reserved for a worker
/// more likely to succeed, and messages that an exceeded byte quota blocks. Changes nothing.
MessageChoice choose_messages(Core& core, Queue& queue, const Receive& receive);

/// Records that `worker` has just received the message `held`.
void note_worker(Held& held, WorkerId worker);

}  // namespace cmq::broker
