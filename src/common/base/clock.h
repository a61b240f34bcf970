// base/clock.h: the sources of time and of random numbers.
#pragma once

#include <chrono>
#include <string>

#include "base/ids.h"

namespace cmq {

using Steady = std::chrono::steady_clock::time_point;

/// Passed in where time is needed; the simulator passes its own.
class Clock {
public:
    virtual ~Clock() = default;
    virtual Stamp wall() const = 0;     // may jump
    virtual Steady steady() const = 0;  // never goes back; stands still while the machine sleeps
    /// Never goes back, and includes the time that the machine sleeps.
    virtual std::chrono::nanoseconds uptime() const { return steady().time_since_epoch(); }
};

/// The clocks of the operating system.
class SystemClock final : public Clock {
public:
    Stamp wall() const override;
    Steady steady() const override;
    std::chrono::nanoseconds uptime() const override;
};

/// `count` bytes from the kernel's generator; good enough for keys.
std::string random_bytes(std::size_t count);
std::uint64_t random_number();

}  // namespace cmq
