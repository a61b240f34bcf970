// cluster/route/fan_out_rounds.h: what the sources of the fan-out share. Its users need fan_out.h.
#pragma once

#include <set>

#include "broker/catalog/link_rules.h"
#include "cluster/route/fan_out.h"

namespace cmq::cluster {

using Reason = broker::Reason;
using PartAnswers = std::vector<broker::Answer>;

inline constexpr std::uint64_t whole_list = UINT32_MAX;  // as a limit
/// The view of a queue must not fail with another shard, so it goes without that shard's sources.
inline constexpr std::chrono::seconds sources_timeout{1};
/// For the parts of an answer that names the shards which it lacks.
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

/// Returns null if `answer` is a refusal.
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

/// A queue that a command names beside its own.
struct NamedLink {
    broker::Namespace space{};  // the customer's
    std::string_view target{};
    std::string_view field{};  // that names it; empty: it is to take dead letters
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

/// Returns the queue that the command of `call` names beside its own, if there is one.
std::optional<NamedLink> link_named_by(const Call& call);
/// Whether one shard serves `call`, and its answer shows links whose other ends may lie elsewhere.
bool shows_links(const Call& call);
/// Returns null unless `call` deletes a queue; the same command also deletes topics.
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
    /// Takes the client's call to its one shard. A refusal ends it; otherwise `reply_` is set.
    void ask_owner(std::function<void()> then);
    void ask_each(const std::vector<Call>& calls, Then then);
    /// The same, but a refusal ends the call, or begins its list anew with one more shard.
    void ask_all(const std::vector<Call>& calls, Then then);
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
    /// Returns whether a look-up got no verdict; then it has ended the call.
    bool has_failed(const broker::Answer& answer) const;

    const FanOutPorts ports_;
    const std::shared_ptr<const Call> call_;
    std::vector<ShardId> asked_{};                // for a list; rising
    broker::Reply reply_{};                       // while later rounds add to it
    broker::QueueView source_{}, target_{};       // of a dead-letter link
    std::set<std::string, std::less<>> chain_{};  // queues behind its target
};

}  // namespace cmq::cluster
