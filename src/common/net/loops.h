// net/loops.h: event loops, each on its own thread, and callbacks at a given time.
#pragma once

#include <chrono>
#include <functional>
#include <memory>

#include "base/clock.h"

namespace cmq::net {

/// Must outlive the servers and clients that run on them. The constructor raises the soft limit of
/// open files to the hard one.
class Loops {
public:
    explicit Loops(unsigned count);  // 1 or more
    ~Loops();                        // stop()

    void stop();  // ends the threads; pending work is dropped

    /// Runs `task` on the first loop's thread, after what was posted before it.
    void post(std::function<void()> task);
    /// On one of the loops, runs `task` there after all work that is ready; elsewhere, at once.
    void defer(std::function<void()> task);
    /// Runs `task` on each loop's thread; returns how many there are.
    std::size_t post_to_each(const std::function<void()>& task);
    void post_after(std::chrono::milliseconds pause, std::function<void()> task);

    struct Parts;
    Parts& parts() { return *parts_; }

private:
    std::unique_ptr<Parts> parts_;
};

/// Calls back once, at the earliest of the times that were set since the last call. Callers that
/// wait for a later time must set it again. Spurious calls are possible.
class Alarm {
public:
    Alarm(Loops& loops, std::function<void()> ring);
    ~Alarm();  // waits for a running callback; there are none afterwards

    /// Any thread. A time in the past: immediately, but not from within this call.
    void ring_at(Steady when);

private:
    struct Parts;
    std::shared_ptr<Parts> parts_;
};

}  // namespace cmq::net
