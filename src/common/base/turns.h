// base/turns.h: work on a shared state, brought by many threads and done by one of them at a time.
//
// A thread that brings work while no other is working does it itself, at once: on a virtual machine
// it takes 35 to 70 us to wake another thread. The state also has a thread of its own, for what
// becomes due and for work that arrives while another thread has the turn.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/clock.h"

namespace cmq {

/// Bounded by its users (bytes in flight), not by itself.
template <class T>
class Turns {
public:
    /// Any thread. Returns all work there is, `value` last: the caller has the turn, and must call
    /// `end`. Returns nothing if another thread has the turn: `value` is done after that.
    std::span<T> bring(T value) {
        const std::lock_guard lock(mutex_);
        inbox_.push_back(std::move(value));
        return taken_ ? std::span<T>() : take();
    }

    /// Any thread. Adds work without doing it, so that more can be added first. Returns true if no
    /// other thread will see to it: then the caller must call `resume` soon.
    template <class Value>
    [[nodiscard]] bool put_off(Value&& value) {
        const std::lock_guard lock(mutex_);
        inbox_.emplace_back(std::forward<Value>(value));
        return !taken_ && inbox_.size() == 1;
    }

    /// As `bring`, for work that was put off. Also returns nothing if that is done already.
    std::span<T> resume() {
        const std::lock_guard lock(mutex_);
        return taken_ || inbox_.empty() ? std::span<T>() : take();
    }

    /// Any thread. Adds work that takes too long for the caller, and wakes the state's own thread.
    void queue(T value) {
        {
            const std::lock_guard lock(mutex_);
            inbox_.push_back(std::move(value));
            if (taken_ || awaits_ == Steady::min()) return;
        }
        changed_.notify_one();
    }

    /// The state's own thread. Waits until there is work or something is due, and no other thread
    /// has the turn; then takes the turn. Empty: only something is due.
    std::span<T> await() {
        std::unique_lock lock(mutex_);
        while (taken_ || (inbox_.empty() && SystemClock().steady() < next_)) {
            awaits_ = taken_ ? Steady::max() : next_;
            if (awaits_ == Steady::max())
                changed_.wait(lock);
            else
                changed_.wait_until(lock, awaits_);
            awaits_ = Steady::min();
        }
        return take();
    }

    /// The thread that has the turn. Returns the work that arrived meanwhile. The span that it got
    /// before becomes invalid.
    std::span<T> more() {
        const std::lock_guard lock(mutex_);
        return take();
    }

    /// As `more`, but only if exactly one value arrived: doing it costs less than waking a thread.
    std::span<T> one_more() {
        const std::lock_guard lock(mutex_);
        return inbox_.size() == 1 ? take() : std::span<T>();
    }

    /// Ends the turn. `next`: when something becomes due, even if no work arrives; nothing: never.
    void end(std::optional<Steady> next) {
        {
            const std::lock_guard lock(mutex_);
            taken_ = false;
            next_ = next.value_or(Steady::max());
            if (awaits_ == Steady::min() || (inbox_.empty() && next_ >= awaits_)) return;
        }
        changed_.notify_one();
    }

private:
    std::span<T> take() {
        taken_ = true;
        work_.clear();
        work_.swap(inbox_);
        return work_;
    }

    std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<T> inbox_;
    std::vector<T> work_;  // what the thread that has the turn works on
    bool taken_ = false;
    Steady next_ = Steady::min();    // the first turn is due at once
    Steady awaits_ = Steady::min();  // the state's own thread sleeps until then; min: it is awake
};

}  // namespace cmq
