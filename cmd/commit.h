// cmd/commit.h: the commit that this program was built from, and whether it is optimized.
#pragma once

#include <string_view>

namespace cmq::cmd {

/// Returns the git commit of this build, or "unknown" for a build outside a git checkout.
std::string_view build_commit();

bool is_optimized();

/// The warning that speed-sensitive commands print in an unoptimized build.
inline constexpr std::string_view not_optimized =
    "this binary is not optimized; for full speed, run `make demo` in the source directory, then "
    "`sudo make install` or use build/release/cmq";

}  // namespace cmq::cmd
