#include "cmd/messages/run_worker.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <system_error>
#include <utility>

#include "base/clock.h"
#include "cli/errors.h"
#include "cli/temporary_broker.h"
#include "flow/jobs/job_output.h"

namespace cmq::cmd {

RunWorker::RunWorker(std::vector<std::string> words, const Interrupt& interrupt)
    : words_(std::move(words)), interrupt_(interrupt), stopping_(::eventfd(0, EFD_CLOEXEC)) {
    if (!stopping_.is_open())
        throw std::system_error(errno, std::generic_category(), "cannot watch the worker");
    words_.insert(words_.begin(), own_program());
}

RunWorker::~RunWorker() { (void)stop(Stop::at_once); }  // The command has its error already.

void RunWorker::start() {
    if (supervisor_.joinable()) return;
    supervisor_ = std::thread([this] {
        ended_ = supervise();
        if (!ended_) ::kill(::getpid(), SIGTERM);
    });
}

Status RunWorker::stop(Stop how) {
    if (!supervisor_.joinable()) return {};
    how_ = how;
    is_stopping_ = true;
    ::eventfd_write(stopping_.get(), 1);
    supervisor_.join();
    return ended_;
}

/// The worker prints only output that it could not store, which has no place among the results.
Status RunWorker::supervise() {
    const auto relay = [](std::string_view bytes) {
        return write_fully(STDERR_FILENO, bytes).has_value();
    };
    const auto worker = CMQ_TRY(start_child({.words = words_,
                                             .variables = {{part_of_run_variable, "1"}},
                                             .on_output = relay,
                                             .has_watchdog = true}));
    while (!is_stopping_) {
        const auto ended =
            worker->poll(stopping_.get(), SystemClock().steady() + std::chrono::hours{1});
        if (!ended) continue;
        if (!interrupt_.wait_for({}))
            return fail(ended->status() == exit_code::usage ? Code::invalid : Code::io,
                        "the worker " + ended->text());
        break;
    }
    end(*worker);
    return {};
}

void RunWorker::end(PolledChild& worker) const {
    const auto now = SystemClock().steady();
    // Ctrl-C has also reached the worker and its jobs, and a second signal would kill them.
    if (interrupt_.number() == SIGINT) worker.wait_until(now + Child::grace_default);
    worker.forward(SIGTERM);  // first, so that it blames no job for what follows
    while (how_ == Stop::after_jobs && !interrupt_.happened())
        if (worker.wait_until(SystemClock().steady() + std::chrono::milliseconds{100})) return;
    worker.stop();
}

}  // namespace cmq::cmd
