// flow/receive/tally.h: what became of a worker's jobs. Each message counts once, by its last run.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/clock.h"
#include "client/messages.h"

namespace cmq::cmd::receiving {

/// Returns the same text for every delivery of a message. Copies of one published message share
/// their id, and can meet in a dead-letter queue.
std::string identity_of(const client::KnownMessage& message);

class Tally {
public:
    /// The last run of a message that this worker has not deleted.
    struct Run {
        enum class Result : std::uint8_t { succeeded, failed, undeleted };
        std::string handle{};
        Result result = Result::succeeded;
        Steady ended{}, ready_again{};
        std::string outcome{};  // as final_outcome_text returns it
        bool is_final = false;  // No worker can get the message again.
    };

    /// is_endless  remember no run beyond its delete or release, as they would pile up.
    explicit Tally(bool is_endless) : is_endless_(is_endless) {}

    std::uint64_t taken() const { return taken_; }
    std::uint64_t failed() const { return failed_; }
    std::uint64_t undeleted() const { return undeleted_; }

    /// Counts a run in place of any earlier run of the message.
    void note_run(const client::Message& message, bool has_failed, Steady now);
    // These do nothing if another slot has run the message again in the meantime.
    void note_deleted(const client::Message& message);
    /// The message stays with the broker, which has said `lease` of it.
    void note_left(const client::Message& message, const client::LeaseOutcome& lease,
                   bool was_last_attempt, Steady ready_again);

    /// Takes back the failures that `was_taken` by another worker, except `lost` of them.
    void forgive(const std::function<bool(const Run&)>& was_taken, std::uint64_t lost);
    /// Says what became of the messages that were not deleted. `others` describes those that have
    /// no final outcome.
    std::string summary(const std::string& others) const;
    bool has_unknown_outcome() const { return has_unknown_outcome_; }

private:
    using Runs = std::map<std::string, Run>;  // by identity

    Runs::iterator find(const client::Message& message);
    Runs::iterator take_back(Runs::iterator run);

    bool is_endless_;
    bool has_unknown_outcome_ = false;
    std::uint64_t taken_ = 0, failed_ = 0, undeleted_ = 0;
    Runs runs_;
};

}  // namespace cmq::cmd::receiving
