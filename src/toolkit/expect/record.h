// expect/record.h: the data that one run of `cmq expect` collects about the broker and its
// messages. The test's next action (step.h) and its reports (findings.h) derive from this data.
//
// This code does no I/O and reads no clock. A message's arrival is dated in simulated time: how far
// the test had advanced the broker's clock. Real time only limits how long the test waits.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/activity.h"
#include "base/result.h"
#include "client/messages.h"
#include "expect/expectation.h"

namespace cmq::cmd::testing {

using Time = std::chrono::milliseconds;

struct Settings {
    bool is_strict = false;
    std::optional<bool> fails_on_warning{};
    std::optional<Time> quiet_period{}, lease_grace{};  // if unset, the defaults apply
    std::vector<std::string> ignored{};

    bool is_warning_fatal() const { return fails_on_warning.value_or(is_strict); }
};

/// A snapshot of the broker. `asked` and `answered` are real times since the test began. The queues
/// are read after each snapshot, so if the broker was idle, no message has been missed.
struct Observation {
    Time asked{}, answered{};
    broker::Activity activity{};
    std::set<std::string> scheduled{};       // the queues that a recurring schedule sends to
    std::set<std::string> only_scheduled{};  // queues whose messages all came from schedules
    std::set<std::uint32_t> running{};       // ids of consumers whose job is still running
};

/// The state of one assertion about a queue's messages during a test.
struct Entry {
    Entry(const expect::Expectation& its, Time latest)
        : expectation(its), judge(its), queue(its.queue), deadline(latest) {}
    /// Returns whether another message could change this assertion's result or its report.
    bool is_listening() const;
    /// Returns whether arrivals are still counted, so that a passed check can report their number.
    bool is_counting() const { return health && !is_decided; }
    bool has_failed() const { return judge.verdict_so_far() == expect::Judge::Verdict::failed; }

    expect::Expectation expectation;
    expect::Judge judge;
    std::string queue;  // the queue to watch; for a topic, a subscription that the test creates
    Status health;      // an error: the expectation cannot be judged
    /// The limit on how far the test advances the broker's clock for this assertion; 0: not at all.
    Time deadline;
    Time needed{0};  // how far the test had advanced the clock when the last match arrived
    std::optional<Time> began;        // the real time at which checking this assertion began
    std::set<std::string> schedules;  // schedules that may have sent the checked messages
    bool is_decided = false, listens_to_end = false;
};

/// A lease that a consumer holds, as the test has observed it. The times are real, not simulated.
struct Lease {
    Time began{};
    Time renewed{};  // when a receive or an extension last renewed the lease
    Time touched{};  // when this consumer last renewed or ended any lease in this queue
    Time length{};   // the lease's duration, counted from its last renewal
    Time due_in{};
    std::uint64_t extensions = 0;
    std::uint32_t consumer = 0;
    bool is_running = false;
    bool has_run_out = false;  // The lease would have ended had the test not paused the clock.
};

/// The state of `cmq expect` while it waits for one assertion to pass or fail, advancing the
/// broker's clock as needed. With --strict, a single Turn covers all assertions of the test.
struct Turn {
    std::optional<std::size_t> entry{};
    Time advance{}, advanced{};  // how far the broker's clock may move, and has moved
    Time within{}, quiet_period{}, shortest{}, busy_limit{};
    Time began{};
    Time rested{};  // when we last moved the clock or (unless --strict) saw an idle broker
    Time active{};  // when the broker was last seen busy
    Time sound{};   // the latest real time at which the test had no failure yet
    std::uint64_t progress = 0;   // the broker's work counter as last seen; a change means activity
    bool has_stepped = true;      // The clock just moved, so idle and busy times start anew.
    bool has_waited_out = false;  // The assertion's real-time limit has expired at least once.
    /// Only recurring schedules are due, so the test advances the clock without waiting in between.
    bool runs_schedules_only = false;
    bool was_too_busy = false, has_ended_at_warning = false;
    /// When the assertion was met, if it now only waits for the broker to be idle.
    std::optional<Time> met{};
    std::optional<std::uint64_t> progress_when_met{};  // the broker's work counter
    broker::Activity work{};                           // what keeps that wait from ending
    expect::Judge::Verdict verdict = expect::Judge::Verdict::open;
};

struct Record {
    Record(const std::vector<expect::Expectation>& expectations, Settings its);

