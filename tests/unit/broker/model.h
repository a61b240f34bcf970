// The rules once more, as short as they can be: a list of messages a queue, gone through one by
// one. The random test compares the state machine with this.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "api/attributes.h"
#include "api/limits.h"
#include "broker/state.h"

namespace cmq::broker::test {

/// A comparison uses no older handles, so the model forgets how their leases ended.
inline constexpr std::size_t recent_handles_max = 60;
/// The backlog of the only subscription, "pulled" of the topic "news".
inline constexpr auto model_backlog = "news.pulled";

struct ModelMessage {
    enum class Phase { fresh, delayed, leased, returned, done };
    std::uint64_t sequence;
    MessageId id;
    BodyAt body;
    Stamp born;
    Stamp eligible;
    Phase phase = Phase::fresh;
    Stamp until{};
    std::uint64_t handle = 0;
    std::uint32_t receives = 0;
    std::uint32_t earlier = 0;
    std::optional<Stamp> first_received{};
    std::string group{};
    std::string origin{};
    bool is_moved = false;  // not found by its id any more
    std::uint8_t priority = 0;
    std::string reason{};                          // of its last failure in this queue
    std::string origin_reason{};                   // of a dead letter, in the queue it came from
    std::uint32_t tried = 0;                       // receives in that queue
    bool by_sqs = false;                           // its latest receive had the rules of SQS
    std::vector<std::uint64_t> earlier_handles{};  // that still delete it
    std::uint64_t bytes = 0;                       // that count against the quota
    using Position = std::tuple<Stamp, std::uint64_t, std::uint64_t>;  // time, sequence, lease
    std::optional<Position> requeued{};
    std::uint64_t lease = 0;
    std::vector<WorkerId> workers{};   // of its latest receives
    bool ends_job = false;             // It is becoming the dead letter of a job.
    bool has_failed_for_good = false;  // The next `age_history` removes it without a trace.
    Stamp deleted{};                   // the second in which it counts as deleted
    bool is_old = false;    // While deleted, it was a period old, or history was automatic.
    Stamp missed_before{};  // Once it is lost, a restore from an earlier time is incomplete.
    std::optional<Stamp> last_received{};  // unknown for a redelivery before format 20
    bool is_superseded = false;

    Position position() const { return requeued.value_or(Position{eligible, sequence, 0}); }
    bool ready() const { return phase == Phase::fresh || phase == Phase::returned; }
    bool held() const { return phase != Phase::fresh && phase != Phase::done; }
};

/// An entry of a ticket.
struct ModelJob {
    std::uint64_t place = 0;
    MessageId id{};
    BodyAt body{};
    std::uint64_t bytes = 0;
    JobResult result{};
    std::optional<ModelMessage> input{};  // only in a named ticket
    std::uint64_t halts = 0;              // of its ticket, when it was redriven
};

struct ModelTicket {
    std::uint64_t halt_after = 0, failed = 0, cancelled = 0, halts = 0;
    bool is_cancelling = false;  // after a halt, until the next Tick
    bool is_complete = false, is_printed = false, is_read = false;
    Stamp changed{};

