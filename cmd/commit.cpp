// Compiled on its own, because CMQ_COMMIT changes with every commit. It needs the same -O
// option as the rest of the program.
#include "cmd/commit.h"

namespace cmq::cmd {

std::string_view build_commit() {
#ifdef CMQ_COMMIT
    constexpr const char* commit = CMQ_COMMIT;
    if (*commit != 0) return commit;
#endif
    return "unknown";
}

bool is_optimized() {
#ifdef __OPTIMIZE__
    return true;
#else
    return false;
#endif
}

}  // namespace cmq::cmd
