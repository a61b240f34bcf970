// broker/apply/core.h: the state machine behind State: all queues, and what they share.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/text.h"
#include "broker/catalog/directory.h"
#include "broker/catalog/schedules.h"
#include "broker/catalog/streams.h"
#include "broker/catalog/topics.h"
#include "broker/queue/floors.h"
#include "broker/queue/history.h"
#include "broker/queue/lease.h"
#include "broker/queue/queue.h"
#include "broker/shards/shards_state.h"
#include "broker/state.h"
#include "broker/tenants/audit_log.h"
#include "broker/tenants/registry.h"
#include "broker/track.h"

namespace cmq::broker {

struct QueueName {
    Namespace space;
    std::string_view name;  // the queue's own
};
struct QueueNameHash {
    std::size_t operator()(const QueueName& name) const;
};
struct SameQueueName {
    bool operator()(const QueueName& a, const QueueName& b) const {
        return a.space == b.space && equal_ignoring_case(a.name, b.name);
    }
};

/// Which queues send their dead letters where.
class DeadLetterSources {
public:
    const std::set<QueueId>& of(const Queue& target) const;
    bool has(Namespace space, const std::string& target) const {
        return by_target_.contains({space, target});
    }
    void add(const Queue& source);     // as its attributes say
    void remove(const Queue& source);  // call it before its attributes change

private:
    std::map<std::pair<Namespace, std::string>, std::set<QueueId>> by_target_;
};

/// The queues of a namespace in the order of a list, and those that the last search found.
struct Listing {
    std::vector<Queue*> all, matches;
    std::vector<Queue*> by_name{};  // `all` in the order of names; empty until that is needed
    std::string search;
    Rights rights{};  // of the key that searched
};
struct NamespaceQueues {
    std::int64_t count = 0;
    std::optional<Listing>
        listing;  // a cache for queries; dropped when a queue is added or deleted
};

/// Of the command that is being applied.
struct Context {
    Namespace space;
    Stamp now;
    LogIndex index;
    std::uint32_t slot = 0;  // of its first body
    std::string_view key{};  // the caller's; empty: the command does not name one
};

/// For the track of messages (broker/track.h).
struct Tracing {
    std::int64_t tracked = 0;  // queues and topics that keep a track
    std::string caller{};      // of the command that is being applied
    std::vector<TrackEvent> events{};
};

/// What DescribeActivity reports while the clock is held. It is not stored, and no rule reads it.
struct HoldRecord {
    struct Leases {
        std::set<std::uint64_t> passed{};  // the handles of those that a step has ended
        std::uint64_t uses = 0, late = 0;  // deletes and extensions; those with such a handle
        std::map<std::uint64_t, std::uint64_t> extensions{};    // by handle
        std::map<std::uint64_t, std::uint64_t> abandonments{};  // by sequence
        std::uint64_t abandoned = 0;                            // see remarks::abandoned
    };
    std::map<QueueId, Leases> leases{};
    std::map<QueueId, std::uint64_t> watched_only{};        // by topic
    std::set<std::pair<Namespace, std::string>> deleted{};  // up to activity_items_max queues
};

/// How the latest leases ended that no delete ended. It is not stored, and no rule reads it.
struct EndedLeases {
    using Lease = std::pair<QueueId, std::uint64_t>;
    std::map<Lease, LeaseOutcome> outcomes{};
    std::deque<Lease> order{};  // oldest first
};

/// Pause between attempts to move messages that wait for room in another queue.
inline constexpr std::chrono::seconds move_pause{10};

inline constexpr FormatVersion budget_format{2};  // before it one command could do more due work

struct Core {
    Core(std::uint64_t group, Rows& rows_, const Options& options)
        : newest(options.newest),
          traces_all(options.traces_all),
          rows(rows_),
          store(rows_, options),
          directory(store.flush),
          topics(store.flush),
          streams(store.flush),
          schedules(store.flush),
          tenants(store.flush),
          audit_log(store.flush),
          shards(group, store.flush) {}

