// cluster/route/fan_out_rounds.h: internals of the fan-out, which serves one call by asking several
// shards. Callers include fan_out.h.
#pragma once

#include <set>

#include "broker/catalog/link_rules.h"
#include "cluster/route/fan_out.h"

namespace cmq::cluster {

using Reason = broker::Reason;
using PartAnswers = std::vector<broker::Answer>;

inline constexpr std::uint64_t whole_list = UINT32_MAX;  // as a limit
/// How long the view of a queue waits for other shards to list the sources that feed the queue.
/// The view omits the sources of a shard that is down, instead of failing.
inline constexpr std::chrono::seconds sources_timeout{1};
/// The timeout for one shard's part of an answer that may be partial and names the missing shards.
inline constexpr std::chrono::seconds optional_part_timeout{5};

template <class Asked>
const Asked* question_in(const Call& call) {
    const auto* query = std::get_if<broker::Query>(&call.what);
    return query ? std::get_if<Asked>(&query->question) : nullptr;
}

template <class Wanted>
const Wanted* action_in(const Call& call) {
    const auto* command = std::get_if<broker::Command>(&call.what);
    return command ? std::get_if<Wanted>(&command->action) : nullptr;
}

/// Returns the reply in `answer`; null if it is a refusal, or a reply of another type.
template <class Wanted>
Wanted* reply_in(broker::Answer& answer) {
    return answer.outcome ? std::get_if<Wanted>(&*answer.outcome) : nullptr;
}

inline bool is_refused_for(const broker::Answer& answer, Reason reason) {
    return !answer.outcome && answer.outcome.error().reason == reason;
}

inline bool is_unanswered(const broker::Answer& answer) {
    return is_refused_for(answer, Reason::not_leader) ||
           is_refused_for(answer, Reason::unknown_outcome);
}

inline bool lacks_queue(const broker::Answer& answer) {
    return is_refused_for(answer, Reason::queue_missing) ||
           is_refused_for(answer, Reason::queue_name_format);
}

/// Moves one list out of each answer.
template <class Wanted, class Item>
std::vector<std::vector<Item>> lists_in(PartAnswers& answers, std::vector<Item> Wanted::*member) {
    std::vector<std::vector<Item>> lists(answers.size());
    for (std::size_t each = 0; each < answers.size(); ++each)
        if (auto* reply = reply_in<Wanted>(answers[each])) lists[each] = std::move(reply->*member);
    return lists;
}

/// The page that a list asks for, in the order of the queues of `space`.
struct WantedPage {
    broker::Namespace space{};
    std::string_view search{};
    std::uint64_t offset = 0, limit = 0;
};

/// A second queue that a command refers to, such as a dead-letter queue.
struct NamedLink {
    broker::Namespace space{};  // the customer's
    std::string_view target{};
    std::string_view field{};  // that names `target`; empty for a dead-letter queue
    /// Only for the dead-letter queue of a queue:
    std::string_view source{};
    const broker::AttributeChanges* changes = nullptr;
};

/// Whether `call` asks for a list to which each shard of its namespace contributes.
bool is_list_of_shards(const Call& call);
/// Merges pages of the audit log; the first answer is that of the first shard. A shard's page is
/// complete down to its `next`, so the merged page ends at the highest of these.
broker::AuditPage merged_audit(PartAnswers& answers, std::uint64_t limit);
/// Merges traces and drops duplicates: a shard's first nodes may have recorded its parent's events.
broker::TrackFound merged_trace(PartAnswers& answers, std::uint64_t limit);

/// Returns the second queue that the command of `call` refers to, if there is one.
std::optional<NamedLink> link_named_by(const Call& call);
/// Returns whether one shard serves `call`, but the answer shows links to queues or topics that
/// may be in other shards.
bool shows_links(const Call& call);
/// Returns the command of `call` if it deletes a queue, else null. DeleteQueue also deletes topics.
const broker::DeleteQueue* queue_deletion_in(const Call& call);
/// Returns the node's own call for the view of a queue.
Call look_up_call(broker::Namespace space, std::string_view queue);

/// Serves one call in rounds of parallel requests. Only one round is under way at a time.
class FanOut : public std::enable_shared_from_this<FanOut> {
public:
    FanOut(FanOutPorts ports, std::shared_ptr<const Call> call)
        : ports_(std::move(ports)), call_(std::move(call)) {}

