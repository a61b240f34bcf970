// chaos/faked_clock.h: the wall clock of a node, moved while it runs. Steady clocks go on as they
// do.
#pragma once

#include <chrono>
#include <filesystem>
#include <map>
#include <string>

#include "tests/chaos/nodes.h"

namespace cmq::chaos {

class FakedClock {
public:
    /// Skips the test case without a C compiler ($CC).
    explicit FakedClock(std::filesystem::path file);

    void move(std::chrono::hours from_ours) const;
    Place place() const;  // of a node that has this clock

private:
    std::filesystem::path file_;
    std::map<std::string, std::string> environment_;
};

}  // namespace cmq::chaos
