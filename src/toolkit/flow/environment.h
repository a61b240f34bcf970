// flow/environment.h: what consumers need beside a client: time, threads and the stop signal.
// Consumers reach the system only through these interfaces, so that tests can run them in virtual
// time and choose which thread goes next (tests/unit/flow).
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>

#include "base/clock.h"
#include "cli/interrupt.h"
#include "cli/progress.h"

namespace cmq::cmd {

/// A clock that also starts threads and lets them wait, so that tests can fake both. Thread-safe.
class Scheduler : public Clock {
public:
    class Thread {
    public:
        virtual ~Thread() = default;  // joins the thread
    };

    virtual std::unique_ptr<Thread> start(std::function<void()> work) = 0;
    virtual void pause(std::chrono::milliseconds time) = 0;
    /// Waits for `notify`, at most until `end` (Steady::max() for no limit). May wake spuriously.
    virtual void wait(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
                      Steady end) = 0;
    virtual void notify(std::condition_variable& changed) = 0;
};

Scheduler& system_scheduler();

/// A CLI command's scheduler, stop signal and progress display. All three must outlive this struct.
struct Environment {
    Scheduler& scheduler;
    const StopSignal& interrupt;
    Progress& progress;
};

}  // namespace cmq::cmd
