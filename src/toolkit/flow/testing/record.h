// flow/testing/record.h: what has happened in one run of `cmq expect`.
//
//     broker --> Expecting --> Observation, arrivals --> Record --> step (step.h)
//                                                          +------> findings (findings.h)
//
// Only Expecting (expecting.h) reads a clock or asks the broker. An arrival is dated in the
// broker's time, which is how far the run has moved the clock. Real time only limits the waits.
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
    bool is_strict = false, fails_on_warning = false;
    std::optional<Time> quiet_period{}, lease_grace{};  // if unset, the defaults apply
    std::vector<std::string> ignored{};
};

/// The broker's state at one moment between `asked` and `answered`, in real time since the command
/// began. The queues are read after `activity`, so the test sees all output of an idle broker.
struct Observation {
    Time asked{}, answered{};
    broker::Activity activity{};
    std::set<std::string> scheduled{};       // the queues that a recurring schedule sends to
    std::set<std::string> only_scheduled{};  // queues whose messages all came from schedules
    std::set<std::uint32_t> running{};       // ids of consumers whose job is still running
};

/// The state of one expectation during a test.
struct Entry {
    Entry(const expect::Expectation& its, Time latest)
        : expectation(its), judge(its), queue(its.queue), deadline(latest) {}
    /// Returns whether a further message can still change the verdict or the report.
    bool is_listening() const;
    /// Returns whether arriving messages are still counted, for the total in the success report.
    bool is_counting() const { return health && !is_decided; }
    bool has_failed() const { return judge.verdict_so_far() == expect::Judge::Verdict::failed; }

    expect::Expectation expectation;
    expect::Judge judge;
    std::string queue;  // the queue to watch, or a topic's temporary subscription
    Status health;      // an error: the expectation cannot be judged
    /// How far the broker's clock may have moved by the end of this expectation; 0: not at all.
    Time deadline;
    Time needed{0};                   // how far the clock had moved at the last required message
    std::optional<Time> began;        // when the check of this expectation began, in real time
    std::set<std::string> schedules;  // schedules that fired just before a message arrived
    bool is_decided = false, listens_to_end = false;
};

/// A lease that a consumer holds, as the test has observed it. The times are real, not simulated.
struct Lease {
    Time began{};
    Time renewed{};  // when a receive or an extension last renewed the lease
    Time touched{};  // the last renewal, or the consumer's last use of a lease of this queue
    Time length{};   // the lease's duration, counted from its last renewal
    Time due_in{};
    std::uint64_t extensions = 0;
    std::uint32_t consumer = 0;
    bool is_running = false;
    bool has_run_out = false;  // The lease would have ended had the test not paused the clock.
};

/// The state of one check: the waits and the advances of the broker's clock that lead to the
/// verdict on one expectation, or in strict mode on all of them.
struct Turn {
    std::optional<std::size_t> entry{};
    Time advance{}, advanced{};  // how far the broker's clock may move, and has moved
    Time within{}, quiet_period{}, shortest{}, busy_limit{};
    Time began{};
    Time rested{};  // time of the last clock advance or, without --strict, of the last idle broker
    Time active{};  // when the broker was last seen busy
    Time sound{};   // the last moment at which no part of the test had failed
    std::uint64_t progress = 0;  // the broker's work counter as last seen; a change means activity
    bool has_stepped = true;  // The broker's clock has just advanced, or the check has just begun.
    bool has_waited_out = false;  // The expectation's time limit has expired at least once.
    /// Since the broker was last quiet, the clock has advanced only to fire recurring schedules.
    bool runs_schedules_only = false;
    bool was_too_busy = false, has_ended_at_warning = false;
    expect::Judge::Verdict verdict = expect::Judge::Verdict::open;
};

/// Everything that one run of `cmq expect` has observed and decided.
struct Record {
    Record(const std::vector<expect::Expectation>& expectations, Settings its);

    /// Offers a message to the expectation `index`. Returns whether the expectation needs it.
    bool add_arrival(std::size_t index, const client::PeekedMessage& message, Time now);
    /// Records the broker's state. Returns whether a lease has ended since the last observation.
    bool add_observation(Observation observation);
    /// Records a warning, unless there is already one of this `kind` about `name`.
    void warn(const std::string& kind, const std::string& name, const std::string& text);
    void warn_of_unreceived();

    bool is_ignored(const std::string& name) const;  // true also for other namespaces
    /// Returns whether messages may be left in `queue` even if no expectation names it.
    bool is_exempt(const std::string& queue) const;
    /// Returns the messages in the broker that count as left over if the test ends now.
    broker::Activity unfinished() const;
    /// Returns the ready messages that a consumer has yet to process.
    broker::Activity unreceived() const;
    /// Returns what fails a strict test: dropped messages, refused requests, expired leases used.
    std::vector<broker::Incident> faults() const;
    std::vector<broker::Incident> undecided() const;
    Time lease_grace() const { return settings.lease_grace.value_or(std::chrono::seconds{3}); }

    Settings settings;
    std::vector<Entry> entries;
    /// The queues that the test ignores, those that expectations name but that may keep messages,
    /// and those that must be empty at the end.
    std::set<std::string> ignored, named, ending_empty;
    Time advanced{0};  // how far this run has moved the broker's clock
    Turn turn;
    Observation last;
    std::uint64_t arrivals = 0;
    /// Each dead letter's source queue, by its present queue and its label; empty if expected.
    std::map<std::string, std::map<std::string, std::string>> dead_letters;
    std::map<std::pair<std::string, std::uint64_t>, Lease> leases;  // by queue, lease number
    std::set<std::string> past_grace;  // queues where advancing the clock expired an unused lease
    /// The queues that had messages not sent by a recurring schedule when the test moved the clock.
    std::set<std::string> unscheduled;
    std::set<std::string> fired;                  // schedules fired by the latest clock advance
    std::set<std::string> ever_fired;             // schedules fired by any clock advance so far
    std::set<std::string> hints;                  // hints already shown in a failure report
    std::map<std::string, std::string> warnings;  // warning texts, by kind and queue or topic
    bool has_abandoned = false;                   // A message was received often but never deleted.

private:
    void add_incidents();
    bool add_leases();

    struct Counted {
        broker::Incident incident{};
        std::uint64_t before = 0;  // the incident's count at the first observation
    };
    std::map<std::string, Counted> incidents_;
    bool has_observed_ = false;
};

/// Returns what a report calls the message: its id, and the source of a dead letter.
std::string message_name(const client::PeekedMessage& message);
/// Returns a unique label: message_name, a space, and which copy of a published message this is.
std::string message_label(const client::PeekedMessage& message);

}  // namespace cmq::cmd::testing
