// launch/background.h: a command that goes on in the background once it is ready.
//
//     shell ──► cmq ──fork──► child: starts, ready, detaches ──► serves
//                └── waits ◄──────────────┘ exit status 0; or that of a child that failed
#pragma once

#include <filesystem>

#include "base/result.h"

namespace cmq::cmd {

class Background {
public:
    /// Returns in the child only. What it prints until it detaches still reaches the caller.
    /// Descriptors above 2 are closed, except `kept`. No thread may run yet.
    static Result<Background> begin(int kept);
    /// Leaves the terminal, and lets the caller's command end. Later output goes to `log`.
    Status detach(const std::filesystem::path& log) const;

private:
    explicit Background(int parent) : parent_(parent) {}
    int parent_;  // a pipe to the process that waits
};

}  // namespace cmq::cmd
