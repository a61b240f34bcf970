// client/client.h: speaks our API over HTTP or CMQ's TCP protocol; for the commands and the tests.
//
//     Client (queues and messages) --+
//     Topics (and subscriptions) ----+--> session.h --> an endpoint that answers
//     Tenants (namespaces, keys) ----+                                 |
//     Admin (cluster, development) --+<-- answer.h (values, errors) <--+
//
// One thread and one request at a time; only `cancel` and `abandon` may be called from another
// thread. Errors end with the broker's number: "queue does not exist (10100)".
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "api/attribute_values.h"
#include "api/format_version.h"
#include "base/clock.h"
#include "base/result.h"
#include "client/admin.h"
#include "client/calls.h"
#include "client/messages.h"
#include "client/options.h"
#include "client/pipeline.h"
#include "client/tenants.h"
#include "client/topics.h"

namespace cmq::client {

class Session;

struct ReceiveOptions {
    std::uint32_t count = 1;  // 1 to 128
    /// How long the broker may hold the request, up to 30 s; nothing: the queue's setting. The
    /// protocol has whole seconds; for a fraction the client closes the connection. With several
    /// endpoints it is at most 5 s, so that a node that has gone silent is noticed.
    std::optional<std::chrono::milliseconds> wait{};
    /// Called if an attempt had no answer, although the result is not unknown_outcome.
    std::function<void()> on_lost{};
};

struct PeekOptions {
    std::uint32_t count = 10;  // 1 to 100
    std::string phase{};       // ready, inflight, delayed, deleted, undeleted; empty: all
    std::uint64_t from = 0;    // a sequence
    bool with_bodies = true;
};

struct WatchOptions {
    std::string cursor{};         // of the previous page; empty: start a watch
    std::uint64_t from = 0;       // the lowest sequence to start at
    bool with_deleted = false;    // also messages that a rewind could bring back at the start
    bool since_creation = false;  // every message that the queue ever had, or an error
};

/// What a consumer says about a message that it gives back.
struct Failure {
    std::string reason{};      // UTF-8, at most broker::reason_bytes_max: "exit status 3"
    bool dead_letter = false;  // no retry: it goes to the dead-letter queue now
    std::optional<RunReport> report{};
    std::string cancelled_id{};  // the message's id, if `cancel_running` has removed it
};

/// Returns how much `attributes` add to the size of a message.
std::size_t counted_bytes_of(const MessageAttributes& attributes);

/// A message as `peek` or `find_messages` showed it.
struct Selected {
    std::uint64_t sequence = 0;
    std::string id{};
};

/// A message as a receive delivered it.
struct Receipt {
    std::string id{}, handle{};
};

/// Makes a delete also receive, without waiting. If nothing comes, the queue may still have
/// messages: Client::receive finds out, and reports any error. Messages in an answer that is lost
/// stay hidden until their visibility timeout ends.
struct NextMessages {
    std::uint32_t count = 0;                           // 0 to 128
    std::function<void(std::vector<Message>)> take{};  // called at most once
};

class Client {
public:
    /// Does not connect yet.
    /// errors  invalid: an endpoint is not one, the CA file does not exist, no secret id or key.
    static Result<Client> open(Options options);
    explicit Client(std::unique_ptr<Session> session);
    Client(Client&&) noexcept;
    Client& operator=(Client&&) noexcept;
    ~Client();

    // Every call may also return the errors of Connection, timed_out at the deadline,
    // unauthenticated, throttled, unavailable and, for queue names, invalid and not_found.

