// broker/queue/queue.h: what is known of one queue, without its blocks.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "api/attributes.h"
#include "api/flow.h"
#include "broker/ledger.h"
#include "broker/queue/chunk.h"
#include "broker/queue/dedup.h"
#include "broker/queue/groups.h"
#include "broker/queue/handle.h"
#include "broker/queue/held.h"
#include "broker/queue/throttle.h"
#include "broker/queue_role.h"

namespace cmq::broker {

inline constexpr Stamp never = Stamp::max();

/// How far blocks are up to date with the floors and rewinds. The counts change first.
struct Swept {
    std::uint64_t retention = 0;  // below, blocks agree with the retention floor
    std::uint64_t rewind = 0;     // and with the rewind floor
    std::uint64_t settled = 0;    // below, blocks agree with the rewinds; 0: those are few

    std::uint64_t regroup_from = Group::none;  // revived messages still to be put in groups
    bool has_lapsed = false;  // Some added history may have lapsed (history.h). Since version 20.
};

/// A RestoreMessages that has yet to reach some blocks. Since version 20.
struct Restore {
    Second since = 0;
    // The floors at the time of the command: what lapses later is still restored.
    std::uint64_t rewind_floor = 0;
    Second deletion_floor = 0;
    /// It applies to blocks of earlier epochs. `settle` carries it out before a block changes, so
    /// it undoes no later deletion.
    std::uint64_t epoch = 0;
    std::uint64_t next = 0;              // Ticks go on at this sequence.
    std::uint64_t count = 0;             // of the messages restored so far
    std::uint64_t lowest = Group::none;  // of their sequences
};

/// Counts the messages of the last five to ten minutes, to tell which queues are busy.
struct Arrivals {
    std::int64_t period = 0;  // of `latest`
    std::uint64_t latest = 0, earlier = 0;

    static std::int64_t period_of(Stamp time) { return milliseconds_of(time) / 300'000; }
    void add(std::uint64_t count, Stamp now) {
        if (const auto present = period_of(now); present != period)
            *this = {present, 0, present == period + 1 ? latest : 0};
        latest += count;
    }
    std::uint64_t recent(Stamp now) const {
        const auto age = period_of(now) - period;
        return (age <= 1 ? latest : 0) + (age <= 0 ? earlier : 0);
    }
};

/// Counts the messages that consumers, an endpoint or a target queue take, for `cmq doctor`.
struct Departures {
    struct Window {
        Stamp start{};
        std::uint64_t next = 0;  // Queue::next at the start
        std::uint64_t taken = 0;
        Stamp::duration age_max{};
    };
    Window earlier{}, latest{};  // The first departure after five minutes begins a new one.
    Stamp last{};

    void add(Stamp born, std::uint64_t next, Stamp now);
    std::uint64_t taken() const { return earlier.taken + latest.taken; }
    /// Whether the next departure is overdue, judging by the gaps between the counted ones.
    bool has_stalled(Stamp now) const;
};

/// When there is something to do, beside the leases and delays that end.
struct Due {
    Stamp sweep;              // not before this
    Stamp retention = never;  // the oldest message expires then, or later
    Stamp rewind = never;     // the rewind floor rises or added history lapses then, or later
    Stamp age = never;        // a message is a dead letter by its age then, or later

    // Not in the row.
    Stamp attend = never;  // from its subscription: it ends, or moves messages (catalog/topics.h)
    Stamp listed = never;  // its place in Core::due
};

/// Messages from `from` on count as ready since `since` at the earliest: a rewind brought them
/// back, or the age limit is new.
struct Young {
    std::uint64_t from = Group::none;
    Stamp since;
};

/// Sends that carried a dedupId are numbered.
struct DedupIds {
    std::uint64_t next = 1;
    std::uint64_t first = 0;       // a purge forgot those before; since version 2
    std::unique_ptr<Dedup> sends;  // not in the row; made when first needed
};

/// What a ticket also knows since version 18.
struct TicketControl {
    std::uint64_t halt_after = 0, failed = 0, cancelled = 0;  // as in TicketCounts
    std::optional<std::uint64_t> cancel_from{};  // A halt has yet to cancel the jobs from here on.
    std::uint64_t last_at_halt = 0;              // TicketJobs::last when the latest halt began
    bool is_printed = false;
    std::string parent{};  // KeyDefinition::series of the key that made its temporary owner
    bool is_read = false;  // as in TicketCounts; since version 19

    bool is_halted() const { return halt_after > 0 && failed >= halt_after; }
    friend bool operator==(const TicketControl&, const TicketControl&) = default;
};

void binary_fields(auto& visit, MaybeConst<TicketControl> auto& v) {
    visit(v.halt_after, v.failed, v.cancelled, v.cancel_from, v.last_at_halt, v.is_printed,
          v.parent);
}

/// What a ticket knows of its jobs (apply/apply_results.h). Since version 16.
struct TicketJobs {
    std::uint64_t finished = 0, succeeded = 0;  // as in TicketCounts
    std::uint64_t last = 0;                     // the sequence of the latest one in its queue
    // Since version 17:
    std::string owner{};  // as in TicketCounts
    bool is_complete = false;
    std::uint64_t ended_prefix = 0;  // at least so many jobs at its start have ended
    TicketControl control{};