    Queue* find(Namespace space, std::string_view name);  // never a foreign one
    Queue* find(QueueId id);
    MessageId next_id(std::uint64_t count);  // returns the first of `count` consecutive ids
    /// Finds the queue that a command names, and first does what is due in it.
    tl::expected<Queue*, Refusal> reach(const Context& context, std::string_view name);
    tl::expected<Queue*, Refusal> look_up(Namespace space, std::string_view name);
    void fire_due(Queue& queue, Stamp now);
    /// The queue in which messages wait for a subscription.
    Queue& waiting_for(const Subscription& subscription);
    void attend_later(const Subscription& subscription);
    /// Ends a subscription that nobody renewed; moves messages that wait for room in another queue.
    /// Returns what is left of `budget`.
    std::int64_t attend(Queue& waiting, Stamp now, std::int64_t budget);
    void feed(const Queue& queue);  // it may have room: the next tick moves what waits for it

    /// Ends leases and delays whose time is up; each takes 1 of `budget`.
    void fire_waking(Queue& queue, Stamp now, std::int64_t& budget);
    /// A message is ready again: makes the next tick look for messages that are too old.
    void look_at_ages(Queue& queue);
    /// Ends a lease at `at`. The message becomes a dead letter if it was received too often; else
    /// it is ready again after `wait` (nothing: the queue's retry delay). `why` is for the track.
    /// With Attributes::sqs_redrive it always comes back, and the next receive moves it.
    LeaseOutcome come_back(Queue& queue, Held& held, Stamp at, Happening why,
                           std::optional<std::chrono::seconds> wait = {});
    /// Where messages for `queue` wait for the end of their transactions; null: none ever did.
    Queue* undecided(const Queue& queue);
    /// Gives that queue the attributes that follow from `queue` and `changes`. Creates it if
    /// `changes` has attributes of transactions.
    void adapt_undecided(const Queue& queue, const AttributeChanges& changes);
    /// Moves a held message to the end of another queue. Clients still see its old id.
    void move(Queue& from, Held& held, Queue& to, Stamp now,
              std::shared_ptr<const Origin> origin = {});
    /// Moves messages to the dead-letter queue that were ready for too long, or that were received
    /// too often when it had no room. Returns what is left of `budget`.
    std::int64_t bury_due(Queue& queue, Stamp now, std::int64_t budget);
    /// Keeps what a request with a dedupId was answered, for dedup_seconds.
    void remember(Queue& queue, std::string_view id, const Dedup::Earlier& earlier, Stamp now);
    void set_attributes(Queue& queue, const Attributes& attributes);
    /// Returns how many messages a send, receive or delete may have. Each API has its own limit.
    Range batch_range() const { return format >= format_20 ? long_batch : batch; }
    /// Returns whether `queue` keeps an event for each message of a request for `count`. Unless its
    /// attribute is on, it does not for `batch.most` or more, as that would slow streams down (M8).
    bool traces(const Queue& queue, std::size_t count = 1) const {
        if (queue.attributes.trace) return true;
        // Events are numbered within their entry, so an old entry must give the same ones again.
        return traces_all && format >= format_20 && !queue.ended &&
               count < static_cast<std::size_t>(batch.most) && queue.role != QueueRole::outbox &&
               queue.role != QueueRole::ticket;
    }
    /// Returns whether such a larger request gets a single event, which `track_as_one` adds.
    bool traces_as_one(const Queue& queue) const { return traces(queue) && format >= format_21; }
    void track_as_one(const Queue& queue, std::span<const MessageId> ids, Happening what);
    /// Adds an event to the track, if `queue` keeps one. `detail` are texts and numbers, joined to
    /// one text.
    template <class... Detail>
    void track(const Queue& queue, MessageId id, Happening what, const Detail&... detail) {
        if (traces(queue)) note(queue, id, what, (std::string() + ... + text_of(detail)));
    }

    /// Checks a new queue's name. Nothing: it is valid and free, and the namespace has room.
    std::optional<Refusal> check_new(Namespace space, std::string_view name) const;
    Queue& create(Namespace space, std::string_view name);
    void link(Queue& queue);            // adds it to the indexes by name and by time
    void end(Queue& queue, Stamp now);  // deletes it; ticks clear away what it held
    void wake(Queue& queue);
    void reschedule(Queue& queue);
    void tick(Stamp now);
    std::int64_t due_at_once() const;  // the budget of one command for what is due

