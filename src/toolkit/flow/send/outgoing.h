// flow/send/outgoing.h: sends messages in batches, and keeps an account of those that failed.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <ostream>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "api/limits.h"
#include "base/clock.h"
#include "cli/arguments.h"
#include "client/client.h"
#include "client/send_pipeline.h"

namespace cmq::cmd {

/// A stream outlives the election of a leader, a restart, and a limit of requests.
inline constexpr std::chrono::seconds stream_patience{60};

struct OutgoingMessage {
    std::string body;
    client::SendOptions options;
    std::uint64_t number = 0;  // its position, from 1, or its id; 0: there is only one message
    std::uint64_t part = 0;    // only messages with the same one share a batch
    /// The same each time that this message is sent, so that it is stored once; empty: sent once.
    std::string origin{};
    std::uint64_t line = 0;    // of the input; 0: it is not from a line
    bool was_decoded = false;  // its "body" was taken for Base64, because of its attribute
    bool was_exported = false, was_received = false, was_dead_letter = false;  // as its line says
    bool is_uncommitted =
        false;  // Its line has the mark of a transaction that was never committed.
};

/// Returns the refusal of `message` with its real cause, if that is a size that no queue or topic
/// allows. The broker's advice to raise the limit would not help then.
Error with_size_advice(Error refusal, const OutgoingMessage& message);

/// Returns what is left of a message's delay, at most the longest that can be sent; nothing: it is
/// not delayed.
/// now  by the clock of its broker
std::optional<std::chrono::seconds> delay_left(const client::PeekedMessage& message, Stamp now);

/// Batches messages with the same options, and tells in order which were stored. When a batch is
/// refused because of one message, its messages are sent again one by one, so that only that one
/// fails. Each batch has a deduplication id, so that one without an answer can be sent again, and
/// is stored once. Batches go out in the order of their messages. Each waits for the final outcome
/// of the previous batch of its group, or names that batch as one that it follows (D4d). Once the
/// options of a stream vary, its batches share requests (D4c).
class Outbox {
public:
    /// Where messages go.
    struct Target {
        std::string name;
        std::string attempt;  // "send to": in errors
        std::function<Result<client::Call>(std::span<const std::string> bodies,
                                           const client::SendOptions& options)>
            call;
        /// Whether to go on without the answers that are missing.
        std::function<bool()> gives_up{};
        std::string input{};  // the name of the file that the lines are from
        Error::Subject kind = Error::Subject::queue;
        /// Pauses at a full queue, and returns whether to try again; see await_retry.
        std::function<bool(const Error&, Steady since)> awaits_room{};
        std::int64_t batch_max = broker::batch.most;  // messages in one request; see batch_size
        /// A message without a deduplication id gets none: the target derives one from its content.
        bool deduplicates = false;
        /// It refuses a send unless it has stored the one that the parameter `follows` names.
        bool checks_follows = false;
        /// Whether batches share requests; nothing: they do once the options of messages vary.
        std::optional<bool> shares_requests{};
    };
    using Stored = std::function<void(std::span<const OutgoingMessage> messages,
                                      std::span<const std::string> ids)>;
    enum class Pace {
        single,    // a request goes out when the one before is stored: messages keep their order
        chained,   // as `by_group`, but all messages form one group
        by_group,  // as `ahead`, but messages without a group form a group, as in a FIFO queue
        ahead      // several are under way; a retry may be stored after those of other groups
    };
    /// `client` and `err` outlive this. Failures are reported on `err` as they happen.
    Outbox(client::Client& client, Target target, Pace pace, std::ostream& err, Stored stored)
        : client_(client),
          target_(std::move(target)),
          pace_(pace),
          err_(err),
          stored_(std::move(stored)) {}

    /// errors  those that also prevent all later sends: unreachable, not_found, throttled, ...
    Status add(OutgoingMessage&& message);
    /// Sends all messages that were added, and waits for their outcome.
    Status send_waiting();
    void note_failure(const OutgoingMessage& message, Error error);
    std::uint64_t sent() const { return sent_; }
    /// Returns the last message that the broker was asked to store: "7 (line 9 of orders.txt)".
    std::string reached() const { return std::to_string(reached_) + place_of(reached_line_); }
    /// The first message that failed for a reason that holds for all; 0: none.
    std::uint64_t stopped_at() const { return stopped_at_; }
    /// Messages that may be stored or not.
    const std::set<std::uint64_t>& unknown() const { return unknown_; }