    bool needs_successor_format() const {
        return !owner.empty() || is_complete || ended_prefix > 0;
    }
};

/// A message that was cancelled after it had been received. Since version 20.
struct CancelledRun {
    MessageId id;
    std::uint64_t next_lease = 0;  // A later lease belongs to a retry, which has the same id.
};
inline constexpr std::size_t cancelled_runs_max = 1'000;

class Queue final : public Record {
public:
    Queue(Key key_, Totals& totals_) : Record(Table::queue, key_), held(totals_), totals(totals_) {}

    QueueId id() const { return QueueId{key.major}; }
    void set_name(Namespace in, std::string_view text);  // also derives `role`
    /// Includes messages below the floor until they are swept, but no added history.
    std::uint64_t stored_bytes() const { return chunk_bytes; }
    /// Whether its rewind period counts from the deletion, as it does from format_20 on.
    bool dates_deletions() const { return floors.undated != Floors{}.undated; }
    /// Makes messages from `from` on, which a rewind has restored, count as new for `max_age`.
    void make_young(std::uint64_t from, Stamp now);
    Chunk* chunk_of(std::uint64_t sequence);  // null: nothing is left there
    /// Whether nothing can be received now because the queue keeps the order, and an earlier
    /// message is in flight or delayed.
    bool is_blocked() const;
    /// Replaces `before` by `after` in the counts of `chunk`, of the queue, and of all queues.
    void recount(Chunk& chunk, const Tally& before, const Tally& after);
    void recount(std::uint64_t sequence, const Tally& before, const Tally& after);
    void count_loaded(const Chunk& chunk);  // at a start
    void make_groups();   // if its attributes need them; once, when it is created or loaded
    bool is_new() const;  // its row needs version 3, or later
    std::string encoded() const override;
    bool decode(std::string_view bytes);

    Namespace space;
    std::string name;
    Attributes attributes;
    Stamp created;
    Stamp modified;
    bool ended = false;     // deleted: nobody finds it, what it held is being cleared away
    bool in_order = false;  // nothing goes out while an earlier one is in flight or waits; since 3
    /// Replicas may disagree about `max_receives` until RepairQueryLimits; since version 11.
    bool limit_needs_repair = false;

    std::optional<Ledger> ledger;  // from ledger_format on, every queue has one
    Young young;

    std::uint64_t next = 0, next_lease = 1;  // `next`: sequence of the next message to be sent
    TicketJobs jobs;
    DedupIds dedup;
    // No message from here on has been handed out since the last rewind, unless it is held or was
    // deleted; every undeleted one before it is held.
    std::uint64_t cursor = 0;
    Floors floors;
    Stamp floor_born;  // no message below the floor was born later
    /// No message that was born later was lost to a shorter rewind period or to a repair.
    /// Nothing: the queue is older than outcome_format. See complete_history_since.
    std::optional<Stamp> complete_since;
    Second lost_until = 0;  // Every deleted message that was swept was deleted before this second.
    std::optional<Restore> restore;
    Rewinds rewinds;
    Swept swept;
    Due due;
    Throttle throttle{};                // since ledger_format
    std::uint64_t failed_attempts = 0;  // since outcome_format; see count_failed_attempt
    Stamp last_failure;
    Stamp failures_from;  // when that format came into force, if the queue is older; otherwise 0
    std::vector<CancelledRun> cancelled_runs;  // the latest ones, oldest first; see CheckCancelled

    // Not in the row.
    QueueRole role = QueueRole::queue;
    std::uint64_t first_recorded_lease = 0;  // Core::ended_leases may lack earlier ones.
    bool woken = false;                      // is in Core::woken
    std::uint64_t clearing_bytes = 0;  // what it held when it was emptied, until that is swept
    bool is_foreign = false;           // then nothing is due; see apply/apply_shards.h
    bool keeps_expired = false;        // until they are dead letters; see note_expiry_rule
    Arrivals arrivals;                 // since this state was loaded; replicas may differ
    Departures departures;             // likewise
    Stamp ready_from{};                // likewise; no message has waited longer, despite rewinds
    Tally tally;                       // sum over chunks; changed by recount
    std::uint64_t chunk_bytes = 0;     // the sum of Chunk::bytes
    AddedHistory added;                // the sum of Chunk::added
    FlowCounts flow;                   // replicas may differ
    /// For FlowCounts::filtered of subscriptions. A topic counts all its messages, and a
    /// subscription those that it took or that preceded its epoch, so a publish need not visit the
    /// others.
    std::uint64_t published = 0;
    std::map<std::uint64_t, Chunk> chunks;
    HeldSet held;
    std::unique_ptr<Groups> groups;  // null: the queue is neither FIFO nor ranked
    std::optional<HandleKey> handles;
    Totals& totals;
};

}  // namespace cmq::broker
