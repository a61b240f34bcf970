// base/mailbox.h: passes values from many threads to one, whose state then needs no lock.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <vector>

namespace cmq {

/// A queue of values for one thread. Bounded by its users (bytes in flight), not by itself.
template <class T>
class Mailbox {
public:
    void push(T value) {
        {
            const std::lock_guard lock(mutex_);
            inbox_.push_back(std::move(value));
            if (!asleep_) return;
        }
        wake_.notify_one();
    }

    bool is_empty() const {
        const std::lock_guard lock(mutex_);
        return inbox_.empty();
    }

    /// Moves all values to `out`, which is cleared first. If there are none, waits for one until
    /// `deadline`, or for ever without a deadline. Returns false if none came.
    bool take(std::vector<T>& out, std::optional<std::chrono::steady_clock::time_point> deadline) {
        out.clear();
        std::unique_lock lock(mutex_);
        if (inbox_.empty()) wait(lock, deadline);
        out.swap(inbox_);
        return !out.empty();
    }

private:
    void wait(std::unique_lock<std::mutex>& lock,
              std::optional<std::chrono::steady_clock::time_point> deadline) {
        asleep_ = true;
        const auto something = [this] { return !inbox_.empty(); };
        if (deadline) {
            wake_.wait_until(lock, *deadline, something);
        } else {
            wake_.wait(lock, something);
        }
        asleep_ = false;
    }

    mutable std::mutex mutex_;
    std::condition_variable wake_;
    std::vector<T> inbox_;
    bool asleep_ = false;
};

}  // namespace cmq
