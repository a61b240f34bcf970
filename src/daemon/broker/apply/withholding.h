// broker/apply/withholding.h: keeps a message that has failed for the worker that suits it best.
//
// A worker that has not had the message suits it better than one that has, unless it is broken.
// Otherwise the better Standing decides. A message is withheld from a receive only if one of
// Receive::peers suits it strictly better, so workers never wait for each other. The leader
// limits that wait through Receive::just_failed.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/apply/core.h"

namespace cmq::broker {

/// Which ready messages a receive may take.
struct MessageChoice {
    std::optional<std::vector<std::uint64_t>> only{};  // sequences; nothing: all but `withheld`
    std::vector<Held*> withheld{};
};

/// Also applies the rule of `deliverable_beyond_quota`. Changes nothing.
MessageChoice choose_messages(Core& core, Queue& queue, const Receive& receive);

/// Adds to Held::workers of a message that has just been leased.
void note_worker(Held& held, WorkerId worker);

}  // namespace cmq::broker