    /// Prepares a message of `queue` for all assertions about that queue.
    expect::Arrival arrival_of(const std::string& queue, const client::PeekedMessage& message);
    /// Checks a message against assertion `index`. Returns whether it is an expected message.
    bool add_arrival(std::size_t index, const client::PeekedMessage& message,
                     const expect::Arrival& arrival, Time now);
    /// Records the broker's state. Returns whether a lease has ended since the last observation.
    bool add_observation(Observation observation);
    /// Records a warning, unless there is already one of this `kind` about `name`.
    void warn(const std::string& kind, const std::string& name, const std::string& text);
    void warn_of_unreceived();

    bool is_ignored(const std::string& name) const;  // true also for other namespaces
    /// Returns whether `queue` may hold messages when the test ends, even if no assertion names it.
    bool is_exempt(const std::string& queue) const;
    /// Returns the messages that would fail a --strict test by still being in their queues.
    broker::Activity unfinished() const;
    /// Returns the ready messages that a consumer has yet to process.
    broker::Activity unreceived() const;
    /// Returns the --strict failures: dropped messages, refused requests and uses of expired
    /// leases.
    std::vector<broker::Incident> faults() const;
    std::vector<broker::Incident> undecided() const;
    Time lease_grace() const { return settings.lease_grace.value_or(std::chrono::seconds{3}); }

    Settings settings;
    std::vector<Entry> entries;
    /// Sets of queues. `ignored`: not checked. `named`: checked, and messages may remain in them.
    /// `ending_empty`: checked, and must be empty at the end.
    std::set<std::string> ignored, named, ending_empty;
    /// Assertions that need all messages wait for an idle broker, without --strict or `advance`.
    bool awaits_idle = false;
    Time advanced{0};  // how far this run has moved the broker's clock
    Turn turn;
    Observation last;
    std::uint64_t arrivals = 0;
    /// Maps each dead-letter queue and message to the message's source queue. The source is empty
    /// if the test expected that dead letter.
    std::map<std::string, std::map<std::string, std::string>> dead_letters;
    std::map<std::pair<std::string, std::uint64_t>, Lease> leases;  // by queue, lease number
    std::set<std::string> past_grace;  // queues where the test let an idle consumer's lease expire
    /// The queues that held a message not sent by a schedule when the test advanced the clock.
    std::set<std::string> unscheduled;
    std::set<std::string> fired;                  // schedules fired by the latest clock advance
    std::set<std::string> ever_fired;             // schedules fired by any clock advance so far
    std::set<std::string> hints;                  // hints already shown in a failure report
    std::map<std::string, std::string> warnings;  // texts, keyed by "<warning type> <queue>"
    bool has_abandoned = false;                   // A message was received often but never deleted.

private:
    void add_incidents();
    bool add_leases();

    struct Counted {
        broker::Incident incident{};
        std::uint64_t before = 0;  // the event's count when the test began
    };
    std::map<std::string, Counted> incidents_;
    /// By queue and label: the number of each message that was seen.
    std::map<std::string, std::map<std::string, std::size_t>> numbers_;
    bool has_observed_ = false;
};

/// Returns the message's id for display; for a dead letter, "<id> from <source queue>".
std::string message_name(const client::PeekedMessage& message);
/// Returns a unique key for the message, even among copies of a published message that share an id.
std::string message_label(const client::PeekedMessage& message);

}  // namespace cmq::cmd::testing
