#include "broker/apply/loss_check.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "api/limits.h"
#include "base/text.h"
#include "broker/apply/apply_outboxes.h"
#include "broker/apply/ticket.h"
#include "broker/queue/floors.h"
#include "broker/queue/history.h"

namespace cmq::broker {
namespace {

using std::chrono::seconds;

constexpr int sized_blocks_max = 1'024;  // searched for messages that are too large for a target

std::uint64_t excess_of(std::uint64_t count, std::uint64_t over) {
    return count - std::min(count, over);
}

/// The settings that decide which messages a queue or backlog drops, before or after a change.
struct DropRules {
    std::int64_t retention = forever;
    std::string_view dead_letters{};     // for a subscription that feeds a queue, its redrive queue
    bool has_dead_letter_queue = false;  // `dead_letters` exists
    bool buries_expired = false;         // Expired messages go there; see note_expiry_rule.
    // Of a subscription:
    std::string_view target{};  // the subscribed queue; empty: none
    bool sns_rules = false, is_paused = false;
    std::int64_t max_messages = no_backlog_limit, max_bytes = no_backlog_limit;
};

/// Counts what given rules drop from one queue or backlog, and from its outboxes.
class DropCounter {
public:
    DropCounter(Core& core, Queue& queue) : core_(core), queue_(queue) {}

    /// A dead-letter queue that a change newly names exists, or else the change is refused.
    DropRules rules_of(const Attributes& attributes) const {
        const auto& name = attributes.dead_letters;
        const bool exists = !name.empty() && (name != queue_.attributes.dead_letters || has(name));
        const bool has_age = queue_.role != QueueRole::queue || attributes.max_age > 0;
        return {attributes.retention, name, exists, exists && has_age};
    }

    DropRules rules_of(const SubscriptionAttributes& attributes, const Endpoint& to) const {
        const bool feeds_queue = to.protocol == Protocol::queue;
        const auto& name = feeds_queue ? attributes.redrive_queue : attributes.dead_letters;
        const bool is_new = !feeds_queue && name != queue_.attributes.dead_letters;
        const bool exists = !name.empty() && (is_new || has(name));
        return {queue_.attributes.retention,
                name,
                exists,
                exists,
                feeds_queue ? to.address : std::string_view(),
                attributes.sns_rules && to.protocol != Protocol::pull,
                queue_.throttle.pause_left(core_.clock) > 0,
                attributes.max_messages,
                attributes.max_bytes};
    }

    /// Returns the first sequence that does not expire now.
    std::uint64_t first_kept(const DropRules& rules) const {
        return rules.buries_expired ? queue_.floors.retention : first_younger(queue_, rules);
    }
    std::uint64_t count_between(std::uint64_t from, std::uint64_t to) const {
        return count_in(core_.store, queue_, from, to).undeleted;
    }

    /// Every rule drops the oldest messages, so the strictest one decides.
    std::uint64_t count(const DropRules& before, const DropRules& after) const {
        const auto from = first_kept(before);
        const auto if_more = [](std::uint64_t later, std::uint64_t present) {
            return later > present ? later : 0;
        };
        const bool keeps_target = after.target == before.target;
        const auto returning = keeps_target ? 0 : count_stopped(queue_, before.target);
        const auto refused = count_refused(after, keeps_target && !has(after.target));
        auto dropped = std::max(
            {count_between(from, first_kept(after)),
             if_more(count_overflow(after, from, returning), count_overflow(before, from, 0)),
             if_more(refused, count_refused(before, !has(before.target)))});
        for (auto* outbox : outboxes_of(core_, queue_))
            dropped += excess_of(count_given_up(*outbox, after), count_given_up(*outbox, before));
        return dropped;
    }

