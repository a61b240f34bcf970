// broker/command.h: the commands and queries of the state machine.
//
// A command is decoded from a request or from a log entry and points into it: every string_view
// here lives as long as those bytes do. Values are not yet checked against api/limits.h; apply
// does that, so that no listener can forget it. "Ours" marks what the CMQ API does not have.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "api/attribute_values.h"
#include "api/consumers.h"
#include "api/diagnosis.h"
#include "api/format_version.h"
#include "api/limits.h"
#include "api/message.h"
#include "api/node_id.h"
#include "api/results.h"
#include "api/traits.h"
#include "base/ids.h"
#include "base/large_variant.h"
#include "broker/rotation.h"
#include "broker/shards.h"
#include "broker/tenant_commands.h"

namespace cmq::broker {

struct Endpoint {
    Protocol protocol = Protocol::pull;
    std::string_view address;  // the name of a queue, or a URL; empty with `pull`
    std::string_view secret;   // signs pushes; may be empty
};

/// A dead-letter queue is a link, which needs rights at both ends.
inline Needs needs_of(const AttributeChanges& changes) {
    const auto dead_letters = changes.dead_letters.value_or("");
    if (dead_letters.empty()) return Verb::manage;
    return Needs(Verb::manage).and_also(Verb::receive).linking_to(dead_letters);
}

/// What it takes to make a subscription. One that is pulled and has a `lifetime` ends by itself.
inline Needs needs_of(const Endpoint& to, const SubscriptionChanges& changes,
                      std::int64_t lifetime = 0) {
    const auto needs = Needs(Verb::receive)
                           .linking_to(changes.dead_letters.value_or(""))
                           .linking_to(changes.redrive_queue.value_or(""));
    if (to.protocol == Protocol::pull) return lifetime > 0 ? needs : needs.lasting();
    if (to.protocol == Protocol::queue) return needs.linking_to(to.address).lasting();
    return needs.and_also(Verb::manage).lasting();
}

/// The first command of every log: what all replicas must agree on for ever.
struct FoundCluster {
    std::string_view secret;  // 32 random bytes; receipt handles are keyed by it

