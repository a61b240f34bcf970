// flow/expecting.h: checks expectations against a broker, for `cmq expect`.
//
// Each queue has one watch, from the start of the command, and its messages go to all expectations
// of that queue as they are read. The verdicts come one after the other, and the time of an
// expectation begins when the one before it is decided. One with `advance` is decided only when the
// broker is idle and nothing is due within the rest of that time, unless a message makes it fail.
// In strict mode all are decided together, at the end of one run (flow/strict_run.h).
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/interrupt.h"
#include "expect/expectation.h"
#include "flow/queue_watch.h"
#include "flow/strict_run.h"

namespace cmq::cmd {

/// Returns what an expectation is called in output and reports.
std::string name_of(const expect::Expectation& expectation);

class Expecting {
public:
    /// consume: a message counts for one expectation only, and only when it can be deleted.
    enum class Mode : std::uint8_t { observe, consume };

    /// Starts watching. An error is kept for the expectations that it concerns. `client` and
    /// `interrupt` outlive this.
    Expecting(client::Client& client, const Interrupt& interrupt,
              const std::vector<expect::Expectation>& expectations, Mode mode,
              const Strictness& strictness);

    bool watches_any() const;
    bool is_sampling() const;  // some queue that consumers may take messages from
    /// Reads what has arrived. Call it often while no `check` runs.
    void poll();
    /// Waits for the verdict on the expectation with this index; call it for each in turn.
    /// errors  of the broker, explained: there is no verdict.
    Result<expect::Outcome> check(std::size_t index);
    /// In strict mode, after `check`: returns the verdict on what no expectation covers; nothing:
    /// `check` has returned an error instead.
    std::optional<expect::Outcome> check_rest() const;
    /// After the last `check`: returns why expectations that were met may prove too little.
    std::vector<std::string> doubts();
    /// Deletes the messages that met this expectation. errors  as cmd::consume.
    Status consume(std::size_t index);
    /// Ends watches and subscriptions. errors  a subscription is left behind.
    Status close();

private:
    using Clock = std::chrono::steady_clock;

    struct Case {
        explicit Case(const expect::Expectation& its)
            : expectation(its), judge(its), unspent(its.advance) {}
        std::string queue() const { return live ? live->queue() : expectation.queue; }
        /// Whether a message can still change its verdict, or its report.
        bool is_listening() const;

        expect::Expectation expectation;
        expect::Judge judge;
        std::optional<LiveSubscription> live;  // of a topic
        Status health;                         // why it cannot be judged
        std::optional<Clock::time_point> began;
        std::chrono::milliseconds unspent;  // of `advance`
        bool is_decided = false;
        bool listens_to_end = false;                   // in strict mode, or for `doubts`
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
    };

    enum class Round : std::uint8_t { busy, changed, quiet };

    Status start(std::size_t index);
    /// Polls, and moves the clock by one step if the case asks for that.
    Result<Round> next_round(Case& one);
    Status run_to_end();
    Result<expect::Outcome> check_at_end(std::size_t index);
    void note_unreceived(const broker::Activity& activity);
    Status health_of(const Case& one) const;
    std::string describe_waiting() const;
    Status poll(const std::string& queue, Source& source);
    Status retry_deferred(const std::string& queue, Source& source);
    void dispatch(Source& source, const client::PeekedMessage& message, std::size_t first_index);
    bool is_listening(const Source& source) const;
    std::string describe_failure(std::size_t index) const;

    client::Client& client_;
    const Interrupt& interrupt_;
    Mode mode_;
    std::vector<Case> cases_;
    std::map<std::string, Source> sources_;  // by queue
    std::uint64_t arrivals_ = 0;
    Backlog backlog_;
    EnvelopeWatch envelopes_;
    std::string unreceived_;  // input that `advance` did not wait for
    std::optional<StrictRun> strict_;
    std::optional<Status> ended_;  // the strict run
};

}  // namespace cmq::cmd
