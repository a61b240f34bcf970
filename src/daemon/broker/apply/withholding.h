// broker/apply/withholding.h: reserves a failed message for the worker best suited to retry it.
//
// A worker that has not tried the message is better suited than one that has, unless the worker is
// broken. Otherwise the healthier worker (Standing) is better. A message is withheld from a receive
// only if another worker in Receive::peers is strictly better, so workers never wait for each
// other. The leader limits how long a message is withheld, through Receive::just_failed.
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

/// Chooses the ready messages that `receive` may take: none that another worker is better suited to
/// retry, and none that an exceeded byte quota blocks. Changes nothing.
MessageChoice choose_messages(Core& core, Queue& queue, const Receive& receive);

/// Records that `worker` has just received the message `held`.
void note_worker(Held& held, WorkerId worker);

}  // namespace cmq::broker
