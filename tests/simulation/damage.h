// tests/simulation/damage.h: what `cmq verify` would say of a simulated disk.
#pragma once

#include <optional>
#include <string>

#include "api/format_version.h"
#include "engine/repair/repair.h"
#include "tests/support/disk.h"

namespace cmq::simulation {

/// The first damage, or nothing: all of it is sound. Leaves the disk alone.
std::optional<std::string> damage_on(const support::Disk& disk,
                                     broker::FormatVersion newest = broker::newest_format());

/// What `cmq repair --apply` does to the disk of node `self`. errors  corrupt: it is not sound
/// afterwards, or what was sound was changed; unavailable: the node must be replaced.
Result<engine::RepairPlan> repair(support::Disk& disk, raft::NodeId self = {1});

}  // namespace cmq::simulation