    bool is_halted() const { return halt_after > 0 && failed >= halt_after; }
    void count(std::optional<std::uint64_t> limit, std::uint64_t failures);
    void renew(Stamp now);
};

struct ModelQueue {
    using Phase = ModelMessage::Phase;
    QueueId id;
    std::string name;
    Attributes attributes;
    Stamp created;
    Stamp modified;
    std::uint64_t next = 0;
    std::vector<ModelMessage> messages;  // what is not gone
    struct Earlier {
        Sent sent;
        Stamp expires;
        std::string content;  // empty: it was sent under version 1
    };
    std::map<std::string, Earlier> dedup;
    bool is_regrouping = false;                // after a rewind, until the next Tick
    using Lane = std::pair<int, std::string>;  // a priority and a group, as far as they count here
    std::map<Lane, std::uint64_t> turns;       // of a fair queue: the lowest goes first
    std::uint64_t leases = 0;
    Stamp clock{}, paused_until{};  // the former as of the last `pass`
    std::int64_t spent = 0;         // of its rate: 3,600,000 for a message
    Ledger ledger;
    std::deque<ModelJob> jobs;    // of the queue's only ticket, as far as they are not collected
    std::uint64_t jobs_sent = 0;  // 0: there is no ticket
    ModelTicket ticket;
    bool has_outcomes = false;  // That format is in force.
    bool has_format_19 = false, has_format_20 = false;
    Stamp horizon{};     // Added history that was deleted before this second is lost.
    Stamp lost_until{};  // A restore from any earlier time misses a deleted message.
    Stamp lost_born{};   // A rewind to any earlier time of sending does.
    Stamp cleared{};     // by a purge, the retention, or the limit of a backlog
    /// Before format 20, a queue did not record exactly what it gave up.
    Stamp uncertain_until{};
    std::deque<std::pair<std::uint64_t, LeaseOutcome>> lease_outcomes;  // of the latest handles
    struct Receipt {
        MessageId id;
        std::uint64_t handle;
        bool is_cancelled = false;
    };
    std::deque<Receipt> receipts;  // of the latest deliveries

    DeliveryAttempt attempt_of(const ModelMessage& message);
    bool cancel_received(MessageId message_id);  // false: no such message was received
    ModelJob* pending(const ModelMessage& message);
    void note_run(const ModelMessage& message, const std::optional<Report>& report = {},
                  LogIndex index = {});
    bool conclude(const ModelMessage& message, JobOutcome outcome);  // false: it is no job
    void add_job(const ModelMessage& message, const Send& send);
    bool is_halted(const ModelMessage& message);
    ModelMessage* message_of(const ModelJob& job);  // null: the job has ended
    void cancel(const ModelMessage& message);
    void cancel_halted();
    void reopen(ModelJob& job, Stamp now);
    void redrive(const ModelMessage& letter, Stamp now);
    bool have_all_jobs_ended() const;
    void drop_ticket();
    Outcome results() const;

