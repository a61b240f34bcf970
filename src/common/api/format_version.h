// api/format_version.h: one version number for all formats that nodes share.
//
// A cluster has one version in force, which is part of the state. It covers the log entries with
// their commands, the rows of the state and so its snapshots, and the messages between nodes. It
// only rises, by a command, once every node is known to support the next version
// (engine/core/formats.h): so nodes of two releases run together during an upgrade. A state below
// `oldest_served_format` rises at once, before any client is served. The version is the first byte
// of an entry and of the state's row, and stands at the head of each message
// (engine/core/journal_watch.h). Files that only one node reads, such as its log segments, have
// versions of their own.
//
//     1   the first
//     2   the key of a node in the directory; jumps of the clock
//     3   topics and subscriptions
//     4   remainders of log entries (engine/core/entry.h)
//     5   nodes forward calls instead of HTTP requests (cluster/route/call_codec.h)
//     6   messages become dead letters when it is time, without another receive
//     7   moving and stopping the clock; transactions
//     8   a message that was rolled back can be sent again under its deduplication id
//     9   what the SQS API needs: longer names and attributes, labels, delays of queues, repeated
//         receives, late deletes, filter policies, envelopes
//     10  a restored copy skips the ids and handles that the original may have given out
//     11  the question Watch
//         digest_format: replicas compare digests of their states; RepairQueryLimits; a queue's
//         undecided transactions are rescheduled when it is changed or cleared
//         push_format: Content::scf; rows keep the sizes of messages that wait for a subscription,
//         so its limit in bytes is exact; those that expire count as dropped
//         content_format: trace context counts neither for deduplication nor for the limits of
//         attributes, nor does the overhead of Base64 for those limits; a delay must be shorter
//         than the retention; a schedule's body must fit its queue; RunSchedule::failure; the
//         question ListSchedulePage
//     12  jobs_format: attributes with tags (attribute_table.h); commands for single messages; the
//         reason of a failure; dead letters and headers of subscriptions; priorities and fair
//         queues; wider ranges of attributes
//     13  amazon_format: leases, redrive policies and subscriptions that follow Amazon's rules;
//         the copies of a published message are numbered, and ids have a salt; sizes of SQS
//     14  tenant_format: namespaces, keys, quotas and the audit log; sealed secrets and their
//         rotation; the sizes of stored messages
//     15  shard_format: spares, shards that split, and outboxes between them (broker/shards.h);
//         topics count what is published
//     16  ledger_format: queues count how their messages end (broker/ledger.h)
//         a subscription has its own retention; expired messages become dead letters; the rules of
//         a queue hold for messages that waited or are moved (Admission); cancels are audited
//         pauses, rates, and a limit on the messages in flight; the retry delays of SNS
//         replicas tell each other how full their disks are
//         outboxes stop, count with their sources, and follow changed links
//         ReleaseSelected; DeleteSelected::consumes
//         rules that protect the keys of operators; keys that some files lack at an upgrade
//         the verb `peek`; operators act in any namespace; audit records name parent keys
//         tickets and the results of jobs; the standard error of dead letters
//         old secrets of webhooks; keys revoke their temporary keys, and rotate at their quota
//         the audit log names backups, restores and every setting
//         RetireShard and DropShard, and the stages that they lead to
//         more quotas, their defaults and scope (NoteUsage); suspended namespaces
//     17  successor_format: keys record their successors, and files cannot revive a secret
//         messages in an outbox keep the rules of their time, and outlast their source
//         moves of oversized messages; a FIFO queue postpones where the order is kept
//         the audit log records that an operator read a team's messages
//         named tickets, owners of tickets, redeliveries of jobs; the quota limits results
//         a hold on the clock
//         the burst of a rate
//         EditMessage; ReleaseSelected::attempts
//         accepted findings; JobRun::is_open; ChangeVisibility::needs_lease
//         webhooks remember their former secrets, and namespaces their former names
//     18  outcome_format: answers say how a lease ended; a retry goes to another worker
//         tickets halt, are renewed only by a change, and are open to a temporary key's parent
//         a retry removes a job's dead letter, and a redriven job rejoins its ticket
//         the dead letter of an undecided transaction has a reason of its own
//         the directory has the key with which a following backup joined
//         queues count failed attempts; every message keeps why it failed last
//         a queue knows since when its history is complete
//         the question PeekChange
//     19  format_19: a retry is withheld from a sound worker only briefly, unless it is the last
//         a job that fails after a halt or a cancel becomes a dead letter
//         tickets know whether any command has printed their results
//         the end of a watcher's subscription leaves no drop on its topic
//         the question PeekDeclared
//         a subscription may be made before its queue
//     20  format_20: a backlog without a named limit refuses a publish (no_backlog_limit)
//         a change that would drop messages can be refused (LossCheck)
//         undecided transactions and results last for their queue's retention
//         the size of a message is checked only where it enters the broker
//         a redrive, or a drain to their source, skips transactions that were never committed
//         the largest retention of another API leaves `forever`
//         the rewind period counts from the deletion, also for subscriptions; RestoreMessages,
//         EndAddedHistory and the question PeekRestore
//         a received message can be cancelled; the questions CheckCancelled and PeekLongestRunning
//         a message knows when its lease began; TicketOperation::rerun
//         a job can fail for good without a dead-letter queue; no rewind restores such a job
//         the questions ListNames and FindSubscriptions
//         a webhook's credentials stay with their server; a backup ends with its key
//         a dead letter keeps its first receive, and its receives in earlier queues
//         long_batch; Send::follows_group
//         a duplicate is compared without its envelope
//         a webhook's secret does not become the key of a stream
//         the messages in flight of a subscription that stops pushing follow to its new target
//         a development broker traces every queue; a publish that stores nothing is traced
//     21  format_21: the loss check counts the backlog of failing pushes that a change gives up
//         a worker can report on a job that was cancelled while it ran
//         the loss check can count history; a rewind keeps within the limits of a subscription
//         a ticket can be deleted by its age; every drain skips uncommitted transactions
//         watchers change no answer to a publish; a publish that nobody takes is traced
//         a schedule waits for room; a damaged FIFO message counts as dropped
//         a development broker traces a large request as one event; the question ListJobDigests
//         a visibility timeout of 0 with any_range; a delete can carry a long receive
//         the entries of a batch have their own options; Send::link_id, which its follower uses up
//         a new target clears a subscription's last error
//         an audit record keeps the name or description of its key
//     22  format_22: a message can be superseded, and then gets no further delivery
//         an audit record keeps the name or description of the key that it is about
//         automatic history, which counts towards no quota; TrimHistory
//         ClearQueue::keeps_settings; the result of a purged job keeps its attempts
//         a publish can follow another; the entries of a request can have envelopes
//
// Each command and each row also begins with a version: the oldest that can express it. So a
// command without new fields is encoded as before, and the previous release can read it; and the
// first byte tells a leader whether it may write the command yet.
//
// The recipes in src/README.md say how to add a field, a command or a query.
#pragma once

