// broker/state.h: the rules of queues as a state machine in memory.
//
// The same state, command and stamp give the same reply and the same new state on every node:
// nothing here reads a clock, randomness, files or sockets. Blocks far from a queue's cursor are
// not in memory but read through Rows. Changed records are given out as rows, which the caller
// writes to disk later (write-behind).
//
//     send --> [delayed] --> ready --receive--> in flight --delete--> deleted --> gone
//                              ^                    |                    |
//                              +--- time is up -----+      rewind -------+ (back to ready)
//
// Messages lie in blocks of 64 (broker/queue/block.h). Only those that are in flight, delayed or
// returned have a record of their own in memory (broker/queue/held.h); the queue's cursor accounts
// for all others. So memory grows with the messages in use, not with the backlog.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "broker/command.h"
#include "broker/digest.h"
#include "broker/ledger.h"
#include "broker/options.h"
#include "broker/reply.h"
#include "broker/timeline.h"
#include "broker/watch.h"

namespace cmq::broker {

class Stripes;  // broker/queue/stripes.h

/// Kinds of rows in the checkpoint. Values are part of the format.
enum class Table : std::uint8_t {
    state = 1,
    queue = 2,
    block = 3,
    held = 4,
    stripe = 5,
    dedup = 6,
    node = 7,
    topic = 8,
    subscription = 9,
    stream = 10,
    group = 11,
    schedule = 12,
    name_space = 13,
    key = 14,
    tenant = 15,  // deleted keys, files of keys, and the keys that made links
    audit = 16,
    rotation = 17,
    shard = 18,  // what the state knows of its own shard, and the layout
    owner = 19,
    outbox = 20,
};

struct Key {
    std::uint64_t major = 0;  // a queue's id where the table has one
    std::uint64_t minor = 0;
    friend auto operator<=>(const Key&, const Key&) = default;
};

struct Row {
    Table table = Table::state;
    Key key;
    std::optional<std::string> value;  // nothing: the row is deleted
};

/// The checkpoint, as of the last finished flush. These functions cannot report an error: an
/// implementation that fails to read must stop the process.
class Rows {
public:
    virtual ~Rows() = default;
    /// Callers ask only for blocks that exist, so a missing block is damage.
    virtual std::optional<std::string> read(Table table, Key key) = 0;
    /// All rows of `table` in key order.
    virtual std::vector<Row> scan(Table table) = 0;
};

/// Checks that the state in `rows` has version `newest` or an older one. Call it before any other
/// row is read.
/// errors  exists: the version is newer (api/format_version.h); corrupt.
Status check_format(Rows& rows, FormatVersion newest);

class ShardView;  // broker/shards/shard_view.h

/// Used by one thread at a time.
class State {
public:
    /// `group`, 0 .. 1023, becomes part of the message ids. `rows` must outlive the state.
    State(std::uint64_t group, Rows& rows, Options options = {});
    ~State();

    /// Loads the checkpoint.
    /// errors  corrupt: a row is damaged; exists: its version is newer than this program knows.
    Status load();

    /// Applies one command of log entry `index` at state time `stamp`. Times in commands and
    /// replies are wall clock times, as clients see them (broker/timeline.h).
    /// `slot` is the number of bodies in earlier commands of the same entry; apply adds those of
    /// this command.
    Outcome apply(const Command& command, Stamp stamp, LogIndex index, std::uint32_t& slot);

    /// Answers without changing anything, as of `now` (at least the state's clock).
    /// stopped_for  how long the clock has stood still. Times in the answer are that much later, so
    ///              that ages and remaining delays do not change meanwhile.
    Outcome ask(Query query, Stamp now, std::chrono::milliseconds stopped_for = {});

    std::optional<QueueId> find(Namespace space, std::string_view queue) const;
    std::optional<Attributes> attributes(QueueId queue) const;

    /// How many messages a receive could be given at the state's clock, as far as the queue's pause
    /// and limits allow; 0 when the queue is gone.
    /// With `receive`, it leaves out the messages that are withheld from its worker.
    std::uint64_t ready(QueueId queue, const Receive* receive = nullptr) const;

    /// How many messages an encoded publish adds at most: its bodies times the topic's
    /// subscriptions. Applying it takes time in proportion. 0 for all other commands.
    std::uint64_t fan_out_of(std::string_view command) const;

    /// Whether an encoded send or publish would exceed its namespace's quota of stored bytes now. A
    /// leader then refuses it without the log, so that a flood does not delay other namespaces.
    bool exceeds_quota(std::string_view command) const;

    /// Whether a receive from `queue` must go through the log even when there is no message: it
    /// renews a subscription that ends when nobody receives from it, or its Receive::attempt would
    /// get the messages of an earlier one.
    bool must_log_receive(QueueId queue, std::uint64_t attempt, Stamp now) const;

    /// Queues in which a message became ready, or that were deleted, since the last call.
    std::vector<QueueId> take_woken();

    /// What the last entry did to messages of queues and topics that keep a track (broker/track.h).
    std::vector<TrackEvent> take_track();

