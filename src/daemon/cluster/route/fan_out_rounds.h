// cluster/route/fan_out_rounds.h: internals of the fan-out, which serves one call by asking several
// shards. Callers include fan_out.h.
#pragma once

#include <set>

#include "broker/catalog/link_rules.h"
#include "cluster/route/fan_out.h"

namespace cmq::cluster {

using Reason = broker::Reason;
using PartAnswers = std::vector<broker::Answer>;

inline constexpr std::uint64_t whole_list = UINT32_MAX;  // a page size that means "no limit"
/// When describing a queue, how long to wait for other shards to list the queues and topics that
/// feed it. If a shard is down, the description omits that shard's entries instead of failing.
inline constexpr std::chrono::seconds sources_timeout{1};
/// How long to wait for each shard when the merged answer may omit, and name, unresponsive shards.
inline constexpr std::chrono::seconds optional_part_timeout{5};

template <class Asked>
const Asked* question_in(const Call& call) {
    const auto* query = std::get_if<broker::Query>(&call.what);
    return query ? std::get_if<Asked>(&query->question) : nullptr;
}

inline bool has_scope(const Call& call, broker::Scope scope) {
    const auto* query = std::get_if<broker::Query>(&call.what);
    return query && broker::traits_of(query->question).scope == scope;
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

/// Moves the list `member` out of each shard's reply. A refusal yields an empty list.
template <class Wanted, class Item>
std::vector<std::vector<Item>> lists_in(PartAnswers& answers, std::vector<Item> Wanted::*member) {
    std::vector<std::vector<Item>> lists(answers.size());
    for (std::size_t each = 0; each < answers.size(); ++each)
        if (auto* reply = reply_in<Wanted>(answers[each])) lists[each] = std::move(reply->*member);
    return lists;
}

/// The page that a client wants from a list that spans several shards.
struct WantedPage {
    broker::Namespace space{};
    std::string_view search{};
    std::uint64_t offset = 0, limit = 0;
};

/// A command's reference to a target queue, such as a dead-letter queue or a subscription's queue.
struct NamedLink {
    broker::Namespace space{};  // the customer's namespace, which contains both queues
    std::string_view target{};
    std::string_view field{};   // the API parameter that an error names; may be empty
    std::string_view source{};  // the queue that the command creates or configures, if any
    const broker::AttributeChanges* changes = nullptr;  // the queue settings in the command, if any
};

/// Merges the shards' pages of the audit log into at most `limit` records, newest first. The result
/// stops where the first unfinished page does, because older records could have gaps. The retention
/// settings come from the first answer.
broker::AuditPage merged_audit(PartAnswers& answers, std::uint64_t limit);
/// Merges the shards' message traces, and drops the duplicates of events from before a shard split.
broker::TrackFound merged_trace(PartAnswers& answers, std::uint64_t limit);

/// Returns the target queue, such as a dead-letter queue, that the client's request names, if any.
std::optional<NamedLink> link_named_by(const Call& call);
/// Returns whether one shard serves `call`, but the answer refers to queues or topics that may be
/// in other shards, such as the sources of a dead-letter queue.
bool shows_links(const Call& call);
/// Returns the command of `call` if it deletes a queue, else null. DeleteQueue also deletes topics.
const broker::DeleteQueue* queue_deletion_in(const Call& call);
/// Builds an internal request for the attributes of `queue`. The request is not rate-limited.
Call look_up_call(broker::Namespace space, std::string_view queue);

/// Serves one call by asking several shards in rounds of parallel requests, one round at a time.
class FanOut : public std::enable_shared_from_this<FanOut> {
public:
    FanOut(FanOutPorts ports, std::shared_ptr<const Call> call)
        : ports_(std::move(ports)), call_(std::move(call)) {}

    void begin();

private:
    using Then = std::function<void(PartAnswers&)>;

    const broker::Query& query() const { return std::get<broker::Query>(call_->what); }
    /// Returns a copy of the client's call, addressed to `shard`.
    Call part_for(ShardId shard) const;
    Call part_for(ShardId shard, broker::Query part) const;
    std::vector<Call> parts_for_all_shards() const;
    /// Builds one request per shard that stores data of namespace `space`. Each asks `question`.
    std::vector<Call> parts_of_list(broker::Namespace space,
                                    const broker::Question& question) const;
    /// Builds one internal request per shard in `shards`. Each runs `part`, free of rate limits.
    std::vector<Call> own_calls(const std::vector<ShardId>& shards, broker::Query part,
                                std::chrono::seconds timeout) const;
    /// Sends the client's request to the shard that owns its queue or topic. On success, stores the
    /// reply in `reply_` and calls `then`. A refusal goes straight to the client.
    void ask_owner(std::function<void()> then);
    /// Sends `calls` in parallel, and passes all answers, including refusals, to `then`.
    void ask_each(const std::vector<Call>& calls, Then then);
    /// Sends `calls` in parallel, and passes the replies to `then`. If one is refused, the client's
    /// request fails instead, or starts over if the refusal reveals another shard to ask.
    void ask_all(const std::vector<Call>& calls, Then then);
    /// Returns true, and updates the shards to query, if `answer` reveals a moved or removed shard.
    bool widen(const broker::Answer& answer);
    void finish(broker::Reply reply) const { ports_.done(broker::Answer{std::move(reply), {}}); }
    void refuse(Reason reason, std::string field) const;
    void refuse_without(ShardId shard) const {
        refuse(Reason::shard_unavailable, "shard " + std::to_string(shard.value));
    }
    /// Sends `refusal` to the client. Given nullopt, lets the client's request be routed as usual.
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
    /// If a queue look-up got an error other than "no such queue", fails the request; returns true.
    bool has_failed(const broker::Answer& answer) const;

    const FanOutPorts ports_;
    const std::shared_ptr<const Call> call_;
    std::vector<ShardId> asked_{};                // the shards that a listing queries, ascending
    broker::Reply reply_{};                       // the reply for the client, as built so far
    broker::QueueView source_{}, target_{};       // a queue, and its proposed dead-letter queue
    std::set<std::string, std::less<>> chain_{};  // queues seen in the dead-letter cycle check
};

}  // namespace cmq::cluster
