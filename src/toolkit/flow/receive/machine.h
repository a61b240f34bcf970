// flow/receive/machine.h: decides all that a consumer does. It reads no clock, socket or pipe:
// events and the time go in, and tasks, notices and the exit status come out (events.h).
//
// A received message is in one phase, and its lease is renewed until it leaves the table:
//
//     hiding --> waiting --> working --> passed --confirmed--> settling --> (deleted or released)
//                   |           |                                 ^
//                   |           +--the job ends--+--> failed -----+   at the end, if it must not
//                   |                            +----------------+   come back to us
//                   +--we stop, or the reader is slow-------------+
//
// A slot deals with one batch at a time, and asks for the next when that has left. Where the queue
// allows it, a slot that prints or forwards widens its window, and has many batches under way.
//
//     machine.cpp    the step, the stages of the end, and the exit status
//     asking.cpp     the window, receives, outages, and whether the end has come
//     holding.cpp    the table: arrivals, leases, passing messages on, deletes and releases
//     outcomes.cpp   what follows a job, and the back-off of a worker that keeps failing
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "api/limits.h"
#include "flow/receive/end.h"
#include "flow/receive/events.h"
#include "flow/receive/tally.h"

namespace cmq::cmd::receiving {

inline constexpr auto batch_max = static_cast<std::uint32_t>(broker::batch.most);

/// What a consumer was asked to do.
struct Rules {
    enum class Use : std::uint8_t { print, forward, run };

    std::string queue{};
    End end{};
    Use use = Use::print;
    std::uint32_t slots = 1, batch = batch_max;
    bool keeps = false;     // A printed message is not deleted.
    bool is_paced = false;  // The output is a pipe, whose reader may stop after any message.
    std::optional<std::chrono::seconds> hides_for{};  // in place of the visibility timeout
    std::chrono::seconds renewal_min{0};              // the shortest length of a renewed lease
    std::optional<Duration> timeout{}, retry_for{};
    Steady deadline = Steady::max();  // of `timeout`
    // For programs:
    std::uint64_t worker_id = 0;  // 0: the broker does not know it as a worker
    std::optional<LambdaRules> lambda{};
    bool prints_output = false;  // of a job that has no sender
};

/// Returns whether it pays to ask `queue` for more messages before earlier ones are deleted.
inline bool may_run_ahead(const client::QueueDetails& queue) {
    const auto& attributes = queue.attributes;
    return !attributes.fifo && attributes.max_in_flight == 0 && attributes.rate == 0;
}

class Machine {
public:
    /// queue  as it was at the start. Programs, drains and the wait for an empty queue need it.
    Machine(Rules rules, std::optional<client::QueueDetails> queue, Now now);

    /// Takes what has happened since the last step; at the start, nothing. No step follows the
    /// exit.
    Actions step(std::vector<Event> events, Now now);

    std::uint64_t taken() const { return passed_ + tally_.taken(); }
    std::uint64_t failed() const { return tally_.failed(); }
    /// Returns whether the lease of a held message is still ours, as far as is known.
    bool is_leased(Key key, Now now) const;
    /// Returns whether the exit status is an error of a receive, which the shell can explain.
    bool has_receive_failed() const { return has_receive_failed_; }

private:
    enum class Phase : std::uint8_t { hiding, waiting, working, passed, failed, settling };
    enum class Stage : std::uint8_t { running, stopping, finishing, releasing };

    struct Lease {
        std::chrono::seconds length{};
        Now renewed{};
        Steady due{};                  // of the next renewal; max: none
        bool has_ended_early = false;  // Somebody else has deleted or released the message.
        bool is_in_time(Now now) const {
            return now.steady - renewed.steady < length && now.wall - renewed.wall < length;
        }
    };
    struct Held {
        Phase phase = Phase::waiting;
        std::uint32_t slot = 0;
        std::shared_ptr<client::Message> message{};  // its latest delivery
        Lease lease{};
        Steady arrived{};
        bool is_ahead = false;                // It was asked for before its turn.
        std::shared_ptr<const JobRun> run{};  // once its job has ended
        std::string line{}, line_end{};       // of a failure, before and after the outcome
    };
    struct Slot {
        std::deque<Key> waiting{};              // the messages that are hiding or waiting
        std::array<std::uint32_t, 6> counts{};  // of its messages, by phase
        std::uint32_t asked = 0;                // messages in its receives under way
        std::uint32_t tasks = 0;                // on its own lane
        std::uint32_t plain_deletes = 0;        // until a delete receives again
        bool is_idle = false;                   // Its last receive got nothing.
        bool rests = false;                     // Its wait is over.
        Steady retry_overdue = Steady::max();   // of the job that failed last
        std::uint32_t& count(Phase phase) { return counts.at(static_cast<std::size_t>(phase)); }
        std::uint32_t count(Phase phase) const {
            return counts.at(static_cast<std::size_t>(phase));
        }
    };
    /// A worker that fails each job at once is always free, so it would use up the attempts of jobs
    /// that others could do.
    struct BackOff {
        std::set<std::string> failed{};  // the first jobs since the last success
        Duration pause{0};
        Steady until{};
        Steady others_work_until{};  // saves requests
        bool is_alone = false;       // No healthier worker was found since the last failure.
    };

    // machine.cpp
    void answered(Answered&& event);
    void advance();
    void stop(Status why = {});
    void wind_up();
    Status verdict() const;
    void give(Lane lane, std::uint32_t slot, Work work);
    void say(std::string line);
    void say_news(std::string line);
    void wake_at(Steady time);

