// base/temporary_file.h: room on disk for what may be too large for memory.
#pragma once

#include <string_view>

#include "base/descriptor.h"
#include "base/result.h"

namespace cmq {

/// Appends `bytes` to `file`. If that is not open, first creates it in $TMPDIR or /tmp, without a
/// name. Fails with `disk_full` or `io`, and names the directory.
Status append_to_temporary(Descriptor& file, std::string_view bytes);

}  // namespace cmq
