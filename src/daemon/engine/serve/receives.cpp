#include "engine/serve/receives.h"

#include <algorithm>
#include <span>
#include <utility>

#include "api/limits.h"
#include "api/outcomes.h"
#include "base/log.h"
#include "broker/codec.h"
#include "broker/permission.h"
#include "engine/serve/shorten.h"

namespace cmq::engine {
namespace {

/// How long after its deadline a receive still looks behind damaged messages.
constexpr std::chrono::seconds damage_patience{5};
/// How long a consumer may take between two receives before it counts as gone.
constexpr std::chrono::seconds consumer_gap_max{2};
constexpr std::chrono::milliseconds review_pause{250};  // See Receives::withholding_.

/// Points into `poll`.
broker::Receive receive_of(const Poll& poll) {
    return {poll.queue, poll.count, poll.visibility_timeout, poll.sqs_rules, poll.attempt};
}

/// Returns the answer to a receive from a queue that is frozen, or belongs to another shard.
std::optional<broker::Answer> objection_to(const broker::State& state, const Poll& poll) {
    auto refusal = state.shard().objection_to(poll.space, poll.queue);
    if (!refusal) return {};
    return broker::Answer{tl::unexpected(*std::move(refusal)), {}};
}

std::span<const broker::Delivery> deliveries_in(const broker::Answer& answer) {
    const auto* received =
        answer.outcome ? std::get_if<broker::Received>(&*answer.outcome) : nullptr;
    if (!received) return {};
    return received->deliveries;
}

/// Returns the command that ends a lease now, as its timeout would. Points into `poll`.
broker::Command end_of_lease(const Poll& poll, broker::Handle handle) {
    broker::ChangeVisibility change{poll.queue, handle.value};
    change.reason = broker::lease_ends::timeout;
    change.needs_lease = true;
    return {poll.space, change};
}

}  // namespace

broker::Receive Receives::receive_for(const Waiter& waiter) const {
    auto receive = receive_of(waiter.poll);
    receive.worker.id = waiter.poll.worker;
    if (receive.worker.id != broker::WorkerId{})
        workers_.complete(waiter.queue, receive, group_.now());
    return receive;
}

std::uint64_t Receives::ready_for(const Waiter& waiter) const {
    const auto ready = group_.state.ready(waiter.queue);
    if (ready == 0 || waiter.poll.worker == broker::WorkerId{}) return ready;
    const auto receive = receive_for(waiter);
    return group_.state.ready(waiter.queue, &receive);
}

void Receives::submit(Poll&& poll, Ticket ticket, Continuation&& done) {
    const auto refuse = [&](broker::Reason reason) { commands_.refuse(done, reason); };
    const auto& state = group_.state;
    if (!consensus_.leads()) return refuse(broker::Reason::not_leader);
    if (group_.disk.stops_log()) return refuse(broker::Reason::disk_low);
    if (raft::lacks_copies(consensus_.raft())) return refuse(broker::Reason::copies_missing);
    if (broker::version_of(receive_of(poll)) > group_.formats.in_force())
        return refuse(broker::Reason::format_too_old);
    if (const auto objection = objection_to(state, poll)) return done(*objection);
    const auto queue = state.find(poll.space, poll.queue);
    if (!queue) return refuse(broker::Reason::queue_missing);
    const auto wait =
        poll.wait ? std::chrono::seconds{*poll.wait}
                  : std::chrono::seconds{
                        state.attributes(*queue).value_or(broker::Attributes{}).polling_wait};
    const bool begins_anew = group_.options.planted == Planted::polls_begin_anew;
    const auto deadline = (begins_anew ? group_.now() : *poll.asked) + wait;
    Waiter waiter{ticket, std::move(poll), *queue, deadline, std::move(done)};
    workers_.note_poll(waiter, group_.now());
    const auto due = state.next_due();
    // Or, in any queue, a delay or a lease is over, but it takes a log entry to end it.
    const bool may_get_one =
        ready_for(waiter) > waiting_.promised(*queue) || (due && *due <= group_.time.now());
    // A pending delete may free a FIFO group, and a receive that comes with it shares its commit.
    const bool may_follow_delete = wait.count() == 0 && commands_.has_pending() &&
                                   state.attributes(*queue).value_or(broker::Attributes{}).fifo;
    // Receives that are parked already come first. One that keeps a temporary subscription alive
    // goes through the log even without a message, and so does one that is repeated.
    if (((may_get_one || may_follow_delete) && !waiting_.has(*queue)) ||
        state.must_log_receive(*queue, waiter.poll.attempt, group_.time.now()))
        return enqueue(std::move(waiter));
    const bool is_over = deadline <= group_.now();
    // Promised messages may be left over: a receive may get another one, or leadership may be lost.
    // So only the log can say "no message" then.
    const bool all_promised = is_over && ready_for(waiter) > 0;
    if (all_promised) return enqueue(std::move(waiter));
    if (is_over) return say_empty(std::move(waiter));
    waiting_.park(std::move(waiter));
    if (!workers_.empty()) wake(*queue);  // Messages may be withheld from it, or from those ahead.
}

void Receives::cancel(Ticket ticket) {
    if (!waiting_.take(ticket)) commands_.abandon(ticket);
}

void Receives::recheck() {
    for (const auto& [waiter, reason] : waiting_.take_refused())
        commands_.refuse(waiter.done, reason);
}

Continuation Receives::counting(Continuation done) const {
    return [this, done = std::move(done)](broker::Answer answer) {
        auto* counted =
            answer.outcome ? std::get_if<broker::QueuesCounted>(&*answer.outcome) : nullptr;
        if (!counted) return done(std::move(answer));
        for (auto& queue : counted->queues) {
            queue.parked = waiting_.size(queue.id);
            broker::ConsumerList list;
            table_.complete(queue.id, list, waiting_, group_.clock.wall());
            table_.mark_gone(queue.id, list, workers_, group_.clock.wall(), group_.now());
            std::erase_if(list.consumers, [](const auto& one) { return one.is_gone; });
            queue.consumers = list.consumers.size();
        }
        done(std::move(answer));
    };
}

Continuation Receives::marking_consumers(Continuation done) const {
    return [this, done = std::move(done)](broker::Answer answer) {
        auto* activity = answer.outcome ? std::get_if<broker::Activity>(&*answer.outcome) : nullptr;
        if (!activity) return done(std::move(answer));
        for (auto& item : activity->items)
            if (item.kind == broker::ActivityKind::ready && has_consumer({item.queue}))
                item.kind = broker::ActivityKind::receiving;
        table_.name_holders(*activity);
        activity->is_frozen = group_.time.stands_still();
        activity->is_held &= activity->is_frozen;  // A hold may have lapsed.
        activity->keep_first();
        done(std::move(answer));
    };
}

Continuation Receives::naming_consumers(const broker::Query& query, Continuation done) {
    const auto queue = group_.state.find(query.space, broker::demand_of(query).target);
    if (const auto* check = std::get_if<broker::CheckCancelled>(&query.question); check && queue)
        table_.note_check(*queue, check->handles, group_.clock.wall());
    return [this, id = queue.value_or(broker::QueueId{}),
            done = std::move(done)](broker::Answer answer) {
        if (!answer.outcome) return done(std::move(answer));
        if (auto* page = std::get_if<broker::Peeked>(&*answer.outcome))
            table_.name_holders(id, *page);
        if (const auto* checked = std::get_if<broker::CancelledHandles>(&*answer.outcome))
            for (const auto holder : checked->holders)
                table_.note(id, holder, ConsumerTable::Holding::unchanged, group_.clock.wall());
        if (auto* list = std::get_if<broker::ConsumerList>(&*answer.outcome)) {
            table_.complete(id, *list, waiting_, group_.clock.wall());
            table_.mark_gone(id, *list, workers_, group_.clock.wall(), group_.now());
            auto in_flight = list->unattributed;
            for (const auto& one : list->consumers) in_flight += one.held;
            list->healthy_workers = workers_.healthy(id, group_.now(), in_flight);
            list->withholdings = workers_.withholdings(id, group_.now());
        }
        done(std::move(answer));
    };
}

broker::ConsumerId Receives::holder_for(const Waiter& waiter) {
    return table_.note(waiter, ConsumerTable::Holding::begins, group_.clock.wall());
}

Continuation Receives::adding_facts(Continuation done) const {
    return [this, done = std::move(done)](broker::Answer answer) {
        if (answer.outcome)
            for (auto& queue : std::get<broker::ShardFacts>(*answer.outcome).queues) {
                queue.parked = waiting_.size({queue.id});
                broker::ConsumerList list;
                const auto now = group_.clock.wall();
                if (queue.ready > 0) table_.complete({queue.id}, list, waiting_, now);
                for (const auto& one : list.consumers) {
                    const auto ago = std::chrono::floor<std::chrono::seconds>(now - one.last_seen);
                    queue.consumer_seen = std::min(queue.consumer_seen.value_or(ago), ago);
                }
                if (damage_.contains({queue.id})) add_damage(queue);
            }
        done(std::move(answer));
    };
}

void Receives::add_damage(broker::QueueFacts& queue) const {
    const auto& damage = damage_.at({queue.id});
    if (damage.hidden.empty()) return;
    const broker::Query find{queue.space, broker::FindMessages{queue.name, damage.hidden}};
    if (const auto found = group_.state.ask(find, group_.state.clock(), {}))
        for (const auto& item : std::get<broker::Peeked>(*found).items)
            queue.damaged.push_back(item.id.value);
}

bool Receives::has_consumer(broker::QueueId queue) const {
    const auto last = consumers_.find(queue);
    return waiting_.has(queue) || waiting_.promised(queue) > 0 ||
           (last != consumers_.end() && group_.now() < last->second);
}

void Receives::note_consumer(const broker::Command& command, const broker::Outcome& outcome) {
    const auto& action = command.action;
    if (!holds<broker::DeleteMessages, broker::ChangeVisibility, broker::Unreceive>(action)) return;
    const auto queue = group_.state.find(command.space, broker::traits_of(action).target);
    if (!queue) return;
    note_consumer(*queue);
    if (!outcome) return;
    using Holding = ConsumerTable::Holding;
    if (const auto* deleted = std::get_if<broker::Deleted>(&*outcome))
        table_.note(*queue, deleted->holder, Holding::ends, group_.clock.wall());
    if (const auto* changed = std::get_if<broker::VisibilityChanged>(&*outcome))
        table_.note(*queue, changed->holder, Holding::unchanged, group_.clock.wall());
}

void Receives::note_consumer(broker::QueueId queue) {
    const auto now = group_.now();
    consumers_[queue] = now + consumer_gap_max;
    if (now < next_pruning_) return;
    std::erase_if(consumers_, [now](const auto& entry) { return entry.second < now; });
    next_pruning_ = now + std::chrono::minutes{1};
}

void Receives::enqueue(Waiter&& waiter) {
    workers_.note_poll(waiter, group_.now());
    // The end of a long poll counts as a request, or its worker would look gone until the proposal.
    table_.note(waiter, ConsumerTable::Holding::unchanged, group_.clock.wall());
    waiting_.promise(waiter.queue, waiter.poll.count);
    Origin origin{{}, std::move(waiter), 0};
    const auto& poll = origin.waiter->poll;
    commands_.enqueue(broker::Command{poll.space, receive_for(*origin.waiter), poll.caller},
                      std::move(origin));
}

/// After leadership was lost nobody would propose it here, and a stop would wait for it: the lease
/// ends by itself.
void Receives::give_back(const GiveBack& receives) {
    if (!consensus_.leads()) return;
    commands_.enqueue({receives.space, broker::Unreceive{receives.queue, receives.handles}}, {});
}

/// If leadership is lost during the commit, the receive may take a message that nobody gets before
/// its lease ends. So it stays out where that would make the message a dead letter.
void Receives::expect(const Proposal& proposal) {
    if (waiting_.size() == 0 || !proposal.stores || commands_.refuses(proposal)) return;
    if (group_.state.exceeds_quota(proposal.command)) return;
    const auto decoded = broker::decode(proposal.command);
    const auto* send = decoded ? std::get_if<broker::Send>(&decoded->action) : nullptr;
    if (!send || broker::kind_of(decoded->space) == broker::Kind::transaction) return;
    const auto queue = group_.state.find(decoded->space, send->queue);
    if (!queue || !waiting_.has(*queue)) return;
    const auto attributes = *group_.state.attributes(*queue);
    const bool is_delayed = send->delay > 0 || (attributes.delay > 0 && !send->skips_delay);
    if (is_delayed || attributes.max_receives == 1) return;
    expected_[*queue] += send->bodies.size();
    commands_.hurry();
}

/// A send may still be refused, be a duplicate, or wait for its group: then the receive finds
/// nothing, and is parked again.
void Receives::join_commit() {
    if (!commands_.has_pending()) expected_.clear();
    if (expected_.empty() || !consensus_.leads() || !commands_.may_propose()) return;
    for (const auto& [queue, messages] : std::exchange(expected_, {}))
        for (std::uint64_t wanted = 0; wanted < messages && waiting_.has(queue);) {
            auto waiter = waiting_.take_first(queue);
            wanted += waiter.poll.count;
            enqueue(std::move(waiter));
        }
}

/// A receive that found nothing goes back to its place in the line.
void Receives::settle(raft::Index index, Waiter&& waiter, broker::Outcome&& outcome) {
    waiting_.end_promise(waiter.queue, waiter.poll.count);
    if (!waiter.done) return give_back(waiter, outcome);
    note_consumer(waiter.queue);
    const bool is_empty = !outcome && outcome.error().reason == broker::Reason::no_message;
    if (is_empty && waiter.deadline > group_.now())
        return group_.stops ? stop(waiter) : waiting_.park_again(std::move(waiter));
    commands_.answer_once_secured({index, std::move(outcome), give_what_fits(std::move(waiter))});
}

/// The client has gone, or was told that the disk is full, so the messages go back. With an attempt
/// they stay leased: a repetition may have got the same ones.
void Receives::give_back(const Waiter& waiter, const broker::Outcome& outcome) {
    const auto* received = outcome ? std::get_if<broker::Received>(&*outcome) : nullptr;
    if (!received || waiter.poll.attempt != 0) return;
    GiveBack given{waiter.poll.space, waiter.poll.queue, {}};
    for (const auto& delivery : received->deliveries)
        given.handles.push_back(delivery.handle.value);
    give_back(given);
}

/// What does not fit into one answer is given back before the client is answered: it may ask for
/// the rest at once, and must not hear that there is nothing. If it cannot be given back, the
/// leases end by themselves.
///
/// A receive with a timeout of 0 hides exhausted messages, except its first, for a second, so that
/// they can still be given back. For those that fit, that second also ends before the answer.
Continuation Receives::give_what_fits(Waiter&& waiter) {
    return [this, waiter = std::move(waiter)](broker::Answer&& answer) {
        const auto& poll = waiter.poll;
        const auto leased = deliveries_in(answer);
        const auto asked_until = leased.empty() ? Stamp{} : leased.front().next_visible;
        const auto behind_damage = leave_out_damage(waiter, answer);
        auto others = shorten(answer);
        others.insert(others.end(), behind_damage.begin(), behind_damage.end());
        std::vector<broker::Command> follow_ups;
        if (!others.empty())
            follow_ups.push_back({poll.space, broker::Unreceive{poll.queue, others}});
        for (const auto& delivery : deliveries_in(answer))
            if (delivery.next_visible > asked_until)
                follow_ups.push_back(end_of_lease(poll, delivery.handle));
        if (follow_ups.empty() || group_.disk.stops_log() || !consensus_.leads())
            return give(waiter, std::move(answer));
        for (const auto& command : std::span(follow_ups).first(follow_ups.size() - 1))
            commands_.enqueue(command, {});
        auto then = [this, waiter, kept = std::move(answer)](const broker::Answer&) mutable {
            give(waiter, std::move(kept));
        };
        commands_.enqueue(follow_ups.back(), {std::move(then), {}, 0});
    };
}

void Receives::give(const Waiter& waiter, broker::Answer&& answer) {
    if (answer.outcome && answer.bodies.empty()) return receive_again(waiter);
    if (const auto given = deliveries_in(answer); !given.empty())
        table_.note_lease(waiter, given.back().handle);
    waiter.done(std::move(answer));
}

/// Returns the handles of the messages that have to wait for a damaged one. It stays leased, and so
/// blocks its group or subscription, until it is given up or its lease ends.
std::vector<std::uint64_t> Receives::leave_out_damage(const Waiter& waiter,
                                                      broker::Answer& answer) {
    if (std::ranges::none_of(answer.bodies, &broker::Body::is_damaged)) return {};
    const auto attributes = group_.state.attributes(waiter.queue);
    const bool may_overtake = attributes && !attributes->fifo &&
                              broker::kind_of(waiter.poll.space) != broker::Kind::subscription;
    auto behind = may_overtake ? std::vector<std::uint64_t>{} : end_at_damage(answer);
    set_aside(waiter, take_damaged(answer));
    return behind;
}

/// Damaged messages would come back at the end of each lease, and be in the way of others. Those
/// that an unreachable node may still have do come back.
void Receives::set_aside(const Waiter& waiter, std::vector<broker::Delivery> damaged) {
    std::erase_if(damaged, [this](const broker::Delivery& delivery) {
        return !bodies_.is_lost(delivery.body.index);
    });
    if (damaged.empty()) return;
    group_.figures.messages_set_aside += damaged.size();
    auto& damage = damage_[waiter.queue];
    if (!group_.state.attributes(waiter.queue).value_or(broker::Attributes{}).fifo &&
        broker::kind_of(waiter.poll.space) == broker::Kind::queue) {
        for (const auto& delivery : damaged)
            damage.hidden.insert(damage.hidden.begin(), delivery.id);
        damage.hidden.resize(std::min(damage.hidden.size(), broker::selected_max));
    }
    log::error("messages_set_aside", {{"queue", waiter.poll.queue}, {"messages", damaged.size()}});
    if (group_.disk.stops_log() || !consensus_.leads()) return;
    for (const auto& delivery : damaged) set_aside(waiter, delivery.handle.value);
}

/// Hides a damaged message for as long as a lease may last. For a subscription, and in a queue with
/// groups, it is given up, as those after it may have to wait for it.
void Receives::set_aside(const Waiter& waiter, std::uint64_t handle) {
    const auto space = waiter.poll.space;
    const auto& queue = waiter.poll.queue;
    const auto attributes = group_.state.attributes(waiter.queue);
    if (attributes && attributes->fifo) {
        broker::DeleteMessages deletion{queue, {handle}};
        deletion.is_damaged = true;
        if (attributes->results)  // Its sender must not hear of a success.
            deletion.report = broker::Report{{.status = 1}, {""}, "its body is damaged"};
        commands_.enqueue({space, deletion}, {});
    } else if (broker::kind_of(space) == broker::Kind::subscription) {
        const std::string_view why = "the message is damaged on every node";
        commands_.enqueue({space, broker::Settle{queue, {}, {}, handle, -1, why}}, {});
    } else {
        const broker::ChangeVisibility hide{queue, handle, broker::visibility_timeout.most};
        commands_.enqueue({space, hide}, {});
    }
}

/// Damage has left the receive without a message. Others may be ready, or come while it waits. It
/// follows `set_aside` in the log, which may free a group.
void Receives::receive_again(Waiter waiter) {
    if (!consensus_.leads()) return commands_.refuse(waiter.done, broker::Reason::not_leader);
    if (group_.disk.stops_log()) return commands_.refuse(waiter.done, broker::Reason::disk_low);
    if (group_.stops || group_.now() > waiter.deadline + damage_patience)
        return commands_.refuse(waiter.done, broker::Reason::no_message);
    // A repeated attempt, or a receive that hides nothing, would get the same messages each time.
    auto& poll = waiter.poll;
    poll.attempt = 0;
    if (poll.visibility_timeout == broker::unhidden)
        poll.visibility_timeout = broker::visibility_timeout.least;
    enqueue(std::move(waiter));
}

void Receives::wake() {
    for (const auto queue : group_.state.take_woken()) wake(queue);
}

void Receives::wake(broker::QueueId queue) {
    if (!waiting_.has(queue)) return;
    if (const auto objection = objection_to(group_.state, waiting_.first(queue).poll)) {
        for (const auto& waiter : waiting_.take_all(queue))
            if (waiter.done) waiter.done(*objection);
        return;
    }
    if (!group_.state.attributes(queue)) {
        for (auto& waiter : waiting_.take_all(queue))
            commands_.refuse(waiter.done, broker::Reason::queue_missing);
        return;
    }
    // Each of them is promised one message at least.
    const auto ready = group_.state.ready(queue);
    std::set<broker::WorkerId> passed;
    const auto& line = waiting_.of(queue);  // It ends with its last receive.
    auto next = line.begin();
    for (auto left = line.size(); left > 0 && ready > waiting_.promised(queue); --left) {
        const auto& waiter = *next++;
        const auto worker = waiter.poll.worker;
        if (worker != broker::WorkerId{} &&
            (passed.contains(worker) || ready_for(waiter) <= waiting_.promised(queue))) {
            passed.insert(worker);
        } else if (auto taken = waiting_.take(waiter.ticket)) {
            enqueue(*std::move(taken));
        }
    }
    if (passed.empty()) return;
    if (withholding_.empty()) next_review_ = group_.now() + review_pause;
    withholding_.insert(queue);
}

std::optional<Steady> Receives::next_deadline() const {
    const auto next = waiting_.next_deadline();
    return withholding_.empty() ? next : std::min(next.value_or(next_review_), next_review_);
}

void Receives::lose_lead() {
    for (auto& waiter : waiting_.take_all()) commands_.hold(std::move(waiter));
    waiting_.promise_nothing();
    table_ = {};  // If this node leads again, the old times would make live workers seem gone.
}

void Receives::stop() {
    for (const auto& waiter : waiting_.take_all()) stop(waiter);
}

/// Ends a receive early, because this node stops. One that another node relayed can wait elsewhere.
void Receives::stop(const Waiter& waiter) {
    commands_.refuse(waiter.done,
                     waiter.poll.relayed ? broker::Reason::stopping : broker::Reason::no_message);
}

/// While the log waits nobody knows whether a message is due.
void Receives::expire() {
    if (!withholding_.empty() && next_review_ <= group_.now()) {
        next_review_ = group_.now() + review_pause;
        if (!group_.disk.stops_log())
            for (const auto queue : std::exchange(withholding_, {})) wake(queue);
    }
    for (auto& waiter : waiting_.take_expired(group_.now())) {
        if (group_.disk.stops_log()) {
            commands_.refuse(waiter.done, broker::Reason::disk_low);
        } else {
            say_empty(std::move(waiter));
        }
    }
}

/// Another node may lead by now, and have messages that this one does not know.
void Receives::say_empty(Waiter waiter) {
    workers_.note_poll(waiter, group_.now());
    table_.note(waiter, ConsumerTable::Holding::unchanged, group_.clock.wall());
    note_consumer(waiter.queue);
    consensus_.confirm_lead(
        [this, waiter = std::move(waiter)](bool leads) { say_empty(waiter, leads); });
}

void Receives::say_empty(Waiter waiter, bool led) {
    if (!led || !consensus_.leads()) return commands_.hold(std::move(waiter));
    if (const auto objection = objection_to(group_.state, waiter.poll))
        return waiter.done(*objection);
    if (!group_.state.attributes(waiter.queue))
        return commands_.refuse(waiter.done, broker::Reason::queue_missing);
    if (ready_for(waiter) > 0) return enqueue(std::move(waiter));
    commands_.refuse(waiter.done, broker::Reason::no_message);
}

}  // namespace cmq::engine
