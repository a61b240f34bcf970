// Threads in virtual time. Only one runs at a time; whenever it waits, a seeded generator picks the
// next, and the clock jumps ahead if none is ready. So a seed replays one interleaving exactly.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <random>

#include "flow/environment.h"

namespace cmq::flow_test {

using Duration = std::chrono::nanoseconds;

/// The thread that constructs it is the first of its threads.
class VirtualTime final : public cmd::Scheduler {
public:
    explicit VirtualTime(std::uint64_t seed) : seed_(seed), random_(seed) {}

    Stamp wall() const override;
    /// Never returns the same time twice, like a real clock with a fine resolution.
    Steady steady() const override { return now_ += Duration{1}; }
    Duration elapsed() const { return now_ - Steady{}; }

    std::unique_ptr<Thread> start(std::function<void()> work) override;
    void pause(std::chrono::milliseconds time) override { pass(time); }
    void wait(std::condition_variable& changed, std::unique_lock<std::mutex>& lock,
              Steady end) override;
    void notify(std::condition_variable& changed) override { ++notices_[&changed]; }

    /// Lets other threads and events run until `is_done`, which must not wait, or until `end`.
    /// Returns is_done().
    bool await(const std::function<bool()>& is_done, Steady end = Steady::max());
    void pass(Duration time);
    /// Lets `time` pass while no thread runs, as when a computer sleeps. Call it from an event.
    void suspend(Duration time) { now_ += time; }
    /// Sometimes stalls the calling thread for a moment, as a busy machine does.
    void preempt();
    /// `event` must not wait. Events of the same time happen in the order of these calls.
    void at(Steady time, std::function<void()> event) { events_.emplace(time, std::move(event)); }
    void after(Duration time, std::function<void()> event) { at(now_ + time, std::move(event)); }

    std::uint32_t below(std::uint32_t limit) {
        return static_cast<std::uint32_t>(random_() % limit);
    }
    bool one_in(std::uint32_t cases) { return below(cases) == 0; }
    Duration up_to(Duration most) { return most * below(1'001) / 1'000; }

private:
    struct Task {
        const std::function<bool()>* is_done = nullptr;  // null: only `end` wakes it
        Steady end{};
        bool has_ended = false;
        std::condition_variable resumed;
    };
    class VirtualThread;

    Task& pick_next();
    void resume(Task& task);
    void await_turn(Task& task);
    [[noreturn]] void give_up(const char* why) const;

    const std::uint64_t seed_;
    std::mt19937_64 random_;
    mutable Steady now_{};
    std::uint64_t steps_ = 0;
    std::multimap<Steady, std::function<void()>> events_;
    std::map<const std::condition_variable*, std::uint64_t> notices_;
    std::list<Task> tasks_ = std::list<Task>(1);
    std::mutex mutex_;  // of running_
    Task* running_ = &tasks_.front();
};

/// SIGINT at a chosen time. Each look at it may preempt the thread that looks.
class VirtualSignal final : public cmd::StopSignal {
public:
    explicit VirtualSignal(VirtualTime& time) : time_(time) {}

    void raise_after(Duration delay);
    bool is_raised() const { return raised_at_ != Steady::max(); }

    bool happened() const override;
    bool is_urgent() const override;
    bool wait_for(std::chrono::milliseconds duration) const override;

    std::function<void()> on_signal;  // called repeatedly, as cmd::Interrupt does

private:
    void repeat();

    VirtualTime& time_;
    Steady raised_at_ = Steady::max();
};

}  // namespace cmq::flow_test
