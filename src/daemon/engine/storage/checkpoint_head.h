// engine/storage/checkpoint_head.h: how the checkpoint's position is stored.
#pragma once

#include "engine/storage/checkpoint.h"

namespace cmq::engine {

// The position is not a row of the state. It has a name only because its CRC covers one.
inline constexpr RowName head_name{broker::Table{0}, {}};

/// errors  corrupt: not what was written.
Result<CheckpointHead> decoded_head(std::string_view stored, const std::filesystem::path& file);

}  // namespace cmq::engine
