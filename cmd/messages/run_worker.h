// cmd/messages/run_worker.h: the worker of `cmq run`, a `cmq receive` in a process of its own.
//
// It cannot share the sender's process, because an Interrupt and the output monitor exist once.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <vector>

#include "base/descriptor.h"
#include "base/result.h"
#include "cli/interrupt.h"
#include "flow/process/child.h"

namespace cmq::cmd {

/// If the worker ends by itself, this process gets SIGTERM, so that the sender waits no longer.
class RunWorker {
public:
    enum class Stop : std::uint8_t { after_jobs, at_once };

    /// `words` follow the name of the program. `interrupt` outlives this.
    RunWorker(std::vector<std::string> words, const Interrupt& interrupt);
    RunWorker(const RunWorker&) = delete;
    RunWorker& operator=(const RunWorker&) = delete;
    ~RunWorker();

    /// Does nothing if the worker has been started.
    void start();
    /// Waits until the worker has gone. Fails if it had ended by itself, or could not start.
    Status stop(Stop how);

private:
    Status supervise();
    void end(PolledChild& worker) const;

    std::vector<std::string> words_;
    const Interrupt& interrupt_;
    Descriptor stopping_;  // an eventfd
    std::atomic<Stop> how_ = Stop::at_once;
    std::atomic<bool> is_stopping_ = false;
    Status ended_;
    std::thread supervisor_;
};

}  // namespace cmq::cmd
