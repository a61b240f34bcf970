#include "cluster/shards/courier.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/shards/owners.h"

namespace cmq::cluster {
namespace {

/// For each target shard, so that one that does not answer holds up no other.
constexpr std::size_t rounds_at_once_max = 16;
constexpr std::size_t batches_max = 64;  // of one round
constexpr std::size_t batch_body_bytes_max = 262'144;

// The pause after a round that moved nothing doubles. Each attempt is a log entry at both ends,
// so an outbox that is stuck for long tries less often.
constexpr std::chrono::milliseconds first_retry_pause{2}, retry_pause_max{1'000};
constexpr std::chrono::milliseconds stuck_retry_pause{10'000};
constexpr unsigned stuck_after_rounds = 70;

/// One read of an outbox, its delivery, and the confirmation.
struct OutboxRound {
    broker::OutboxView outbox{};
    broker::Answer page{};  // The batches point into it.
    std::size_t unanswered = 0;
    broker::ConfirmOutbox confirmation{};

    const std::vector<broker::Peeked::Item>& items() const {
        return std::get<broker::Peeked>(*page.outcome).items;
    }
    bool is_probe() const {
        return !items().empty() && items().front().phase != broker::Phase::ready;
    }
};
using SharedRound = std::shared_ptr<OutboxRound>;

broker::OutboxMessage outbox_message_of(const broker::Peeked::Item& item) {
    broker::OutboxMessage message{item.sequence.value, item.id.value, item.copy};
    if (!item.origin) return message;
    message.origin_queue = item.origin->queue;
    message.origin_born = item.origin->born;
    message.origin_receives = item.origin->receives;
    message.origin_reason = item.origin->reason;
    message.origin_errors = item.origin->errors;
    message.origin_first_received = item.origin->first_received;
    message.origin_earlier_receives = item.origin->earlier_receives;
    return message;
}

broker::DeliverOutbox empty_batch_of(const broker::OutboxView& outbox) {
    broker::DeliverOutbox batch;
    batch.queue = outbox.target;
    batch.outbox = outbox.id;
    batch.source = outbox.source;
    batch.intake = outbox.intake;
    return batch;
}

/// Divides the page into runs of messages with the same properties, up to a damaged body or a
/// message that must wait. A probe has only the first message.
std::vector<broker::DeliverOutbox> batches_of(const OutboxRound& round) {
    std::vector<broker::DeliverOutbox> batches;
    const auto& items = round.items();
    std::size_t bytes = 0;
    for (std::size_t at = 0; at < items.size(); ++at) {
        const auto& body = round.page.bodies.at(at);
        if (body.is_damaged()) break;
        if (at > 0 && (round.is_probe() || items[at].phase != broker::Phase::ready)) break;
        bytes += body.text.size();
        if (at == 0 || batches.back().block != body.properties || bytes > batch_body_bytes_max) {
            if (batches.size() == batches_max) break;
            batches.push_back(empty_batch_of(round.outbox));
            batches.back().block = body.properties;
            batches.back().is_probe = round.is_probe();
            batches.back().after = at == 0 ? 0 : items[at - 1].sequence.value;
            bytes = body.text.size();
        }
        batches.back().messages.push_back(outbox_message_of(items[at]));
        batches.back().bodies.push_back(body.text);
    }
    return batches;
}

/// Adds the answer to the batch that begins at position `first`. Answers come in any order, and
/// the one that has come furthest counts.
void note_answer(broker::ConfirmOutbox& confirmation, std::uint64_t first,
                 const broker::Outcome& outcome) {
    using broker::Reason;
    if (outcome) {
        const auto next = std::get<broker::Moved>(*outcome).next.value_or(0);
        if (next > confirmation.next) confirmation = {confirmation.outbox, next};
        return;
    }
    // The target's state refuses a batch only if it has all earlier messages, and not the first.
    const auto& refusal = outcome.error();
    broker::ConfirmOutbox refused{confirmation.outbox, first};
    refused.is_target_missing =
        refusal.reason == Reason::queue_missing || refusal.reason == Reason::subscription_missing;
    refused.is_target_full = refusal.reason == Reason::queue_full;
    if (refusal.reason == Reason::body_too_large || refusal.reason == Reason::delay_out_of_range)
        refused.refusal = refusal.field;
    const bool is_from_state =
        refused.is_target_missing || refused.is_target_full || !refused.refusal.empty();
    if (is_from_state && first >= confirmation.next) confirmation = std::move(refused);
}

}  // namespace

struct Courier::Parts {
    explicit Parts(Surroundings& given) : surroundings(given) {}

    struct Schedule {
        Steady due{};
        bool is_under_way = false;
        unsigned idle_rounds = 0;  // in a row
        std::uint64_t first = 0;   // the position at which the last round began
        ShardId target{};          // as of when it was last due
    };

    bool has_room(ShardId target) const {
        const auto found = under_way.find(target);
        return found == under_way.end() || found->second < rounds_at_once_max;
    }
    void advance();
    void read(const SharedRound& round);
    void deliver(const SharedRound& round);
    void end_orphan(const SharedRound& round);
    void confirm(const SharedRound& round);
    void finish(const OutboxRound& round, bool has_moved);

    Surroundings& surroundings;
    std::map<std::uint64_t, Schedule> schedules;  // by outbox
    std::map<ShardId, std::size_t> under_way;     // rounds, by target
    LogIndex routed{};
};

/// The outboxes that have been due for longest go first, so that busy ones starve nobody.
void Courier::Parts::advance() {
    const auto& local = surroundings.local();
    std::map<std::uint64_t, const broker::OutboxView*> busy;
    if (local.leads)
        for (const auto& outbox : local.outboxes) busy.emplace(outbox.id, &outbox);
    std::erase_if(schedules, [&busy](const auto& entry) {
        return !entry.second.is_under_way && !busy.contains(entry.first);
    });
    const auto now = surroundings.now();
    std::vector<std::pair<Steady, std::uint64_t>> due;
    for (const auto& entry : busy) {
        const auto& schedule = schedules.try_emplace(entry.first, Schedule{now}).first->second;
        if (!schedule.is_under_way && schedule.due <= now)
            due.emplace_back(schedule.due, entry.first);
    }
    std::ranges::sort(due);
    for (const auto& entry : due) {
        const auto& outbox = *busy.at(entry.second);
        auto& schedule = schedules.at(entry.second);
        if (const auto& directory = local.directory)
            schedule.target = broker::owner_of(directory->owners, directory->head.layout,
                                               broker::owned_name(outbox.space, outbox.target));
        if (!has_room(schedule.target)) continue;
        ++under_way[schedule.target];
        schedule.is_under_way = true;
        const auto round = std::make_shared<OutboxRound>();
        round->outbox = outbox;
        round->confirmation.outbox = entry.second;
        read(round);
    }
}

void Courier::Parts::read(const SharedRound& round) {
    const broker::Query query{round->outbox.space, broker::ReadOutbox{round->outbox.id}};
    surroundings.submit(engine::Look{query, nullptr}, [this, round](broker::Answer answer) {
        round->page = std::move(answer);
        if (!round->page.outcome) return finish(*round, false);
        if (!round->items().empty()) return deliver(round);
        if (round->outbox.is_orphan && round->outbox.waiting == 0) return end_orphan(round);
        finish(*round, false);
    });
}

/// All batches go out at once. Each names the message before it, so none can overtake another.
void Courier::Parts::deliver(const SharedRound& round) {
    auto batches = batches_of(*round);
    if (batches.empty()) {
        round->confirmation.next = round->items().front().sequence.value;
        round->confirmation.refusal = "its body is damaged on every node";
        return confirm(round);
    }
    round->unanswered = batches.size();
    for (auto& batch : batches) {
        const auto first = batch.messages.front().position;
        surroundings.route({round->outbox.space, std::move(batch)}, round,
                           [this, round, first](const broker::Answer& answer) {
                               note_answer(round->confirmation, first, answer.outcome);
                               if (--round->unanswered == 0) confirm(round);
                           });
    }
}

void Courier::Parts::end_orphan(const SharedRound& round) {
    auto notice = empty_batch_of(round->outbox);
    notice.ends = true;
    surroundings.route({round->outbox.space, std::move(notice)}, round,
                       [this, round](const broker::Answer& answer) {
                           if (!answer.outcome) return finish(*round, false);
                           confirm(round);
                       });
}

void Courier::Parts::confirm(const SharedRound& round) {
    auto& confirmation = round->confirmation;
    // The target may be missing because its shard was removed, which the state must know first.
    const auto& adopted = surroundings.local().directory;
    if (confirmation.is_target_missing && adopted && adopted->head.version < routed)
        return finish(*round, false);
    if (!round->items().empty()) confirmation.last_read = round->items().back().sequence.value;
    auto& schedule = schedules.at(round->outbox.id);
    const auto first = round->items().empty() ? 0 : round->items().front().sequence.value;
    // The source may drop or redirect messages, which only the next read shows.
    const bool has_moved =
        confirmation.next > first || !confirmation.refusal.empty() ||
        ((confirmation.is_target_missing || round->is_probe()) && first != schedule.first);
    schedule.first = first;
    const bool resumes = round->is_probe() && confirmation.next != 0 &&
                         !confirmation.is_target_missing && !confirmation.is_target_full;
    const broker::Command command{round->outbox.space, confirmation};
    surroundings.submit(engine::request_of(command, std::nullopt),
                        [this, round, has_moved, resumes](const broker::Answer& answer) {
                            const bool is_done = answer.outcome.has_value();
                            finish(*round, is_done && has_moved);
                            if (is_done && resumes)
                                schedules.at(round->outbox.id).due = surroundings.now();
                        });
}

void Courier::Parts::finish(const OutboxRound& round, bool has_moved) {
    auto& schedule = schedules.at(round.outbox.id);
    --under_way.at(schedule.target);
    schedule.is_under_way = false;
    schedule.due = surroundings.now();
    if (has_moved) {
        schedule.idle_rounds = 0;
        return;
    }
    const auto doubled = first_retry_pause * (1 << std::min(schedule.idle_rounds, 10U));
    const bool is_stuck = ++schedule.idle_rounds > stuck_after_rounds;
    schedule.due +=
        surroundings.shortened(is_stuck ? stuck_retry_pause : std::min(doubled, retry_pause_max));
}

Courier::Courier(Surroundings& surroundings) : parts_(std::make_unique<Parts>(surroundings)) {}
Courier::~Courier() = default;

void Courier::advance(LogIndex routed) {
    parts_->routed = routed;
    parts_->advance();
}

std::optional<Steady> Courier::next_wake() const {
    std::optional<Steady> wake;
    for (const auto& [outbox, schedule] : parts_->schedules)
        if (!schedule.is_under_way && parts_->has_room(schedule.target))
            wake = std::min(wake.value_or(Steady::max()), schedule.due);
    return wake;
}

}  // namespace cmq::cluster
