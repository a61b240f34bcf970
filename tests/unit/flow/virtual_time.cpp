#include "tests/unit/flow/virtual_time.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <thread>
#include <utility>
#include <vector>

namespace cmq::flow_test {

using namespace std::chrono_literals;

class VirtualTime::VirtualThread final : public Thread {
public:
    VirtualThread(VirtualTime& time, std::function<void()> work)
        : time_(time), task_(time.tasks_.emplace_back()), thread_([this, own = std::move(work)] {
              time_.await_turn(task_);
              own();
              task_.has_ended = true;
              time_.resume(time_.pick_next());
          }) {}
    ~VirtualThread() override {
        time_.await([this] { return task_.has_ended; });
        thread_.join();
    }

private:
    VirtualTime& time_;
    Task& task_;
    std::thread thread_;
};

Stamp VirtualTime::wall() const {
    return stamp_of(1'700'000'000'000) + std::chrono::floor<std::chrono::milliseconds>(elapsed());
}

std::unique_ptr<cmd::Scheduler::Thread> VirtualTime::start(std::function<void()> work) {
    return std::make_unique<VirtualThread>(*this, std::move(work));
}

void VirtualTime::wait(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
                       Steady end) {
    const auto& notices = notices_[&changed];
    lock.unlock();
    await([&notices, before = notices] { return notices != before; }, end);
    lock.lock();
}

bool VirtualTime::await(const std::function<bool()>& is_done, Steady end) {
    auto& self = *running_;
    self.is_done = &is_done;
    self.end = end;
    if (auto& next = pick_next(); &next != &self) {
        resume(next);
        await_turn(self);
    }
    self.is_done = nullptr;
    return is_done();
}

void VirtualTime::pass(Duration time) {
    await([] { return false; }, now_ + time);
}

void VirtualTime::preempt() {
    if (one_in(4)) pass(up_to(10ms));
}

VirtualTime::Task& VirtualTime::pick_next() {
    while (true) {
        if (++steps_ > 5'000'000) give_up("the threads never end");
        while (!events_.empty() && events_.begin()->first <= now_)
            events_.extract(events_.begin()).mapped()();
        auto soonest = events_.empty() ? Steady::max() : events_.begin()->first;
        std::vector<Task*> ready;
        for (auto& task : tasks_) {
            if (task.has_ended) continue;
            if (task.end <= now_ || (task.is_done && (*task.is_done)())) ready.push_back(&task);
            soonest = std::min(soonest, task.end);
        }
        if (!ready.empty()) return *ready[random_() % ready.size()];
        if (soonest == Steady::max()) give_up("all threads wait for each other");
        now_ = std::max(now_, soonest);
    }
}

void VirtualTime::resume(Task& task) {
    const std::lock_guard lock(mutex_);
    running_ = &task;
    task.resumed.notify_one();
}

void VirtualTime::await_turn(Task& task) {
    std::unique_lock lock(mutex_);
    task.resumed.wait(lock, [&] { return running_ == &task; });
}

/// Threads that are stuck cannot be unwound, so the process ends.
void VirtualTime::give_up(const char* why) const {
    std::cerr << "SEED=" << seed_ << ": " << why << '\n';
    std::abort();
}

void VirtualSignal::raise_after(Duration delay) {
    time_.after(delay, [this] {
        raised_at_ = time_.steady();
        repeat();
    });
}

void VirtualSignal::repeat() {
    if (on_signal) on_signal();
    time_.after(50ms, [this] { repeat(); });
}

bool VirtualSignal::happened() const {
    time_.preempt();
    return is_raised();
}

bool VirtualSignal::is_urgent() const { return is_raised() && time_.steady() >= raised_at_ + 1s; }

bool VirtualSignal::wait_for(std::chrono::milliseconds duration) const {
    return time_.await([this] { return is_raised(); }, time_.steady() + duration);
}

}  // namespace cmq::flow_test