    /// Returns the queue's id. errors  exists; invalid: an attribute is out of range.
    Result<std::string> create_queue(std::string_view queue, const broker::AttributeChanges& with);
    /// errors  exists: Reason::would_drop.
    Status set_queue(std::string_view queue, const broker::AttributeChanges& changes,
                     broker::LossCheck check = broker::LossCheck::none);
    Status delete_queue(std::string_view queue);
    Status purge_queue(std::string_view queue);  // every message, rewindable ones too
    /// Restores the deleted messages that were sent since `to`.
    Status rewind_queue(std::string_view queue, Stamp to);
    /// Returns what a rewind to the time at which the message `id` was sent would restore.
    /// errors  invalid: not within the queue's rewind period; not_found: no such message is kept.
    Result<RewindPeeked> peek_rewind(std::string_view queue, const std::string& id);
    /// Begins to restore the messages that were deleted since a time, or all that are kept. It is
    /// over once the queue no longer `is_restoring`.
    /// errors  invalid: not within the queue's rewind period, or an earlier call is not over.
    Status restore_messages(std::string_view queue, std::optional<Stamp> since);
    /// Returns what `restore_messages` would restore, from all pages.
    Result<RewindPeeked> peek_restore(std::string_view queue, std::optional<Stamp> since);
    Result<QueueDetails> queue(std::string_view queue);
    enum class Counts { left_out, wanted };
    /// One page: at most 50 queues, or 1000 with counts. `search` is a part of the name; empty:
    /// all.
    Result<QueueList> list_queues(std::string_view search, std::uint64_t offset,
                                  std::uint64_t limit, Counts counts = Counts::left_out);
    /// All pages.
    Result<std::vector<QueueName>> all_queues(std::string_view search,
                                              Counts counts = Counts::left_out);

