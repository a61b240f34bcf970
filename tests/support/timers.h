// support/timers.h: the timers of test clusters (man/cluster.md).
#pragma once

#include <map>
#include <string>

namespace cmq::support {

/// Returns the environment of a node in a test that plans no election. A busy machine then causes
/// none either, and the other waits are short. A leader that is killed would be missed for seconds.
inline std::map<std::string, std::string> steady_timers() {
    return {{"CMQ_ELECTION_TIMEOUT", "2s"}, {"CMQ_TIMER_SPEEDUP", "10"}};
}

}  // namespace cmq::support
