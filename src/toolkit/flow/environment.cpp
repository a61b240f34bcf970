#include "flow/environment.h"

#include <poll.h>

#include <thread>
#include <utility>

namespace cmq::cmd {
namespace {

class SystemThread final : public Scheduler::Thread {
public:
    explicit SystemThread(std::function<void()> work) : thread_(std::move(work)) {}
    ~SystemThread() override { thread_.join(); }

private:
    std::thread thread_;
};

class SystemScheduler final : public Scheduler {
public:
    Stamp wall() const override { return clock_.wall(); }
    Steady steady() const override { return clock_.steady(); }
    std::chrono::nanoseconds uptime() const override { return clock_.uptime(); }

    std::unique_ptr<Thread> start(std::function<void()> work) override {
        return std::make_unique<SystemThread>(std::move(work));
    }
    void pause(std::chrono::milliseconds time) override {
        ::poll(nullptr, 0, static_cast<int>(time.count()));
    }
    void wait(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
              Steady end) override {
        if (end == Steady::max()) {
            changed.wait(lock);
        } else {
            changed.wait_until(lock, end);
        }
    }
    void notify(std::condition_variable& changed) override { changed.notify_one(); }

private:
    SystemClock clock_;
};

}  // namespace

Scheduler& system_scheduler() {
    static SystemScheduler scheduler;
    return scheduler;
}

}  // namespace cmq::cmd