    void begin();

private:
    using Then = std::function<void(PartAnswers&)>;

    const broker::Query& query() const { return std::get<broker::Query>(call_->what); }
    /// Returns the client's call, for one shard.
    Call part_for(ShardId shard) const;
    Call part_for(ShardId shard, broker::Query part) const;
    std::vector<Call> parts_for_all_shards() const;
    /// Returns a call to each of `asked_` for its part of a list.
    std::vector<Call> parts_of_list(broker::Namespace space,
                                    const broker::Question& question) const;
    /// Returns the node's own call to each of `shards`.
    std::vector<Call> own_calls(const std::vector<ShardId>& shards, broker::Query part,
                                std::chrono::seconds timeout) const;
    /// Sends the client's call to the owning shard. A refusal ends the call; a reply sets `reply_`.
    void ask_owner(std::function<void()> then);
    /// Sends `calls` in parallel, and passes all answers, including refusals, to `then`.
    void ask_each(const std::vector<Call>& calls, Then then);
    /// Like `ask_each`, but a refusal ends the call, or restarts the listing with one more shard.
    void ask_all(const std::vector<Call>& calls, Then then);
    /// Updates `asked_` if a refusal shows that it is out of date, and returns whether it did.
    bool widen(const broker::Answer& answer);
    void finish(broker::Reply reply) const { ports_.done(broker::Answer{std::move(reply), {}}); }
    void refuse(Reason reason, std::string field) const;
    void refuse_without(ShardId shard) const {
        refuse(Reason::shard_unavailable, "shard " + std::to_string(shard.value));
    }
    /// Ends a check: without a refusal, the client's call goes on to its shard.
    void conclude(std::optional<broker::Refusal> refusal) const;

    void list();
    void list_page(const WantedPage& page);
    void on_listed(const WantedPage& page, PartAnswers& answers);
    void fetch_page(const WantedPage& page, std::vector<std::size_t> order, std::uint64_t total);
    void describe_named(const broker::Describe& question);
    void finish_with_links(broker::Reply reply);
    void add_sources(broker::Namespace space, const std::vector<broker::QueueView*>& views,
                     std::function<void()> then);
    void finish_counts(broker::QueuesCounted counted);
    void add_missing_targets();
    void add_usage();
    void add_key_links();
    void list_flow();
    void list_outboxes();
    void check_stopped_outboxes(broker::Activity first);
    void confirm_idle(std::uint64_t progress);
    void remove_node(const broker::RemoveNode& removal);

    void check_target(const NamedLink& link);
    void check_kept_dead_letter_queue(const NamedLink& link, const broker::SetSubscription& change);
    void check_dead_letter_queue(const NamedLink& link);
    void follow_chain(const NamedLink& link, std::string next);
    void check_link(const NamedLink& link, broker::DeadLetterLink facts);
    void check_deletion(const broker::DeleteQueue& deletion);
    /// Ends the call and returns true if a look-up did not tell whether the queue exists.
    bool has_failed(const broker::Answer& answer) const;

    const FanOutPorts ports_;
    const std::shared_ptr<const Call> call_;
    std::vector<ShardId> asked_{};                // the shards asked for a list, ascending
    broker::Reply reply_{};                       // the reply that later rounds add to
    broker::QueueView source_{}, target_{};       // of a dead-letter link
    std::set<std::string, std::less<>> chain_{};  // the dead-letter chain after `target_`
};

}  // namespace cmq::cluster
