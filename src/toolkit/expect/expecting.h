// expect/expecting.h: checks expectations against a broker, for `cmq expect`.
//
// An expectation is an assertion about a queue's messages. Each queue is watched from the start of
// the test, and each message is checked against all assertions on its queue. Observations are kept
// in record.h's types; step.h decides when to wait and when to advance the broker's clock.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "cli/interrupt.h"
#include "expect/check_command.h"
#include "expect/expectation.h"
#include "expect/findings.h"
#include "flow/inspect/queue_watch.h"

namespace cmq::cmd {

/// Prints and collects every warning of `cmq expect`, so that --fail-on-warning sees them all.
class Warnings {
public:
    explicit Warnings(std::ostream& err) : err_(err) {}

    void add(const std::string& text);  // prints a warning, unless it is a repeat
    /// Adds each line of `lines` as a warning, without its "cmq: warning: " prefix.
    void add_lines(std::string_view lines);
    /// Returns the warnings as one failed test result, or nothing if there are none.
    std::optional<expect::Outcome> as_failure() const;

private:
    std::ostream& err_;
    std::vector<std::string> all_;
};

class Expecting {
public:
    /// `consume` deletes matching messages, so each can satisfy only one expectation. A message
    /// that is in flight or delayed cannot be deleted, so it does not count yet.
    enum class Mode : std::uint8_t { observe, consume };

    /// Starts watching the queues. An error is reported later, with the expectations it concerns.
    /// All references but `expectations` must outlive this object.
    Expecting(client::Client& client, const Interrupt& interrupt, std::ostream& notices,
              Warnings& warnings, const std::vector<expect::Expectation>& expectations, Mode mode,
              testing::Settings settings);

    bool watches_any() const;
    /// Fails with `invalid` if a --check could not tell when its messages are complete.
    Status require_settling() const;
    /// Reads new messages from the watched queues. Call it often, except while `check` is running.
    void poll();
    /// Waits for the verdict on the expectation with this index; call it for each in turn.
    /// An unmet expectation is a normal result; an error means that it could not be checked.
    Result<expect::Outcome> check(std::size_t index);
    /// With --strict, after `check`: returns the verdict on dropped messages, refused requests and
    /// leftover messages that no expectation covers. Returns nothing if `check` returned an error.
    std::optional<expect::Outcome> check_rest();
    /// After the last `check`: returns warnings about assertions that may have passed wrongly.
    std::vector<std::string> doubts();
    /// After `doubts`: runs the --check of assertion `index`, which is `met` in all other respects,
    /// and returns its final outcome. The command is stopped at `deadline`, or by a signal.
    Result<expect::Outcome> run_check(
        std::size_t index, expect::Outcome met,
        std::optional<std::chrono::steady_clock::time_point> deadline);
    /// Deletes the messages that satisfied assertion `index`. Fails with `exists` if one remains.
    Status consume(std::size_t index);
    /// Stops watching the queues and deletes the temporary subscriptions. Fails if one remains.
    Status close();

private:
    using Time = testing::Time;

    struct Case {
        std::optional<LiveSubscription> live;  // the temporary subscription, if a topic is checked
        /// Sequence numbers of the messages that --consume will delete, by unique message key.
        std::map<std::string, std::uint64_t> claimed;
        std::set<std::uint64_t> delayed;  // sequence numbers of matching but delayed messages
        CheckCommand command;
    };
    /// A matching message that --consume cannot delete yet, because it is in flight or delayed.
    struct Deferred {
        client::PeekedMessage message;
        std::size_t index = 0;  // the index of the expectation that the message matches
    };
    struct Source {
        QueueWatch watch;
        std::vector<std::size_t> cases;  // indexes of the queue's expectations, ascending
        Status health;
        std::vector<Deferred> deferred;
        std::uint64_t surplus = 0;  // messages read only for counting, after the checks ended
        bool is_cut = false;        // Reading stopped early, so message counts are lower bounds.
    };

    struct Scheduled {
        std::set<std::string> bodies{};
        /// The sequence number at which to resume looking for a message that no schedule sent.
        std::uint64_t checked = 0;
    };

    Time now() const;
    Status start(std::size_t index);
    bool can_await_idle();
    Status start_hold();
    void renew_hold();
    void keep_alive();
    Result<testing::Observation> observe();
    Status add_schedules(testing::Observation& seen);
    Result<bool> has_unscheduled(const std::string& queue, Scheduled& known);
    void add_running(testing::Observation& seen);
    Status run_turn(std::size_t index);
    Status move_clock(Time by, bool passes_leases);
    Status health_of(const testing::Entry& entry) const;
    Status poll(const std::string& queue, Source& source);
    Status retry_deferred(const std::string& queue, Source& source);
    void dispatch(Source& source, const client::PeekedMessage& message, std::size_t first_index);
    bool is_listening(const Source& source) const;
    bool is_counting(const Source& source) const;

    client::Client& client_;
    const Interrupt& interrupt_;
    std::ostream& notices_;
    Warnings& warnings_;
    Mode mode_;
    const std::chrono::steady_clock::time_point began_ = std::chrono::steady_clock::now();
    testing::Record record_;
    std::vector<Case> cases_;
    EnvelopeWatch envelopes_;
    std::map<std::string, Source> sources_;  // by queue
    /// The bodies that recurring schedules send, by target queue; unset until they are fetched.
    std::optional<std::map<std::string, Scheduled>> scheduled_;
    /// By consumer id: when we last tested whether it is processing a message, and the result.
    std::map<std::uint32_t, std::pair<Time, bool>> running_;
    /// When --strict last froze the broker's clock. The freeze lapses after 10 s unless renewed.
    std::optional<Time> held_;
    /// The status of the single pass in which --strict checks all assertions; unset before it runs.
    std::optional<Status> ended_;
};

}  // namespace cmq::cmd
