// load/course.h: the state that senders and receivers of one load run share: the history, and when
// to stop. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "check/checker.h"
#include "load/load.h"
#include "load/wire.h"

namespace cmq::load {

class LoadCourse {
public:
    LoadCourse(const LoadOptions& options, std::uint32_t run, std::chrono::seconds lease);

    /// Starts the clock of the run; called before the first send or receive.
    void begin() { start_ = std::chrono::steady_clock::now(); }
    check::Moment now() const;  // since the run began
    Steady time_of(check::Moment moment) const { return start_ + moment; }
    std::uint32_t run() const { return run_; }
    std::chrono::milliseconds lease() const { return lease_; }

    bool verifies() const { return verify_; }  // false: events are dropped, and need not be made

    bool sending() const;  // false: it is over
    /// How many messages may be sent now, up to `wanted`; 0: sending is over.
    std::uint64_t take(std::uint64_t wanted);
    /// Whether receivers may send further polls.
    bool receiving() const;

    /// Adds an event to the history, if there is one. Deliveries go to `received`.
    template <class Event>
    void record(const Event& event) {
        if (!verify_) return;
        const std::lock_guard lock(checker_mutex_);
        checker_.add(event);
    }

    void acknowledged(std::uint64_t messages);
    void deleted(std::uint64_t messages);
    void received(const check::Received& event);
    /// A receive returned messages, each reported by `received`. May end the run.
    void received_some();
    /// A receive that was sent at `asked` found nothing. May end the run.
    void received_nothing(check::Moment asked);
    /// The outcome of a receive is unknown: it may have leased messages.
    void received_unknown() { raise_busy(); }
    /// A receive failed. Ends the run if none has succeeded for too long.
    void receive_failed(const Error& error);
    /// A request got no answer. Ends the run if none has got one for too long.
    void unanswered(const Error& error);
    void answered() { heard_at_ = now().count(); }
    /// Ends sending; receivers continue only if a verdict needs it.
    void end();
    /// Ends the run with an error.
    void give_up(Error error);
    /// Ends the run, because a receiver has got a message that no run has sent.
    void met_foreign(std::string handle);
    /// Returns the handles of those messages. Call it when all receivers have left.
    const std::vector<std::string>& foreign_handles() const { return foreign_handles_; }

    enum class Party { sender, receiver, connecting };  // the last: a line, before the run begins
    void join(Party party);
    void leave(Party party);
    /// Waits until all parties of this kind have left; calls `each_second` meanwhile.
    void wait_for(Party party, const std::function<void()>& each_second);

    /// Called when all senders have left. Silence before the planned end of sending counts as a
    /// gap.
    void sent_all();
    /// Lets the receivers empty the queue. They end when it stays empty for longer than a lease, or
    /// delivers for several leases only messages that it delivered before.
    void drain();
    bool drained() const { return !restless_; }

    Status failure() const;
    check::Verdict verdict();
    LoadProgress progress() const;
    check::Moment send_time() const { return check::Moment{sent_until_.load()}; }
    check::Moment longest_gap() const { return check::Moment{longest_gap_.load()}; }
    check::Moment last_deleted() const { return check::Moment{deleted_at_.load()}; }

private:
    void raise_busy();
    void served();

    using Moment64 = std::atomic<std::int64_t>;  // microseconds since the run began

    std::chrono::steady_clock::time_point start_;
    const std::uint32_t run_;
    const std::chrono::milliseconds lease_;
    const bool verify_;
    const std::chrono::seconds patience_;
    const std::optional<check::Moment> end_;
    const bool counted_;
    std::atomic<std::int64_t> tickets_;

    std::atomic<bool> senders_stop_ = false, receivers_stop_ = false, draining_ = false;
    std::atomic<bool> restless_ = false;
    std::atomic<std::uint64_t> acknowledged_ = 0, deleted_ = 0;
    Moment64 acknowledged_at_ = 0, sent_until_ = 0, longest_gap_ = 0, deleted_at_ = 0,
             heard_at_ = 0;
    // The latest successful receive; and the latest first delivery, start of draining, or return of
    // the broker after an outage.
    Moment64 served_at_ = 0, fresh_at_ = 0;
    Moment64 busy_at_ = 0;  // the latest message or unanswered receive, or the start of draining

    std::mutex checker_mutex_;
    check::Checker checker_;

    mutable std::mutex mutex_;
    std::condition_variable left_;
    std::array<unsigned, 3> present_{};
    std::optional<Error> failure_;
    std::vector<std::string> foreign_handles_;
};

}  // namespace cmq::load