    /// Stores the messages of a call that sending() or publishing() made: all or none.
    /// errors  invalid: too large ...; not_found: no subscription matches; unknown_outcome: they
    ///         may have been stored.
    Result<Stored> put(const Call& call, Calls calls = Calls::usual);
    /// Returns the ids of the messages.
    Result<std::vector<std::string>> send(std::string_view queue,
                                          std::span<const std::string> bodies,
                                          const SendOptions& options = {});
    /// errors  empty: nothing came before the wait ended; unknown_outcome: an answer was lost, and
    ///         another attempt got nothing. Messages in the lost answer stay hidden until their
    ///         visibility timeout ends.
    Result<std::vector<Message>> receive(std::string_view queue, const ReceiveOptions& options);
    /// As `deleting`. Returns the handles that were not deleted, and why. `report` needs a single
    /// one. on_assumed  is called if a handle counts as deleted without the broker's word: an
    /// answer was
    ///             lost, and the next attempt found the handle invalid.
    Result<std::vector<NotDeleted>> delete_messages(std::string_view queue,
                                                    std::span<const std::string> handles,
                                                    const NextMessages& next = {},
                                                    const std::optional<RunReport>& report = {},
                                                    const std::function<void()>& on_assumed = {});
    /// Hides a received message for `hide_for` from now; 0 makes it visible at once.
    Result<Stamp> change_visibility(std::string_view queue, std::string_view handle,
                                    std::chrono::seconds hide_for);
    /// Makes a received message visible again after `delay`; nothing: after the queue's retry
    /// delay. The outcome is empty if the broker's answer was lost.
    /// errors  invalid: `failure.dead_letter`, but the queue has no dead-letter queue. A job
    ///         with a result needs none, and fails for good.
    Result<LeaseOutcome> release(std::string_view queue, std::string_view handle,
                                 std::optional<std::chrono::seconds> delay,
                                 const Failure& failure = {});
    /// Undoes the receive of a message that nobody has seen: it is visible at once, and the receive
    /// is not counted.
    Result<LeaseOutcome> unreceive(std::string_view queue, std::string_view handle);
    /// Deletes a message that was not received yet; with `delay`, delivers it that much later than
    /// now instead. errors  invalid: it was received, or never existed.
    Status cancel_message(std::string_view queue, const std::string& id,
                          std::optional<std::chrono::seconds> delay);
    /// Deletes a message even if it was received; its consumer learns of it from
    /// `cancelled_handles`.
    Status cancel_running(std::string_view queue, const std::string& id);
    /// Deletes a message that waits, and one in flight when its lease ends. Needs format 22.
    /// errors  invalid: the message is gone.
    Status supersede(std::string_view queue, const Selected& message);
    /// Returns the handles of those `receipts` whose messages `cancel_running` has deleted.
    Result<std::vector<std::string>> cancelled_handles(std::string_view queue,
                                                       std::span<const Receipt> receipts);
    /// Returns the message that has been in flight longest; nothing if none is.
    Result<std::optional<RunningJob>> longest_running(std::string_view queue);
    enum class Decision { commit = 1, roll_back = 2 };
    /// 1 to 16 ids of messages that were sent in transactions. Returns those that do not wait for a
    /// decision, and why.
    Result<std::vector<NotDeleted>> end_transactions(std::string_view queue,
                                                     std::span<const std::string> ids,
                                                     Decision decision);
    /// Messages that wait for a decision. Uses only `count` and `from` of `options`.
    Result<Peeked> transactions(std::string_view queue, const PeekOptions& options);
    enum class Oversize { refuse, allow };  // messages above the size limit of their target
    /// Moves up to `count` ready messages, at most 1000, from sequence `from` on, to the end of
    /// queue `to`. If `to` is empty, each dead letter goes back to the queue that it came from.
    Result<Moved> move_messages(std::string_view queue, std::string_view to, std::uint64_t from,
                                std::uint32_t count, Oversize oversize);
    /// A page of the undeleted messages with one of 1 to 100 `ids`, from sequence `from` on. It may
    /// be empty although a later one is not.
    Result<Peeked> find_messages(std::string_view queue, std::span<const std::string> ids,
                                 std::uint64_t from);
    /// `consume` takes only ready messages, and a rewind brings them back.
    enum class Deletion { permanent, consume };
    /// Deletes 1 to 100 messages in any state. Returns how many were still there.
    Result<std::uint64_t> delete_selected(std::string_view queue,
                                          std::span<const Selected> messages,
                                          Deletion how = Deletion::permanent);
    /// `received`: in flight, or waiting for a retry. `delayed`: for a retry, or since the send.
    enum class Releasable { received, delayed };
    /// Releases those of 1 to 100 messages that are releasable; returns how many.
    Result<std::uint64_t> release_selected(std::string_view queue,
                                           std::span<const Selected> messages,
                                           std::optional<std::chrono::seconds> delay,
                                           Releasable which);
    /// Replaces the body of a message, if the present one has the digest `old_sha256`.
    /// errors  exists: it has another body, is in flight, or cannot be edited; not_found; invalid.
    Status edit_message(std::string_view queue, const Selected& message,
                        std::string_view old_sha256, std::string_view body);
    /// Moves 1 to 100 dead letters in any state back to where they came from.
    Result<Moved> redrive_selected(std::string_view queue, std::span<const Selected> messages);
    /// errors  exists; invalid: wrong interval, cron expression or time zone.
    Status add_schedule(const Schedule& schedule);
    Status remove_schedule(const std::string& name);
    Result<std::vector<Schedule>> schedules();
    Result<Peeked> peek(std::string_view queue, const PeekOptions& options);
    /// The next page of the messages that were undeleted when the watch started, or arrived later.
    /// errors  unavailable (11100): messages may have been missed.
    Result<Watched> watch(std::string_view queue, const WatchOptions& options);
    Status unwatch(std::string_view queue, const std::string& cursor);

    /// Returns the format in force, as the latest answer states it. Sends a request, which any key
    /// may make, only if no answer has told it yet.
    /// errors  exists: the broker is older than commands need.
    Result<broker::FormatVersion> format();
    /// Checks that `needed` is in force. Call it before any change that needs it, as a broker
    /// ignores the parameters that it does not know.
    /// what    what the user asked for, such as "--option"; the error begins with it
    /// errors  exists: an older format is in force; those of `format`.
    Status require_format(broker::FormatVersion needed, std::string_view what);