    // asking.cpp
    void ask(std::uint32_t slot);
    Status check_may_ask() const;
    std::uint32_t claim(std::uint32_t slot);
    void give_up_claim(std::uint32_t slot, std::uint32_t count, std::size_t came);
    std::uint32_t claim_with_delete(std::uint32_t slot, std::size_t deleted);
    bool drain_may_await_lost() const;
    std::optional<Duration> next_wait(const Slot& slot) const;
    Duration left_until(Steady end) const;
    Duration rest_of_wait() const;
    void on(std::uint32_t slot, Lane lane, Received&& answer);
    void note_next(std::uint32_t slot, Deleted& answer);
    void resize_window(const std::vector<client::Message>& messages);
    std::size_t widest_window() const;
    void note_idle(std::uint32_t slot);
    void on(std::uint32_t slot, Looked&& answer);
    void check_empty(const Look& task, const QueueStatus& status);
    bool awaits_permit(const client::QueueDetails& queue) const;
    void check_shortfall(const Result<QueueStatus>& status);
    void want_attributes();
    void note_failure(const Error& error);
    bool is_worth_awaiting(const Error& error) const;
    bool has_patience() const;
    Error out_of_time() const;

    // holding.cpp
    bool has_reader() const { return rules_.is_paced && reader_ <= ReaderIs::absent; }
    std::uint32_t load(const Slot& slot) const;
    bool is_busy() const;
    void set_phase(Held& held, Phase phase);
    void remove(Key key);
    void arrive(std::uint32_t slot, std::vector<client::Message>&& messages, Now leased,
                bool is_ahead);
    bool replaces_held(const std::shared_ptr<client::Message>& message, const Lease& lease);
    void note_repeat();
    Lease first_lease(const client::Message& message, Now leased) const;
    std::optional<std::chrono::seconds> usual_lease() const;
    Steady next_turn(const Held& held) const;
    void renew_leases();
    void on(Extended&& answer);
    std::uint32_t room_in_output(const Slot& slot) const;
    void hand_over(std::uint32_t slot);
    void on(Passed&& answer);
    void confirm(const std::vector<Key>& keys);
    void reject(const std::vector<Rejected>& messages);
    void on(std::uint32_t slot, Deleted&& answer);
    void note_undeleted(const Deleted& answer);
    void release_waiting(std::uint32_t slot, const std::function<bool(const Held&)>& is_chosen);
    void release_unseen(const std::vector<Key>& keys);
    void release(Lane lane, Release task);
    void on(Released&& answer);

    // outcomes.cpp
    void on(std::uint32_t slot, JobEnded&& answer);
    void fail_job(Key key, const JobFailure& failure, std::optional<std::chrono::seconds> delay);
    bool report_release(Held& held, const Released& answer);
    void report_delete(const Held& held, const Deleted& answer);
    void report_invalid_handle(const Held& held, const client::LeaseOutcome& lease);
    void report_undeleted(const Held& held, const client::LeaseOutcome& lease,
                          const std::string& text);
    std::uint64_t attempts_max(const client::Message& message) const;
    bool is_spent(const client::Message& message) const;
    void note_health(const client::Message& first, const JobRun& run);
    bool backs_off(std::uint32_t slot);
    bool has_healthier_peer(const broker::ConsumerList& list) const;
    void on(WorkersListed&& answer);
    void forgive_taken_jobs();
    Status verdict_on_jobs() const;

    Rules rules_;
    std::optional<client::QueueDetails> queue_;  // as last seen
    Now now_;
    const Steady begun_ = now_.steady;
    Actions actions_;
    Stage stage_ = Stage::running;
    Status error_;
    bool is_signalled_ = false, has_receive_failed_ = false;

    // The table.
    std::map<Key, Held> held_;
    std::unordered_multimap<std::size_t, Key> by_id_;  // by a hash of the id
    Key next_key_ = 1;
    Steady next_turn_ = Steady::max();  // No held message needs attention before then.
    std::vector<Slot> slots_;
    std::vector<Release> deferred_;                // of the messages in Phase::failed
    std::unordered_set<std::string> left_behind_;  // A drain has dealt with them, but not deleted.

    // The window.
    std::uint64_t wanted_ = rules_.end.count;  // messages that are not asked for yet
    std::uint32_t window_ = 1;                 // batches
    bool keeps_up_ = !rules_.is_paced;         // The latest message did not wait long.
    bool has_gap_ = false;  // The answers under way would overtake messages that have gone back.
    ReaderIs reader_ = ReaderIs::reading;
    Steady next_attributes_{};

    // The end.
    std::uint64_t activity_ = 0;  // rises when messages arrive or leave
    Steady active_at_ = begun_;
    Steady next_look_{};
    std::optional<std::pair<Steady, std::uint64_t>> empty_since_;  // with the count of sends
    bool has_found_empty_ = false;
    std::uint64_t lost_ = 0;  // messages at most, in answers that did not come
    Steady hidden_until_{};   // A drain waits for those.

    // Outages.
    bool was_reached_ = queue_.has_value();
    bool is_answering_ = false;
    std::optional<Steady> gone_since_;
    Steady answered_at_ = begun_, paused_until_{};

    // Printed and forwarded messages.
    std::uint64_t passed_ = 0, undeleted_ = 0, unread_ = 0;
    bool is_delete_unanswered_ = false, is_release_unanswered_ = false;

    // Jobs.
    Tally tally_{rules_.end.is_never()};
    BackOff back_off_;
    Steady next_listing_{};
    Steady others_seen_ = Steady::min();  // when another consumer was last at work
    std::uint64_t lost_before_ = 0;       // messages that expired or were purged before the start
};

/// Returns how many messages of the queue have expired or were purged, as far as the broker tells.
std::uint64_t expired_or_purged(const client::QueueDetails& queue);

}  // namespace cmq::cmd::receiving
