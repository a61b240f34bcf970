// flow/receive/table.h: the messages that a consumer has received, and not yet deleted or released.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "flow/receive/events.h"

namespace cmq::cmd::receiving {

enum class Phase : std::uint8_t {
    hiding,  // Its visibility timeout is being set.
    waiting,
    working,
    passed,    // It was printed or forwarded.
    failed,    // Its job has failed, and it is released at the exit.
    returned,  // A drain has started an earlier delivery of it, or must skip it. It is not started.
    settling   // It is being deleted or released.
};
inline constexpr auto phase_count = static_cast<std::size_t>(Phase::settling) + 1;

struct Lease {
    std::chrono::seconds length{};
    Now renewed{};
    Steady due{};                  // when the next renewal is due; Steady::max() if none is
    bool has_ended_early = false;  // Somebody else has deleted or released the message.
    bool is_in_time(Now now) const {
        return now.steady - renewed.steady < length && now.wall - renewed.wall < length;
    }
    bool has_lapsed(Now now) const { return !has_ended_early && !is_in_time(now); }
};

struct Held {
    Phase phase = Phase::waiting;
    std::uint32_t slot = 0;
    std::shared_ptr<client::Message> message{};  // the message as last delivered
    Lease lease{};
    Steady arrived{};
    bool is_ahead = false;                // The message was prefetched.
    bool is_started = false;              // This or an earlier delivery was handed to a worker.
    Steady turn = Steady::max();          // as given to Table::set_turn
    std::shared_ptr<const JobRun> run{};  // the job's result; null until the job has ended
    std::string line{}, line_end{};  // the start and the end of the error line for a failed job
};

/// Finds held messages by key, by identity, and by the time at which they next need attention. A
/// drain may hold any number of failed jobs, so only `all` takes time in proportion to them.
class Table {
public:
    Key add(Held held);
    void erase(Key key);
    Held& at(Key key) { return const_cast<Held&>(std::as_const(*this).at(key)); }
    const Held& at(Key key) const;
    bool contains(Key key) const { return held_.contains(key); }
    const std::map<Key, Held>& all() const;
    /// Returns the held deliveries of `message`.
    std::vector<Key> deliveries_of(const client::Message& message) const;

    /// Sets when `take_due` returns the message; Steady::max() means never.
    void set_turn(Key key, Steady turn);
    /// Returns the message with the earliest turn, if that has come, and clears its turn.
    std::optional<Key> take_due(Steady now);
    Steady next_turn() const { return turns_.empty() ? Steady::max() : turns_.begin()->first; }

    bool is_empty() const { return held_.empty(); }
    /// Returns how many messages the table has ever held.
    std::uint64_t added() const { return next_key_ - 1; }
    std::size_t body_bytes() const { return body_bytes_; }
    /// Returns how many entries were looked at so far. Tests bound the machine's work with it.
    std::uint64_t visits() const { return visits_; }

private:
    std::map<Key, Held> held_;
    std::unordered_multimap<std::size_t, Key> by_id_;  // by the hash of the message id
    std::set<std::pair<Steady, Key>> turns_;
    Key next_key_ = 1;
    std::size_t body_bytes_ = 0;
    mutable std::uint64_t visits_ = 0;
};

/// Returns a text that is the same for exactly those messages that Table::deliveries_of matches.
std::string fingerprint_of(const client::Message& message);

}  // namespace cmq::cmd::receiving