#include "base/ids.h"
#include "base/result.h"

namespace cmq::broker {

using FormatVersion = Id<struct FormatVersionTag>;  // 1 .. 255: it is stored in a byte

/// What this source can read. A new log begins with the oldest.
inline constexpr FormatVersion oldest_format{1};
inline constexpr FormatVersion latest_format{22};
/// Clients are served only in this version and the next. Older ones are replayed, and then raised.
inline constexpr FormatVersion oldest_served_format{21};
inline constexpr FormatVersion format_max{255};
inline constexpr FormatVersion timed_format{2};  // since then the state is told the time
inline constexpr FormatVersion topic_format{3};
inline constexpr FormatVersion remainder_format{4};
inline constexpr FormatVersion burial_format{6};
inline constexpr FormatVersion clock_format{7};
inline constexpr FormatVersion transaction_format{7};
inline constexpr FormatVersion resend_format{8};
inline constexpr FormatVersion sqs_format{9};
inline constexpr FormatVersion skip_format{10};
inline constexpr FormatVersion digest_format{11};
inline constexpr FormatVersion push_format{11};
inline constexpr FormatVersion content_format{11};
inline constexpr FormatVersion jobs_format{12};
inline constexpr FormatVersion amazon_format{13};
inline constexpr FormatVersion tenant_format{14};
inline constexpr FormatVersion shard_format{15};
inline constexpr FormatVersion ledger_format{16};
inline constexpr FormatVersion successor_format{17};
inline constexpr FormatVersion outcome_format{18};
inline constexpr FormatVersion format_19{19};
inline constexpr FormatVersion format_20{20};
inline constexpr FormatVersion format_21{21};
inline constexpr FormatVersion format_22{22};

/// The newest version that this program knows: `latest_format`, except in the program that stands
/// for the previous release in tests (Makefile, cmq_previous).
FormatVersion newest_format();

/// Whether a row that begins with `version` can be read. `latest`: the version of the newest layout
/// for this kind of row.
bool can_read_row(std::uint8_t version, FormatVersion latest = oldest_format);

/// The error for data of a newer version; it says what to do. Its code is `exists`, not `corrupt`:
/// nothing is damaged.
Error too_new(FormatVersion used, FormatVersion known);

constexpr std::uint8_t byte_of(FormatVersion version) {
    return static_cast<std::uint8_t>(version.value);
}

}  // namespace cmq::broker