    /// Counts the messages of `source` that wait because `target`, in another shard, takes none.
    /// They return to `source` when it gives up that target.
    std::uint64_t count_stopped(const Queue& source, std::string_view target) const {
        std::uint64_t count = 0;
        for (const auto* outbox : outboxes_of(core_, source))
            if (!obstacle_of(*outbox).empty() && destination_of(*outbox) == target)
                count += outbox->tally.undeleted;
        return count;
    }

private:
    Namespace queues() const { return space_of(queue_.space, Kind::queue); }
    bool has(std::string_view name) const { return may_exist(core_, queues(), name); }

    std::uint64_t first_younger(Queue& queue, const DropRules& rules) const {
        if (rules.retention == forever) return queue.floors.retention;
        const auto cut = core_.store.time.born_by(core_.clock, seconds(rules.retention));
        return first_born_after(core_.store, queue, cut);
    }

    /// Returns how many of `count` dead letters find no room. A queue in another shard takes all.
    std::uint64_t count_unburied(std::uint64_t count, const DropRules& rules) const {
        if (!rules.has_dead_letter_queue) return count;
        const auto* to = core_.find(queues(), rules.dead_letters);
        if (to == nullptr) return 0;
        const auto most = static_cast<std::uint64_t>(to->attributes.max_messages);
        return excess_of(count, excess_of(most, to->tally.undeleted));
    }

    /// Counts the messages from sequence `from` on that make way for the smallest possible publish.
    std::uint64_t count_overflow(const DropRules& rules, std::uint64_t from,
                                 std::uint64_t returning) const {
        std::uint64_t count = 0;
        if (rules.max_messages != no_backlog_limit)
            count = excess_of(count_between(from, queue_.next) + returning + 1,
                              static_cast<std::uint64_t>(rules.max_messages));
        if (rules.max_bytes == no_backlog_limit) return count;
        const auto room = static_cast<std::uint64_t>(rules.max_bytes) - 1;
        return std::max(count, count_between(from, first_fitting(room)));
    }

    /// Returns the first sequence from which on the messages have at most `room` bytes.
    std::uint64_t first_fitting(std::uint64_t room) const {
        auto bytes = queue_.stored_bytes();
        if (bytes <= room) return 0;
        auto chunk = queue_.chunks.begin();
        for (; bytes - chunk->second.bytes > room; ++chunk) bytes -= chunk->second.bytes;
        for (auto number = chunk->second.next(chunk->second.base() / block_messages); number;
             number = chunk->second.next(*number + 1)) {
            const auto& block = core_.store.blocks.get(queue_.id(), *number);
            auto live = block.below(queue_.next) & ~(block.gone | block.added);
            for (; live != 0; live &= live - 1) {
                const auto sequence = block.base() + static_cast<unsigned>(std::countr_zero(live));
                bytes -= block.bytes_of(block.bit(sequence));
                if (bytes <= room) return sequence + 1;
            }
        }
        return queue_.next;
    }

    /// Counts the waiting messages that the rules of SNS drop, because the subscribed queue is
    /// missing (`lacks_target`) or too small for them. Follows move_on.
    std::uint64_t count_refused(const DropRules& rules, bool lacks_target) const {
        if (!rules.sns_rules || rules.target.empty() || rules.is_paused) return 0;
        if (lacks_target)
            return rules.dead_letters.empty() ? 0 : count_unburied(queue_.tally.ready(), rules);
        const auto* target = core_.find(queues(), rules.target);
        return target ? count_unburied(count_oversized(target->attributes), rules) : 0;
    }

    /// Follows deliver_waiting.
    std::uint64_t count_oversized(const Attributes& target) const {
        std::uint64_t count = 0;
        auto number = next_block(queue_, queue_.floors.retention / block_messages);
        for (auto left = sized_blocks_max; number && left > 0; --left) {
            const auto& block = core_.store.blocks.get(queue_.id(), *number);
            const auto masks = block.masks(queue_.rewinds, queue_.floors);
            auto live = block.below(queue_.next) & ~(masks.done | masks.gone);
            for (; live != 0; live &= live - 1) {
                const auto sequence = block.base() + static_cast<unsigned>(std::countr_zero(live));
                const auto publisher = block.admission(sequence).publisher;
                const auto most = publisher == Admission::Publisher::sns
                                      ? sqs_message_bytes_max(target)
                                      : target.max_message_bytes;
                if (publisher != Admission::Publisher::none &&
                    std::cmp_greater(block.body_bytes(sequence), most))
                    ++count;
            }
            number = next_block(queue_, *number + 1);
        }
        return count;
    }