    Traits traits() const {
        return Traits(oldest_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
struct CreateQueue {
    std::string_view queue;
    AttributeChanges attributes;

    Traits traits() const {
        return Traits(version_of(attributes), Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, queue, no_payload, needs_of(attributes));
    }
};
/// Returns the traits of a change of settings that has `check`, given those that it has without.
inline Traits with_loss_check(Traits traits, LossCheck check) {
    if (check != LossCheck::none) traits.format = std::max(traits.format, format_20);
    if (counts_history(check)) traits.format = std::max(traits.format, format_21);
    if (!is_dry(check)) return traits;
    traits.repetition = Repetition::harmless;
    traits.needs = Verb::inspect;
    return traits;
}
struct SetQueueAttributes {
    std::string_view queue;
    AttributeChanges attributes;
    LossCheck loss_check = LossCheck::none;

    Traits traits() const {
        const auto needs = is_move_note(attributes) ? Needs(Verb::receive).or_else(Verb::manage)
                                                    : needs_of(attributes);
        const Traits plain(version_of(attributes), Repetition::harmful, Issuer::client,
                           Cost::control, Effect::other, queue, no_payload, needs);
        return with_loss_check(plain, loss_check);
    }
};
struct DeleteQueue {
    std::string_view queue;

    Traits traits() const {
        return Traits(oldest_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::empties, queue, no_payload, Verb::manage);
    }
};
struct ClearQueue {
    std::string_view queue;
    /// Also forgets its results, pause, used permits, labels and last failure. Since version 16.
    bool resets = false;
    /// With `resets`: keeps the labels, and restarts the queue's schedules. Since version 22.
    bool keeps_settings = false;

    Traits traits() const {
        const auto format = resets ? ledger_format : oldest_format;
        return Traits(keeps_settings ? format_22 : format, Repetition::harmful, Issuer::client,
                      Cost::control, Effect::empties, queue, no_payload, Verb::manage);
    }
};
/// Restores the deleted messages that were sent since `to`.
struct RewindQueue {
    std::string_view queue;
    Stamp to;

    Traits traits() const {
        return Traits(oldest_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, queue, no_payload, Verb::manage);
    }
};
/// Ours: restores the messages that were deleted in the second of `since` or later. Ticks finish
/// what one command cannot (QueueView::is_restoring). Since version 20.
struct RestoreMessages {
    std::string_view queue;
    Stamp since;  // wall time, or PeekRewind::oldest

    Traits traits() const {
        return Traits(format_20, Repetition::harmful, Issuer::client, Cost::control, Effect::other,
                      queue, no_payload, Verb::manage);
    }
};
/// From the leader, when a disk is nearly full: gives up the deleted messages that count towards
/// no quota (broker/queue/history.h). Since version 20.
struct EndAddedHistory {
    Traits traits() const {
        return Traits(format_20, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
/// Gives up the automatic history of a queue that was deleted before a second of state time.
struct HistoryCut {
    QueueId queue{};
    std::uint32_t before = 0;
};
/// From the leader, when automatic history exceeds its budget (State::plan_trim). It skips queues
/// that are gone, or no longer have automatic history. Since version 22.
struct TrimHistory {
    std::vector<HistoryCut> cuts{};

    Traits traits() const {
        return Traits(format_22, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
/// Numbers the messages that another cluster pushes, so that repeated ones are recognised
/// (broker/catalog/streams.h).
struct Stream {
    std::string_view source{};               // names the sender; empty: this is no stream
    std::vector<std::uint64_t> positions{};  // rising, one per body
};
/// What a second send with the same dedupId means. All but the first are new in version 9.
enum class DedupBy : std::uint8_t {
    id_and_content,  // a repetition if its content is the same, else a mistake
    id,              // a repetition
    content,         // the same, and the id is a digest of the body; the queue must allow that
};
/// In the space of transactions the messages stay hidden until EndTransactions.
struct Send {
    std::string_view queue;
    std::int64_t delay =
        0;  // s; in a transaction: until its producer is first asked, 0: the queue's interval
    std::string_view dedup_id;  // empty: none
    std::vector<std::string_view> bodies;
    Stream stream{};
    Properties properties{};   // of each body
    std::string_view block{};  // `properties` as they lie in the log; only decode sets it
    DedupBy dedup_by = DedupBy::id_and_content;
    bool skips_delay = false;  // that of the queue, if `delay` is 0. Since version 9
    /// Unless 0, the size of each message as its client counts it, which the queue's limit is
    /// compared with. The API must have limited the real one. Since version 9.
    std::uint32_t counted_bytes = 0;
    /// Unless 0, the wall time at which the messages are ready; it replaces all delays. Since
    /// version 12.
    Stamp at{};
    // Since version 16. With a ticket the messages are jobs (broker/apply/apply_results.h).
    std::string_view ticket{};
    std::uint32_t attempts = 0;  // of each job
    /// The dedupIds of sends of its group that it must not pass. Unless the queue has them all, it
    /// is refused with `follows_field`. Since version 16.
    std::vector<std::string_view> follows{};
    // Since version 17:
    std::uint32_t redeliveries = 0;  // so many deliveries without a report do not count as attempts
    std::uint64_t first_job = 0;  // of a named ticket, from 1. Jobs that it has are only compared
    std::vector<std::uint64_t> lines{};         // one for each body; none: the numbers of the jobs
    std::optional<std::uint64_t> halt_after{};  // as in ChangeTicket
    /// The group of the sends that `follows` names, if that is another one. Since version 20.
    std::optional<std::string_view> follows_group{};
    /// An id for the next send to name in `follows`, in place of a dedupId that the queue could
    /// know from an earlier producer. Since version 21.
    std::string_view link_id{};

    /// Most callers need only one of the traits.
    [[gnu::always_inline]] Traits traits() const {
        const bool is_for_sqs =
            dedup_by != DedupBy::id_and_content || skips_delay || counted_bytes > 0;
        const bool is_plain = stream.source.empty() && properties.empty();
        const bool is_for_jobs = at != Stamp{} || properties.priority != 0;
        const bool is_for_ledger = !ticket.empty() || attempts > 0 || !follows.empty();
        const bool is_for_batches = redeliveries > 0 || first_job > 0 || !lines.empty();
        const auto format = !link_id.empty() ? format_21
                            : follows_group  ? format_20
                            : halt_after     ? outcome_format
                            : is_for_batches ? successor_format
                            : is_for_ledger  ? ledger_format
                            : is_for_jobs    ? jobs_format
                            : is_for_sqs     ? sqs_format
                            : is_plain       ? oldest_format
                                             : topic_format;
        const auto repetition =
            dedup_id.empty() && first_job == 0 ? Repetition::harmful : Repetition::no_effect;
        return Traits(format, repetition, Issuer::client, Cost::send, Effect::enqueues, queue,
                      {&bodies, block}, Verb::send);
    }
};
inline constexpr std::string_view follows_field = "follows";
/// As Receive::visibility_timeout: the messages can be received again at once. Needs `sqs_rules`.
inline constexpr std::int64_t unhidden = -1;
struct Receive {
    std::string_view queue;
    std::uint32_t count = 1;
    std::int64_t visibility_timeout = 0;  // s; 0: that of the queue. Since version 7
    /// Since version 9. A queue's visibility timeout of 0 holds, instead of 1 s; and messages of a
    /// group that are tried again come together, as new ones do.
    bool sqs_rules = false;
    /// Needs `sqs_rules`. Unless 0, a receive with the same number gets the same messages and
    /// handles, while they are in flight and for dedup_seconds at most.
    std::uint64_t attempt = 0;
    ConsumerId holder = 0;  // not in the log: the leader sets it just before apply
    // Since version 18, and not with `sqs_rules`. The leader fills in all but the worker's id.
    Worker worker{};
    std::vector<Worker> peers{};  // the best of the other active workers
    /// If set, only these messages and those with one attempt left are withheld. Since version 19.
    std::optional<std::vector<MessageId>> just_failed{};

    Traits traits() const {
        const auto format = just_failed               ? format_19
                            : worker.id != WorkerId{} ? outcome_format
                            : sqs_rules               ? sqs_format
                            : visibility_timeout != 0 ? transaction_format
                                                      : oldest_format;
        return Traits(format, Repetition::harmless, Issuer::client, Cost::receive, Effect::other,
                      queue, no_payload, Verb::receive);
    }
};
/// Ours: what a worker tells of the run with which it ends a lease. Since version 16.
struct Report {
    JobRun run{};
    std::vector<std::string_view> bodies{};  // one: its output, which may be empty
    std::string_view errors{};  // the end of its standard error; read back as Body::properties
};
/// Returns the traits of a delete or release, which has `format` unless it has a report.
inline Traits acknowledging(std::string_view queue, FormatVersion format,
                            const std::optional<Report>& report) {
    if (report) format = report->run.is_open ? successor_format : ledger_format;
    return Traits(format, Repetition::no_effect, Issuer::client, Cost::free,
                  report ? Effect::uses_ids : Effect::other, queue,
                  report ? Payload{&report->bodies, report->errors} : no_payload, Verb::receive);
}
struct DeleteMessages {
    std::string_view queue;
    std::vector<std::uint64_t> handles;  // as the client gave them; 0 is never valid
    /// A handle holds beyond its lease, until the message is received again. Since version 9.
    bool may_be_late = false;
    std::optional<Report> report{};  // needs a single handle
    /// From the leader: no node can read the messages, so they count as dropped. Since version 21.
    bool is_damaged = false;

    Traits traits() const {
        auto all = acknowledging(queue, may_be_late ? sqs_format : oldest_format, report);
        if (is_damaged) all.format = format_21;
        return all;
    }
};
/// Ours: hides a received message for `timeout` from now; 0 gives it back.
struct ChangeVisibility {
    std::string_view queue;
    std::uint64_t handle = 0;
    std::int64_t timeout = 0;             // s, 0 .. 43200
    std::optional<std::int64_t> delay{};  // s, with timeout 0; nothing: the queue's retry delay
    // Since version 12. Both need timeout 0.
    std::string_view reason{};  // why the consumer failed; a dead letter shows the last one
    /// The message becomes a dead letter now. If there is no room for it, it is retried as usual.
    /// Since version 20, a job with a result fails for good if its queue has no dead-letter queue.
    bool dead_letter = false;
    std::optional<Report> report{};  // needs timeout 0
    /// An expired lease of SQS is not resumed. Since version 17; not together with a report.
    bool needs_lease = false;
    /// The message, if a cancel has removed it. Only `report` is stored then. Since version 21.
    std::optional<MessageId> cancelled{};

    Traits traits() const {
        const bool is_explained = !reason.empty() || dead_letter;
        const auto format = is_explained ? jobs_format : delay ? topic_format : oldest_format;
        auto all = acknowledging(queue, needs_lease ? successor_format : format, report);
        if (cancelled) all.format = format_21;
        return all;
    }
};
/// Ours: deletes the results of the first `through` jobs of a ticket. Since version 16.
struct DeleteResults {
    std::string_view queue{}, ticket{};
    std::uint64_t through = 0;
    bool closes = false;  // the ticket ends if it has no other job

    Traits traits() const {
        return Traits(ledger_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, queue, no_payload, Verb::send);
    }
};
enum class TicketOperation : std::uint8_t {
    end_input,
    retry,
    cancel,
    remove,
    // Since version 18:
    set_halt,
    mark_printed,
    restart,
    // Since version 19:
    mark_read,
    restart_if_read,
    // Since version 20. It replaces the four operations before it.
    rerun
};
inline constexpr auto ticket_operation_names = std::to_array<std::string_view>(
    {"endInput", "retry", "cancel", "delete", "setHalt", "markPrinted", "restart", "markRead",
     "restartIfRead", "rerun"});
/// Returns whether `rerun` has replaced the operation, so that no client can ask for it.
constexpr bool is_only_replayed(TicketOperation operation) {
    return TicketOperation::mark_printed <= operation && operation < TicketOperation::rerun;
}
/// Ours: acts on a bounded number of a ticket's jobs. The reply is Moved. Since version 17.
struct ChangeTicket {
    std::string_view queue{}, ticket{};
    TicketOperation operation = TicketOperation::end_input;
    std::uint64_t after = 0;  // it begins after this job, or the input ends there
    /// The ticket halts after so many failures; 0: never; nothing: as before. Since version 18.
    std::optional<std::uint64_t> halt_after{};
    /// A removal happens only if all jobs have ended, and the ticket has not changed for so many
    /// seconds. The reply then counts the ticket. Since version 21.
    std::optional<std::int64_t> older_than{};

    Traits traits() const {
        const bool retries = operation == TicketOperation::retry;
        const auto is_within = [this](TicketOperation first, TicketOperation last) {
            return first <= operation && operation <= last;
        };
        using enum TicketOperation;
        const auto format = older_than                                   ? format_21
                            : operation == rerun                         ? format_20
                            : is_within(mark_read, restart_if_read)      ? format_19
                            : halt_after || is_within(set_halt, restart) ? outcome_format
                                                                         : successor_format;
        return Traits(format, retries ? Repetition::harmful : Repetition::no_effect, Issuer::client,
                      Cost::control, retries ? Effect::uses_ids : Effect::other, queue, no_payload,
                      retries ? Needs(Verb::send) : Needs(Verb::send).or_else(Verb::manage));
    }
};
/// Ours: deletes a message that was never received, or gives a delayed one a new time.
struct CancelMessage {
    std::string_view queue;
    MessageId id;
    std::optional<std::int64_t> delay{};  // s from now; nothing: delete it
    /// Also deletes a message that was received. Goes without `delay`. Since version 20.
    bool may_be_running = false;
    /// The sequence of the message, if it is to get no further delivery: it is deleted now, or when
    /// its lease ends. Goes without `delay` and `may_be_running`. Since version 22.
    std::optional<std::uint64_t> superseded{};

    Traits traits() const {
        const auto format = superseded ? format_22 : may_be_running ? format_20 : topic_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other,
                      queue, no_payload, Verb::send);
    }
};
/// Commits or rolls back messages that were sent in transactions: they enter the queue, or are
/// deleted. Since version 7.
struct EndTransactions {
    std::string_view queue;
    std::vector<std::uint64_t> committed{}, rolled_back{};  // ids of messages

    Traits traits() const {
        return Traits(transaction_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::enqueues, queue, no_payload, Verb::send);
    }
};
/// Ours: moves ready messages to another queue, those from sequence `from` on.
struct MoveMessages {
    std::string_view queue;
    std::string_view to{};  // empty: each goes back to where it became a dead letter
    std::uint64_t from = 0;
    std::uint32_t count = 1;
    TargetCapacities targets{};
    /// Moves no more, but takes back what `targets` have refused after all. In the reply, `count`
    /// messages came back, and `left_alone` are still on their way.
    bool concludes = false;
    bool allows_oversize = false;  // the size limit of `to` does not apply; since version 17
    /// Transactions that were never committed stay, as they do without `to`. Since version 20.
    bool is_redrive = false;

    Traits traits() const {
        auto format = targets || concludes ? ledger_format : topic_format;
        if (allows_oversize) format = successor_format;
        return Traits(is_redrive ? format_20 : format, Repetition::harmful, Issuer::client,
                      concludes ? Cost::free : Cost::control, Effect::uses_ids, queue, no_payload,
                      Needs(Verb::receive).linking_to(to).lasting());
    }
};
/// A message as a Peek or FindMessages showed it. It counts as gone unless both numbers match.
struct Selected {
    Sequence sequence{};
    MessageId id{};
};
/// Ours: deletes messages in any phase, so that no rewind brings them back. The reply is Moved,
/// which counts them. Since version 12.
struct DeleteSelected {
    std::string_view queue;
    std::vector<Selected> messages{};  // at most selected_max
    /// Acts like a receive and a delete: takes only ready messages, and a rewind brings them back.
    bool consumes = false;

    Traits traits() const {
        return Traits(consumes ? ledger_format : jobs_format, Repetition::harmful, Issuer::client,
                      Cost::free, Effect::other, queue, no_payload, Verb::receive);
    }
};
/// Ours: ends the lease of messages, as their consumer could, or their wait for a retry. The reply
/// is Moved, which counts them. Since version 16.
struct ReleaseSelected {
    std::string_view queue;
    std::vector<Selected> messages{};     // at most selected_max
    std::optional<std::int64_t> delay{};  // s; nothing: after a lease, the queue's retry delay
    /// Takes only delayed messages, also those that were never received. Goes without `delay`.
    bool only_delayed = false;
    /// Unless empty, the receive count that each message must have. Without `only_delayed`, the
    /// message must also be in flight. Since version 17.
    std::vector<std::uint64_t> attempts{};

    Traits traits() const {
        return Traits(attempts.empty() ? ledger_format : successor_format, Repetition::harmful,
                      Issuer::client, Cost::control, Effect::other, queue, no_payload,
                      Verb::receive);
    }
};
/// Ours: replaces the body of a message that is not in flight, if that body is still at `replaced`.
/// The state has no bodies or properties, so the node that takes the request first reads the
/// message, and fills in `replaced` and `block`. Since version 17.
struct EditMessage {
    std::string_view queue{};
    Selected message{};
    std::vector<std::string_view> bodies{};  // one
    BodyAt replaced{};
    std::string_view block{};  // the message's properties, encoded
    // These are not in the log.
    std::string_view old_sha256{};  // of the body that the client saw
    std::shared_ptr<const void> block_owner{};

    Traits traits() const {
        return Traits(successor_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::uses_ids, queue, {&bodies, block},
                      Needs(Verb::manage).and_also(Verb::browse));
    }
};
inline constexpr auto body_has_changed = "its body has changed since it was read";
/// Ours: moves dead letters in any phase back to where they came from. Since version 12.
struct RedriveSelected {
    std::string_view queue;
    std::vector<Selected> messages{};  // at most selected_max
    TargetCapacities targets{};

    Traits traits() const {
        return Traits(targets ? ledger_format : jobs_format, Repetition::harmful, Issuer::client,
                      Cost::control, Effect::uses_ids, queue, no_payload,
                      Needs(Verb::receive).lasting());
    }
};
/// Ours: adds a recurring message, sent each `every` seconds, or as `cron` says
/// (schedule/next_run.h).
struct AddSchedule {
    std::string_view name, queue, body;
    std::int64_t every = 0;
    std::string_view cron{}, time_zone{};

    Traits traits() const {
        return Traits(topic_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, queue, no_payload, Needs(Verb::send).lasting());
    }
};
struct RemoveSchedule {
    std::string_view name;

    Traits traits() const {
        return Traits(topic_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, {}, no_payload, Needs(Verb::send).or_else(Verb::manage));
    }
};
/// From the leader: sends the run that was due at `due`, or counts it as missed if there is no
/// body, and says when the next one is. `due` 0: the schedule is new and had no run yet.
struct RunSchedule {
    std::uint64_t id = 0;
    Stamp due, next;
    std::vector<std::string_view> bodies{};
    /// If given, this is not a run: it reports why the leader cannot compute the next one, or, if
    /// empty, that it can again. Since version 11.
    std::optional<std::string_view> failure{};

    Traits traits() const {
        const auto format = failure ? content_format : topic_format;
        return Traits(format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::enqueues, {}, {&bodies}, Role::cluster_operator);
    }
};
/// Undoes receives whose answer could not be delivered: the messages' receive counts go down again.
/// Since version 18, the reply is VisibilityChanged, about the last handle.
struct Unreceive {
    std::string_view queue;
    std::vector<std::uint64_t> handles;

    Traits traits() const {
        return Traits(oldest_format, Repetition::no_effect, Issuer::client, Cost::free,
                      Effect::other, queue, no_payload, Verb::receive);
    }
};
// Topics. Commands on queues also change and delete topics, in the space of topics.
struct CreateTopic {
    std::string_view topic;
    AttributeChanges attributes;
    FilterType filter = FilterType::tags;

    Traits traits() const {
        // The attributes of version 7 are for transactions, which topics do not have.
        const auto needed = version_of(attributes);
        const auto format = needed >= sqs_format ? needed : topic_format;
        return Traits(format, Repetition::harmful, Issuer::client, Cost::control, Effect::other,
                      topic, no_payload, needs_of(attributes));
    }
};
struct Publish {
    std::string_view topic;
    std::string_view dedup_id;  // as in Send
    Properties properties;      // of each body
    std::vector<std::string_view> bodies;
    std::string_view block{};  // the properties as they lie in the log; of a decoded command only
    DedupBy dedup_by = DedupBy::id_and_content;
    /// There are two bodies: a message, and the same for Content::envelope. Since version 9.
    bool has_envelope = false;
    // As in Send, since version 22. A publish that no subscription takes also leaves its link.
    std::vector<std::string_view> follows{};
    std::optional<std::string_view> follows_group{};
    std::string_view link_id{};

    Traits traits() const {
        const bool is_for_sqs = dedup_by != DedupBy::id_and_content || has_envelope;
        const bool is_chained = !follows.empty() || follows_group || !link_id.empty();
        const auto format = is_chained                 ? format_22
                            : properties.priority != 0 ? jobs_format
                            : is_for_sqs               ? sqs_format
                                                       : topic_format;
        const auto repetition = dedup_id.empty() ? Repetition::harmful : Repetition::no_effect;
        return Traits(format, repetition, Issuer::client, Cost::publish, Effect::enqueues, topic,
                      {&bodies, block}, Verb::send);
    }
};
struct Subscribe {
    std::string_view topic;
    std::string_view name;
    Endpoint to{};
    std::vector<std::string_view> tags{}, bindings{};
    std::int64_t lifetime = 0;  // s without a renewal; 0: it stays
    SubscriptionChanges attributes{};
    Retry retry = Retry::exponential_decay;
    Content content = Content::json;
    std::string_view policy{};    // broker/catalog/policy.h; empty: none. Since version 9
    bool policy_of_body = false;  // it looks at the body, not at the attributes
    bool may_lack_queue = false;  // The queue in `to` need not exist yet. Since version 19.

    Traits traits() const {
        const bool is_for_sqs = !policy.empty() || policy_of_body || content == Content::envelope;
        const auto format = may_lack_queue            ? format_19
                            : content == Content::scf ? push_format
                            : is_for_sqs              ? sqs_format
                                                      : topic_format;
        return Traits(std::max(format, version_of(attributes)), Repetition::harmful, Issuer::client,
                      Cost::control, Effect::other, topic, {.endpoint = &to},
                      needs_of(to, attributes, lifetime));
    }
};
/// Lists that are given replace the old ones. Also renews a subscription that has a lifetime.
struct SetSubscription {
    std::string_view topic;
    std::string_view name;
    std::optional<std::vector<std::string_view>> tags{}, bindings{};
    std::optional<Endpoint> to{};  // its secret is ignored; protocol 0: unchanged
    SubscriptionChanges attributes{};
    std::optional<Retry> retry{};
    std::optional<Content> content{};
    std::optional<std::string_view> secret{};
    std::optional<std::string_view> policy{};
    std::optional<bool> policy_of_body{};
    /// For so many seconds, pushes are also signed with the secret that `secret` replaces; without
    /// `secret`, with the one that is kept already. Since version 16.
    std::optional<std::int64_t> keep_old_secret{};
    LossCheck loss_check = LossCheck::none;

    /// Whether it changes which messages go where, or how they are signed.
    bool changes_link() const {
        const auto& changes = attributes;
        return tags || bindings || to || secret || keep_old_secret || policy ||
               policy_of_body.has_value() || changes.headers || changes.basic_auth ||
               !changes.dead_letters.value_or("").empty() ||
               !changes.redrive_queue.value_or("").empty();
    }
    /// Apply checks the rights on the endpoint that the subscription already has.
    Needs needs() const {
        if (!changes_link()) return Needs(Verb::receive).or_else(Verb::manage);
        const bool has_protocol = to && to->protocol != Protocol{};
        return needs_of(has_protocol ? *to : Endpoint{}, attributes);
    }

    Traits traits() const {
        const bool is_for_sqs =
            policy || policy_of_body.has_value() || content == Content::envelope;
        const auto format = keep_old_secret           ? ledger_format
                            : content == Content::scf ? push_format
                            : is_for_sqs              ? sqs_format
                                                      : topic_format;
        const Traits plain(std::max(format, version_of(attributes)), Repetition::harmful,
                           Issuer::client, Cost::control, Effect::other, topic,
                           {.endpoint = to ? &*to : nullptr}, needs());
        return with_loss_check(plain, loss_check);
    }
};
struct Unsubscribe {
    std::string_view topic;
    std::string_view name;

    Traits traits() const {
        return Traits(topic_format, Repetition::harmful, Issuer::client, Cost::control,
                      Effect::other, topic, no_payload, Needs(Verb::receive).or_else(Verb::manage));
    }
};
/// Reports what became of messages that were received to be pushed. Only the leader sends it.
struct Settle {
    std::string_view queue;                // in which they wait
    std::vector<std::uint64_t> delivered;  // handles
    std::vector<std::uint64_t> untried;    // handles; their receives are undone
    std::uint64_t failed = 0;              // handle; 0: none
    std::int64_t retry_after = 0;          // ms, of the failed one; below 0: it is given up
    std::string_view failure;              // what its endpoint answered, for people
    bool anew = false;                     // a new pusher begins: undo all other receives, too
    std::string_view reason{};  // `failure` in short, for a dead letter. Since version 12

    Traits traits() const {
        const auto format = reason.empty() ? topic_format : jobs_format;
        return Traits(format, Repetition::harmful, Issuer::internal, Cost::control, Effect::other,
                      queue, no_payload, Role::cluster_operator);
    }
};
/// Does a bounded amount of what is due: ends leases and delays, removes expired messages.
struct Tick {
    Traits traits() const {
        return Traits(oldest_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::may_use_ids, {}, no_payload, Role::cluster_operator);
    }
};
/// Tells the state what the leader knows of the time (broker/timeline.h). No client sends it.
struct SetTime {
    Stamp now;               // state time; later than the state's clock only after a start
    Stamp wall;              // the wall clock time at `now`
    bool confirmed = false;  // it held for long, and a majority agrees

    Traits traits() const {
        return Traits(timed_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
/// For testing what waits: moves the clock on by `by`. Then time stands still, goes on, or does as
/// before (`still`: true, false, nothing). For brokers in development. Since version 7.
struct MoveClock {
    std::int64_t by = 0;  // ms
    std::optional<bool> still{};
    bool keeps_leases = false;  // of consumers, as well as those of pushes. Since version 16
    /// For how many ms of real time the clock then stands still; 0 ends a hold. It is not stored:
    /// each node times it (engine/core/timekeeper.h). Since version 17.
    std::optional<std::int64_t> hold{};

    Traits traits() const {
        const auto unheld = keeps_leases ? ledger_format : clock_format;
        return Traits(hold ? successor_format : unheld, Repetition::harmful, Issuer::client,
                      Cost::control, Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

// The directory of nodes (broker/catalog/directory.h). No client asks for these: a leader proposes
// them.
/// Adds a node. Its token is valid once, until it expires by the entry's stamp. A client that
/// missed the answer gets it by asking again with the same key.
struct AddNode {
    std::string_view token;  // its id, 16 bytes
    Stamp token_expires;
    std::string_view peer_address;        // host:port of the listener for other nodes
    std::string_view endpoint;            // where clients find it
    std::string_view zone;                // may be empty
    NodeId replaces;                      // 0: nobody; else it gets that node's next incarnation
    FormatVersion knows = oldest_format;  // the newest version of its program; refused if too old
    std::string_view key = {};            // the digest of its public key; empty: cannot ask again
    ShardId copies{};  // it makes a backup of that shard; 0: an ordinary node. Since version 15

    Traits traits() const {
        const auto format = copies == ShardId{} ? oldest_format : shard_format;
        return Traits(format, Repetition::harmful, Issuer::internal, Cost::control, Effect::other,
                      {}, no_payload, Role::cluster_operator);
    }
};
/// Sets the addresses of a node. The first of all founds the directory.
struct SetNode {
    NodeId node;
    std::string_view peer_address, endpoint, zone;
    std::string_view key = {};   // as in AddNode; empty: as before. Since version 2
    std::string_view name = {};  // empty: none. Since tenant_format

    Traits traits() const {
        auto format = key.empty() ? oldest_format : FormatVersion{2};
        if (!name.empty()) format = tenant_format;
        return Traits(format, Repetition::harmful, Issuer::internal, Cost::control, Effect::other,
                      {}, no_payload, Role::cluster_operator);
    }
};
struct DropNode {
    NodeId node;

    Traits traits() const {
        return Traits(oldest_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
/// Puts version `to` in force from the next command on (api/format_version.h). Refused when the
/// directory has a node that is not in `heard`, the nodes known to support it.
struct RaiseFormat {
    FormatVersion to;
    std::vector<NodeId> heard;

    Traits traits() const {
        return Traits(oldest_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};
/// Moves the counters of message ids, queue ids and leases past numbers that the cluster which this
/// one was copied from may have given out (engine/repair/sole_voter.h). Puts `skip_format` in
/// force.
struct SkipNumbers {
    Stamp now;                      // by the wall clock; see `skipped` in broker/apply/core.h
    std::string_view audited_as{};  // the action in the audit log; empty: none. Since version 16

    Traits traits() const {
        return Traits(audited_as.empty() ? skip_format : ledger_format, Repetition::harmful,
                      Issuer::internal, Cost::control, Effect::uses_ids, {}, no_payload,
                      Role::cluster_operator);
    }
};
/// Gives all replicas the same `max_queries`. Before `digest_format` a node lost it when it loaded
/// its state, so the leader proposes its own values once that version is in force. A queue whose
/// limit was set since then keeps it. Since version 11.
struct RepairQueryLimits {
    /// Queues in the space of transactions, each with its limit; 0: the default.
    std::vector<std::pair<QueueId, std::int64_t>> limits;

    Traits traits() const {
        return Traits(digest_format, Repetition::harmful, Issuer::internal, Cost::control,
                      Effect::other, {}, no_payload, Role::cluster_operator);
    }
};

using AnyAction =
    OneOf<FoundCluster, CreateQueue, SetQueueAttributes, DeleteQueue, ClearQueue, RewindQueue, Send,
          Receive, DeleteMessages, ChangeVisibility, Unreceive, Tick, AddNode, SetNode, DropNode,
          RaiseFormat, SetTime, CreateTopic, Publish, Subscribe, SetSubscription, Unsubscribe,
          Settle, CancelMessage, MoveMessages, AddSchedule, RemoveSchedule, RunSchedule, MoveClock,
          EndTransactions, SkipNumbers, RepairQueryLimits, DeleteSelected, RedriveSelected,
          CreateNamespace, SetNamespace, DeleteNamespace, CreateKey, SetKey, RotateKey, DeleteKey,
          DeclareKeys, SetAuditRetention, RecordCall, AdvanceRotation, Reseal, SetScale,
          ChangeLayout, AdoptDirectory, BeginSplit, DecideSplit, BecomeShard, TrimShard, BeginEpoch,
          EndRecovery, PauseShard, DeliverOutbox, ConfirmOutbox, ReleaseSelected, DeleteResults,
          RetireShard, DropShard, NoteUsage, ChangeTicket, EditMessage, RestoreMessages,
          EndAddedHistory, TrimHistory>;
struct Action : LargeVariant<AnyAction> {
    using LargeVariant::LargeVariant;
};

/// The traits point into `action`.
Traits traits_of(const Action& action);
/// The message bodies in `action`; most commands have none.
const std::vector<std::string_view>& bodies_of(const Action& action);
/// Returns whether `action` only asks what a change would drop. A dry run does not look at the
/// queues that the change newly names: its key may not see them, or a file may create them first.
bool is_dry_run(const Action& action);

struct Command {
    Namespace space;  // of the caller's key, unless an operator names another
    Action action;
    std::string_view caller{};  // client address, a blank, and key id; empty: not recorded
};

// Questions change nothing and make no log entry.
struct ListQueues {
    std::string_view search;  // substring, any case; empty: all
    std::uint64_t offset = 0;
    std::uint64_t limit = 20;            // at most queue_page_max are given
    std::string_view dead_letters_to{};  // only those whose dead letters go there; empty: all

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::control, Scope::merged, CallerKey::admitted,
                           dead_letters_to, dead_letters_to.empty() ? any_key : Verb::inspect);
    }
};
struct GetQueue {
    std::string_view queue;

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::lookup, Scope::queue_and_links,
                           CallerKey::admitted, queue, Verb::inspect);
    }
};
/// Ours: who receives from a queue.
struct ListConsumers {
    std::string_view queue{};

    QueryTraits traits() const { return queue_query(format_19, queue, Verb::inspect); }
};
/// Ours: the message counts of many queues at once.
struct CountQueues {
    std::string_view search;  // as in ListQueues
    std::uint64_t offset = 0;
    std::uint64_t limit = 20;  // at most queue_counts_max are given

    QueryTraits traits() const { return list_query(format_19); }
};
enum class Phase : std::uint8_t { ready, in_flight, delayed, deleted };
/// Ours: shows messages without receiving them, in sequence order from `from`.
struct Peek {
    std::string_view queue;
    std::optional<Phase> phase;  // nothing: every phase
    std::uint64_t from = 0;      // a sequence
    std::uint32_t count = 1;     // in range broker::peek
    bool deleted = true;         // also those that only a rewind can bring back

    QueryTraits traits() const { return queue_query(format_19, queue, Verb::browse); }
};
/// Ours: a Peek at the undeleted messages that have one of `ids`, also those that were moved here.
/// Several may have the same id.
struct FindMessages {
    std::string_view queue;
    std::vector<MessageId> ids{};  // at most selected_max
    std::uint64_t from = 0;        // a sequence
    bool deleted = false;          // also those that only a rewind can bring back

    QueryTraits traits() const {
        return queue_query(deleted ? format_22 : format_19, queue, Verb::browse);
    }
};
/// How far a watcher has read (engine/serve/watches.h).
struct WatchCursor {
    std::uint64_t term = 0;   // of the leader that buffers for it
    std::uint64_t watch = 0;  // its number at that leader; 0: nothing was buffered for it
    QueueId queue{};
    std::uint64_t complete_from = 0;  // every sequence from here on must be shown, even if deleted
    std::uint64_t epoch = 0;          // of the queue's rewinds
    std::uint64_t next = 0;           // a sequence
};
/// Ours: a page of the messages that were undeleted when a watch started, or arrived later.
struct Watch {
    std::string_view queue;
    std::optional<WatchCursor> cursor{};  // nothing: start a watch
    std::uint64_t from = 0;               // the lowest sequence to start at
    bool with_deleted = false;            // also those that a rewind could bring back at the start
    bool since_creation = false;          // every message from `from` on counts as a later arrival
    bool ends = false;                    // drop the watch of `cursor` instead

    QueryTraits traits() const { return queue_query(format_19, queue, Verb::browse); }
};
/// Ours: what a rewind to a time, or to the time of a message, would bring back.
struct PeekRewind {
    static constexpr Stamp oldest{std::chrono::milliseconds{-1}};  // as `to`: all that is kept
    std::string_view queue;
    std::variant<Stamp, MessageId> to;

    QueryTraits traits() const { return queue_query(format_19, queue, Verb::inspect); }
};
/// Ours: what RestoreMessages would bring back. The answer is RewindPeeked, for one page of the
/// queue. Since version 20.
struct PeekRestore {
    std::string_view queue;
    Stamp since;             // as in RestoreMessages
    std::uint64_t from = 0;  // a sequence

    QueryTraits traits() const { return queue_query(format_20, queue, Verb::inspect); }
};
/// Ours: which of a consumer's deliveries were cancelled (CancelMessage::may_be_running). The
/// answer is CancelledHandles. Since version 20.
struct CheckCancelled {
    std::string_view queue{};
    std::vector<std::uint64_t> handles{};  // at most selected_max
    std::vector<std::uint64_t> ids{};      // of their messages

    QueryTraits traits() const {
        // Workers check for cancels as routinely as they renew leases, which is free.
        return QueryTraits(format_20, QueryCost::free, Scope::queue, CallerKey::admitted, queue,
                           Verb::receive);
    }
};
/// Ours: the message that has been in flight longest. The answer is Peeked, with at most one item.
/// Since version 20.
struct PeekLongestRunning {
    std::string_view queue{};

    QueryTraits traits() const { return queue_query(format_20, queue, Verb::inspect); }
};
/// Ours: the directory of nodes.
struct ListNodes {
    QueryTraits traits() const { return operator_query(format_19, Scope::first); }
};
/// Ours: recurring messages; in namespace 0 those of all namespaces.
struct ListSchedules {
    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::control, Scope::schedules, CallerKey::admitted, {},
                           any_key);
    }
};
/// Ours: a page of them. Since version 11.
struct ListSchedulePage {
    std::uint64_t offset = 0;
    std::uint64_t limit = 0;  // at most schedule_page_max are given

    QueryTraits traits() const { return ListSchedules{}.traits(); }
};
struct GetTopic {
    std::string_view topic;

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::control, Scope::topic, CallerKey::admitted, topic,
                           Verb::inspect);
    }
};
struct GetSubscription {
    std::string_view topic;
    std::string_view name;

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::lookup, Scope::topic_and_links,
                           CallerKey::admitted, topic, Verb::inspect);
    }
};
/// Without a topic it lists those of all topics, as "topic.name", up to queue_counts_max at once.
struct ListSubscriptions {
    std::string_view topic;
    std::string_view search;
    std::uint64_t offset = 0;
    std::uint64_t limit = 20;  // at most subscription_page_max are given

    QueryTraits traits() const {
        if (topic.empty()) return list_query(format_19);
        return QueryTraits(format_19, QueryCost::control, Scope::topic_and_links,
                           CallerKey::admitted, topic, Verb::inspect);
    }
};
/// A page of queues, topics, or subscriptions of `topic`, with all that is known of each.
struct Describe {
    Kind kind = Kind::queue;
    std::string_view topic;
    std::string_view search;                // a part of the name, any case
    std::vector<std::string_view> names{};  // only these; none: all
    std::uint64_t offset = 0;
    std::uint64_t limit = 20;  // at most a page

    QueryTraits traits() const {
        if (kind != Kind::subscription) return list_query(format_19);
        return QueryTraits(format_19, QueryCost::control, Scope::topic_and_links,
                           CallerKey::admitted, topic, Verb::inspect);
    }
};
/// Ours: the subscriptions that would get a message if it were published now.
struct MatchSubscriptions {
    std::string_view topic;
    Properties properties{};
    std::string_view body{};  // for filter policies; may be empty

    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::control, Scope::topic_and_links,
                           CallerKey::admitted, topic, Verb::inspect);
    }
};
/// Ours: the undeleted results of a ticket, up to the first job that has not ended. The answer is
/// Peeked, with `next` always set. Since version 16.
struct GetResults {
    std::string_view queue{}, ticket{};

    QueryTraits traits() const { return queue_query(format_19, queue, Verb::send); }
};
inline constexpr auto ticket_needs = Needs(Verb::send).or_else(Verb::manage);
/// Ours: the same from any job on, also for a named ticket. There an item without a result is the
/// input of the next item. Since version 17.
struct ReadTicket {
    std::string_view queue{}, ticket{};
    std::uint64_t after = 0;
    std::vector<std::uint64_t> jobs{};  // unless empty: those of these that have ended; from 1

    QueryTraits traits() const { return queue_query(format_19, queue, ticket_needs); }
};
/// Ours: the jobs of a named ticket behind `after`. The answer is JobDigests. Since version 21.
struct ListJobDigests {
    std::string_view queue{}, ticket{};
    std::uint64_t after = 0;

    QueryTraits traits() const { return queue_query(format_21, queue, ticket_needs); }
};
/// Ours: a page of the tickets of a queue that the caller may see. Since version 17.
struct ListTickets {
    std::string_view queue{};
    std::uint64_t from = 0;

    QueryTraits traits() const { return queue_query(format_19, queue, ticket_needs); }
};
/// Ours: what is busy and what waits, in all namespaces.
struct DescribeActivity {
    QueryTraits traits() const { return operator_query(format_19, Scope::all_shards); }
};
/// Ours: the recent counts of a queue, topic or subscription, as the kind of the namespace says.
struct GetTraffic {
    std::string_view queue{};

    QueryTraits traits() const { return queue_query(format_19, queue, Verb::inspect); }
};
/// The same for all of that kind that the caller may inspect.
struct SumTraffic {
    QueryTraits traits() const { return list_query(format_19); }
};
/// Ours: the running totals of all that the caller may inspect. Since version 18.
struct DescribeFlow {
    QueryTraits traits() const { return list_query(format_19); }
};
/// Ours: a page of the names of queues or topics, sorted byte by byte. The answer is QueueList,
/// without a total. Since version 20.
struct ListNames {
    std::string_view prefix{};  // in the same case
    std::string_view from{};    // the first name, or one before it
    std::uint64_t limit = 0;

    QueryTraits traits() const { return list_query(format_20); }
};
/// Ours: the subscriptions of `topic` that are called `name` or deliver to the queue `target`. The
/// answer is Described. Since version 20.
struct FindSubscriptions {
    std::string_view topic{}, name{}, target{};

    QueryTraits traits() const {
        return QueryTraits(format_20, QueryCost::control, Scope::topic, CallerKey::admitted, topic,
                           Verb::inspect);
    }
};
/// Holds the place of a question that is gone: nodes name a question by its index.
template <int index>
struct RetiredQuestion {
    QueryTraits traits() const {
        return QueryTraits(format_19, QueryCost::control, Scope::first, CallerKey::admitted, {},
                           any_key);
    }
};
using AnyQuestion = OneQueryOf<
    ListQueues, GetQueue, Peek, PeekRewind, ListNodes, GetTopic, GetSubscription, ListSubscriptions,
    Describe, ListSchedules, CountQueues, Watch, ListSchedulePage, FindMessages, ListNamespaces,
    ListKeys, ListAudit, ReadOutbox, MatchSubscriptions, ListOutboxes, ListKeyLinks, ProbeTargets,
    GetResults, DescribeActivity, ListConsumers, CollectFacts, GetTraffic, SumTraffic, ReadTicket,
    ListTickets, RetiredQuestion<30>, DescribeFlow, RetiredQuestion<32>, RetiredQuestion<33>,
    PeekRestore, CheckCancelled, PeekLongestRunning, ListNames, FindSubscriptions, ListJobDigests>;
struct Question : LargeVariant<AnyQuestion> {
    using LargeVariant::LargeVariant;
};

/// The traits point into `question`.
QueryTraits traits_of(const Question& question);

struct Query {
    Namespace space;
    Question question;
    std::string_view key{};  // the caller's. Nodes do not send it: the leader's router sets it
    /// The shards that are asked for their parts of one list. A shard answers `moved` if it knows
    /// another owner of the namespace. None: it gives its part without that check.
    std::vector<ShardId> asked{};
    bool is_follow_up = false;  // of a client's request that was counted against its rate already
};

}  // namespace cmq::broker
