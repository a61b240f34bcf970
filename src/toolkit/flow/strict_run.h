// flow/strict_run.h: drives a development broker to the end of a test, for `cmq expect --strict`.
//
// The clock is held, and moves only in steps. Each round does the first of these that applies:
//
//     work is under way, or a lease was touched within the grace   wait; fail if that never ends
//     an input queue has ready messages                            wait, up to `within`
//     something is due in the rest of `advance`                    step to it
//     messages are missing, in flight or undecided                 wait, up to `within`
//     the `within` that was set for a `none` has not passed        wait
//     the broker has been idle for the quiet period                end
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/activity.h"
#include "client/client.h"
#include "expect/expectation.h"

namespace cmq::cmd {

struct Strictness {
    bool is_on = false;
    std::optional<std::chrono::milliseconds> quiet_period{}, lease_grace{};  // nothing: the default
    std::vector<std::string> ignored{};
};

/// Finds the messages that the programs under test have yet to process.
class Backlog {
public:
    Backlog(client::Client& client, const std::vector<expect::Expectation>& expectations,
            const std::vector<std::string>& ignored);

    void ignore(const std::string& name) { ignored_.insert(name); }
    bool is_ignored(const std::string& name) const;  // also all names of other namespaces
    Result<bool> has_schedule(const std::string& queue);
    /// Whether a queue that is not empty has a message that none of its schedules has sent.
    Result<bool> has_unscheduled(const std::string& queue);
    /// Returns the items that must be gone when a test ends.
    Result<broker::Activity> unfinished(const broker::Activity& activity);
    /// Returns those of them that only lack a consumer.
    Result<broker::Activity> unreceived(broker::Activity activity);

private:
    Result<bool> is_unfinished(const broker::ActivityItem& item);

    struct Scheduled {
        std::set<std::string> bodies{};
        std::uint64_t checked = 0;  // the undeleted messages before this sequence have such a body
    };

    client::Client& client_;
    std::set<std::string> ignored_, named_, ending_empty_;
    std::map<std::string, Scheduled> scheduled_;  // by queue
    bool knows_schedules_ = false;
};

class StrictRun {
public:
    using Duration = std::chrono::milliseconds;
    struct Watched {
        std::uint64_t arrivals = 0;
        bool needs_more = false, has_failed = false;  // some expectation
    };

    /// `client` and `backlog` outlive this.
    StrictRun(client::Client& client, Backlog& backlog,
              const std::vector<expect::Expectation>& expectations, const Strictness& strictness);

    /// Holds the clock. errors  invalid: not a development broker, or one that is too old.
    Status start();
    void renew();  // Call it often, or the hold lapses.
    Status release();
    /// Returns how long to pause before the next round; nothing: the run has ended.
    Result<std::optional<Duration>> next_round(const broker::Activity& activity, Watched watched);

    // After the end. The descriptions are indented lines, each after a line end.
    std::string left_in(const std::string& queue) const;
    std::string describe_faults() const;  // empty: there are none
    std::string describe_steps() const;

private:
    using Clock = std::chrono::steady_clock;
    enum class Next : std::uint8_t { wait, step, end };

    Status note_incidents(const broker::Activity& activity);
    bool is_busy(const broker::Activity& activity);
    Result<Next> when_idle(const broker::Activity& activity, Watched watched);
    Status step(const broker::Activity& activity);

    client::Client& client_;
    Backlog& backlog_;
    Duration quiet_period_, lease_grace_, within_{0}, advance_{0}, advanced_{0};
    Duration shortest_run_{0};
    Clock::time_point earliest_end_{};
    std::optional<Clock::time_point> renewed_;                  // nothing: the clock is not held
    Clock::time_point now_{}, stepped_{}, active_{}, sound_{};  // the latest such rounds
    std::uint64_t progress_ = 0;
    std::map<std::string, std::pair<std::uint64_t, Clock::time_point>> touched_;  // by queue
    bool has_waited_out_ = false;       // `within` has ended once
    bool runs_schedules_only_ = false;  // since the last quiet period
    bool has_passed_lease_ = false;
    std::map<std::string, std::uint64_t> incidents_before_;
    std::map<std::string, std::string> faults_;
    std::set<std::string> unscheduled_;  // queues for which has_unscheduled() held at some step
    std::string undecided_;              // describes the transactions that are pending
    broker::Activity left_;
};

}  // namespace cmq::cmd
