#include "push/push.h"

#include <algorithm>
#include <utility>

#include "api/limits.h"
#include "base/log.h"
#include "broker/catalog/confirmation.h"
#include "broker/catalog/retry.h"
#include "push/retrying.h"
#include "push/sns.h"

namespace cmq::push {
namespace {

/// A receive waits until a message comes, or until it is cancelled.
constexpr std::chrono::hours patience{24 * 365};
constexpr std::chrono::seconds breath{1};  // after a request that the engine refused

/// Outcomes are settled after this time at the latest, between two pushes. That limits how many
/// messages are delivered twice if the node fails.
constexpr std::chrono::seconds unsettled_max{1};

/// One of several lanes may keep messages waiting for this long, although other lanes may be idle.
constexpr std::chrono::milliseconds fast_batch{10};
constexpr auto receive_max = static_cast<std::size_t>(broker::batch.most);

/// With this as its failed handle, a Settle records only the failure of the subscription.
constexpr std::uint64_t handle_of_no_message = UINT64_MAX;

/// The subscription is gone, and its messages with it.
bool is_gone(const broker::Answer& answer) {
    if (answer.outcome) return false;
    const auto reason = answer.outcome.error().reason;
    return reason == broker::Reason::queue_missing ||
           reason == broker::Reason::subscription_missing;
}

bool has_outcome(const broker::Settle& settle) {
    return settle.anew || settle.failed != 0 || !settle.delivered.empty() ||
           !settle.untried.empty();
}

}  // namespace

void Push::hear(engine::PushNews news) {
    if (news.anew)
        while (!subscriptions_.empty()) end(subscriptions_.begin()->first, Stage::over);
    for (const auto& target : news.targets) {
        end(target.id, Stage::ends);
        if (target.protocol != broker::Protocol::pull && target.protocol != broker::Protocol::queue)
            begin(target, news.anew);
    }
}

void Push::begin(const broker::PushTarget& target, bool anew) {
    auto& subscription = subscriptions_[target.id];
    if (broker::confirmation::is_missing(target.confirmation)) {
        const auto& lane = subscription.lanes.emplace_back(std::make_shared<Lane>());
        lane->target = target;
        return ask_to_confirm(lane, 1);
    }
    for (std::int64_t number = 0; number < target.parallel; ++number) {
        auto lane = std::make_shared<Lane>();
        lane->target = target;
        lane->outcome.anew = anew && target.in_flight && number == 0;
        subscription.lanes.push_back(lane);
        go_on(lane);
    }
}

/// Nothing records that the request was made: each leader repeats it, as does each change of the
/// subscription. The lane is not kept alive, so that a node which stops does not wait for this.
void Push::ask_to_confirm(const LanePointer& lane, unsigned attempt) {
    auto letter = confirmation_letter(lane->target, ports_.wall());
    if (!letter) return say(lane->target, letter.error().message);
    const auto if_wanted = [weak = std::weak_ptr<Lane>(lane)] {
        auto present = weak.lock();
        return present && present->stage == Stage::works ? present : LanePointer();
    };
    const auto again = [this, if_wanted, attempt] {
        if (const auto present = if_wanted()) ask_to_confirm(present, attempt + 1);
    };
    const auto answered = [this, if_wanted, again,
                           attempt](const Result<net::HttpClient::Response>& response) {
        const auto present = if_wanted();
        if (!present) return;
        const auto& target = present->target;
        const auto failure = verdict_on(target, response).failure;
        say(target, failure);
        const auto pause = broker::retry_after(broker::Retry::backoff, attempt, {}, target.id);
        if (failure.empty() || !pause) return;
        ports_.run_after(
            std::chrono::duration_cast<std::chrono::milliseconds>(*pause * time_scale_), again);
    };
    ports_.send(
        *std::move(letter), [if_wanted] { return if_wanted() != nullptr; }, answered);
}

void Push::end(broker::QueueId id, Stage stage) {
    const auto subscription = subscriptions_.extract(id);
    if (subscription.empty()) return;
    for (const auto& lane : subscription.mapped().lanes) {
        lane->stage = stage;
        if (lane->parked) ports_.cancel(*lane->parked);
    }
}

void Push::retire() {
    for (const auto& [id, subscription] : subscriptions_)
        retiring_.insert(retiring_.end(), subscription.lanes.begin(), subscription.lanes.end());
    while (!subscriptions_.empty()) end(subscriptions_.begin()->first, Stage::ends);
}

bool Push::is_retired() const {
    return std::ranges::all_of(retiring_, [](const auto& lane) { return lane.expired(); });
}

void Push::go_on(const LanePointer& lane) {
    if (lane->stage == Stage::over) return;
    if (has_outcome(lane->outcome)) return settle(lane);
    if (!lane->parcels.empty()) return send_next(lane);
    if (lane->stage != Stage::works) return;
    const auto can_sign = check_can_sign(lane->target, ports_.wall());
    can_sign ? receive(lane) : hold(lane, can_sign.error());
}

/// Records the failure once, and receives nothing, so that no message uses up its attempts. The
/// lane looks again later, because an old secret expires without a change of the subscription.
void Push::hold(const LanePointer& lane, const Error& cause) {
    if (subscriptions_.at(lane->target.id).fails) return go_on_later(lane);
    lane->failure = verdict_on(lane->target, tl::unexpected(cause)).failure;
    lane->outcome.failed = handle_of_no_message;
    ++figures_.failed;
    say(lane->target, lane->failure);
    settle(lane);
}

void Push::receive(const LanePointer& lane) {
    const auto& target = lane->target;
    engine::Poll poll{target.space, target.queue, patience};
    poll.count = static_cast<std::uint32_t>(target.parallel == 1 ? receive_max : lane->wanted);
    lane->parked = ports_.submit(std::move(poll), [this, lane](broker::Answer answer) {
        ports_.run([this, lane, answer = std::move(answer)]() mutable {
            received(lane, std::move(answer));
        });
    });
}

void Push::received(const LanePointer& lane, broker::Answer answer) {
    lane->parked.reset();
    if (!answer.outcome) {
        if (!is_gone(answer)) go_on_later(lane);
        return;
    }
    auto& messages = std::get<broker::Received>(*answer.outcome).deliveries;
    lane->parcels.clear();
    for (std::size_t at = 0; at < messages.size(); ++at)
        lane->parcels.push_back({messages[at], std::move(answer.bodies[at])});
    lane->next = 0;
    lane->settled = lane->received = ports_.wall();
    lane->singly = lane->target.protocol != broker::Protocol::stream;
    send_next(lane);
}

void Push::send_next(const LanePointer& lane) {
    auto& parcels = lane->parcels;
    const bool ends = lane->next == parcels.size() || lane->stage != Stage::works;
    if (ends || lane->outcome.failed != 0) return give_back(lane);
    const auto rest = std::span<const Parcel>(parcels).subspan(lane->next);
    lane->under_way = lane->singly ? 1 : fit_together(rest);
    auto letter = letter_for(lane->target, rest.first(lane->under_way), ports_.wall());
    if (!letter) return sent(lane, tl::unexpected(letter.error()));
    ++lane->requests;
    if (lane->target.parallel > 1) watch(lane);
    ports_.send(
        *std::move(letter), [lane] { return lane->stage == Stage::works; },
        [this, lane](const Result<net::HttpClient::Response>& response) { sent(lane, response); });
}

/// Checks that the lane's batch advances, so that a slow request holds up no other message.
void Push::watch(const LanePointer& lane) {
    if (lane->parcels.size() <= 1 || std::exchange(lane->is_watched, true)) return;
    ports_.run_after(fast_batch, [this, lane, requests = lane->requests] {
        lane->is_watched = false;
        if (lane->stage == Stage::over || lane->under_way == 0 || lane->parcels.empty()) return;
        lane->requests == requests ? release_others(*lane) : watch(lane);
    });
}

/// Settles all messages of the batch but the one under way; other lanes get the untried ones.
void Push::release_others(Lane& lane) {
    for (; lane.parcels.size() > lane.next + lane.under_way; lane.parcels.pop_back())
        lane.outcome.untried.push_back(lane.parcels.back().message.handle.value);
    lane.outcome.queue = lane.target.queue;
    // A failure needs no handling: `settle` repeats these handles, and stale ones have no effect.
    ports_.submit(engine::request_of({lane.target.space, lane.outcome}, {}), [](const auto&) {});
}

/// Doubles the receive after a full batch that was fast, and halves it after one that was slow or
/// not delivered. A fast batch that was not full shows only that few messages were ready.
void Push::resize_receive(Lane& lane) const {
    const bool is_fast = ports_.wall() - lane.received < fast_batch;
    if (!is_fast || lane.outcome.failed != 0 || !lane.outcome.untried.empty())
        lane.wanted = std::max<std::size_t>(lane.wanted / 2, 1);
    else if (lane.parcels.size() == lane.wanted)
        lane.wanted = std::min(2 * lane.wanted, receive_max);
}

/// Ends a batch. Returns messages that were not tried, as if they had not been received.
void Push::give_back(const LanePointer& lane) {
    auto& parcels = lane->parcels;
    for (; lane->next < parcels.size(); ++lane->next)
        lane->outcome.untried.push_back(parcels[lane->next].message.handle.value);
    resize_receive(*lane);
    parcels.clear();
    go_on(lane);
}

void Push::sent(const LanePointer& lane, const Result<net::HttpClient::Response>& response) {
    const bool was_sent = response || response.error().code != Code::throttled;
    if (!was_sent) return give_back(lane);
    auto verdict = verdict_on(lane->target, response);
    verdict.is_final |= has_final_status(lane->target, response);
    if (lane->stage == Stage::works) say(lane->target, verdict.failure);
    if ((verdict.is_final || verdict.is_too_much) && lane->under_way > 1) {
        lane->singly = true;  // to find out which
        return send_next(lane);
    }
    if (!verdict.failure.empty()) {
        fail(*lane, std::move(verdict), response);
        return send_next(lane);
    }
    figures_.taken += lane->under_way;
    for (; lane->under_way > 0; --lane->under_way)
        lane->outcome.delivered.push_back(lane->parcels[lane->next++].message.handle.value);
    if (ports_.wall() >= lane->settled + unsettled_max) return settle(lane);
    send_next(lane);
}

void Push::fail(Lane& lane, Verdict verdict, const Result<net::HttpClient::Response>& response) {
    const auto& message = lane.parcels[lane.next++].message;
    const auto& target = lane.target;
    const auto pause =
        verdict.is_final ? std::nullopt : pause_after(target, message, response, ports_.wall());
    ++figures_.failed;
    if (!pause && !target.has_dead_letters) ++figures_.given_up;
    lane.outcome.failed = message.handle.value;
    lane.outcome.retry_after =
        pause ? static_cast<std::int64_t>(static_cast<double>(pause->count()) * time_scale_) : -1;
    lane.failure = std::move(verdict.failure);
    // A reason needs the format that dead letters of subscriptions came with.
    if (target.has_dead_letters) lane.reason = reason_of(response);
}

/// Repeats until the outcome is in the log: until then the messages stay in flight and block
/// others.
void Push::settle(const LanePointer& lane) {
    auto& outcome = lane->outcome;
    outcome.queue = lane->target.queue;
    outcome.failure = lane->failure;
    outcome.reason = lane->reason;
    const auto done = [this, lane](const broker::Answer& answer) {
        if (is_gone(answer)) return;
        ports_.run([this, lane, settled = answer.outcome.has_value()] {
            if (!settled) return go_on_later(lane);
            lane->outcome = {};
            lane->failure.clear();
            lane->reason.clear();
            lane->settled = ports_.wall();
            go_on(lane);
        });
    };
    ports_.submit(engine::request_of({lane->target.space, outcome}, {}), done);
}

void Push::go_on_later(const LanePointer& lane) {
    ports_.run_after(breath, [this, lane] { go_on(lane); });
}

/// Logs when a subscription begins to fail, and when it works again.
void Push::say(const broker::PushTarget& target, const std::string& failure) {
    const auto found = subscriptions_.find(target.id);
    if (found == subscriptions_.end()) return;
    if (std::exchange(found->second.fails, !failure.empty()) == !failure.empty()) return;
    if (failure.empty()) return log::info("push_works", {{"subscription", target.queue}});
    log::warn("push_fails", {{"subscription", target.queue}, {"detail", failure}});
}

}  // namespace cmq::push
