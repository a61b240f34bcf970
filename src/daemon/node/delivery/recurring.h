// node/delivery/recurring.h: sends messages that recur (broker/catalog/schedules.h), on the leader.
//
// A run is missed if there was no leader, or none that could be reached, until the next run was
// due. It is logged and counted; so after an outage, only the latest run is sent. While this node
// leads without a break, no run is missed: if many are due at once, somebody has moved the clock.
// A run that a full queue, a rate or a suspension holds back waits as long, and is then missed.
// A schedule whose time zone the leader lacks shows that as its failure, and is tried at each look.
#pragma once

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <thread>

#include "base/clock.h"
#include "cluster/route/keyring.h"
#include "cluster/route/rate_limit.h"
#include "engine/engine.h"

namespace cmq::node {

/// To be destroyed before the engine and the router.
class Recurring {
public:
    /// interval  between two looks at what is due
    Recurring(engine::Engine& engine, const Clock& clock, const cluster::Keyring& keyring,
              cluster::RateLimit& rates, std::chrono::milliseconds interval);

private:
    void watch(const std::stop_token& stop);
    Stamp now() const;  // by the cluster's clocks, not this node's alone
    /// How time has passed since the last look.
    enum class Course { unknown, usual, set_back };
    void look(Course course);
    void run(const broker::ScheduleView& schedule, Stamp now, Course course);
    std::string_view charge(broker::Namespace space);
    void report(const broker::ScheduleView& schedule, const Result<Stamp>& next);
    void fail(const broker::ScheduleView& schedule, const Error& error);
    void tell(const broker::RunSchedule& command);

    engine::Engine& engine_;
    const Clock& clock_;
    const cluster::Keyring& keyring_;
    cluster::RateLimit& rates_;
    const std::chrono::milliseconds interval_;
    Stamp seen_ = Stamp::max();         // the time at the last look; max: another node led
    bool has_checked_plans_ = false;    // since this node became the leader
    std::set<std::uint64_t> failures_;  // schedules whose next run cannot be computed
    std::set<std::uint64_t> behind_;    // schedules with more missed runs than one look counts
    Steady steps_until_{};              // until then, another step of the clock is likely
    const std::shared_ptr<std::atomic<int>> unanswered_ = std::make_shared<std::atomic<int>>();
    std::mutex mutex_;
    std::condition_variable_any ends_;
    std::jthread thread_;
};

}  // namespace cmq::node
