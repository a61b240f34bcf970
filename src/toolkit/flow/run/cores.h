// flow/run/cores.h: how many cores this process may use.
#pragma once

#include <cstdint>

namespace cmq::cmd {

/// Returns the cores of our CPU affinity, or fewer if a control group's quota says so; at least 1.
std::uint64_t usable_cores();

}  // namespace cmq::cmd