    /// Counts what the next ConfirmOutbox drops, if the target stays full or missing.
    std::uint64_t count_given_up(Queue& outbox, const DropRules& rules) const {
        const auto refusal = refusal_of_target(outbox);
        const auto name = parse_outbox_name(outbox.space, outbox.name);
        if (!refusal || !name || name->kind == OutboxSource::move) return 0;
        const bool is_missing = *refusal == Reason::queue_missing;
        const auto end = is_missing && rules.sns_rules ? outbox.next : first_younger(outbox, rules);
        const auto due = count_in(core_.store, outbox, outbox.floors.retention, end).undeleted;
        if (name->target != rules.target)
            return is_missing && name->target == rules.dead_letters ? due : 0;
        if (is_missing) return count_unburied(due, rules);
        return rules.has_dead_letter_queue ? 0 : due;
    }

    Core& core_;
    Queue& queue_;
};

/// Counts the transactions of `waiting` that are dropped undecided under the attributes `after`:
/// those that expire, and those that have had their last check-back.
std::uint64_t count_lost_transactions(Core& core, Queue& waiting, const Attributes& after) {
    const DropCounter counter(core, waiting);
    const auto& before = waiting.attributes;
    const auto rules = counter.rules_of(after);
    auto count = counter.count(counter.rules_of(before), rules);
    const auto gives_up = [](const Attributes& its, const Held& held) {
        return its.dead_letters.empty() && its.max_receives > 0 &&
               std::cmp_greater_equal(held.receives - held.earlier, its.max_receives);
    };
    if (!after.dead_letters.empty() || after.max_receives == 0) return count;
    const auto& all = waiting.held.by_sequence();
    for (auto at = all.lower_bound(counter.first_kept(rules)); at != all.end(); ++at)
        if (gives_up(after, at->second) && !gives_up(before, at->second)) ++count;
    return count + counter.count_stopped(waiting, before.dead_letters);
}

/// Counts the results that end with their tickets under the attributes `after`. Follows
/// expire_ticket.
std::uint64_t count_lost_results(Core& core, Queue& queue, const Attributes& after) {
    const DropCounter counter(core, queue);
    const auto first_job = counter.first_kept(counter.rules_of(after));
    std::uint64_t count = 0;
    for (const auto* ticket : tickets_of(core, queue)) {
        const auto is_expired = [&](std::int64_t retention) {
            return ticket_expiry(core, *ticket, retention) <= core.clock;
        };
        const auto has_ended = [&] {
            return ticket->jobs.finished >= count_jobs(*ticket) ||
                   (keeps_inputs(*ticket) &&
                    counter.count_between(first_job, ticket->jobs.last + 1) == 0);
        };
        if (!after.results ||
            (is_expired(after.retention) && !is_expired(queue.attributes.retention) && has_ended()))
            count += keeps_inputs(*ticket) ? count_jobs(*ticket) : ticket->tally.undeleted;
    }
    return count;
}

/// Counts the deleted messages that no rewind could restore under these periods. What lies beyond
/// one page of a preview counts as lost. So does all that becomes automatic history, which may be
/// trimmed at once.
std::uint64_t count_lost_history(Core& core, Queue& queue, const auto& after,
                                 std::int64_t retention) {
    const auto& before = queue.attributes;
    const std::int64_t rewind = after.rewind_auto && !before.rewind_auto ? 0 : after.rewind;
    if (before.rewind == 0 || (rewind >= before.rewind && retention >= before.retention)) return 0;
    auto view = view_at(core.store, queue, core.clock);
    const auto all = view.tally.done - count_lapsed(core.store, queue, view.floors);
    if (rewind == 0) return all;
    const auto ago = [&core](std::int64_t period) {
        return core.store.time.born_by(core.clock, seconds(period));
    };
    if (retention != forever)
        view.floors.retention =
            std::max(view.floors.retention, first_born_after(core.store, queue, ago(retention)));
    return excess_of(
        all, preview_restore(core.store, queue, view.floors, second_of(ago(rewind)), 0).count);
}

/// The two ways in which a subscription drops a message whose push fails. Follows fail_push.
struct PushDrops {
    bool at_final_status = false, after_last_retry = false;
};

PushDrops push_drops_of(const SubscriptionAttributes& attributes, Protocol protocol, Retry retry,
                        const DropRules& rules) {
    if (protocol == Protocol::pull || protocol == Protocol::queue || rules.has_dead_letter_queue)
        return {};
    const bool has_last_retry = retry == Retry::backoff || !attributes.retry_delays.empty();
    return {attributes.final_4xx, has_last_retry && protocol != Protocol::stream};
}

tl::expected<void, Refusal> refuse_if_any(std::uint64_t messages, std::uint64_t history,
                                          std::uint64_t transactions = 0,
                                          std::uint64_t results = 0) {
    std::string text;
    for (const auto& [count, thing] : {std::pair{messages, std::string_view("message")},
                                       {transactions, "undecided transaction"},
                                       {results, "result"},
                                       {history, "rewindable message"}})
        if (count > 0) text.append(text.empty() ? "" : " and ").append(counted(count, thing));
    if (text.empty()) return {};
    return refuse(Reason::would_drop, std::move(text));
}

}  // namespace

tl::expected<void, Refusal> check_loss(Core& core, Queue& queue, const AttributeChanges& changes,
                                       const Attributes& after, LossCheck check) {
    const DropCounter counter(core, queue);
    const auto messages =
        counter.count(counter.rules_of(queue.attributes), counter.rules_of(after));
    std::uint64_t transactions = 0;
    if (auto* waiting = core.undecided(queue))
        transactions = count_lost_transactions(
            core, *waiting, undecided_attributes(core, *waiting, after, changes));
    const auto history =
        counts_history(check) ? count_lost_history(core, queue, after, after.retention) : 0;
    return refuse_if_any(messages, history, transactions, count_lost_results(core, queue, after));
}

tl::expected<void, Refusal> check_loss(Core& core, const Subscription& subscription,
                                       const SetSubscription& command,
                                       const SubscriptionAttributes& after,
                                       const std::optional<Endpoint>& to) {
    auto& waiting = core.waiting_for(subscription);
    const DropCounter counter(core, waiting);
    const Endpoint present{subscription.protocol, subscription.address, {}};
    const auto next = to.value_or(present);
    const auto before = counter.rules_of(subscription.attributes, present);
    auto rules = counter.rules_of(after, next);
    rules.retention = command.attributes.retention.value_or(rules.retention);
    if (const auto pause = command.attributes.pause) rules.is_paused = *pause > 0;
    auto count = counter.count(before, rules);
    if (core.format >= format_21 && !subscription.failure.empty() &&
        next.address == present.address) {
        const auto old =
            push_drops_of(subscription.attributes, present.protocol, subscription.retry, before);
        const auto later =
            push_drops_of(after, next.protocol, command.retry.value_or(subscription.retry), rules);
        if ((later.at_final_status && !old.at_final_status) ||
            (later.after_last_retry && !old.after_last_retry))
            count = counter.count_between(counter.first_kept(before), waiting.next);
    }
    return refuse_if_any(count, counts_history(command.loss_check)
                                    ? count_lost_history(core, waiting, after, rules.retention)
                                    : 0);
}

}  // namespace cmq::broker
