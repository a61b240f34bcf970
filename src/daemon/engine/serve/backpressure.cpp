#include "engine/serve/backpressure.h"

#include <algorithm>

namespace cmq::engine {
namespace {

constexpr double overload_receives = 16;  // that wait for the broker, on average
/// A consumer is slow if it holds a message this many times as long as its receive took.
constexpr double slow_holding = 5;
constexpr std::uint64_t received_per_sent_max = 4;
constexpr double backlog_rounds_min = 2;
constexpr std::chrono::milliseconds backlog_time_max{500};

}  // namespace

void Backpressure::received(const Waiter& waiter, std::size_t messages, Steady now) {
    auto flow = flows_.find(waiter.queue);
    if (flow == flows_.end())
        flow = flows_.emplace(waiter.queue, Flow{waiter.poll.space, waiter.poll.queue}).first;
    auto& traffic = flow->second.traffic;
    // A long poll may have waited for many intervals.
    const auto took = std::min<Steady::duration>(now - waiter.poll.asked.value_or(now), interval);
    traffic.received += messages;
    traffic.requests_took += took;
    traffic.messages_took += took * static_cast<std::int64_t>(messages);
}

Deferral Backpressure::sent(broker::Namespace space, const broker::Send& send) {
    if (flows_.empty()) return Deferral::none;
    const auto queue = state_.find(space, send.queue);
    const auto flow = queue ? flows_.find(*queue) : flows_.end();
    if (flow == flows_.end()) return Deferral::none;
    flow->second.traffic.sent += send.bodies.size();
    const auto [least, most, deep] = flow->second.defers_within;
    if (most == 0) return Deferral::none;
    const auto ready = state_.ready(flow->first);
    if (ready <= least || ready >= most) return Deferral::none;
    return ready > deep ? Deferral::longest : Deferral::one_commit;
}

void Backpressure::advance(Steady now) {
    const auto elapsed = now - begun_;
    if (elapsed < interval) return;
    begun_ = now;
    std::erase_if(flows_, [](const auto& each) { return each.second.traffic.received == 0; });
    for (auto& [id, flow] : flows_) {
        flow.defers_within = judge(flow, elapsed);
        flow.traffic = {};
    }
}

/// By Little's law, the sum of all waits over the elapsed time is how many wait on average. So the
/// messages in flight relate to those that wait as the two times do.
Backpressure::Backlog Backpressure::judge(const Flow& flow, Steady::duration elapsed) {
    const auto share = [elapsed](std::chrono::duration<double> time) { return time / elapsed; };
    const auto& traffic = flow.traffic;
    if (share(traffic.requests_took) < overload_receives) return {};
    if (traffic.received > received_per_sent_max * traffic.sent) return {};
    const auto found = state_.ask({flow.space, broker::GetQueue{flow.queue}}, state_.clock());
    const auto* view = found ? std::get_if<broker::QueueView>(&*found) : nullptr;
    const auto round = share(traffic.messages_took);
    if (!view || static_cast<double>(view->in_flight) > slow_holding * round) return {};
    const auto cleared_in = [&](std::chrono::milliseconds time) {
        return static_cast<std::uint64_t>(static_cast<double>(traffic.received) * share(time));
    };
    const auto least = static_cast<std::uint64_t>(backlog_rounds_min * round);
    return {least, cleared_in(backlog_time_max), least + cleared_in(Proposals::deferral_max)};
}

}  // namespace cmq::engine