    /// Opens a pipeline (client/pipeline.h) to the endpoint that worked last.
    Result<std::unique_ptr<Pipeline>> pipeline(Calls calls = Calls::usual) const;
    /// The broker's clock, by the last answer that had a date; ours until then. Whole seconds.
    Stamp broker_time() const;
    /// Replaces Options::deadline.
    void set_deadline(Steady deadline);
    /// Ends a receive or `ready` with unknown_outcome, and a search for a leader; requests that
    /// change something continue. Any thread; may be called repeatedly.
    void cancel();
    /// Ends any request within a second, and makes all later ones fail with `unreachable`. Any
    /// thread; may be called repeatedly.
    void abandon();
    /// While `on_retry` is set, Options::patience and Options::retry_for limit only receives. Other
    /// requests call it before each retry, so that the caller can keep one limit for all of them.
    void retry_until_abandoned(std::function<void(const Error&)> on_retry);

    /// Must not outlive this client.
    Topics topics() { return Topics(*session_); }
    Tenants tenants() { return Tenants(*session_); }
    Admin admin() { return Admin(*session_); }

private:
    friend class SkippingFaults;
    friend class Ticket;
    std::unique_ptr<Session> session_;
};

/// While it lives, the queries of `client` leave the faults of `cmq chaos` to other requests. It is
/// for checks that the user has not asked for.
class SkippingFaults {
public:
    explicit SkippingFaults(Client& client);
    SkippingFaults(const SkippingFaults&) = delete;
    SkippingFaults& operator=(const SkippingFaults&) = delete;
    ~SkippingFaults();

private:
    Session& session_;
    bool before_;
};

/// The results of the jobs that were sent with one SendOptions::ticket.
class Ticket {
public:
    /// `client` outlives this.
    Ticket(Client& client, std::string_view queue, std::string_view ticket);

    /// Returns the tickets that the key may see, the oldest first.
    static Result<std::vector<broker::TicketCounts>> list(Client& client, std::string_view queue);

    // For an unnamed ticket.
    /// Returns the first undeleted results, up to the first job that has not ended.
    /// errors  not_found: the queue or the ticket.
    Result<ResultPage> results();
    Status delete_results(std::uint64_t through_job);
    Status close();  // unless it has undeleted results

    // For a named ticket. errors  exists: the input differs from what the ticket has.
    /// Stores those of the jobs from SendOptions::first_job on that the ticket lacks.
    Status send(std::span<const std::string> bodies, SendOptions options);
    Status end_input(std::uint64_t jobs);
    Result<broker::JobDigests> digests_after(std::uint64_t job);
    /// Queues some of the jobs behind `after` again that have ended without success.
    Result<Moved> retry(std::uint64_t after, std::int64_t halt);
    /// Deletes the ticket if it has ended (TicketCounts::has_ended).
    Status rerun();

    // For both kinds.
    Result<ResultPage> results_after(std::uint64_t job);  // up to the first that has not ended
    /// Returns the results of those `jobs` that have ended. The numbers must rise.
    Result<ResultPage> results_of(std::span<const std::uint64_t> jobs);
    /// Returns how many jobs it has cancelled. Running ones only get no further attempt.
    Result<std::uint64_t> cancel();
    Status set_halt(std::int64_t failures);  // 0: no limit
    Result<std::uint64_t> remove();          // with all its jobs
    /// Deletes the ticket if its jobs have ended, and it has not changed for that long. Returns
    /// whether it did.
    Result<bool> remove_if_older(std::int64_t seconds);

private:
    Result<Moved> change(std::string_view operation, std::uint64_t after,
                         std::optional<std::int64_t> halt = {});
    Result<std::uint64_t> change_all(std::string_view operation);
    Status delete_with(std::string name, std::string value);

    Session& session_;
    auth::Parameters parameters_;
};

}  // namespace cmq::client
