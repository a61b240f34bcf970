// flow/receive/tally.h: what became of a worker's jobs. Each message counts once, by its last run.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/clock.h"
#include "client/messages.h"

namespace cmq::cmd::receiving {

/// Returns a text that identifies a message across deliveries. The id alone does not: copies of one
/// published message share their id, and can meet in a dead-letter queue.
std::string identity_of(const client::KnownMessage& message);

/// Counts the messages that a worker has processed, and how many failed or were not deleted.
class Tally {
public:
    /// The result of the latest attempt to process a message that has not been deleted.
    struct Run {
        enum class Result : std::uint8_t { succeeded, failed, undeleted };
        std::string handle{};
        Result result = Result::succeeded;
        Steady ended{}, ready_again{};
        std::string outcome{};  // the message's final fate for the user, such as "moved to ..."
        bool is_final = false;  // No worker can get the message again.
    };

    /// With `is_endless`, a message is forgotten once deleted or released, to bound memory use.
    explicit Tally(bool is_endless) : is_endless_(is_endless) {}

    std::uint64_t taken() const { return taken_; }
    std::uint64_t failed() const { return failed_; }
    std::uint64_t undeleted() const { return undeleted_; }

    /// Records an attempt to process `message`, replacing the result of any earlier attempt.
    void note_run(const client::Message& message, bool has_failed, Steady now);
    /// Records that `message` is a new delivery, which is deleted without another attempt.
    void note_returned(const client::Message& message);
    /// Records that `message` was deleted. Ignored if a newer delivery of it is already recorded.
    void note_deleted(const client::Message& message);
    /// Records that `message` was not deleted; `lease` says what the broker did with it instead.
    /// The call is ignored if a newer delivery of the message is already recorded.
    void note_left(const client::Message& message, const client::LeaseOutcome& lease,
                   bool was_last_attempt, Steady ready_again);

    /// Stops counting a message as failed if another worker received it, as judged by `was_taken`.
    /// `lost` is how many messages expired or were purged; that many still count as failed.
    void forgive(const std::function<bool(const Run&)>& was_taken, std::uint64_t lost);
    /// Describes for the user what became of the undeleted messages. `others` is the phrase for
    /// messages without a final outcome, such as "will be delivered again".
    std::string summary(const std::string& others) const;
    bool has_unknown_outcome() const { return has_unknown_outcome_; }

private:
    using Runs = std::map<std::string, Run>;  // keyed by identity_of(message)

    Runs::iterator find(const client::Message& message);
    Runs::iterator take_back(Runs::iterator run);

    bool is_endless_;
    bool has_unknown_outcome_ = false;
    std::uint64_t taken_ = 0, failed_ = 0, undeleted_ = 0;
    Runs runs_;
};

}  // namespace cmq::cmd::receiving
