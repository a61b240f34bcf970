// cluster/join/lost_identity.h: `node.db` of a node that is not running, which may be damaged.
#pragma once

#include <optional>

#include "cluster/join/identity.h"

namespace cmq::cluster {

/// Returns nothing if there is none yet. Changes no file. errors  corrupt: it cannot be read.
Result<std::optional<Identity>> look_at_identity(store::Files& files,
                                                 const std::filesystem::path& data);
/// Replaces node.db, whatever state it is in.
Status restore_identity(store::Files& files, const std::filesystem::path& data,
                        const Identity& identity);

}  // namespace cmq::cluster
