// broker/queue/held.h: messages with a record of their own: delayed, leased, or ready again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "api/consumers.h"
#include "broker/queue/block.h"
#include "broker/queue/held_by_time.h"
#include "broker/rows/flush.h"

namespace cmq::broker {

/// Sums over all queues, so that nobody has to go through these.
struct Totals {
    Tally tally;
    std::uint64_t held = 0;
    std::uint64_t steps = 0;  // held messages that were looked at or changed, one by one
    std::map<std::uint64_t, std::uint64_t> deferred{};  // of the tally, by namespace
};

/// How many earlier leases of a message keep a handle that deletes it (Held::earlier_leases).
inline constexpr std::size_t earlier_leases_max = 8;
inline constexpr std::size_t remembered_workers_max = 8;  // in Held::workers

class Held final : public Record {
    friend class HeldSet;
    bool linked_ = false;  // it is in the indexes by time and by lease; shares a word with `phase`

public:
    explicit Held(Key key_) : Record(Table::held, key_) {}

    std::uint64_t sequence() const { return key.minor; }
    /// It was sent with a delay, which is not over.
    bool is_postponed() const { return phase == HeldPhase::delayed && receives == 0; }
    bool is_retrying() const { return phase == HeldPhase::delayed && receives > 0; }
    /// In flight, or waiting for a retry: its group gives out nothing else. A message that has
    /// `sqs_lease` blocks only those behind it, and so does not count.
    bool is_busy() const { return phase != HeldPhase::returned && !is_postponed() && !sqs_lease; }
    /// Whether those behind it must wait, where order is kept.
    bool holds_up_others() const { return phase != HeldPhase::returned || receives > earlier; }
    bool is_redelivered() const { return receives - earlier > 1; }
    /// Returns the time of its latest receive; nothing for a redelivery from before version 20.
    std::optional<Stamp> last_received() const {
        if (!is_redelivered()) return first_received;
        return received_again != Stamp{} ? std::optional(received_again) : std::nullopt;
    }
    /// Not for FIFO queues; see Groups::next.
    LinePosition position() const {
        return requeued ? *requeued : LinePosition::original(eligible, sequence());
    }
    /// Its share in the counts, beside `undeleted`.
    Tally tally() const;
    std::string encoded() const override;
    bool decode(std::string_view bytes);

    HeldPhase phase = HeldPhase::returned;
    /// Its latest receive came through SQS, so the lease has Amazon's rules. Since version 13.
    bool sqs_lease = false;
    /// A consumer ended its last lease by reporting a failure. Not in the row; no rule reads it.
    bool has_failed = false;
    /// It is cancelled when its lease ends (CancelMessage::superseded). Since version 22.
    bool is_superseded = false;
    ConsumerId holder = 0;                // of the lease; not in the row, and replicas differ
    std::uint64_t lease = 0;              // 0: none; unless it is leased, see keep_lease
    Stamp until;                          // leased: its end; delayed: when it is due
    Stamp eligible;                       // when it first was ready; kept when it returns
    std::uint32_t receives = 0;           // ever
    std::uint32_t earlier = 0;            // of them, before the last rewind
    std::optional<Stamp> first_received;  // since the last rewind
    /// When its latest receive was, unless that was the first; otherwise 0. Since version 20.
    Stamp received_again;
    Stored stored;
    /// Why it failed last. Since version 12; before version 18 only with a dead-letter queue.
    std::unique_ptr<const std::string> reason;
    /// The end of that run's standard error, if the run may be its last. Since version 16.
    std::unique_ptr<const std::string> errors;
    /// The SQS leases before the latest, oldest first; null: none. Only with `sqs_lease`, and not
    /// in a FIFO queue.
    std::unique_ptr<std::vector<std::uint64_t>> earlier_leases;
    /// Its position since an SQS lease ended; null: the original one. It must not change while the
    /// message is ready. Since version 16.
    std::unique_ptr<const LinePosition> requeued;
    /// Who made its latest receives, from the first one by a worker on; null: no worker did. It
    /// must not change while the message is ready. Since version 18.
    std::unique_ptr<std::vector<WorkerId>> workers;
};

/// The held messages of one queue. All changes go through here, to keep the indexes by sequence, by
/// lease and by time right.
class HeldSet {
public:
    explicit HeldSet(Totals& totals) : totals_(totals) {}

    using Place = HeldByTime::Place;

    const std::map<std::uint64_t, Held>& by_sequence() const { return by_sequence_; }
    const std::map<std::uint64_t, Held*>& by_lease() const { return by_lease_; }
    /// The sequences of the ready messages that have Held::workers.
    const std::set<std::uint64_t>& failed_by_workers() const { return failed_by_workers_; }
    Held* find(std::uint64_t sequence);
    Held* find_lease(std::uint64_t lease);
    Held* find_earlier_lease(std::uint64_t lease);
    Held* first_leased() { return by_lease_.empty() ? nullptr : by_lease_.begin()->second; }
    Held* first() { return by_sequence_.empty() ? nullptr : &by_sequence_.begin()->second; }

    /// A bit for each held message of block `number`, from sequence `from` on.
    Bits in_block(std::uint64_t number, std::uint64_t from) const;
    /// Those in [from, to).
    Tally count(std::uint64_t from, std::uint64_t to) const;
    /// Leases and delays that have ended by `now`, of messages from `floor` on.
    Tally ended(Stamp now, std::uint64_t floor) const;

    // Of those that are not below the floor.
    std::optional<Place> first_waking() const { return by_time_.first_waking(); }  // by `until`
    std::optional<Place> first_ready() const { return by_time_.first_ready(); }    // by `eligible`
    std::optional<LinePosition> first_in_line() const { return by_time_.first_in_line(); }
    /// Messages before `floor` have expired: they leave the indexes, but stay until removed.
    void raise_floor(std::uint64_t floor);

    /// Adds a message that is in no phase yet: one of the next four functions must follow.
    Held& add(Flush& flush, QueueId queue, std::uint64_t sequence, Stored stored);
    void delay_until(Flush& flush, Held& held, Stamp due);
    void wait_until(Flush& flush, Held& held, Stamp until);  // keeps `eligible`
    void lease_until(Flush& flush, Held& held, std::uint64_t lease, Stamp until);
    void give_back(Flush& flush, Held& held);
    /// Right after give_back or wait_until: find_lease still finds it by the lease that has ended.
    void keep_lease(Held& held, std::uint64_t lease);
    /// Right before lease_until: adds the lease that has ended to Held::earlier_leases, or empties
    /// that list.
    void add_earlier_lease(Flush& flush, Held& held);
    void forget_earlier_leases(Flush& flush, Held& held);
    void remove(Flush& flush, Held& held);

    Held* load(Flush& flush, const Row& row);  // null: the row is corrupt

private:
    void link(Held& held);
    void unlink(Held& held);

    Totals& totals_;
    std::uint64_t floor_ = 0;
    std::map<std::uint64_t, Held> by_sequence_;
    std::map<std::uint64_t, Held*> by_lease_;  // a growing hash table would block everybody
    std::map<std::uint64_t, Held*> by_earlier_lease_;
    std::set<std::uint64_t> failed_by_workers_;
    HeldByTime by_time_;
};

}  // namespace cmq::broker