    std::uint64_t ready(QueueId id, std::uint64_t withheld = 0);  // without so many ready ones
    Status load();
    Row row() const;  // of the state itself
    std::uint64_t hash() const;

    const FormatVersion newest;
    const bool traces_all;
    Rows& rows;
    Store store;
    Directory directory;
    Topics topics;
    Streams streams;
    Schedules schedules;
    Tenants tenants;
    AuditLog audit_log;
    Shards shards;

    FormatVersion format = oldest_format;  // in force
    Stamp clock;
    LogIndex applied;
    std::int64_t due_budget = 0;  // left of due_at_once(), for the commands of one entry
    std::string secret;
    std::uint64_t next_queue = 1;
    std::uint64_t next_message = 1;  // the counter of message ids

    std::map<std::uint64_t, Queue> queues;  // ended ones too, until they are cleared away
    std::unordered_map<QueueName, Queue*, QueueNameHash, SameQueueName> names;
    std::map<Namespace, NamespaceQueues> queues_of;
    std::map<std::pair<Namespace, std::string>, Queue*> tickets;  // those in `names`, sorted
    DeadLetterSources dead_letter_sources;
    std::set<std::pair<Stamp, std::uint64_t>> due;
    std::vector<QueueId> woken;

    std::uint64_t dead_letters = 0;  // since this state was loaded
    Tracing tracing;
    std::optional<HoldRecord> hold;
    EndedLeases ended_leases;

private:
    static std::string text_of(std::string_view text) { return std::string(text); }
    static std::string text_of(std::uint64_t number) { return std::to_string(number); }
    void note(const Queue& queue, MessageId id, Happening what, std::string detail);
    void renew(Queue& waiting, Stamp now);  // renews its subscription, if it has one
};

/// Takes a queue out of the indexes by name, or puts it back (apply/apply_shards.h). The caller
/// reschedules it.
void set_foreign(Core& core, Queue& queue, bool is_foreign);

/// Returns the key id in a Command::caller. An id may contain blanks; an address does not.
inline std::string_view key_in(std::string_view caller) {
    const auto blank = caller.find(' ');
    return blank == std::string_view::npos ? std::string_view() : caller.substr(blank + 1);
}

/// Where a counter of ids or leases goes on if nothing tells how far it had come: at the
/// microseconds since 1970. No cluster uses a million numbers a second for long, so that is beyond
/// all that were given out, also after an earlier skip. A counter that is there already, because
/// a clock was wrong or `now` is not given, moves on by 2^32.
std::uint64_t skipped(std::uint64_t counter, Stamp now = {});

/// Makes the allocator merge small pieces that were freed. It does so only when asked for a large
/// one, and after a million of them that would take long: so call this after each few thousand.
void sort_free_memory();

// apply*.cpp: one for each command.
Outcome on(Core& core, const Context& context, const FoundCluster& found);
Outcome on(Core& core, const Context& context, const CreateQueue& command);
Outcome on(Core& core, const Context& context, const SetQueueAttributes& command);
Outcome on(Core& core, const Context& context, const DeleteQueue& command);
Outcome on(Core& core, const Context& context, const ClearQueue& command);
Outcome on(Core& core, const Context& context, const RewindQueue& command);
Outcome on(Core& core, const Context& context, const RestoreMessages& command);
Outcome on(Core& core, const Context& context, const EndAddedHistory& command);
Outcome on(Core& core, const Context& context, const TrimHistory& command);
Outcome on(Core& core, const Context& context, const Send& send);
Outcome on(Core& core, const Context& context, const Receive& receive);
Outcome on(Core& core, const Context& context, const DeleteMessages& command);
Outcome on(Core& core, const Context& context, const ChangeVisibility& change);
Outcome on(Core& core, const Context& context, const Unreceive& command);
Outcome on(Core& core, const Context& context, const SetTime& command);
Outcome on(Core& core, const Context& context, const MoveClock& command);
Outcome on(Core& core, const Context& context, const Tick& tick);
Outcome on(Core& core, const Context& context, const CreateTopic& command);
Outcome on(Core& core, const Context& context, const Publish& publish);
Outcome on(Core& core, const Context& context, const Subscribe& command);
Outcome on(Core& core, const Context& context, const SetSubscription& command);
Outcome on(Core& core, const Context& context, const Unsubscribe& command);
Outcome on(Core& core, const Context& context, const AddNode& command);
Outcome on(Core& core, const Context& context, const SetNode& command);
Outcome on(Core& core, const Context& context, const DropNode& command);
Outcome on(Core& core, const Context& context, const RaiseFormat& command);
Outcome on(Core& core, const Context& context, const SkipNumbers& skip);
Outcome on(Core& core, const Context& context, const RepairQueryLimits& repair);

Outcome on(Core& core, const Context& context, const Settle& settle);
Outcome on(Core& core, const Context& context, const CancelMessage& command);
Outcome on(Core& core, const Context& context, const MoveMessages& command);
Outcome on(Core& core, const Context& context, const DeleteSelected& command);
Outcome on(Core& core, const Context& context, const ReleaseSelected& command);
Outcome on(Core& core, const Context& context, const EditMessage& edit);
Outcome on(Core& core, const Context& context, const RedriveSelected& command);
Outcome on(Core& core, const Context& context, const EndTransactions& command);
Outcome on(Core& core, const Context& context, const AddSchedule& command);
Outcome on(Core& core, const Context& context, const RemoveSchedule& command);
Outcome on(Core& core, const Context& context, const RunSchedule& command);

/// Sets in which order, how many and for how long `waiting` gives out messages.
void adapt(Queue& waiting, const Subscription& subscription);
/// Counts a message as delivered, if `waiting` is the queue of a subscription.
void count_delivered(Core& core, const Queue& waiting);
/// Counts drops in the formats that have no ledger.
void count_dropped(Core& core, Subscription& subscription, std::uint64_t messages);
/// Checks the delay that a command names, in seconds. Nothing: the format in force allows it.
std::optional<Refusal> check_delay(const Core& core, std::int64_t wait);
bool has_room(const Queue& queue, std::size_t messages);
/// Whether `queue` has room for one more such message. The group Group::none stands for any group,
/// perhaps a new one.
bool takes(const Queue& queue, Grouping grouping);
/// Whether a ranked queue has ready messages, but does not know their order yet (Groups::offer).
bool is_reordering(Queue& queue);

/// Whether the message is there and not deleted.
bool is_there(Store& store, Queue& queue, const Selected& selected);

/// Returns the record of a message that is there, and makes one if it has none.
Held& take_selected(Store& store, Queue& queue, const Selected& selected);
/// Messages have left `queue` out of turn: they may have held up others, or filled it.
void after_removal(Core& core, Queue& queue, bool was_full);
/// A message of a FIFO queue does not leave while earlier ones of its group are left.
bool waits_for_group(Store& store, Queue& queue, std::uint64_t sequence);

/// Counts a delivery that ended with a release, a timeout or an error of the endpoint.
void count_failed_attempt(Core& core, Queue& queue, Stamp at);
/// Keeps why `held` failed, cut to reason_bytes_max, for peeks and for its dead letter.
/// Does nothing before `jobs_format`. Before `outcome_format`, and without a dead-letter queue,
/// only a job's result keeps it.
void note_failure(Core& core, Queue& queue, Held& held, std::string_view reason);
/// Moves `held`, in any phase, to the dead-letter queue with the reason that was noted last.
/// Returns false, and changes nothing, if there is no such queue or it has no room.
bool dead_letter(Core& core, Queue& queue, Held& held, Stamp now);
/// Returns the outcome for a message that has just become a dead letter of `queue`.
LeaseOutcome dead_letter_outcome(Core& core, const Queue& queue);
/// Returns the attributes that follow for `waiting`, a queue of undecided transactions, from those
/// of its `queue` and from `changes`.
Attributes undecided_attributes(const Core& core, const Queue& waiting, const Attributes& queue,
                                const AttributeChanges& changes);
/// Returns the limit on check-backs that the user has named for `waiting`, or no_query_limit.
std::int64_t named_query_limit(const Queue& waiting);
/// Gives the stored undecided transactions the retention of their queues, as format 20 begins.
void extend_undecided(Core& core);
bool is_uncommitted(const Origin* origin);  // `origin` may be null
/// Adds to Core::ended_leases. `ended_by` is one of `lease_ends`.
void record_lease_end(Core& core, const Queue& queue, std::uint64_t lease, const char* ended_by,
                      LeaseOutcome outcome);
/// Sets Queue::keeps_expired: expired messages become dead letters in a subscription that has a
/// queue for them, and in a queue with a maximum age. Call it whenever that may have changed.
void note_expiry_rule(Core& core, Queue& queue);
/// Moves those messages, in any phase. They stay while the dead-letter queue is full. Returns what
/// is left of `budget`.
std::int64_t dead_letter_expired(Core& core, Queue& queue, Stamp now, std::int64_t budget);
/// Ends a waiting message that its target will never take: it becomes a dead letter if the
/// subscription has a queue with room for it, and is dropped for `reason` otherwise.
void give_up_waiting(Core& core, Queue& waiting, Held& held, Ending reason, const std::string& why);
/// Returns whether `held` would expire by `due` under a retention of `kept_for` seconds.
bool expires_by(const Core& core, const Held& held, std::int64_t kept_for, Stamp due);
/// Checks the size of a message that is drained or redriven to `to`. Nothing: it fits.
std::optional<Refusal> check_moved_size(const Core& core, const Queue& to, MessageId id,
                                        std::uint64_t body_bytes);

/// Appends messages to `queue`, ready at once.
void put(Core& core, Queue& queue, const Arrival& arrival);

/// Moves a message that has waited to the subscribed queue, under the rules for a new one.
void deliver_waiting(Core& core, Queue& waiting, Held& held, Queue& target);
/// Returns the Admission of a message that has `body_bytes`, and a size of `bytes` in all.
Admission admission_of(const Core& core, std::size_t body_bytes, std::uint32_t bytes,
                       Admission::Publisher publisher = Admission::Publisher::none);
/// Returns the caller as an Admission::producer.
std::uint64_t producer_of(const Core& core, const Context& context);

/// What the receive with this Receive::attempt got, up to the first that is not in flight.
Leased leased_by(Queue& queue, std::uint64_t attempt, Stamp now);

// apply_rewinds.cpp
Outcome peek_restore(Core& core, Namespace space, Stamp now, const PeekRestore& question);
/// Works on the queue's RestoreMessages, if it has one. Returns what is left of `budget`.
std::int64_t restore_some(Core& core, Queue& queue, std::int64_t budget);
/// The first message that a rewind to `to` brings back; `floors` as of `now`.
/// errors  cannot_rewind, rewind_time, too_many_rewinds.
tl::expected<std::uint64_t, Refusal> rewind_start(Core& core, Queue& queue, const Floors& floors,
                                                  Stamp to, Stamp now);

void raise_format(Core& core, FormatVersion to);

/// Gives a queue of undecided transactions the same `limit` on all replicas, if it needs that.
void repair_limit(Core& core, Queue& undecided, std::int64_t limit);

Digest digest_of(const Core& core);

// apply_secrets.cpp
Outcome on(Core& core, const Context& context, const AdvanceRotation& command);
Outcome on(Core& core, const Context& context, const Reseal& command);
RotationState rotation_of(const Core& core);
bool has_secrets_under(Core& core, std::string_view root_key);
BackupKey backup_key_of(const Core& core, NodeId node, Stamp now);
SecretsView secrets_of(Core& core, const std::optional<std::string>& root_key);

// activity.cpp
/// Names have their namespace before them, unless that is `own`.
Activity activity_of(Core& core, Namespace own, Stamp now);
/// Updates Core::hold after a command.
void record_for_hold(Core& core, const Command& command);

// flow.cpp
void restart_flow(Core& core, Queue& queue);  // begins a new epoch of Queue::flow
FlowList flow_of(Core& core, Namespace space, const Rights& rights);

// facts.cpp
ShardFacts collect_facts(Core& core, Namespace only, std::uint64_t from, Stamp now);

// query.cpp
Outcome answer(Core& core, const Query& query, Stamp now);
TrafficCounts traffic_of(Core& core, const Queue& queue);
std::vector<State::BusyQueue> busiest(Core& core, std::size_t most, Stamp now);

inline tl::unexpected<Refusal> refuse(Reason reason, std::string field = {}) {
    return tl::unexpected(Refusal{reason, std::move(field)});
}

}  // namespace cmq::broker
