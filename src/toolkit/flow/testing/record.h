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
    std::optional<Time> quiet_period{}, lease_grace{};  // nothing: the default
    std::vector<std::string> ignored{};
};

/// The broker at one moment between `asked` and `answered`, in real time since the command began.
/// The watches are read after `activity`, so they have all that an idle broker has produced.
struct Observation {
    Time asked{}, answered{};
    broker::Activity activity{};
    std::set<std::string> scheduled{};       // the queues that have a schedule
    std::set<std::string> only_scheduled{};  // those of them that hold no other messages
    std::set<std::uint32_t> running{};       // the consumers that are known to run their jobs
};

struct Entry {
    Entry(const expect::Expectation& its, Time latest)
        : expectation(its), judge(its), queue(its.queue), deadline(latest) {}
    /// Whether a message can still change its verdict, or its report.
    bool is_listening() const;
    /// Whether its "ok" will say how many messages were found.
    bool is_counting() const { return health && !is_decided; }
    bool has_failed() const { return judge.verdict_so_far() == expect::Judge::Verdict::failed; }

    expect::Expectation expectation;
    expect::Judge judge;
    std::string queue;          // for a topic, the temporary subscription
    Status health;              // why it cannot be judged
    Time deadline;              // the sum of `advance` up to this entry; 0: it has none
    Time needed{0};             // when the last message arrived that it needs, in the broker's time
    std::optional<Time> began;  // its own turn
    std::set<std::string> schedules;  // those after whose runs it got a message
    bool is_decided = false, listens_to_end = false;
};

/// The times are real.
struct Lease {
    Time began{};
    Time renewed{};  // by a receive or an extension
    Time touched{};  // also when its consumer ended or extended another lease of the queue
    Time length{};   // from `renewed`
    Time due_in{};
    std::uint64_t extensions = 0;
    std::uint32_t consumer = 0;
    bool is_running = false;
    bool has_run_out = false;  // It would have ended, had the clock not been held.
};

/// The steps that lead to one verdict: on one entry, or in strict mode on all.
struct Turn {
    std::optional<std::size_t> entry{};
    Time advance{}, advanced{};  // the broker's time
    Time within{}, quiet_period{}, shortest{}, busy_limit{};
    Time began{};
    Time rested{};  // by a step; without strict mode, also by an idle broker
    Time active{};
    Time sound{};                      // nothing had failed yet
    std::uint64_t progress = 0;        // a change means that the broker was not idle
    bool has_stepped = true;           // in the last round; the start counts
    bool has_waited_out = false;       // `within` has ended once
    bool runs_schedules_only = false;  // since the last quiet period
    bool was_too_busy = false, has_ended_at_warning = false;
    expect::Judge::Verdict verdict = expect::Judge::Verdict::open;  // on `entry`
};

struct Record {
    Record(const std::vector<expect::Expectation>& expectations, Settings its);

    /// Offers a message of its queue to an entry. Returns whether it is one that the entry needs.
    bool add_arrival(std::size_t index, const client::PeekedMessage& message, Time now);
    /// Returns whether a lease has ended since the last observation.
    bool add_observation(Observation observation);
    /// Keeps only the first warning of a `kind` about `name`.
    void warn(const std::string& kind, const std::string& name, const std::string& text);
    void warn_of_unreceived();

    bool is_ignored(const std::string& name) const;  // also all names of other namespaces
    /// Whether messages may stay in the queue even if no entry names it.
    bool is_exempt(const std::string& queue) const;
    /// Returns the items that must be gone when a test ends.
    broker::Activity unfinished() const;
    /// Returns the ready messages that a consumer has yet to process.
    broker::Activity unreceived() const;
    /// Returns the drops, refusals and late uses of leases that fail a strict test.
    std::vector<broker::Incident> faults() const;
    std::vector<broker::Incident> undecided() const;
    Time lease_grace() const { return settings.lease_grace.value_or(std::chrono::seconds{3}); }

    Settings settings;
    std::vector<Entry> entries;
    std::set<std::string> ignored, named, ending_empty;  // `named` is without ends_empty
    Time advanced{0};                                    // the broker's time
    Turn turn;
    Observation last;
    std::uint64_t arrivals = 0;
    /// By queue and label: where an unexpected one came from; empty if an entry has needed it.
    std::map<std::string, std::map<std::string, std::string>> dead_letters;
    std::map<std::pair<std::string, std::uint64_t>, Lease> leases;  // by queue and number
    std::set<std::string> past_grace;   // the queues in which a step has passed an untouched lease
    std::set<std::string> unscheduled;  // the queues that at some step held more than a schedule's
    std::set<std::string> fired;        // the schedules that the last step has reached
    std::set<std::string> ever_fired;   // the schedules that any step has reached
    std::set<std::string> hints;        // those that a failure has shown
    std::map<std::string, std::string> warnings;  // by kind and name
    bool has_abandoned = false;                   // a message, again and again

private:
    void add_incidents();
    bool add_leases();

    struct Counted {
        broker::Incident incident{};
        std::uint64_t before = 0;  // its count at the first observation
    };
    std::map<std::string, Counted> incidents_;
    bool has_observed_ = false;
};

/// Returns what a report calls the message: its id, and the source of a dead letter.
std::string message_name(const client::PeekedMessage& message);
/// Returns the name, a blank, and the number that tells apart the copies of one publish.
std::string message_label(const client::PeekedMessage& message);

}  // namespace cmq::cmd::testing
