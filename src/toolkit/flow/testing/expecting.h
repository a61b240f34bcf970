// flow/testing/expecting.h: checks expectations against a broker, for `cmq expect`.
//
// Each queue has one watch, from the start of the command, and its messages go to all expectations
// of that queue as they are read. This class fills the record (record.h), and takes the steps that
// step.h decides on.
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
#include "expect/expectation.h"
#include "flow/inspect/queue_watch.h"
#include "flow/testing/findings.h"

namespace cmq::cmd {

/// Every warning of `cmq expect` goes through here, so that --fail-on-warning sees it.
class Warnings {
public:
    explicit Warnings(std::ostream& err) : err_(err) {}

    void add(const std::string& text);  // prints it, unless it is known
    /// Adds each line of a text that was written for the terminal.
    void add_lines(std::string_view lines);
    /// Returns the failure that the warnings make; nothing: there are none.
    std::optional<expect::Outcome> as_failure() const;

private:
    std::ostream& err_;
    std::vector<std::string> all_;
};

class Expecting {
public:
    /// consume: a message counts for one expectation only, and only when it can be deleted.
    enum class Mode : std::uint8_t { observe, consume };

    /// Starts watching. An error is kept for the expectations that it concerns. All references but
    /// `expectations` outlive this.
    Expecting(client::Client& client, const Interrupt& interrupt, std::ostream& notices,
              Warnings& warnings, const std::vector<expect::Expectation>& expectations, Mode mode,
              testing::Settings settings);

    bool watches_any() const;
    bool is_sampling() const;  // some queue that consumers may take messages from
    /// Reads what has arrived. Call it often while no `check` runs.
    void poll();
    /// Waits for the verdict on the expectation with this index; call it for each in turn.
    /// errors  of the broker, explained: there is no verdict.
    Result<expect::Outcome> check(std::size_t index);
    /// In strict mode, after `check`: returns the verdict on what no expectation covers; nothing:
    /// `check` has returned an error instead.
    std::optional<expect::Outcome> check_rest();
    /// After the last `check`: returns why expectations that were met may prove too little.
    std::vector<std::string> doubts();
    /// Deletes the messages that met this expectation. errors  as cmd::consume.
    Status consume(std::size_t index);
    /// Ends watches and subscriptions. errors  a subscription is left behind.
    Status close();

private:
    using Time = testing::Time;

    /// What an entry of the record has beside, by the same index.
    struct Case {
        std::optional<LiveSubscription> live;          // of a topic
        std::map<std::string, std::uint64_t> claimed;  // sequences by label, to be consumed
        std::set<std::uint64_t> delayed;               // sequences that counted while delayed
    };
    /// A message that a case wants to consume, but that is in flight or delayed.
    struct Deferred {
        client::PeekedMessage message;
        std::size_t index = 0;  // of the case
    };
    struct Source {
        QueueWatch watch;
        std::vector<std::size_t> cases;  // rising
        Status health;
        std::vector<Deferred> deferred;
        std::uint64_t surplus = 0;  // the messages that were read only to be counted
        bool is_cut = false;        // The counting has stopped early.
    };

    struct Scheduled {
        std::set<std::string> bodies{};
        std::uint64_t checked = 0;  // the undeleted messages before this sequence have such a body
    };

    Time now() const;
    Status start(std::size_t index);
    Status start_hold();
    void renew_hold();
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
    std::map<std::string, Source> sources_;                      // by queue
    std::optional<std::map<std::string, Scheduled>> scheduled_;  // by queue; nothing: not read yet
    std::map<std::uint32_t, std::pair<Time, bool>> running_;     // by consumer: when that was known
    std::optional<Time> held_;                                   // the clock's last renewal
    std::optional<Status> ended_;                                // the strict turn, once it began
};

}  // namespace cmq::cmd