    Lane lane_of(const ModelMessage& message) const;
    void add(const ModelMessage& message);
    void add_moved(const ModelMessage& message, const std::string& origin, Stamp now);
    std::optional<Lane> next_lane() const;
    std::size_t count(Phase phase) const;
    std::size_t ready() const;
    std::size_t allowed() const;  // by its pause and limits
    std::size_t present() const { return messages.size() - count(Phase::done); }
    /// Time. Returns dead letters, in the order in which they became that.
    std::vector<ModelMessage> pass(Stamp now);
    LeaseOutcome fail(ModelMessage& message);  // a job, for good
    /// The caller moves the message if the outcome says that it is a dead letter.
    LeaseOutcome come_back(ModelMessage& message, Stamp at, std::optional<std::int64_t> wait,
                           bool has_lapsed = false);
    void note_lease_end(std::uint64_t handle, const char* ended_by, LeaseOutcome outcome);
    /// Returns the messages that are kept for the peers of `receive`, and sets `only` if it may
    /// take no others than those.
    std::vector<std::uint64_t> withheld_from(const Receive& receive,
                                             std::optional<std::deque<std::uint64_t>>& only);
    ModelMessage& at(std::uint64_t sequence);
    bool is_dead(const ModelMessage& message) const;
    bool moves_at_receive(const ModelMessage& message) const;
    /// The undeleted messages of each group that can give out its first.
    std::map<std::string, std::deque<const ModelMessage*>> free_groups() const;
    bool rewindable(const ModelMessage& message, Stamp now) const;
    Stamp rewindable_from(Stamp now) const;  // the earliest time to which one may ask to rewind
    /// Whether `message` is added history: deleted, and kept only since format 20.
    bool is_added(const ModelMessage& message) const;
    void mark_deleted(ModelMessage& message);
    /// Removes the messages that `is_gone` selects. Returns how many of them were not deleted.
    std::size_t remove_if(const std::function<bool(const ModelMessage&)>& is_gone);
    void age_history();
    void end_added_history();
    void trim_history(Stamp before);
    void restore(ModelMessage& message);
    /// Returns the sequences of the messages that RestoreMessages brings back.
    tl::expected<std::vector<std::uint64_t>, Refusal> deleted_since(Stamp since) const;
    ModelMessage* leased(std::uint64_t handle);
    ModelMessage* received(std::uint64_t handle);  // last, even if that lease has ended
    ModelMessage* received_earlier(std::uint64_t handle);
    ModelMessage* next_ready(std::size_t leased_max);
    ModelMessage* next_for_receive(std::size_t leased_max);  // to be leased or moved
    /// The sequences of the messages that `receive` leases or moves, in its order.
    std::deque<std::uint64_t> next_in_groups(const Receive& receive, std::size_t leased_max) const;
    void lease(ModelMessage& message, bool by_sqs, Stamp now);
    QueueView view(Stamp now) const;
    Outcome peek_rewind(MessageId to, Stamp now) const;
};

class Model {
public:
    explicit Model(const Options& options) : options_(options) {}
    /// As State::apply; `actual` is what that answered: its handles are taken over.
    Outcome apply(const Action& action, Stamp now, LogIndex index, const Outcome& actual);
    const std::map<std::string, ModelQueue>& queues() const { return queues_; }
    std::uint64_t stored_bytes() const;

private:
    void pass(ModelQueue& queue, Stamp now);
    void bury(ModelQueue& queue, std::vector<ModelMessage> dead, Stamp now);
    void bury(ModelQueue& queue, const ModelMessage& message, Stamp now);  // and removes it
    void raise_format(FormatVersion to, Stamp now);
    /// Returns nothing for a command that concerns one queue, other than by creating it.
    std::optional<Outcome> apply_to_all(const Action& action, Stamp now, const Outcome& actual);
    void subscribe(const Subscribe& command, Stamp now);
    Outcome on(ModelQueue& queue, const Publish& publish, Stamp now);
    Outcome on(ModelQueue& queue, const RestoreMessages& command);
    void remove_dead_letter(const ModelQueue& queue, const ModelJob& job, Moved& answer);
    Moved retry_jobs(ModelQueue& queue, const ChangeTicket& command);
    /// Returns the sequences of the messages that it has leased, at least one.
    tl::expected<std::vector<std::uint64_t>, Refusal> lease(ModelQueue& queue, Receive receive);
    Outcome on(ModelQueue& queue, const CancelMessage& command, Stamp now);
    Outcome on(ModelQueue& queue, const ChangeTicket& command, Stamp now);
    Outcome on(ModelQueue& queue, const MoveMessages& command, Stamp now);
    Outcome on(ModelQueue& queue, const DeleteSelected& command);
    Outcome on(ModelQueue& queue, const ReleaseSelected& command, Stamp now);
    Outcome on(ModelQueue& queue, const EditMessage& edit);
    Outcome on(ModelQueue& queue, const RedriveSelected& command, Stamp now);
    Outcome on(const CreateQueue& command, Stamp now);
    Outcome on(const RunSchedule& command, Stamp now, LogIndex index);
    Outcome on(ModelQueue& queue, const SetQueueAttributes& command, Stamp now);
    Outcome on(ModelQueue& queue, const Send& send, Stamp now, LogIndex index);
    Outcome on(ModelQueue& queue, const Receive& receive, const Outcome& actual);
    Outcome on(ModelQueue& queue, const DeleteMessages& command, const Outcome& actual);
    Outcome on(ModelQueue& queue, const ChangeVisibility& change, Stamp now);
    Outcome on(ModelQueue& queue, const Unreceive& command);
    Outcome on(ModelQueue& queue, const RewindQueue& command, Stamp now);

    Options options_;
    LogIndex index_;  // of the command that is being applied
    std::map<std::string, ModelQueue> queues_;
    std::uint64_t next_queue_ = 1;
    std::uint64_t next_message_ = (7ULL << 53) | 1;
    FormatVersion format_ = oldest_format;
    std::uint64_t bytes_max_ = UINT64_MAX;
    struct Schedule {
        std::string queue;
        Stamp next{};
    };
    std::map<std::uint64_t, Schedule> schedules_;
};

/// As text without handles, which a model cannot know.
std::string describe(const Outcome& outcome);
std::string_view queue_of(const Action& action);

}  // namespace cmq::broker::test