    /// What the last entry did that belongs in the node's log.
    struct Notices {
        std::vector<AuditRecord> audit{};
        std::map<QueueId, QueueLedger> drops{};
    };
    Notices take_notices();

    /// Has `take_changes` report the messages from sequence `from` on that leave `queue`; nothing:
    /// none. This is no part of the replicated state (broker/watch.h).
    void watch(QueueId queue, std::optional<std::uint64_t> from);
    std::map<QueueId, QueueChanges> take_changes();

    /// Subscriptions whose messages must be pushed to an endpoint. Without `all` it returns those
    /// that changed since the last call, including those that ended or are no longer pushed.
    std::vector<PushTarget> take_push_changes(bool all = false);

    ShardView shard() const;

    std::string_view secret() const;  // of the cluster; empty before the first command

    std::vector<NodeEntry> nodes() const;  // the directory of nodes, by id
    TenantsView tenants() const;
    /// With `root_key` it also looks at every secret, for those that are plain or under that key.
    SecretsView secrets(const std::optional<std::string>& root_key) const;
    /// Tells cheaply whether those two have changed.
    struct Revisions {
        std::uint64_t nodes = 0;             // rises whenever the directory may have changed
        std::uint64_t next_node_number = 0;  // 0 before the directory is founded
        LogIndex tenants{};                  // TenantsView::as_of
        LogIndex directory{};                // ShardView::version
        std::uint64_t outboxes = 0;  // rises whenever an outbox may have become busy or idle
    };
    Revisions revisions() const;

    /// When a Tick would next have something to do; nothing: never, as things stand. That includes
    /// the end of a pause, and the next permit of a rate that is used up.
    std::optional<Stamp> next_due() const;

    FormatVersion format() const;  // in force

    Stamp clock() const;  // state time, as of the last entry applied
    const Timeline& time() const;
    LogIndex applied() const;    // the last entry applied
    std::uint64_t hash() const;  // of all that replicas must agree on; slow, for tests
    Digest digest() const;       // of a part of that; reads no messages

    /// Returns the command that gives all replicas this one's limits; it is empty if none need it.
    RepairQueryLimits query_limits_to_repair() const;
    /// Returns the command that brings automatic history a little below `budget` bytes. It has no
    /// cuts if the history fits, or will fit once earlier cuts are swept. It takes constant time
    /// while all added history fits; otherwise it looks at every queue.
    TrimHistory plan_trim(std::uint64_t budget, Stamp now);

    /// Whether the entry at `index` may still hold a body that someone can receive. Coarse: by
    /// stripes of 64 indexes. The log may drop other entries once this state is flushed.
    bool live(LogIndex index) const;
    const Stripes& stripes() const;  // how many live messages each stripe has
    LogIndex first_live() const;     // nothing below is live; past the last entry when nothing is

    /// Write-behind, one flush at a time. `begin_flush` fixes what is written: every change up to
    /// applied(). The caller then takes the rows in slices while apply goes on; a record that
    /// changes meanwhile is still written as it was. Call `end_flush` once the rows are on disk and
    /// Rows returns them.
    void begin_flush();
    /// Appends up to about `count` rows to `out`; false: there are no more.
    bool take_rows(std::size_t count, std::vector<Row>& out);
    void end_flush();
    std::size_t dirty() const;  // records changed since the last begin_flush

    struct Counts {
        std::uint64_t queues = 0, ready = 0, in_flight = 0, delayed = 0, rewindable = 0;
        std::uint64_t added_history = 0;  // deleted messages that EndAddedHistory would give up
        std::uint64_t added_history_cost = 0;  // of those, in bytes, as `plan_trim` counts them
        std::uint64_t blocks_in_memory = 0, held_in_memory = 0;
        std::uint64_t schedules = 0;
        Stamp next_run = Stamp::max();   // of all recurring messages; wall time
        bool is_still = false;           // somebody stopped the clock (MoveClock)
        std::uint64_t dead_letters = 0;  // since this state was loaded
        std::uint64_t steps = 0;  // blocks and held messages that commands and queries examined
        std::uint64_t rotation_step = 0;  // see RotationState
        bool keeps_track = false;         // whether any queue or topic does
    };
    Counts counts() const;

    struct BusyQueue {
        Namespace space;
        QueueView queue;
    };
    struct Overview {
        std::vector<BusyQueue> queues{};
        std::vector<NamespaceView> namespaces{};  // all, with their usage
        std::vector<QueueLedger> ledgers{};  // of the `most` queues of any kind that dropped most
        Ledger dropped{};                    // by all queues, since this state was loaded
    };
    /// Has the `most` queues with the most messages, as of `now`. Looks at every queue, so do not
    /// call it for each command.
    Overview overview(std::size_t most, Stamp now);

    /// The numbers of objects with a limit that was the default of commands up to 0.6.0, except
    /// those with Amazon's rules. The CMQ API has the same defaults, so its objects count, too.
    struct OldLimits {
        std::uint64_t queues = 0, topics = 0, subscriptions = 0;
    };
    /// Looks at every queue, too.
    OldLimits count_old_limits() const;

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace cmq::broker