    /// errors  partial: some were not sent; or, when none was, the reason.
    Status finish();

private:
    struct Batch {
        std::vector<OutgoingMessage> messages;
        client::Call call;
        std::string order{};          // see order_of
        std::string link{};           // what the next of its group follows; empty: it must wait
        std::size_t bytes = 0;        // of its parameters
        Stamp asked_at{};             // in the pipeline
        std::uint64_t overtakes = 0;  // an earlier message that was sent again meanwhile; 0: none
        bool follows = false;         // It went out before the previous of its group was answered.
        std::optional<Result<client::Stored>> outcome{};  // nothing: the pipeline has the answer
    };

    Status send_batch(std::vector<OutgoingMessage> messages);
    bool is_ordered(const client::SendOptions& options) const {
        return pace_ != Pace::ahead || !options.group.empty();
    }
    /// Returns the group within which a message with `options` keeps its order.
    std::string_view order_of(const client::SendOptions& options) const {
        return pace_ == Pace::chained || pace_ == Pace::single ? std::string_view() : options.group;
    }
    const Batch* last_of(std::string_view order) const;
    std::size_t batch_size() const;
    bool is_window_full() const;
    bool shares_requests() const { return shares_requests_.value_or(false); }
    /// Returns whether each batch must be stored before the next is asked for.
    bool is_serial() const {
        return pace_ == Pace::single && !(shares_requests() && target_.checks_follows);
    }
    bool has_fresh_id(const OutgoingMessage& message) const;
    bool may_chain(const OutgoingMessage& message) const;
    bool must_wait(const OutgoingMessage& message) const;
    void ask(Batch batch);
    void request(Batch& batch, const Batch* previous, bool shares_request);
    bool is_refused_in_chain(const Batch& batch) const;
    bool read_answers();
    bool mend_chain();
    bool split_oldest();
    Result<client::Call> call_of(std::vector<OutgoingMessage>& messages) const;
    Status settle_all();
    Status settle_oldest();
    Status settle(const Batch& batch, Result<client::Stored> stored);
    Result<client::Stored> put_when_room(const client::Call& call, Error full);
    Status settle_one_by_one(const std::vector<OutgoingMessage>& messages);
    void end_run();
    std::string place_of(std::uint64_t line) const;

    client::Client& client_;
    Target target_;
    Pace pace_;
    std::ostream& err_;
    Stored stored_;
    std::vector<OutgoingMessage> waiting_;
    std::size_t waiting_bytes_ = 0;
    std::unique_ptr<client::SendPipeline> pipeline_;  // from the second batch on
    std::deque<Batch> under_way_;                     // sent there, not answered yet
    /// The latest batch under way with each deduplication id that a user has given.
    std::unordered_map<std::string, const Batch*> by_dedup_id_;
    /// Nothing: all messages so far had the same options.
    std::optional<bool> shares_requests_ = target_.shares_requests;
    std::size_t messages_under_way_ = 0, bytes_under_way_ = 0;
    std::size_t stored_in_a_row_ = 0;  // messages that the pipeline has stored since it last failed
    std::optional<std::string> last_group_;  // of the last batch that keeps an order
    bool has_warned_of_order_ = false;
    bool has_gap_ = false;      // A refused message broke the latest chain, not a passing failure.
    bool is_cut_off_ = false;   // its connection was lost, or a passing failure has broken a chain
    bool is_hopeless_ = false;  // failed batches are not sent again any more
    std::uint64_t sent_ = 0, failed_ = 0, reached_ = 0, reached_line_ = 0, stopped_at_ = 0;
    std::uint64_t deduplicated_ = 0;  // of `sent_`, by their own ids or their content
    std::set<std::uint64_t> unknown_;

    /// Adjacent messages that failed for the same reason.
    struct Run {
        std::uint64_t first = 0, last = 0;
        Error error;
    };
    std::optional<Run> run_;
};

}  // namespace cmq::cmd
